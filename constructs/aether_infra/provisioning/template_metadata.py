"""Keeps the labels and annotations that a platform has added to the core nodes' pod template.

Terraform would remove them, and so restart every core node. A stack cannot ignore keys that it does not know, and
reading the live StatefulSet needs cluster-wide permissions. Only a plan shows them.
"""

from collections.abc import Sequence
from typing import Final

from aether_infra.cluster.resource_types import has_role
from aether_infra.kubernetes.shared_names import REVISION_ANNOTATION
from aether_infra.messages.progress import report
from aether_infra.provisioning.terraform_runner import TerraformStack
from aether_infra.review.plan import Plan, ResourceChange, find_attribute

METADATA: Final = ("spec", "0", "template", "0", "metadata", "0")
MAPS: Final = ("labels", "annotations")


def keep_foreign_metadata(stack: TerraformStack, plan: Plan, options: Sequence[str]) -> Plan:
    """Plan again without a change that only removes such keys. A change to the template still removes them."""
    change = next((each for each in plan.resource_changes if has_role(each.type, "stateful_set")), None)
    keys = _find_foreign_keys(change) if change else []
    if not (change and keys):
        return plan
    report(f"note: keeping {', '.join(keys)} in the core nodes' pod template, which the platform has added")
    document = stack.document
    block = document["resource"][change.type][change.address.partition(".")[2]]
    block["lifecycle"]["ignore_changes"] += [f"spec[0].template[0].metadata[0].{name}" for name in MAPS]
    with stack.replaced_by(document):
        return stack.plan(*options)


def _find_foreign_keys(change: ResourceChange) -> list[str]:
    """The keys that a plan removes, although the revision shows that the configured template is unchanged."""
    old, new = (find_attribute(each, METADATA) or {} for each in (change.change.before, change.change.after))
    revision = find_attribute(old, ["annotations", REVISION_ANNOTATION])
    if not revision or revision != find_attribute(new, ["annotations", REVISION_ANNOTATION]):
        return []
    return sorted(key for name in MAPS for key in old.get(name) or () if key not in (new.get(name) or ()))
