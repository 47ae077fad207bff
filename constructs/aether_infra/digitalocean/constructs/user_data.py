"""The user data of a Droplet, including the service that shares addresses and keys."""

import json
import re
from collections.abc import Sequence
from typing import Final

from attrs import evolve
from cdktf import TerraformLocal
from constructs import Construct

from aether_infra.cluster.api_keys import insert_key_list
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.machine import (
    CONFIG_DIRECTORY,
    SERVICE,
    UNIT_DIRECTORY,
    Machine,
    cloud_config,
)
from aether_infra.cluster.scripts import read_script, render_template, strip_python_comments
from aether_infra.digitalocean.deployed import exchange
from aether_infra.terraform.strings import encode_base64
from aether_infra.terraform.user_data import check_size

MAX_BYTES: Final = 64 * 1024
"""Source: `droplet_create` in https://github.com/digitalocean/openapi (as of 2026-08)."""
MAX_MANAGED_BYTES: Final = MAX_BYTES - 13 * 1024
"""The user data of the manager contains that of its workers, beside its own scripts."""
MIME_HEADER: Final = "MIME-Version: 1.0\n"
GZIP_HEADER: Final = "Content-Type: application/gzip\nContent-Transfer-Encoding: base64\n\n"
"""User data must be text, but cloud-init decompresses a MIME message. Source: `DECOMP_TYPES` in
https://github.com/canonical/cloud-init/blob/22.4.2/cloudinit/user_data.py."""
EXCHANGE_UNIT: Final = render_template(
    "digitalocean/deployed/aether-exchange.service.in", service=SERVICE, config_directory=CONFIG_DIRECTORY
)
LEAVE_UNIT: Final = render_template(
    "digitalocean/deployed/aether-leave.service.in",
    service=SERVICE,
    config_directory=CONFIG_DIRECTORY,
    stop_seconds=exchange.LEAVE_SECONDS + 60,
)
BLOCK_METADATA: Final = render_template("digitalocean/deployed/block-metadata.sh.in")


def exchange_script() -> str:
    """The source of `exchange.py` for a Droplet, with the quorum rule in place of its import."""
    source = strip_python_comments(read_script("exchange.py", "aether_infra.digitalocean.deployed"))
    rule = strip_python_comments(read_script("quorum.py"))
    return insert_key_list(re.sub(r"from aether_infra\.cluster\.quorum .*\n", lambda _: rule, source))


def render_user_data(
    machine: Machine, cluster: AetherCluster, addresses: Sequence[str], node_id: str | None
) -> str:
    """Render a Droplet's cloud-config.

    Args:
        machine: what the Droplet runs.
        cluster: its cluster.
        addresses: the known core nodes, as `<node id>=<address>`.
        node_id: its node id; None for a worker or the manager.
    """
    ports = cluster.ports
    settings = {
        "node_id": node_id or "",
        "node_ids": cluster.node_ids,
        "addresses": ",".join(addresses),
        "readiness": f":{ports.health}/member :{ports.health}/serving :{ports.management}",
    }
    units = {"aether-exchange.service": EXCHANGE_UNIT}
    if node_id:
        units["aether-leave.service"] = LEAVE_UNIT
    contents = {
        f"{CONFIG_DIRECTORY}/exchange.py": exchange_script(),
        f"{CONFIG_DIRECTORY}/exchange.json": json.dumps(settings),
        **{f"{UNIT_DIRECTORY}/{name}": unit for name, unit in units.items()},
    }
    machine = evolve(machine, files={**contents, **machine.files}, units=list(units))
    # cloud-init on Droplets discards user data with non-ASCII characters, so they become YAML escapes. Source:
    # https://github.com/alphaonedev/ai-memory-mcp/issues/1880 (as of 2026-12)
    return re.sub(r"[^\n -~]", lambda found: f"\\U{ord(found[0]):08x}", cloud_config(machine))


def add_compressed(
    scope: Construct, id_: str, cluster: AetherCluster, config: str, limit: int = MAX_BYTES
) -> str:
    """Add a local value with a compressed cloud-config, and return user data of at most `limit` bytes with it."""
    headers = MIME_HEADER + GZIP_HEADER
    check_size(cluster, config, (limit - len(headers)) // 4 * 3)
    return headers + TerraformLocal(scope, id_, encode_base64(config, gzip=True)).as_string
