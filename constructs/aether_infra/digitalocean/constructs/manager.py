"""The runtime manager of a cluster on Droplets."""

from typing import Any, Final, Unpack

from cdktf import TerraformResourceLifecycle
from cdktf_cdktf_provider_digitalocean.droplet import Droplet
from cdktf_cdktf_provider_digitalocean.firewall import FirewallInboundRule
from cdktf_cdktf_provider_digitalocean.volume import Volume
from constructs import Construct

from aether_infra.cluster.tags import MANAGER
from aether_infra.digitalocean.config import MANAGER_SIZE
from aether_infra.digitalocean.constructs.firewall import Firewall
from aether_infra.digitalocean.constructs.owned_tag import add_owned_tag
from aether_infra.digitalocean.constructs.user_data import BLOCK_METADATA, add_compressed
from aether_infra.digitalocean.constructs.vm import SSH_PORT, VOLUME_DEVICE, VmCluster
from aether_infra.digitalocean.deployed import exchange
from aether_infra.terraform.manager_construct import ManagerArguments, ManagerConstruct, VmManager
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.signature import validated

TOKEN: Final = "/var/lib/aether/data/token"  # noqa: S105 - a path
"""File with the manager's API token, on its volume."""


class Manager(VmManager):
    """The runtime manager, on its own Droplet. Its API accepts the nodes' keys.

    It starts once you have stored a DigitalOcean API token in `/var/lib/aether/data/token` over SSH. A new image or
    setting replaces the Droplet, but keeps the volume with the journal and the token.

    Args:
        nodes: the cluster. Create it with `scaling=None`.
        droplet_size: size of the Droplet.
        shared: `image`, `runtime`, `port` and `allowed_cidrs`: see `ManagerConstruct`.
    """

    @validated(extends=ManagerConstruct)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        nodes: VmCluster,
        droplet_size: str = MANAGER_SIZE,
        **shared: Unpack[ManagerArguments],
    ) -> None:
        super().__init__(scope, id_, nodes, **shared)
        cluster = nodes.cluster
        port = self._port
        name = f"{cluster.name}-manager"
        own_tag = f"{MANAGER}:{cluster.name}"
        firewalls = self._add_firewalls(name, add_owned_tag(self, "tag", own_tag), nodes)
        volume = Volume(self, "data", name=f"{name}-data", region=nodes.network.region, size=1)
        add_protection(volume, protect=nodes.protect)
        settings = nodes.machine_settings(self._image) | {
            "secrets_script": f"grep ^AETHER_API_KEY {exchange.KEYS}\n"
            f'token=$(cat {TOKEN})\necho "DIGITALOCEAN_TOKEN=$token"',
        }
        machine = self._describe_machine(
            data_device=f"{VOLUME_DEVICE}{name}-data", host_script=BLOCK_METADATA, **settings
        )
        arguments: dict[str, Any] = nodes.droplet | {"size": droplet_size}
        self.droplet = Droplet(
            self,
            "Resource",
            name=name,
            **arguments,
            volume_ids=[volume.id],
            user_data=add_compressed(self, "user-data", cluster, nodes.cloud_config(machine)),
            monitoring=True,
            graceful_shutdown=True,
            resize_disk=False,  # a disk cannot shrink
            timeouts={"delete": "10m"},
            lifecycle=TerraformResourceLifecycle(ignore_changes=["image"]),
            depends_on=[firewall.firewall for firewall in firewalls],
            tags=[own_tag],
        )
        self.url = f"http://{self.droplet.ipv4_address_private}:{port}"
        nodes._check_manager(self._image, self._allowed_cidrs)  # noqa: SLF001
        self._finish(nodes)

    def _add_firewalls(self, name: str, tag: str, nodes: VmCluster) -> list[Firewall]:
        """Allow clients to reach the manager, and the manager to reach the nodes."""
        own_rules = {str(self._port): self._allowed_cidrs, SSH_PORT: nodes.ssh_cidrs}
        return [
            Firewall(
                self,
                "firewall",
                name=name,
                tag=tag,
                rules=[
                    FirewallInboundRule(protocol="tcp", port_range=own_port, source_addresses=list(cidrs))
                    for own_port, cidrs in own_rules.items()
                    if cidrs
                ],
            ),
            Firewall(
                self,
                "firewall-of-nodes",
                name=f"{name}-to-nodes",
                tag=nodes.tag,
                rules=[
                    FirewallInboundRule(protocol="tcp", port_range=str(node_port), source_tags=[tag])
                    for node_port in (nodes.cluster.ports.management, exchange.PORT)
                ],
            ),
        ]
