"""The three nodes, as the stack and the module both have them."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

# The nodes, and their names in the template.
NODES = {"gateway-1": "Gateway1", "gateway-2": "Gateway2", "witness": "Witness"}


@dataclass
class Node:
    interface: str
    outdated: bool
    # How to get what its instance has now.
    rollback: str


@dataclass
class Launch:
    """What a new instance would get."""

    user_data: str
    # The other arguments of RunInstances.
    request: dict[str, Any]
