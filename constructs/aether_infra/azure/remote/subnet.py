"""Checks the routes and the security group of an existing subnet. A plan reads neither, so it needs no permission."""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from ipaddress import IPv4Network
from typing import Any, Final

from attrs import frozen

from aether_infra.azure.config import BASTION_SUBNET, AzureConfig, OutboundType
from aether_infra.azure.remote.security_rules import Flow, SubnetGroup
from aether_infra.cluster.networks import ANYWHERE, NOBODY, is_private
from aether_infra.config.aether_config import AetherConfig
from aether_infra.remote.executables import AccessError, Executable
from aether_infra.remote.preflight import CheckResult, check_egress, recommend

FORCED_TUNNEL: Final = frozenset({"VirtualAppliance", "VirtualNetworkGateway"})
"""The next hops of the default route that `userDefinedRouting` accepts. AKS ignores a route that only BGP supplies.
Source: https://learn.microsoft.com/en-us/azure/aks/egress-udr (as of 2027-01)."""


@frozen
class ExistingSubnet:
    """The subnet of `subnet_id`, as the Azure CLI describes it."""

    az: Executable
    section: AzureConfig
    description: Mapping[str, Any]

    def check_routes(self) -> Iterator[CheckResult]:
        """Check the egress, and the replies to public clients."""
        try:
            routes = self._read_routes()
        except AccessError as error:
            yield CheckResult("egress of subnet_id", f"not checked: {error}", needed=False)
            return
        yield self._check_egress(routes.get(ANYWHERE, "Internet"))
        if self._public_clients:
            yield self._check_replies(routes)

    @property
    def _public_clients(self) -> list[str]:
        clients = (*self.section.application_clients, *self.section.management_cidrs)
        return [each for each in dict.fromkeys(clients) if each != NOBODY and not is_private(each)]

    def _read_routes(self) -> dict[str, str]:
        """Return the next hop of each route, by its CIDR range or service tag."""
        table = self.description.get("routeTable")
        routes = self.az.query("network route-table show --ids", table["id"])["routes"] if table else ()
        return {each["addressPrefix"]: each["nextHopType"] for each in routes}

    def _check_egress(self, next_hop: str) -> CheckResult:
        """`next_hop` is that of the default route. On AKS, name the outbound type that fits it."""
        add_egress = "Give the subnet a NAT gateway"
        if not self._public_clients:
            add_egress += ", or a default route to a firewall"
        if next_hop == "None":
            return check_egress("subnet_id", None, "Remove the default route, which drops all packets")
        if not self.section.in_kubernetes:
            has_route = next_hop in FORCED_TUNNEL or self.description.get("natGateway")
            return check_egress("subnet_id", has_route, add_egress)
        if next_hop in FORCED_TUNNEL:
            return self._check_type("userDefinedRouting", f"the default route leads to a {next_hop}")
        if self.description.get("natGateway"):
            return self._check_type("userAssignedNATGateway", "the subnet's egress is its NAT gateway")
        reason = f"the subnet has no egress. {add_egress}. Or let AKS add a public address"
        return self._check_type("loadBalancer", reason)

    def _check_replies(self, routes: Mapping[str, str]) -> CheckResult:
        """Requests to a public address bypass a firewall, which then drops the replies that are routed to it.

        Source: https://learn.microsoft.com/en-us/azure/firewall/integrate-lb (as of 2027-01).
        """
        blocked = [each for each in self._public_clients if _find_next_hop(routes, each) != "Internet"]
        fix = (
            f"the subnet's routes send the replies to {', '.join(blocked)} to a firewall or elsewhere, so the public "
            "address does not serve those clients. Admit only private ranges, and let the firewall or a gateway "
            "forward to the private address. Or give each public range a route with the next hop Internet"
        )
        # A route for a service tag, or for a part of a range, can serve the clients that matter.
        has_exception = "Internet" in routes.values()
        return CheckResult("replies to public clients", fix if blocked else "", needed=not has_exception)

    def _check_type(self, fitting: OutboundType, reason: str) -> CheckResult:
        """A mismatch is only a warning, because a deployed cluster may have another type than a new one would get."""
        default = "userDefinedRouting" if self.description.get("routeTable") else "userAssignedNATGateway"
        used = self.section.outbound_type or default
        condition = "unless the cluster is deployed and its egress works"
        fix = f'{reason}: {condition}, set outbound_type = "{fitting}"'
        return recommend(f"egress of subnet_id with {used}", used == fitting, fix)

    def check_security_group(self, rules: Iterable[Mapping[str, Any]]) -> Iterator[CheckResult]:
        """List what the subnet's own group lacks. `rules` are the stack's, which cannot override that group."""
        if not (group := self.description.get("networkSecurityGroup")):
            return
        name = f"security group {group['id'].rpartition('/')[2]} of subnet_id"
        needed = list(dict.fromkeys(flow for rule in rules for flow in self._list_flows(rule)))
        try:
            found = self.az.query("network nsg show --ids", group["id"])
        except AccessError as error:
            missing = needed
            outbound = []
            reason = f"not checked: {error}\n         It needs"
        else:
            admits = self._describe_group(found).admits
            missing = [each for each in needed if not admits(each)]
            # The group also filters what one node sends to another.
            own = {_find_range(self.description), self.section.pod_cidr}
            outbound = [each for each in needed if each.source in own and not each.port]
            outbound = [each for each in outbound if not admits(each, "Outbound")]
            reason = "it blocks the cluster's traffic, and needs"
        lines = "".join(f"\n           {each}" for each in missing)
        yield recommend(
            name, not missing, f"{reason} these inbound rules, before any that denies them:{lines}"
        )
        if outbound:
            ranges = " and ".join(each.source for each in outbound)
            fix = f"they block the traffic between the nodes. Allow all traffic from {ranges} to {ranges}"
            yield CheckResult(f"outbound rules of the {name}", fix, needed=False)

    def _describe_group(self, description: Mapping[str, Any]) -> SubnetGroup:
        ports = AetherConfig.of(self.section).aether_cluster(self.section).ports
        return SubnetGroup(
            description=description,
            subnet_cidr=_find_range(self.description),
            node_ports=(
                ports.management,
                ports.cluster,
                ports.failure_detection,
                ports.application,
                ports.health,
            ),
            has_floating_ip=self.section.in_kubernetes,
            pod_cidr=self.section.pod_cidr if self.section.in_kubernetes else None,
        )

    def _list_flows(self, rule: Mapping[str, Any]) -> Iterator[Flow]:
        if rule["access"] != "Allow":
            return
        port = rule["destination_port_range"]
        # A rule without a range is for the cluster's own VMs.
        for source in rule.get("source_address_prefixes") or [rule.get("source_address_prefix", "${}")]:
            if source != NOBODY and (resolved := self._resolve(source)):
                yield Flow(resolved, None if port == "*" else int(port))

    def _resolve(self, source: str) -> str:
        """Evaluate a rule's source. An expression refers to the Bastion's subnet, if there is one, or to this one."""
        if not source.startswith("${"):
            return source
        if "bastion" not in source:
            return _find_range(self.description)
        bastion = f"{str(self.section.subnet_id).rpartition('/')[0]}/{BASTION_SUBNET}"
        try:
            return _find_range(self.az.query("network vnet subnet show --ids", bastion))
        except AccessError as error:
            if "NotFound" not in str(error):
                raise
            return ""


def _find_next_hop(routes: Mapping[str, str], cidr: str) -> str:
    """The next hop for the first address of a range. The longest prefix decides, and Azure's own route comes last."""
    address = IPv4Network(cidr, strict=False).network_address
    matches = [(-1, "Internet")]
    for prefix, next_hop in routes.items():
        with suppress(ValueError):  # It is a service tag, or IPv6.
            if address in (network := IPv4Network(prefix, strict=False)):
                matches.append((network.prefixlen, next_hop))
    return max(matches)[1]


def _find_range(subnet: Mapping[str, Any]) -> str:
    return str(subnet.get("addressPrefix") or subnet["addressPrefixes"][0])
