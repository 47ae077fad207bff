"""Judges what a configuration change would do to a running cluster, and whether `diff` reports it.

The tables here are independent of those in the package, and treat every resource type as vital unless it is listed.
"""

import re
from collections.abc import Iterator, Mapping
from functools import cache
from ipaddress import IPv4Network
from typing import Any

from attrs import define, field
from edits import Edit

from aether_infra.cluster.markers import IRREVERSIBLE
from aether_infra.review.changes import Review, review_change
from aether_infra.review.finding import Finding
from aether_infra.review.plan import Plan, ResourceChange, find_attribute

HARMLESS, REQUESTS, VITAL = "harmless", "requests", "vital"
PARTS = (
    (HARMLESS, "", r"""
        terraform_data aws_lambda_\w+ aws_flow_log aws_cloudwatch\w* aws_ecr_lifecycle\w* aws_iam\w* aws_ssm_\w+
        aws_ec2_tag aws_ecs_task_def\w* aws_ecs_cluster_cap\w* aws_appauto\w* aws_autoscaling_(?:policy|attach)\w*
        aws_launch_template aws_network_interface aws_acm_certificate_validation
        aws_db_subnet_group aws_secretsmanager\w* aws_s3_bucket_\w+ aws_efs_(?:backup|access|file_system_policy)\w*
        aws_eks_(?:access|addon|pod)\w* aws_service_discovery_\w+ aws_lb_target_group_attachment aws_volume_att\w*
        \w+_monitor\w* \w+_logging\w* google_(?:project|secret|storage|service_account)\w*
        google_compute_per_instance\w*
        google_compute_(?:region_autoscaler|instance_template|instance_group) google_kms_crypto_key_iam\w*
        azurerm_(?:role|management_lock|federated|key_vault_\w+|virtual_machine_(?:ext|run)|application_sec|user)\w*
        azurerm_network_interface\w* \w+_disk_attachment digitalocean_(?:tag|project|uptime|ssh_key)\w*
        digitalocean_container_registry_docker\w* oci_(?:identity|autoscaling|vault|containerengine_addon)\w*
        oci_core_instance_conf\w* kubernetes_(?:config|role|cluster_role|network_policy|pod_dis|priority|secret)\w*
        kubernetes_(?:service_account|horizontal|api|manifest|storage_class)\w*"""),
    (REQUESTS, "firewall rules", r"""\w+security_group_\w*rule aws_(?:default_)?security_group
        azurerm_network_security\w* google_compute_firewall digitalocean_firewall oci_core_\w*security\w*"""),
    (REQUESTS, "listener", r"""aws_lb_listener(?:_rule)? azurerm_lb_rule \w+_forwarding_rule oci_load_balancer_listener
        google_compute_target_https?_proxy kubernetes_ingress\w* kubernetes_service_v1"""),
    (REQUESTS, "certificate", r"\w+_certificate\w*"),
    (REQUESTS, "DNS record", r"\w+_record\w* oci_dns_rrset"),
    (HARMLESS, "", r"aws_wafv2\w* google_compute_security_policy"),  # Without them, all requests pass.
    (VITAL, "whole cluster", r"""aws_ecs_cluster aws_eks_cluster google_container_cluster azurerm_kubernetes_cluster
        digitalocean_kubernetes_cluster oci_containerengine_cluster"""),
    (VITAL, "node pool", r"\w+_node_(?:group|pool)"),
    (VITAL, "data volumes", r"""aws_ebs_volume azurerm_managed_disk google_compute_disk digitalocean_volume
        oci_core_volume kubernetes_persistent\w*"""),
    (VITAL, "database", r"aws_db_instance"),
    (VITAL, "file system", r"aws_efs_file_system aws_efs_mount_target"),
    (VITAL, "namespace with its volumes", r"kubernetes_namespace_v1"),
    (VITAL, "registry", r"""aws_ecr_rep\w* azurerm_container_reg\w* google_artifact\w+repository
        digitalocean_container_registry oci_artifacts\w*"""),
    (HARMLESS, "", r"google_artifact\w*"),
    (VITAL, "logs", r"aws_s3_bucket azurerm_log_analytics\w*"),
    (VITAL, "keys", r"oci_kms\w* azurerm_key_vault aws_kms_key google_kms_crypto_key"),
    (VITAL, "DNS zone", r"""azurerm_dns_zone google_dns_managed_zone oci_dns_zone digitalocean_domain
        aws_route53_zone"""),
    (VITAL, "load balancer", r"""aws_lb azurerm_lb digitalocean_loadbalancer oci_load_balancer_load_balancer"""),
    (VITAL, "address", r"""azurerm_public_ip google_compute_(?:global_)?address oci_core_public_ip
        digitalocean_reserved_ip"""),
    (VITAL, "NAT", r"aws_eip \w+_nat\w* google_compute_router"),
    (VITAL, "whole network", r"""aws_vpc azurerm_virtual_network google_compute_network digitalocean_vpc oci_core_vcn
        azurerm_resource_group"""),
    (VITAL, "subnets", r"\w+_subnet\w*"),
    (VITAL, "routes", r"""aws_route aws_route_table\w* oci_core_route_table \w+_internet_gateway
        oci_core_service_gateway aws_vpc_endpoint"""),
    (REQUESTS, "targets", r"""\w+_target_group \w+backend\w* azurerm_lb_\w+ oci_load_balancer_\w+
        google_compute_(?:url_map|\w*health_check|ssl_policy|region_network_endpoint\w*)"""),
)  # fmt: skip
"""The importance and purpose of each resource type. The first match wins."""
DRAINED = "digitalocean_kubernetes_node_pool"
"""The only core node pool that is safe to replace, because its nodes are drained before deletion. Source:
https://github.com/digitalocean/openapi/blob/main/specification/resources/kubernetes/kubernetes_delete_nodePool.yml
(as of 2026-12).
"""
CORE_TYPES = r"""aws_ecs_service|aws_instance|azurerm_linux_virtual_machine|google_compute_instance_group_manager
|digitalocean_droplet|oci_core_instance""".replace("\n", "")
WORKER_TYPES = r"""aws_ecs_service|aws_autoscaling_group|azurerm_linux_virtual_machine_scale_set
|digitalocean_droplet_autoscale|google_compute_region_instance_group_manager|oci_core_instance_pool
|kubernetes_deployment_v1""".replace("\n", "")
ROLES = (
    (HARMLESS, "protection", r"terraform_data\..*"),
    (HARMLESS, "bundle", r"\w+\.\w+_bundle_.*"),
    (HARMLESS, "manager", r"\w+\.(?:.*_)?(?:manager|journal|metrics-server)(?:_.*)?"),
    (
        REQUESTS,
        "access to the management API",
        r"\w+\.(?:.*_)?(?:management(?:-address|-target)?|internal-load-balancer)_.*",
    ),
    (REQUESTS, "the manager's checks of standalone workers", r"\w+_ingress_rule\..*_from-.*-manager-8071_.*"),
    (VITAL, "core node", rf"(?:{CORE_TYPES})\..*node-\d.*"),
    (VITAL, "pods of core nodes", r"kubernetes_stateful_set_v1\..*"),
    (REQUESTS, "workers", rf"(?:{WORKER_TYPES})\..*"),
    (REQUESTS, "spot nodes", r"\w+_node_(?:group|pool)\..*_spot_.*"),
    (REQUESTS, "system nodes", r"\w+_node_(?:group|pool)\..*_system_.*"),
)
"""The importance and purpose of the resources that their type alone does not identify. The first match wins."""
INGRESS = "allowed_cidrs plain_http app-http.enabled service_type"
HTTPS = "cloud.domain manage_dns certificate certificate_arn certificate_id certificate_name tls_secret"
REMOVED_BY = {
    "firewall rules": f"""{INGRESS} {HTTPS} management_cidrs authorized_cidrs egress_cidrs endpoint_public nat
        dns_servers cloud.manager.enabled cloud.manager.allowed_cidrs cloud.manager.port""",
    "listener": f"{INGRESS} {HTTPS} management_cidrs",
    "targets": f"{INGRESS} {HTTPS} management_cidrs",
    "certificate": f"{HTTPS} additional_domains",
    "DNS record": "cloud.domain manage_dns additional_domains private_hosted_zone_id",
    "access to the management API": "management_cidrs",
    "the manager's checks of standalone workers": "cloud.worker_mode cloud.manager.enabled",
    "workers": "min_nodes max_nodes cluster.version cloud.manager.keep_autoscaler cloud.worker_mode",
    "spot nodes": "min_nodes max_nodes",
}
"""The keys with which an operator removes a resource on purpose. A deletion caused by any other key is downtime."""
LOCATION_KEYS = re.compile(
    "compute|region|location|project|(?:subscription|compartment|v[pc][cn]|subnet)_id|(?:sub)?network"
    "|(?:pod|service)_(?:cidr|range)"
)
"""Keys that determine where the nodes run. No cloud moves running nodes, even if the plan shows an in-place update."""


