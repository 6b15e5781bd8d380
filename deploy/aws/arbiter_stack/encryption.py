"""Moves the secrets in SSM under the KMS key of the cluster. Every role of an account may decrypt with the default key.

Each older version of a parameter stays readable with its former key, so a secret is deleted and stored anew. Meanwhile a copy has its
value. The next run goes on from that copy, and secrets.bash reads it.
"""

from __future__ import annotations

from .note import Note
from .programs import Stop, await_free_names, aws, aws_with_secret, parameter, say, wait

SECRETS = (".identity", ".key", ".psk")
COPY = ".copy"
ROOT = "/route-arbiter"
DEFAULT_KEY = "alias/aws/ssm"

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


def is_exposed(name: str) -> bool:
    """A parameter without a key is not encrypted at all."""
    return name.removesuffix(COPY).endswith(SECRETS) and not keys_of(name).isdisjoint({DEFAULT_KEY, None})


def exposures(path: str = ROOT) -> list[str]:
    """One finding for each cluster below this path whose secrets any reader of the account can decrypt."""
    names = sorted(it["Name"] for it in aws("ssm get-parameters-by-path", Path=path, Recursive=True)["Parameters"])
    exposed: dict[str, list[str]] = {}
    for name in filter(is_exposed, names):
        cluster, _, secret = name.removeprefix(f"{ROOT}/").partition("/")
        exposed.setdefault(cluster, []).append(secret)

    danger = "any role with ReadOnlyAccess can decrypt"
    return [f"{cluster}: {danger} {', '.join(secrets)}. {remedy(cluster, names)}" for cluster, secrets in exposed.items()]


def remedy(cluster: str, names: list[str]) -> str:
    if f"{ROOT}/{cluster}/kms-key.public" in names:
        return f"Run `arbiter-stack encrypt {cluster}`"
    if f"{ROOT}/{cluster}/cluster.toml" in names:
        return f"Run `arbiter-stack update {cluster}`. For the module, apply this version, and run `arbiter-stack encrypt {cluster}`"
    return f"`arbiter-stack create {cluster}` will protect them. If that stack is gone for good, delete {ROOT}/{cluster} in SSM"


def warn_of_exposures(path: str = ROOT) -> None:
    """This is not what the command was asked for, so it never stops it."""
    try:
        findings = exposures(path)
    except Stop as error:
        findings = [f"it is not known who can decrypt the secrets below {path}: {error}"]

    for finding in findings:
        say(f"warning: {finding}")


def require_no_exposure() -> None:
    if findings := exposures():
        raise Stop("\n  ".join(["secrets in this region are not protected:", *findings]))
    say("no stack or module in this region has a secret under the default key of SSM. To check a new stack, give its parameters")


def move_secrets(cluster: str, key: str) -> None:
    names = sorted(it["Name"] for it in aws("ssm get-parameters-by-path", Path=f"/route-arbiter/{cluster}")["Parameters"])
    exposed = [name for name in names if name.endswith(SECRETS) and keys_of(name) != {key}]
    copies = [name for name in names if name.endswith(COPY) and name.removesuffix(COPY).endswith(SECRETS)]
    if not exposed and not copies:
        return
    if Note(cluster).read():
        raise Stop("an update or `arbiter-stack renew` has not finished, and a new instance needs them")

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
