"""Terraform rejects plans that delete or replace protected resources."""

import re
import subprocess
from collections.abc import Callable, Iterator
from functools import reduce
from itertools import pairwise
from pathlib import Path
from typing import Any

import pytest
from cdktf import (
    App,
    DataResource,
    LocalBackend,
    LocalExecProvisioner,
    TerraformResourceLifecycle,
    TerraformStack,
)
from constructs import Construct

from aether_infra import move_construct
from aether_infra.terraform.pinning import pin_address_type
from aether_infra.terraform.protection import add_protection

type Plan = Callable[..., str]


@pytest.fixture
def deploy(run_terraform: Any, tmp_path: Path) -> Iterator[Plan]:
    """A function that builds a stack with a callback, runs Terraform on it, and returns the output."""
    stack = tmp_path / "stacks/stack"

    def run(add: Callable[[TerraformStack], object], *command: str) -> str:
        app = App(outdir=str(tmp_path))
        terraform_stack = TerraformStack(app, "stack")
        LocalBackend(terraform_stack, path=str(tmp_path / "state"))
        add(terraform_stack)
        app.synth()
        if not (stack / ".terraform").exists():
            run_terraform(f"-chdir={stack}", "init")
        result: str = run_terraform(f"-chdir={stack}", *(command or ("apply", "-auto-approve")), "-no-color")
        return result

    return run


def rejects(deploy: Plan, add: Callable[[TerraformStack], object]) -> bool:
    """Whether Terraform rejects the plan."""
    try:
        deploy(add, "plan")
    except subprocess.CalledProcessError:
        return True
    return False


def nodes(*names: str, protect: bool = True, zone: str = "a", **arguments: Any) -> Callable[[Any], None]:
    """Add resources that are replaced if their zone changes."""

    def add(stack: TerraformStack) -> None:
        for name in names:
            node = DataResource(stack, name, triggers_replace={"zone": zone}, **arguments)
            add_protection(node, protect=protect)

    return add


def both(*functions: Callable[[Any], None]) -> Callable[[Any], None]:
    """Add several clusters to one stack."""
    return lambda stack: [add(stack) for add in functions] and None


def test_terraform_rejects_removals_and_replacements(deploy: Plan) -> None:
    deploy(nodes("first", "second"))
    assert rejects(deploy, nodes("first"))
    assert rejects(deploy, nodes("first", "second", zone="b"))
    assert not rejects(deploy, nodes("first", "second", "third"))
    deploy(nodes("first", protect=False, zone="b"))  # unprotects everything at once
    assert "No changes" in deploy(nodes("first", protect=False, zone="b"), "plan")


def test_a_resource_whose_creation_failed_is_not_protected(deploy: Plan, tmp_path: Path) -> None:
    provisioner = LocalExecProvisioner(type="local-exec", command=f"test -e {tmp_path}/capacity")
    with pytest.raises(subprocess.CalledProcessError):
        deploy(both(nodes("first"), nodes("second", provisioners=[provisioner])))
    (tmp_path / "capacity").touch()
    deploy(both(nodes("first"), nodes("second", provisioners=[provisioner], zone="b")))
    assert rejects(deploy, both(nodes("first"), nodes("second", provisioners=[provisioner], zone="a")))


def test_one_of_two_clusters_in_a_stack_can_be_unprotected(deploy: Plan) -> None:
    staging, production = nodes("staging"), nodes("production")
    deploy(both(staging, production))
    released = nodes("staging", protect=False, zone="b")
    assert rejects(deploy, both(released, nodes("production", zone="b")))
    deploy(both(released, production))
    assert not rejects(deploy, production)


def test_a_protected_pin_can_be_removed_from_a_protected_stack(deploy: Plan) -> None:
    def cluster(*, protect: bool) -> Callable[[Any], None]:
        return lambda stack: pin_address_type(stack, "application", "a public address", protect=protect)

    network = nodes("network")
    deploy(both(network, cluster(protect=True)))
    assert rejects(deploy, network)
    deploy(both(network, cluster(protect=False)))
    assert "No changes" in deploy(network, "plan")


def test_pods_of_a_stateful_set_are_protected(deploy: Plan) -> None:
    def pods(count: int, *released: str) -> Callable[[Any], None]:
        names = [f"node-{number}" for number in range(1, count + 1)]
        return lambda stack: add_protection(
            DataResource(stack, "core", input={"pods": count}), parts=names, unprotected_parts=released
        )

    deploy(pods(3))
    deploy(pods(5))
    assert rejects(deploy, pods(3))
    deploy(pods(5, "node-4", "node-5"))
    assert rejects(deploy, pods(2))
    assert not rejects(deploy, pods(3))


def test_a_state_of_version_0_1_0_is_protected_after_its_upgrade(deploy: Plan) -> None:
    def old(stack: TerraformStack) -> None:
        node = DataResource(stack, "node", triggers_replace={"zone": "a"})
        lifecycle = TerraformResourceLifecycle(prevent_destroy=True)
        DataResource(node, "protection", triggers_replace={"id": f"${{{node.fqn}.id}}"}, lifecycle=lifecycle)

    deploy(old)
    output = deploy(nodes("node"))
    assert "2 added, 0 changed, 1 destroyed" in output
    assert re.search(r"terraform_data\.node_protection_\w+: Destruction complete", output)
    assert rejects(deploy, nodes("node", zone="b"))


def test_protection_follows_every_kind_of_move(deploy: Plan) -> None:
    def cluster(*paths: str, moved_from: str = "", zone: str = "a") -> Callable[[Any], None]:
        def add(stack: TerraformStack) -> None:
            for old, new in pairwise(paths):
                move_construct(stack, old, to=new)
            *parents, id_ = paths[-1].split("/")
            node = DataResource(reduce(Construct, parents, stack), id_, triggers_replace={"zone": zone})
            add_protection(node, parts=["node-1"])
            if moved_from:
                node.move_from_id(moved_from)

        return add

    unchanged = "0 added, 0 changed, 0 destroyed"
    deploy(cluster("first"))
    assert rejects(deploy, cluster("misspelled", "second"))
    assert unchanged in deploy(cluster("second", moved_from="terraform_data.first"))
    assert unchanged in deploy(cluster("second", "services/third", "platform/fourth"))
    assert rejects(deploy, cluster("second", "services/third", "platform/fourth", zone="b"))
