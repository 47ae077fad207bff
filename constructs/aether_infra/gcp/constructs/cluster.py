"""The base class of the clusters on GKE and Compute Engine."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from cdktf import Annotations, TerraformDataSource, TerraformResource, TerraformStack
from cdktf_cdktf_provider_google.compute_firewall import ComputeFirewallAllow
from cdktf_cdktf_provider_google.data_google_project import DataGoogleProject
from constructs import IConstruct

from aether_infra.cluster.tokens import contains_token
from aether_infra.config.checks import network as ipv4_network
from aether_infra.config.load import UNKNOWN
from aether_infra.config.node_tables import PORT
from aether_infra.gcp.config import SHARED_ACCOUNT, GcpConfig
from aether_infra.gcp.constructs.grants import add_grant
from aether_infra.gcp.constructs.identity import ServiceAccount
from aether_infra.gcp.constructs.labels import add_labels
from aether_infra.gcp.constructs.load_balancer import AnyLoadBalancer, LoadBalancer, PassthroughLoadBalancer
from aether_infra.gcp.constructs.network import AnyNetwork, Network
from aether_infra.gcp.constructs.node_access import NodeAccess
from aether_infra.gcp.constructs.registry import Registry, is_shared, project_of
from aether_infra.terraform.argument_checks import check_argument, check_single
from aether_infra.terraform.cloud_cluster import CloudCluster
from aether_infra.terraform.component import provider_of, shared_data_source
from aether_infra.terraform.pinning import pin_account
from aether_infra.terraform.signature import validated
from aether_infra.terraform.stable_id import stable_id
from aether_infra.terraform.stack import ClusterStack
from aether_infra.terraform.strings import resolve_tokens
from aether_infra.terraform.tree import once_per_construct

PRIVATE_ADDRESSES: Final = {
    "google_sql_database_instance": "private_ip_address",
    "google_redis_instance": "host",
}
"""Maps the resource type of a managed database to the attribute with its private IP address."""


class GoogleCluster(CloudCluster):
    """The base of `GkeCluster` and `VmCluster`."""

    _REFERENCE_PREFIX = "projects/"

    network: AnyNetwork
    registry: Registry
    access: NodeAccess
    protect: bool

    @property
    def node_member(self) -> str:
        """The nodes' principal in IAM policies."""
        raise NotImplementedError

    @property
    def _binding_owner(self) -> str | None:
        """The cluster's name if other clusters can have the same `node_member`: see `add_owned_binding`."""
        return self.cluster.name

    @validated()
    def grant(self, role: str, resource: TerraformResource | TerraformDataSource | str | None = None) -> None:
        """Grant the nodes an IAM role.

        On GKE, the principal is a Kubernetes service account, so the cluster needs a `namespace` that no other GKE
        cluster in the project uses. If two clusters share a principal, removing the grant of one also revokes the
        other's on a bucket, topic, subscription or repository, and for a basic role or a reference to a role.

        On GKE or with `service_account`, other grants on a project, secret or key have a condition, so your own
        `gcloud … add-iam-policy-binding` there needs `--condition=None`.

        Args:
            role: the role, such as `roles/storage.objectUser`.
            resource: a bucket, Pub/Sub topic or subscription, secret, KMS key, repository or project, as a construct or
                as a path such as `gs://BUCKET`. Default: the cluster's project.

        Raises:
            ValueError: the role or the resource is not recognized, or a `GkeCluster` has no `namespace`.
        """
        check_single("resource", resource)
        if resource is None:
            resource = f"projects/{project_of(self, self.registry)}"
        add_grant(self, self.node_member, role, resource, owner=self._binding_owner)

    @validated()
    def allow_to(self, target: TerraformResource | TerraformDataSource | str, port: int) -> None:
        """Add a firewall rule that lets the nodes reach a TCP port.

        Args:
            target: for an ingress rule, the service account of other VMs, as a construct or an email address. For an
                egress rule, a CIDR range, or a Cloud SQL or Memorystore instance with a private IP address. Egress
                rules only matter in networks that deny egress by default.
            port: the port.

        Raises:
            ValueError: the target or the port is invalid.
        """
        check_argument("port", port, PORT)
        check_single("target", target)
        rule = self._describe_rule(target)
        id_ = stable_id(self, "to", target, port)
        if not self.node.try_find_child(id_):
            allow = [ComputeFirewallAllow(protocol="tcp", ports=[str(port)])]
            self.access.add_rule(self, id_, name=id_, allow=allow, **rule)

    @property
    def _source(self) -> dict[str, Any]:
        """Arguments of a firewall rule that match traffic from the nodes."""
        return {"source_service_accounts": [self.access.service_account]}

    def _describe_rule(self, target: Any) -> dict[str, Any]:
        type_ = getattr(target, "terraform_resource_type", "")
        if type_ == "google_service_account":
            return {"target_service_accounts": [target.email], **self._source}
        if type_ in PRIVATE_ADDRESSES:
            target = f"{target.get_string_attribute(PRIVATE_ADDRESSES[type_])}/32"
        if isinstance(target, str) and "@" in target:
            return {"target_service_accounts": [target], **self._source}
        if isinstance(target, str) and (contains_token(target) or ipv4_network().accepts(target)):
            nodes = [self.access.service_account]
            return {"direction": "EGRESS", "destination_ranges": [target], "target_service_accounts": nodes}
        raise ValueError(
            "target must be a Cloud SQL or Memorystore instance, a service account or a CIDR range"
        )

    def _add_registry(self, kms_key: str | None) -> Registry:
        return Registry(
            self, "registry", name=f"{self.cluster.name}-node", kms_key=kms_key, protect=self.protect
        )

    def _add_service_account(self, roles: Sequence[str], email: str | None) -> ServiceAccount:
        """Add the VMs' service account. Its project roles do not cover a registry in another project."""
        account = ServiceAccount(
            self, "service-account", name=f"{self.cluster.name}-machines", roles=roles, email=email
        )
        if not email and is_shared(self.registry, self):
            add_grant(self, account.member, "roles/artifactregistry.reader", self.registry.repository)
        if email and not isinstance(self._stack, ClusterStack):  # Loading the files has warned already.
            self._warn_of_shared_account(email)
        return account

    def _warn_of_shared_account(self, email: str) -> None:
        # A reference identifies an account only within its stack.
        users = _account_users(self._stack if contains_token(email) else self.node.root)
        first = users.setdefault(resolve_tokens(self, email), self.node.path)
        if first != self.node.path:
            Annotations.of(self).add_warning(
                f"service_account {SHARED_ACCOUNT} ({first}): give each new cluster its own, or omit the argument"
            )

    def _record_keys(self, zones: int | Sequence[str] | None, **keys: object) -> None:
        """Record the arguments that the rules of a file apply to, under the names of their keys."""
        network = self.network
        if isinstance(network, Network):
            keys |= {"vpc_cidr": network.cidr, "nat": "single" if network.nat else "none"}
            keys |= network._secondary_ranges  # noqa: SLF001
        else:
            keys["network"] = UNKNOWN
        # The region is the provider's, so only the name of a zone reveals it.
        region = zones[0].rpartition("-")[0] if zones and isinstance(zones, Sequence) else UNKNOWN
        self._file_rules.record_section(
            GcpConfig, compute=self._COMPUTE_TYPE.name, region=region, availability_zones=zones, **keys
        )

    def _add_tags(self, tags: Mapping[str, str]) -> None:
        add_labels(self, tags)

    def _pin_account(self) -> None:
        # A resource keeps its project if the provider's changes, and google_client_config stores an access token.
        pin_account(self, "Google Cloud project", self._look_up_project().project_id)

    def _look_up_project(self) -> DataGoogleProject:
        return shared_data_source(self, "aether-google-project", DataGoogleProject)

    def _finish(self, *parts: object, network: object = None) -> None:
        """Also reserve the load balancer for this cluster, and record whom it admits."""
        if load_balancer := self.access.load_balancer:
            load_balancer._cluster_path = self.node.path  # noqa: SLF001
            aliases = {getattr(provider_of(each), "alias", None) for each in (self, load_balancer)}
            if TerraformStack.of(load_balancer) is self._stack and len(aliases) > 1:
                raise ValueError("load_balancer uses another provider: pass the same provider= to both")
            cidrs = self.access.allowed_cidrs
            if isinstance(load_balancer, LoadBalancer):
                cidrs = load_balancer.allowed_cidrs
                self._record_exposure(allowed_cidrs=cidrs)
            if cidrs:
                self._record_listener(
                    "application", cidrs, network_cidr=self.network.cidr, public=load_balancer.public
                )
        super()._finish(*parts, network=network)


