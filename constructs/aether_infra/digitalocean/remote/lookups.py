"""Reads the existing resources that `[cloud.digitalocean]` names."""

from collections.abc import Callable, Iterator
from functools import partial

from aether_infra.digitalocean.config import DigitaloceanConfig
from aether_infra.digitalocean.remote.access import doctl_cli
from aether_infra.remote.existing_resources import look_up_keys
from aether_infra.remote.preflight import Lookup


def list_lookups(section: DigitaloceanConfig) -> Iterator[Lookup]:
    """Yield a lookup for each resource."""
    doctl = doctl_cli().query

    def lists(command: str, name: str) -> bool:
        return any(each["name"] == name for each in doctl(command) or ())

    readers: dict[str, Callable[[str], object]] = {
        "vpc_id": partial(doctl, "vpcs get"),
        "project_id": partial(doctl, "projects get"),
        "certificate_name": partial(lists, "compute certificate list"),
        "dns_zone": partial(lists, "compute domain list"),
        "ssh_key_ids": partial(doctl, "compute ssh-key get"),
        "droplet_image": partial(doctl, "compute image get"),
    }
    if not section.create_registry:
        readers["registry_name"] = partial(lists, "registry get")
    return look_up_keys(section, readers)