@cache
def judge(address: str) -> tuple[str, str]:
    """The importance and purpose of a resource."""
    for level, noun, pattern in ROLES:
        if re.fullmatch(pattern, address):
            return level, noun
    type_ = address.partition(".")[0]
    for level, noun, patterns in PARTS:
        if re.fullmatch("|".join(patterns.split()), type_):
            return level, noun
    return VITAL, f"unknown type {type_}"  # Add it to PARTS.


@define
class Cost:
    """The impact of a deployment. Resources are identified by address."""

    findings: list[Finding] = field(factory=list)
    """The findings of `diff`."""
    plans: list[Plan] = field(factory=list)
    refused: bool = False
    """Whether Terraform rejects the plan of any stack."""
    needs_override: bool = False
    """Whether Terraform accepts a plan only with `aether_allow_destructive`."""
    changes_release: bool = False
    """Whether the nodes move to or from Aether 1.0.0-rc4."""
    accepted: list[Finding] = field(factory=list)
    """The findings in the stacks that plain Terraform applies."""
    changed: list[ResourceChange] = field(factory=list)
    """The changes that Terraform applies, including those in the stacks before a rejected one."""
    lost: list[str] = field(factory=list)
    """Vital resources that the plans delete or replace."""
    gaps: list[str] = field(factory=list)
    """Resources on the request path that may be deleted before their replacement exists."""

    @property
    def blocked_only_by_deploy(self) -> list[str]:
        """The losses of quorum or data that `deploy` blocks and plain Terraform accepts."""
        return [each.message for each in self.accepted if each.kind in {"cluster", "data", "quorum"}]

    @property
    def problems(self) -> dict[str, list[str]]:
        """The violations of what `protect` and `diff` guarantee."""
        changed = {each.address for each in self.changed}
        destructive = [
            each
            for each in self.findings
            if each.is_destructive and each.kind not in {"refused", "protection"}
            # A restart of the whole cluster loses the quorum without deleting anything.
            if not (self.changes_release and each.kind == "quorum")
        ]
        named = {address for each in self.findings if each.is_destructive for address in each.addresses}
        gaps = [address for address in self.gaps if address in changed]
        harmed = {*self.lost, *self.gaps}
        found = {
            "unblocked losses": [address for address in self.lost if address in changed],
            "unblocked downtime": gaps,
            "blocked only by deploy": self.blocked_only_by_deploy,
            "missing findings": [address for address in [*self.lost, *gaps] if address not in named],
            "false findings": [
                each.message for each in destructive if each.addresses and harmed.isdisjoint(each.addresses)
            ],
        }
        return {name: items for name, items in found.items() if items}


