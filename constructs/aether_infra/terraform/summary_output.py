"""Records what the user configured, for the change review. `config/summary.py` defines the content.

The summary is an output, so adding or changing it touches no resource, and a plan has its old and its new value.
"""

from collections.abc import Mapping

from cdktf import TerraformOutput, TerraformStack
from constructs import Construct

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.tokens import MAP_TOKEN, NUMBER_TOKEN, contains_token
from aether_infra.config.summary import (
    DIGEST_LENGTH,
    HIDDEN,
    IMAGE,
    SUMMARY_OUTPUT,
    Fact,
    Facts,
    summarize_arguments,
    summarize_keys,
    summarize_nodes,
)
from aether_infra.terraform.stack import ClusterStack
from aether_infra.terraform.strings import escape_template, interpolate, to_expression
from aether_infra.terraform.tree import stack_of


def record_summary(
    scope: Construct, cluster: AetherCluster, image: str, secrets: Mapping[str, str], *, runs_nodes: bool
) -> TerraformOutput | None:
    """Add the summary of a cluster to its stack. `runs_nodes` is false for the Kubernetes cluster below a workload."""
    stack = stack_of(scope)
    if isinstance(stack, ClusterStack) and cluster.name == stack.cluster.name:
        facts = summarize_keys(stack.config, stack.section, runs_nodes=runs_nodes)
        if runs_nodes:
            facts |= summarize_nodes(cluster, image, stack.section.secrets, stack.config)
        return _add_output(stack, SUMMARY_OUTPUT, facts)
    if runs_nodes:
        id_ = f"{SUMMARY_OUTPUT}_{cluster.name}"
        if stack.node.try_find_child(id_):
            id_ += f"_{scope.node.addr[-8:]}"
        return _add_output(
            stack, id_, summarize_nodes(cluster, image, secrets) | summarize_arguments(cluster)
        )
    return None


def _add_output(stack: TerraformStack, id_: str, facts: Facts) -> TerraformOutput:
    value = dict(_encode(subject, fact) for subject, fact in facts.items())
    description = "What was configured, as aether-infra diff reads it"
    # It is marked as sensitive to keep it out of Terraform's messages, and so that it can refer to sensitive values.
    return TerraformOutput(stack, id_, value=value, description=description, sensitive=True, static_id=True)


def _encode(subject: str, fact: Fact) -> tuple[str, str]:
    """The key and the value of a fact in the output. Only Terraform can compute the digest of a reference."""
    if unknown_map := MAP_TOKEN.search(subject):
        return subject.replace(unknown_map[0], "from a reference"), _hide_at_apply({unknown_map[0]: ""})
    has_reference = contains_token(str(fact.value)) or NUMBER_TOKEN.search(str(fact.value))
    if has_reference and subject != IMAGE:
        return escape_template(subject), _hide_at_apply(fact.value)
    return escape_template(subject), escape_template(str(fact))


def _hide_at_apply(value: object) -> str:
    """An expression for `hide(value)`. A null has no digest."""
    text = to_expression(value) if isinstance(value, str) else f"jsonencode({to_expression(value)})"
    return interpolate(f'format("{HIDDEN}%.{DIGEST_LENGTH}s", try(sha256({text}), ""))')
