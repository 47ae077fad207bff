"""Compartments, dynamic groups and policies."""

from collections.abc import Iterable, Sequence
from typing import Final, Unpack

from cdktf import (
    Annotations,
    ITerraformDependable,
    TerraformDataSource,
    TerraformElement,
    TerraformStack,
    Token,
)
from constructs import Construct

from aether_infra.oracle.bindings.data_oci_identity_availability_domains import (
    DataOciIdentityAvailabilityDomains,
)
from aether_infra.oracle.bindings.data_oci_identity_regions import DataOciIdentityRegions
from aether_infra.oracle.bindings.data_oci_identity_tenancy import DataOciIdentityTenancy
from aether_infra.oracle.bindings.identity_dynamic_group import IdentityDynamicGroup
from aether_infra.oracle.bindings.identity_policy import IdentityPolicy
from aether_infra.oracle.bindings.provider import OciProvider
from aether_infra.oracle.config import DEFAULTS
from aether_infra.oracle.constructs.home_region import add_home_provider
from aether_infra.terraform.component import Component, MetaArguments, provider_of, resource_addresses
from aether_infra.terraform.data_sources import read_despite_updates
from aether_infra.terraform.pinning import pin_protected_value
from aether_infra.terraform.signature import validated
from aether_infra.terraform.strings import to_expression, to_token
from aether_infra.terraform.tree import scopes_of, stack_of

STATEMENTS_QUOTA: Final = 50
"""The default service limit for the statements of one policy."""
MAX_STATEMENTS: Final = 500
"""A hard limit for all policies from the root to any compartment. Source:
https://docs.oracle.com/iaas/Content/Identity/policymgmt/policy-limits-compartment-hierarchy.htm (as of 2026-12)."""


class Compartment(Component):
    """An existing compartment for a cluster.

    Args:
        compartment_id: OCID of the compartment.
        tenancy_id: OCID of the tenancy, which holds the policies and dynamic groups.
        region: the cluster's region.
        home_region: the tenancy's home region, where policies must be written. Default: Terraform looks it up.

    Attributes:
        home: the provider for the home region.
    """

    _ANY_PROVIDER = True

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        compartment_id: str,
        tenancy_id: str,
        region: str = DEFAULTS.region,
        home_region: str | None = None,
        **meta: Unpack[MetaArguments],
    ) -> None:
        super().__init__(scope, id_, **meta)
        self.compartment_id = compartment_id
        self.tenancy_id = tenancy_id
        self.region = region
        if home_region is None:
            key = DataOciIdentityTenancy(self, "tenancy", tenancy_id=tenancy_id).home_region_key
            regions = DataOciIdentityRegions(self, "regions", filter=[{"name": "key", "values": [key]}])
            home_region = regions.regions.get(0).name
        self._home_region = home_region
        self._homes: dict[tuple[TerraformStack, object], OciProvider] = {}
        self.home = self.find_home(self)
        self._domains: DataOciIdentityAvailabilityDomains | None = None

    def find_home(self, scope: Construct) -> OciProvider:
        """Get or create the home region's provider in a construct's stack, with the credentials of its `provider=`."""
        stack = TerraformStack.of(scope)
        provider = provider_of(scope) or provider_of(self)
        if (stack, provider) not in self._homes:
            self._homes[stack, provider] = add_home_provider(
                scope, provider, home_region=self._home_region, region=self.region
            )
        return self._homes[stack, provider]

    def availability_domains(self, count: int) -> list[str]:
        """Return the names of the region's first `count` availability domains."""
        if self._domains is None:
            self._domains = DataOciIdentityAvailabilityDomains(
                self, "availability-domains", compartment_id=self.tenancy_id
            )
        return [self._domains.availability_domains.get(index).name for index in range(count)]

    def add_instance_group(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        instance_id: str = "",
        matching_rule: str = "",
        depends_on: Sequence[ITerraformDependable] | None = None,
    ) -> str:
        """Add a dynamic group, and return it as the subject of a policy statement.

        Args:
            scope: the construct that uses the group.
            id_: construct id of the group.
            name: prefix of its name.
            instance_id: the only instance in the group. Default: all instances in the compartment.
            matching_rule: a rule that selects the members instead.
            depends_on: the resources that the rule names.
        """
        rule = (
            f"instance.id = '{instance_id}'"
            if instance_id
            else f"instance.compartment.id = '{self.compartment_id}'"
        )
        group = IdentityDynamicGroup(
            scope,
            id_,
            compartment_id=self.tenancy_id,
            name=f"{name}-{self.region}",
            description=f"Instances of Aether cluster {name}",
            matching_rule=matching_rule or f"ALL {{{rule}}}",
            depends_on=depends_on,
            provider=self.find_home(scope),
        )
        return f"dynamic-group id {group.id}"

    def find_statements(self, scope: Construct, id_: str, *, name: str) -> str:
        """Return an expression for the statements that a policy has at plan time; empty if it does not exist yet."""
        policies = TerraformDataSource(
            scope, id_, terraform_resource_type="oci_identity_policies", provider=self.find_home(scope)
        )
        policies.add_override("compartment_id", self.tenancy_id)
        policies.add_override("name", f"{name}-{self.region}")
        if not any(isinstance(each, Component) for each in scopes_of(scope)):  # which would do this itself
            self._at_synthesis(lambda: read_despite_updates(policies, resource_addresses(stack_of(scope))))
        return f"flatten(data.oci_identity_policies.{policies.friendly_unique_id}.policies[*].statements)"

    def add_policy(
        self, scope: Construct, id_: str, *, name: str, statements: Sequence[str]
    ) -> list[TerraformElement]:
        """Add a policy, unless there are no statements.

        Args:
            scope: the construct that needs the permissions.
            id_: construct id of the policy.
            name: prefix of its name.
            statements: the statements, as built by `allow`.

        Returns:
            The dependencies for resources that need the permissions.
        """
        if not statements:
            return []
        check_policy_size(scope, statements)
        policy = IdentityPolicy(
            scope,
            id_,
            compartment_id=self.tenancy_id,  # secrets and keys may be in other compartments
            name=f"{name}-{self.region}",
            description=f"Aether cluster {name}",
            statements=list(statements),
            provider=self.find_home(scope),
        )
        return [policy]