def cost_of(edit: Edit) -> Cost:
    """The impact of a configuration change."""
    cost = compare(edit.example.render(edit.old), edit.example.render(edit.new), edit.key)
    old, new = edit.old[edit.key], edit.new[edit.key]
    # A rejected change must not be applied in part, so any change to an existing resource counts as a loss.
    if LOCATION_KEYS.fullmatch(edit.key) or cost.refused:
        cost.lost += [
            each.address for each in cost.changed if not each.is_new and each.type != "terraform_data"
        ]
    elif edit.key == "execute_command":
        # Disabling ECS Exec asks for its VPC endpoint to be deleted, so Terraform must not block that.
        cost.changed = [each for each in cost.changed if "_ssmmessages-endpoint_" not in each.address]
    elif edit.key == "availability_zones" and (old, new) == (2, 1):
        # A volume is left behind in the second zone.
        cost.lost += [each.address for each in cost.changed if judge(each.address)[1] == "node pool"]
    return cost


def compare(old: Mapping[str, Any], new: Mapping[str, Any], key: str = "") -> Cost:
    """The impact of deploying new stacks over old ones. `key` is the key that was changed."""
    cost = Cost()
    for name, review in review_change(old, new).items():
        changes = [each for each in review.plan.resource_changes if each.change.actions != ("no-op",)]
        cost.findings += review.findings
        cost.plans.append(review.plan)
        cost.refused |= any(each.kind == "refused" for each in review.findings)
        if not cost.refused and name in new:  # Terraform does not run for a removed stack.
            cost.changed += changes
        cost.needs_override |= _fails_release_guard(changes)
        guarded = [each.address for each in changes if _fails_database_guard(each, new.get(name, {}))]
        cost.needs_override |= bool(guarded)
        cost.lost += guarded
        cost.changed = [each for each in cost.changed if each.address not in guarded]
        cost.changes_release |= any("_release-since_" in each.address for each in changes)
        if not (cost.refused or cost.needs_override):
            cost.accepted += review.findings
        cost.lost += [each.address for each in changes if _is_lost(each, changes)]
        cost.gaps += _find_downtime(review, key)
    return cost


