"""The base class of the clusters on DOKS and Droplets."""

from collections.abc import Mapping
from typing import Any

from cdktf import Annotations, TerraformDataSource, TerraformResource, TerraformStack
from cdktf_cdktf_provider_digitalocean.firewall import FirewallInboundRule

from aether_infra.cluster.tokens import contains_token
from aether_infra.config.cluster_facts import Exposure
from aether_infra.config.node_tables import PORT
from aether_infra.digitalocean.config import DigitaloceanConfig
from aether_infra.digitalocean.constructs.firewall import Firewall
from aether_infra.digitalocean.constructs.network import AnyNetwork
from aether_infra.digitalocean.constructs.tags import add_tags
from aether_infra.terraform.argument_checks import check_argument, check_single
from aether_infra.terraform.cloud_cluster import CloudCluster
from aether_infra.terraform.signature import validated
from aether_infra.terraform.stable_id import stable_id
from aether_infra.terraform.tree import once_per_construct


class DigitaloceanCluster(CloudCluster):
    """The base of `DoksCluster` and `VmCluster`. There is no `grant`, because Droplets and pods have no identity."""

    _exposure = Exposure(https_advice="pass a Domain as host_name=, or certificate_name=")

    @property
    def trusted_sources(self) -> list[dict[str, str]]:
        """The `DatabaseFirewall` rules that match the nodes.

        A rule can be a CIDR range. Source: https://docs.digitalocean.com/products/databases/postgresql/how-to/secure/
        (as of 2026-12).
        """
        raise NotImplementedError

    @property
    def _source(self) -> dict[str, Any]:
        """Arguments of a firewall's inbound rule that match traffic from the nodes."""
        raise NotImplementedError

    @validated()
    def allow_to(self, target: TerraformResource | TerraformDataSource | str, port: int) -> None:
        """Allow the nodes to reach a managed database, or a TCP port on the Droplets that have a tag.

        The target then blocks all traffic that no rule allows. A database has a single list of trusted sources, which
        this method manages for all clusters in the stack. If you already manage that list with a `DatabaseFirewall`,
        add `trusted_sources` to it instead.

        Args:
            target: a `DatabaseCluster` in this stack, or a tag as a construct or by name.
            port: the port. For a database, trusted sources apply to all ports.

        Raises:
            ValueError: the target or the port is invalid, or the database is managed elsewhere.
        """
        check_argument("port", port, PORT)
        check_single("target", target)
        type_ = getattr(target, "terraform_resource_type", "")
        if type_ == "digitalocean_database_cluster":
            self._trust(target)
        elif (
            isinstance(target, str) and (contains_token(target) or "." not in target)
        ) or type_ == "digitalocean_tag":
            id_ = stable_id(self, "to", target, port)
            tag = target if isinstance(target, str) else target.get_string_attribute("name")
            rule = FirewallInboundRule(protocol="tcp", port_range=str(port), **self._source)
            if not self.node.try_find_child(id_):
                Firewall(self, id_, name=f"{self.cluster.name}-{id_}", tag=tag, rules=[rule])
        else:
            raise ValueError("target must be a DatabaseCluster, a Tag or the name of a tag")

    def _record_keys(self, network: AnyNetwork, **keys: object) -> None:
        """Record the arguments that the rules of a file apply to, under the names of their keys."""
        self._file_rules.record_section(
            DigitaloceanConfig,
            compute=self._COMPUTE_TYPE.name,
            region=network.region,
            vpc_cidr=network.cidr,
            **keys,
        )

    def _add_tags(self, tags: Mapping[str, str]) -> None:
        add_tags(self, tags)

    def _trust(self, database: Any) -> None:
        if not isinstance(database, TerraformResource) or TerraformStack.of(database) is not self._stack:
            raise ValueError(
                "allow_to would replace the trusted sources of a database that this stack does not manage: "
                "add the cluster's trusted_sources to the database's own DatabaseFirewall"
            )
        trusted = _trusted_clusters(database)
        if self in trusted:
            return
        trusted.append(self)
        # Our bindings for CDK Terrain have no class for this resource type.
        firewall: Any = database.node.try_find_child("trusted-sources") or TerraformResource(
            database,
            "trusted-sources",
            terraform_resource_type="digitalocean_database_firewall",
            provider=database.provider,
        )
        firewall.add_override("cluster_id", database.get_string_attribute("id"))
        [block] = firewall.to_terraform()["resource"][firewall.terraform_resource_type].values()
        rules = block.get("rule", [])  # those of other clusters, and the team's
        if isinstance(rules, list):
            firewall.add_override("rule", [*rules, *self.trusted_sources])
        else:
            Annotations.of(self).add_warning(
                "allow_to cannot extend your rules: add the cluster's trusted_sources"
            )


@once_per_construct
def _trusted_clusters(_database: TerraformResource) -> list[DigitaloceanCluster]:
    """The clusters that a database's firewall admits so far."""
    return []
