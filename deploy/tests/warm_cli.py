"""Debian's AWS CLI without the second that each start takes: one process has loaded it, and forks for each command.

    /usr/bin/python3 warm_cli.py SOCKET            serves until it is ended
    python3 -IS warm_cli.py SOCKET aws WORD...     runs one command there, with this process's output and environment
"""

import marshal
import os
import socket
import sys

REQUEST_BYTES_MAX = 1 << 20


def ask(path: str, words: list[str]) -> int:
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as server:
        server.connect(path)
        socket.send_fds(server, [marshal.dumps((words, dict(os.environ)))], [1, 2])
        return int(server.recv(8))


def load():
    """Returns the CLI's main function, after it has read the descriptions of the services."""
    import functools
    import gc

    import awscli.clidriver
    from botocore.loaders import JSONFileLoader, Loader

    files = functools.cache(JSONFileLoader().load_file)
    JSONFileLoader.load_file = lambda _, path: files(path)
    services = functools.cache(awscli.clidriver.create_clidriver().session.get_component("data_loader").list_available_services)
    for kind in "service-2", "paginators-1", "waiters-2":
        services(kind)
    Loader.list_available_services = lambda _, type_name: services(type_name)

    driver = awscli.clidriver.create_clidriver()
    for service in "ec2", "iam", "ssm", "sts":
        driver.session.create_client(service, "eu-west-1", aws_access_key_id="none", aws_secret_access_key="none")
        driver._get_command_table()[service]._get_command_table()
    gc.disable()
    return driver.main


def answer(client: socket.socket, main):
    request, (output, errors), *_ = socket.recv_fds(client, REQUEST_BYTES_MAX, 2)
    words, environment = marshal.loads(request)
    os.dup2(output, 1)
    os.dup2(errors, 2)
    os.environ.update(environment)

    try:
        code = main(words)
    except SystemExit as ended:
        code = ended.code
    sys.stdout.flush()
    sys.stderr.flush()
    client.send(str(code).encode())


def serve(path: str):
    main = load()
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    listener.bind(path)
    listener.listen()
    print("ready", flush=True)

    while True:
        with listener.accept()[0] as client:
            if not os.fork():
                try:
                    answer(client, main)
                finally:
                    os._exit(0)
            os.wait()


if __name__ == "__main__":
    sys.exit(ask(sys.argv[1], sys.argv[3:]) if sys.argv[2:] else serve(sys.argv[1]))
