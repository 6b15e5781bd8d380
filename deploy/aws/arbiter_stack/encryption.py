"""Moves the secrets in SSM under the KMS key of the cluster. Every role of an account may decrypt with the default key.

Each older version of a parameter stays readable with its former key, so a secret is deleted and stored anew. Meanwhile a copy has its
value. The next run goes on from that copy, and secrets.bash reads it.
"""

from __future__ import annotations

from .note import Note
from .programs import Stop, await_free_names, aws, aws_with_secret, parameter, say, wait

SECRETS = (".identity", ".key", ".psk")
COPY = ".copy"

# A new parameter may not be visible at once.
VISIBLE_WITHIN_S = 30


def encrypt_secrets(cluster: str) -> None:
    name = f"/route-arbiter/{cluster}/kms-key.public"
    if not (found := parameter(name)):
        raise Stop(f"this region has no SSM parameter {name}. Check the name and AWS_REGION, or update the stack or the module first")

    key = found["Value"]
    try:
        move_secrets(cluster, key)
    except Stop as error:
        advice = f"No secret is lost. Remove the cause, and run `arbiter-stack encrypt {cluster}` before any node gets a new instance"
        raise Stop(f"the secrets are not yet all under {key}: {error}\n  {advice}") from error
    say(f"all secrets of {cluster} are under {key}")


def move_secrets(cluster: str, key: str) -> None:
    names = sorted(it["Name"] for it in aws("ssm get-parameters-by-path", Path=f"/route-arbiter/{cluster}")["Parameters"])
    exposed = [name for name in names if name.endswith(SECRETS) and keys_of(name) != {key}]
    copies = [name for name in names if name.endswith(COPY) and name.removesuffix(COPY).endswith(SECRETS)]
    if not exposed and not copies:
        return
    if Note(cluster).read():
        raise Stop("`arbiter-stack renew` has not finished, and its new instance needs them")

    values = {name.removesuffix(COPY): value_of(name) for name in copies + exposed}
    say("\n  ".join([f"storing these SSM parameters anew under {key}, which takes two minutes:", *values]))
    await_free_names()
    for name in exposed:
        store(name + COPY, values[name], key)
    for name in exposed:
        aws("ssm delete-parameter", Name=name)

    await_free_names()
    for name, value in values.items():
        store(name, value, key)
        aws("ssm delete-parameter", Name=name + COPY)


def keys_of(name: str) -> set[str | None]:
    """The KMS keys of all versions."""
    return {version.get("KeyId") for version in aws("ssm get-parameter-history", Name=name)["Parameters"]}


def value_of(name: str) -> str:
    if not (found := parameter(name)):
        raise Stop(f"{name} is gone. Does another run work on it?")
    return str(found["Value"])


def store(name: str, value: str, key: str) -> None:
    """Overwrites nothing, and returns only when the value can be decrypted."""
    if not parameter(name):
        aws_with_secret("ssm put-parameter", Name=name, Value=value, Type="SecureString", KeyId=key, Tier="Intelligent-Tiering")
        wait(VISIBLE_WITHIN_S, f"{name} can't be read back", lambda: bool(parameter(name)))

    if value_of(name) != value:
        original = name.removesuffix(COPY)
        raise Stop(f"{original} has changed since {original}{COPY} was made. Delete the one that the nodes and routers don't use")