@once_per_construct
def _account_users(_scope: IConstruct) -> dict[str, str]:
    """The path of the first cluster that uses each existing service account."""
    return {}


def find_load_balancer_problems(
    load_balancer: AnyLoadBalancer | None,
    network: AnyNetwork | None,
    allowed_cidrs: Sequence[str] | None,
    *,
    public: bool | None,
) -> Iterator[str]:
    """Yield the contradictions between a cluster's `load_balancer` and its other arguments."""
    if not load_balancer:
        return
    if load_balancer._cluster_path:  # noqa: SLF001
        yield f"load_balancer already serves {load_balancer._cluster_path}: give each cluster its own"  # noqa: SLF001
    if public not in (None, load_balancer.public):
        yield f"public={public!r} contradicts load_balancer=: remove public="
    if isinstance(load_balancer, LoadBalancer):
        if sorted(allowed_cidrs or ()) not in ([], sorted(load_balancer.allowed_cidrs)):
            yield "allowed_cidrs has no effect with this load_balancer: pass it to the LoadBalancer"
    elif (own := internal_network(load_balancer)) and network not in (None, own):
        yield "load_balancer is in another network: pass the same network= to both"


def internal_network(load_balancer: AnyLoadBalancer | None) -> AnyNetwork | None:
    """Return the network of an internal load balancer. Its backends must be in the same network."""
    if isinstance(load_balancer, PassthroughLoadBalancer) and not load_balancer.public:
        return load_balancer.network
    return None
