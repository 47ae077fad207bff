"""The dynamic group of a cluster's compute instances."""

from typing import Final

from cdktf import TerraformDataSource, TerraformLocal, TerraformResourceLifecycle
from constructs import Construct

from aether_infra.cluster.tags import CLUSTER
from aether_infra.oracle.bindings.core_instance import CoreInstance
from aether_infra.oracle.bindings.identity_tag import IdentityTag
from aether_infra.oracle.bindings.identity_tag_namespace import IdentityTagNamespace
from aether_infra.oracle.constructs.compartment import Compartment, allow
from aether_infra.terraform.builtin import DataResource, resource_address
from aether_infra.terraform.strings import to_expression, to_token

TAG: Final = "cluster"


class NodeGroup:
    """The instances that have a defined tag from the cluster's own tag namespace.

    A matching rule can select instances only by compartment, by OCID or by defined tag, and the OCID of a worker is not
    known in advance. Source (as of 2027-01):
    https://docs.oracle.com/iaas/Content/Identity/dynamicgroups/Writing_Matching_Rules_to_Define_Dynamic_Groups.htm

    Attributes:
        subject: the group as the subject of a policy statement.
        tag: the tag's definition, which must exist before an instance has the tag.
        defined_tags: the tags that make an instance a member.
        instances: an expression for the cluster's instances that exist at plan time, including the workers.
    """

    def __init__(self, scope: Construct, *, compartment: Compartment, name: str) -> None:
        self._compartment_id = compartment.compartment_id
        self._namespace = f"aether-{name}-{compartment.region}"
        home = compartment.find_home(scope)
        namespace = IdentityTagNamespace(
            scope,
            "tag-namespace",
            compartment_id=self._compartment_id,
            name=self._namespace,
            description=f"Aether cluster {name}",
            provider=home,
        )
        self.tag = IdentityTag(
            scope,
            "instance-tag",
            tag_namespace_id=namespace.id,
            name=TAG,
            description=f"An instance with this tag can read the secrets of Aether cluster {name}",
            provider=home,
        )
        key = f"{self._namespace}.{TAG}"
        self.defined_tags = {key: name}
        self.instances = _find_instances(scope, self._compartment_id, name)
        tagged = f"ALL {{instance.compartment.id = '{self._compartment_id}', tag.{key}.value = '{name}'}}"
        by_id = f"""formatlist("instance.id = '%s'", {self._list_untagged(scope, key)})"""
        rules = to_token(f'join(", ", concat([{to_expression(tagged)}], {by_id}))')
        self.subject = compartment.add_instance_group(
            scope, "instance-group", name=name, matching_rule=f"ANY {{{rules}}}", depends_on=[self.tag]
        )

    def add(self, instance: CoreInstance) -> None:
        """Make an instance a member. As an override, the tag is added to those that the team sets."""
        instance.add_override("defined_tags", self.defined_tags)

    def allow_tagging(self, who: str) -> str:
        """Build the policy statement that allows a subject to launch members."""
        condition = f"target.tag-namespace.name = '{self._namespace}'"
        return allow(who, "use tag-namespaces", self._compartment_id, [condition])

    def _list_untagged(self, scope: Construct, key: str) -> str:
        """An expression for the OCIDs of the nodes that were launched before the tag existed.

        Both the previous rule and the new one match them, so it does not matter when IAM applies the change. Anybody
        can set the free-form tag by which they are found, so the list stays empty once the first ones are gone.
        """
        untagged = (
            f"sort([for each in {self.instances} : each.id if !can(each.defined_tags[{to_expression(key)}])])"
        )
        first = DataResource(
            scope,
            "untagged-instances",
            input={"ids": to_token(untagged)},
            lifecycle=TerraformResourceLifecycle(ignore_changes=["input"]),
        )
        remaining = f"setintersection({resource_address(first)}.input.ids, {untagged})"
        return f"[for id in {untagged} : id if length({remaining}) > 0]"


def _find_instances(scope: Construct, compartment_id: str, name: str) -> str:
    found = TerraformDataSource(scope, "instances", terraform_resource_type="oci_core_instances")
    found.add_override("compartment_id", compartment_id)
    found.add_override("filter", [{"name": f"freeform_tags.{CLUSTER}", "values": [name]}])
    instances = f"data.oci_core_instances.{found.friendly_unique_id}.instances"
    existing = f'[for each in {instances} : each if !startswith(each.state, "TERMINAT")]'
    return f"local.{TerraformLocal(scope, 'existing-instances', to_token(existing)).friendly_unique_id}"
