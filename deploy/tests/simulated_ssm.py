"""Corrects moto's Parameter Store in this process, where it is kinder than the real one. Importing this module does that."""

import time

from moto.ssm.exceptions import ValidationException
from moto.ssm.models import SimpleSystemManagerBackend
from simulated_ec2 import corrects

# The reference of DeleteParameter asks for this pause. It does not say what happens without it, so here the call fails.
REUSE_AFTER_S = 30

# When the name of each deleted parameter may be used again.
free_at = {}


def let_pass(seconds: float):
    """As if so much time had passed."""
    for name in list(free_at):
        free_at[name] -= seconds


@corrects(SimpleSystemManagerBackend)
def delete_parameter(original, ssm, name: str):
    original(ssm, name)
    free_at[name] = time.monotonic() + REUSE_AFTER_S


@corrects(SimpleSystemManagerBackend)
def put_parameter(original, ssm, name: str, *words, **more):
    if name in free_at and time.monotonic() < free_at[name]:
        raise ValidationException(f"{name} was deleted less than {REUSE_AFTER_S} seconds ago")
    return original(ssm, name, *words, **more)
