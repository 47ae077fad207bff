"""The review learns what a resource is for from the stack, whatever the ids of its constructs are."""

import json
from pathlib import Path
from typing import Any

import cdktf
import pytest
from edits import DIRECTORY

from aether_infra import aws
from aether_infra.cluster.markers import ROLES_OUTPUT
from aether_infra.cluster.resource_types import core_node_types, find_role
from aether_infra.review.losses import review_plan
from aether_infra.review.plan import parse_plan
from aether_infra.review.stored_roles import infer_role
from aether_infra.review.synthesized_stack import Stack

JOURNAL = "aws_efs_file_system.manager_journal_83872379"


def read_roles(stack: dict[str, Any]) -> dict[str, str]:
    return Stack(stack).outputs.get(ROLES_OUTPUT, {})


def review_deletion(*addresses: str, roles: dict[str, str] | None = None) -> list[str]:
    """The kinds of findings for a real plan that deletes resources, and with them their recorded roles."""
    deletion = {"actions": ["delete"], "before": {"id": "a"}, "after": None}
    plan = {
        "configuration": {"root_module": {}},
        "resource_changes": [
            {"address": each, "type": each.partition(".")[0], "change": deletion} for each in addresses
        ],
        "output_changes": {ROLES_OUTPUT: deletion | {"before": roles}} if roles else {},
    }
    return [each.kind for each in review_plan(parse_plan(json.dumps(plan)))]


@pytest.mark.parametrize("id_", ["orders", "management", "manager", "node-1", "a_internal-load-balancer"])
@pytest.mark.parametrize("resource", ["aws_efs_file_system.{}_data", "aws_ecr_repository.{}"])
def test_data_loss_is_destructive_whatever_the_construct_id(id_: str, resource: str) -> None:
    assert review_deletion(f"{resource.format(id_)}_7E2128CA") == ["data"]


def test_the_old_record_identifies_a_deleted_manager() -> None:
    journal = "aws_efs_file_system.scaler_journal_83872379"
    assert review_deletion(journal) == ["data"]
    assert review_deletion(journal, roles={journal: "manager"}) == ["note"]


@pytest.mark.parametrize("roles", [None, {"aws_ecs_service.nodes_node-1_A": "node-1"}])
def test_a_manager_is_recognized_without_a_record(roles: dict[str, str] | None) -> None:
    """The state is that of an earlier release, or an interrupted apply has already updated the record."""
    assert review_deletion(JOURNAL, roles=roles) == ["note"]


def test_the_service_of_the_manager_is_not_taken_for_the_workers() -> None:
    assert review_deletion("aws_ecs_service.nodes_workers_EDEA7C3A") == ["note"]
    assert review_deletion("aws_ecs_service.manager_EDEA7C3A") == []


@pytest.mark.further
def test_a_cluster_named_manager_records_only_its_core_nodes(tmp_path: Path) -> None:
    stack = cdktf.TerraformStack(cdktf.App(outdir=str(tmp_path)), "team")
    aws.FargateCluster(stack, "manager", image="example.com/node:1")
    assert sorted(read_roles(stack.to_terraform()).values()) == ["node-1", "node-2", "node-3"]


@pytest.mark.parametrize("path", sorted(DIRECTORY.glob("*.toml")), ids=lambda path: path.stem)
def test_stacks_record_the_roles_that_their_addresses_had_in_0_6_0(path: Path, synthesize: Any) -> None:
    losses = ("cluster", "node_data", "ip_address", "load_balancer", "listener", "settings_delivery")
    for stack in synthesize(path).values():
        addresses = [f"{type_}.{name}" for type_, names in stack["resource"].items() for name in names]
        for address in addresses:
            type_ = address.partition(".")[0]
            if (role := infer_role(address, addresses)) and (
                type_ in core_node_types() or find_role(type_, losses)
            ):
                assert read_roles(stack).get(address) == role, address