def check_policy_size(scope: Construct, statements: Sequence[str]) -> None:
    """Warn of a policy that exceeds the default service limit, and reject one that no tenancy can hold."""
    size = f"needs a policy with {len(statements)} statements, one of them for each secret"
    if len(statements) > MAX_STATEMENTS:
        raise ValueError(
            f"{scope.node.path} {size}, but Oracle Cloud allows {MAX_STATEMENTS}: pass fewer secrets"
        )
    if len(statements) > STATEMENTS_QUOTA:
        Annotations.of(scope).add_warning(
            f"{size}, but the default limit is {STATEMENTS_QUOTA}: request an increase, or pass fewer secrets"
        )


def allow(subject: str, permission: str, compartment_id: str = "", conditions: Iterable[str] = ()) -> str:
    """Build a policy statement.

    Source: https://docs.oracle.com/en-us/iaas/Content/Identity/policysyntax/policy-syntax.htm (as of 2026-11).

    Args:
        subject: such as `dynamic-group id …` or `any-user`.
        permission: a verb and a resource type, such as `read repos`.
        compartment_id: the compartment that it applies to. Default: the whole tenancy.
        conditions: conditions that must all be true.
    """
    is_root = not compartment_id or compartment_id.startswith("ocid1.tenancy.")
    where = "tenancy" if is_root else f"compartment id {compartment_id}"
    condition = f" where ALL {{{', '.join(conditions)}}}" if conditions else ""
    return f"Allow {subject} to {permission} in {where}{condition}"


def sort_ids(ids: Iterable[str]) -> list[str]:
    """Sort OCIDs and drop duplicates. References come first and keep their order, because token numbers vary."""
    return sorted(dict.fromkeys(ids), key=lambda id_: "" if Token.is_unresolved(id_) else id_)


def allow_secrets(subject: str, secret_ids: Iterable[str], conditions: Sequence[str] = ()) -> list[str]:
    """Build the statements that allow reading Vault secrets."""
    return [
        allow(subject, "read secret-bundles", conditions=[*conditions, f"target.secret.id = '{secret_id}'"])
        for secret_id in secret_ids
    ]


def any_secret(secret_ids: str, *, fallback_id: str) -> str:
    """Build a condition from an expression for a list of secrets. Oracle rejects an empty one, hence `fallback_id`."""
    ids = f"concat([{to_expression(fallback_id)}], {secret_ids})"
    options = to_token(f"""join(", ", formatlist("target.secret.id = '%s'", {ids}))""")
    return f"ANY {{{options}}}"


def allow_certificate(certificate_id: str | None, compartment_id: str) -> list[str]:
    """Build the statements that allow a compartment's load balancers to read certificates.

    They cover the whole tenancy, because the certificate may be in another compartment and its OCID may change.
    """
    if not certificate_id:
        return []
    conditions = [
        "request.principal.type = 'loadbalancer'",
        f"request.principal.compartment.id = '{compartment_id}'",
    ]
    return [allow("any-user", "read leaf-certificate-family", conditions=conditions)]


def allow_volume_key(key_id: str | None) -> list[str]:
    """Build the statements that allow encrypting volumes with a Vault key.

    Source: https://docs.oracle.com/en-us/iaas/Content/ContEng/Tasks/contengoverviewworkernodes.htm (as of 2026-11).
    """
    if not key_id:
        return []
    key = f"target.key.id = '{key_id}'"
    return [
        allow("service blockstorage", "use keys", conditions=[key]),
        allow("any-user", "use key-delegates", conditions=["request.principal.type = 'nodepool'", key]),
    ]


def pin_volume_key(scope: Construct, key_id: str | None, *, protect: bool) -> None:
    """Block removing a Vault key from the policies, because existing boot volumes and OKE clusters keep using it."""
    if key_id and not Token.is_unresolved(key_id):
        message = (
            "Existing volumes need the key ${self.output.value}. Revert the change and rotate that key in Vault, or "
            "create a new cluster."
        )
        pin_protected_value(scope, "kms-key", key_id, message, protect=protect)
