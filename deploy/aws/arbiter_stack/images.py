"""The image that the parameter `Image` stands for."""

from __future__ import annotations

from . import template
from .programs import describe, parameter


def name_in_region(image: str) -> str:
    """In China the default stands for another SSM parameter."""
    if image != template.defaults()["Image"]:
        return image
    region = describe("availability-zones", "AvailabilityZones", {"state": "available"})[0]["RegionName"]
    return template.image_in_china() if region.startswith("cn-") else image


def present_id(name: str) -> str | None:
    """The name is that of an SSM parameter, or already an id."""
    return name if name.startswith("ami-") else (parameter(name) or {}).get("Value")
