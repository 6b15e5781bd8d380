"""Runs `arbiter-stack` in this process, with the simulated AWS, and with a cluster that only follows the instances."""

import contextlib
import io
import json
import re
import shlex
import time
import tomllib
from pathlib import Path
from unittest import mock

import programs as real_programs
import simulated_ec2
import simulated_ssm
from arbiter_stack import cli, note, programs, stack
from botocore.exceptions import ClientError
from simulated_ec2 import BAD_IMAGE
from stack_resources import client

programs.POLL_S = 0.02
note.SILENCE_S = 0
programs.pause = simulated_ssm.let_pass

BAD_SUM = "b" * 64


class Killed(BaseException):
    """The end of the script, without any cleaning up."""


class Cluster:
    def __init__(self, url: str, interfaces: dict[str, str], tofu=None):
        self.url, self.interfaces, self.tofu = url, interfaces, tofu
        self.policy = "".join(f'[[node]]\nname = "{it}"\n\n' for it in interfaces)
        # The node that may go, and those whose instances were terminated.
        self.going, self.terminated = None, []
        self.owner = None
        self.spares = []
        self.mode = "act"
        self.verdicts = ["up", "up"]
        # The nodes whose instances CloudFormation has stopped and started.
        self.restarted = []
        # For each node that boots, the number of questions that it will still miss.
        self.booting = {}
        # The script is killed after so many calls that change something.
        self.changes_left = -1

    def command(self, words: str) -> str:
        with mock.patch.object(programs, "run", self.run), contextlib.redirect_stdout(io.StringIO()) as said:
            cli.run(shlex.split(words))
        return said.getvalue()

    def renew(self, words: str) -> str:
        return self.command(f"renew {words} --patience 1")

    def instance(self, node: str):
        interface = simulated_ec2.backend().enis.get(self.interfaces[node])
        return interface and interface.instance

    def images(self) -> list:
        return [it and it.image_id for it in map(self.instance, self.interfaces)]

    def works(self, node: str) -> bool:
        it = self.instance(node)
        return bool(it) and not self.booting.get(node) and it.state == "running" and it.image_id != BAD_IMAGE

    def run(self, program: str, *words: str, good: tuple = ()) -> str:
        if program == "tofu":
            return self.tofu(*words)
        if words[:2] == ("pki", "show"):
            return real_programs.run(" ".join([program, *words]), good=good)
        answer = {"aws": self.aws, "arbiterctl": self.arbiterctl}[program](*words)
        shows_life = "/renewing" in words[-1] and "Overwrite" in words[-1]
        is_preview = words[1].endswith("-change-set")
        if not shows_life and not is_preview and not words[1].startswith(("describe-", "get-", "head-", "list-", "-o", "show")):
            self.changes_left -= 1
            if self.changes_left == 0:
                raise Killed
        return json.dumps(answer, default=str)

    def aws(self, service: str, command: str, *words: str) -> dict:
        if command == "deploy":
            with self.watching_restarts():
                return self.deploy(*words)
        in_file = words[-1].startswith("file://")
        request = json.loads(Path(words[-1].removeprefix("file://")).read_text() if in_file else words[-1])
        assert in_file or request.get("Type") != "SecureString", "a secret is on the command line"
        if command == "run-instances":
            return self.boot_spare(request)
        if command == "terminate-instances" and not set(request["InstanceIds"]) <= {it.id for it in self.spares}:
            [node] = [it for it in self.interfaces if self.interface_of(*request["InstanceIds"]) == self.interfaces[it]]
            assert node == self.going, f"{node} may not go"
            if self.instance(node) and self.instance(node).state == "running":
                self.terminated.append(node)

        api, method = client(service.removesuffix("api"), self.url), command.replace("-", "_")
        try:
            if api.can_paginate(method):
                return api.get_paginator(method).paginate(**request).build_full_result()
            return getattr(api, method)(**request)
        except ClientError as error:
            raise programs.Stop(str(error)) from error

    @contextlib.contextmanager
    def watching_restarts(self):
        before = len(simulated_ec2.stopped)
        yield

        stopped = [self.interface_of(it) for it in simulated_ec2.stopped[before:]]
        nodes = [node for node, interface in self.interfaces.items() if interface in stopped]
        assert len(stopped) <= 1, f"{nodes} were stopped at once"
        assert self.mode == "observe" or nodes in ([], [self.going]), f"{nodes} may not go"
        self.restarted += nodes
        self.booting |= dict.fromkeys(nodes, 2)

    def deploy(self, *words: str) -> dict:
        """Updates a stack as `aws cloudformation deploy` does: parameters that are not given keep their values."""
        name, file = words[words.index("--stack-name") + 1], Path(words[words.index("--template-file") + 1])
        given = dict(word.split("=", 1) for word in words[words.index("--parameter-overrides") + 1 :])
        kept = stack.settled(name)["Parameters"]
        parameters = {it["ParameterKey"]: it["ParameterValue"] for it in kept} | given
        try:
            client("cloudformation", self.url).update_stack(
                StackName=name,
                TemplateBody=file.read_text(),
                Parameters=[{"ParameterKey": key, "ParameterValue": value} for key, value in parameters.items()],
                Capabilities=[words[words.index("--capabilities") + 1]],
            )
        except ClientError as error:
            if "No updates are to be performed" not in str(error):
                raise programs.Stop(str(error)) from error
        if stack.settled(name)["StackStatus"] not in ("CREATE_COMPLETE", "UPDATE_COMPLETE"):
            raise programs.Stop("Failed to create/update the stack")
        return {}

    def boot_spare(self, request: dict) -> dict:
        answer = client("ec2", self.url).run_instances(**request)
        self.spares.append(simulated_ec2.backend().get_instance(answer["Instances"][0]["InstanceId"]))
        settings = dict(re.findall(r"(\w+)='(.*?)'", request["UserData"]))
        if self.spares[-1].image_id != BAD_IMAGE:
            result = {"Status": "FAILURE" if settings["PACKAGE_SHA256"] == BAD_SUM else "SUCCESS", "Reason": "its SHA-256 is another"}
            stream, logs = {"logGroupName": settings["LOG_GROUP"], "logStreamName": settings["TRIAL"]}, client("logs", self.url)
            logs.create_log_stream(**stream)
            logs.put_log_events(**stream, logEvents=[{"timestamp": int(time.time() * 1000), "message": json.dumps(result)}])
        return answer

    def interface_of(self, instance: str) -> str:
        return simulated_ec2.backend().get_instance(instance).nics[0].id

    def arbiterctl(self, *words: str):
        match words:
            case ("status", "-o", "json"):
                carries = {"gateway-1": 2, "gateway-2": 0}
                self.booting = {node: questions - 1 for node, questions in self.booting.items() if questions > 1}
                return {
                    "mode": self.mode,
                    "members": [{"name": it, "fresh": self.works(it), "disk": "recorded", "stores": None} for it in self.interfaces],
                    "gateways": [{"node": it, "interface": self.interfaces[it], "carries": count} for it, count in carries.items()],
                }
            case ("routes", "-o", "json"):
                return {"routes": [{"paths": [{"verdict": verdict} for verdict in self.verdicts]}]}
            case ("policy", "show", "-o", "json"):
                return {"policy_version": 4, "toml": self.policy}
            case ("policy", "apply", file, "--version", "5", "--yes"):
                self.policy = Path(file).read_text()
            case ("may-go", node, *options, "--for", _, "--owner", owner, "--wait", "--timeout", _, "--yes"):
                named = {it["name"]: it["interface"] for it in tomllib.loads(self.policy)["node"] if "interface" in it}
                assert "--new-disk" not in options or named == {"witness": self.interfaces["witness"]}, named
                if self.going not in (None, node) or not all(self.works(it) for it in self.interfaces if it != node):
                    raise programs.Stop("the rest of the cluster is not whole")
                assert not self.going or owner == self.owner, "the permission belongs to another run"
                self.going, self.owner = node, owner
            case ("may-go", node, "--done", "--owner", owner, *more, "--yes"):
                assert self.going != node or owner == self.owner, "the permission belongs to another run"
                assert not more or self.works(node), "the cluster could restart it in its first boot"
                self.going = None if self.going == node else self.going
            case _:
                raise AssertionError(words)