def _fails_release_guard(changes: list[ResourceChange]) -> bool:
    """Whether the guard is new, although the cluster is not being protected for the first time."""
    created = " ".join(each.address for each in changes if each.creates)
    return "_release-since_" in created and "_protected-since_" not in created


def _fails_database_guard(change: ResourceChange, stack: Mapping[str, Any]) -> bool:
    """Whether a database is restored or gets another version. `test_database_changes.py` runs both conditions."""
    if change.type != "aws_db_instance" or not (change.change.before and change.change.after):
        return False
    if change.deletes:
        [created] = (
            each for name, each in stack["resource"]["terraform_data"].items() if "_created_" in name
        )
        return IRREVERSIBLE in str(created)
    return "engine_version" in change.differences


def _is_lost(change: ResourceChange, changes: list[ResourceChange]) -> bool:
    """Whether a change deletes something vital."""
    level, noun = judge(change.address)
    old, new = (
        find_attribute(each, ["spec", "0"]) or {} for each in (change.change.before, change.change.after)
    )
    if "application-service" in change.address and old.get("type") == "LoadBalancer":
        return change.deletes or new["type"] != "LoadBalancer"
    if level != VITAL or not change.deletes:
        return level == VITAL and int(new.get("replicas", 0)) < int(old.get("replicas", 0))
    if noun in {"NAT", "routes"}:
        routes = {each.address for each in changes if each.type == "aws_route"}
        has_moved = routes & (change.deleted_after or set())
        if has_moved and not any(each.deletes for each in changes if each.address in routes):
            return False
        return change.is_certain and (change.change.actions[0] == "delete" or change.type == "aws_eip")
    return not (change.change.actions[0] == "create" and change.type == DRAINED)


def _find_downtime(review: Review, key: str) -> Iterator[str]:
    changes = review.plan.resource_changes
    created = [each for each in changes if each.is_new]
    port_80 = [
        each
        for each in changes
        if re.search("listener-80_|http-proxy", each.address) and each.change.actions == ("update",)
    ]
    for each in port_80:
        https = {other.address for other in created if re.search("load-balancer.*[_-]443", other.address)}
        if not https <= review.plan.dependencies_of(each.address):
            yield each.address
    has_new_zone = any(each.creates and judge(each.address)[1] == "DNS zone" for each in changes)
    for each in changes:
        level, noun = judge(each.address)
        if level != REQUESTS or not each.deletes or not (each.is_certain or has_new_zone):
            continue
        if (
            each.type == "kubernetes_deployment_v1"
            and find_attribute(each.change.before, ["spec", "0", "replicas"]) == "0"
        ):
            continue  # This is only the template for the manager's workers.
        is_requested = key in REMOVED_BY.get(noun, "").split()
        if each.creates:
            # Clients need a new URL anyway, because the address becomes private or HTTPS is disabled.
            moves = is_requested and (
                noun == "access to the management API"
                or each.differences.get("protocol") == ("HTTPS", "HTTP")
            )
            is_downtime = (each.change.actions[0] == "delete" and not moves) or (
                noun == "DNS record" and has_new_zone
            )
        else:
            first = [other for other in created if _share_clients(each, other)]
            is_downtime = not (first or is_requested) or any(
                other.address not in (each.deleted_after or ()) for other in first
            )
        if is_downtime:
            yield each.address


def _share_clients(old: ResourceChange, new: ResourceChange) -> bool:
    """Whether two resources differ only in their CIDR ranges, and those overlap."""
    cidr = re.compile(r"\d+\.\d+\.\d+\.\d+/\d+")
    before, after = f"{old.change.before}", f"{new.change.after}"
    networks = zip(*(map(IPv4Network, cidr.findall(each)) for each in (before, after)), strict=True)
    return cidr.sub("", before) == cidr.sub("", after) and all(one.overlaps(other) for one, other in networks)
