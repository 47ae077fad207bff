"""Up to 0.9.0, `ClusterConstruct` read attributes of its subclass. Users' subclasses can still provide them."""

from __future__ import annotations

from collections.abc import Sized
from typing import Any, Final

ATTRIBUTES: Final = {
    "application_url": "application_url",
    "management_url": "management_url",
    "zone_count": "_zone_count",
    "namespace": "_namespace_name",
    "log_group": "_log_group",
}
"""The attribute for each field of `ClusterDetails`."""


def read_former_details(cluster: object, zone_count: int) -> dict[str, Any]:
    """The fields of `ClusterDetails` that a user's subclass has as attributes. `zone_count` is the recorded one."""
    if type(cluster).__module__.startswith("aether_infra."):
        return {}
    found = {field: getattr(cluster, name) for field, name in ATTRIBUTES.items() if hasattr(cluster, name)}
    zones = getattr(cluster, "zones", ())
    return {"zone_count": zone_count or (len(zones) if isinstance(zones, Sized) else 0), **found}


def read_former_timeout(cluster: object, default: int) -> int:
    """The load balancer's timeout, which a subclass had to set before it called `__init__`."""
    return getattr(cluster, "_idle_timeout_seconds", default)
