"""Synthesis replaces stacks completely, and preserves Terraform's own files."""

import json
from collections.abc import Collection
from pathlib import Path

import pytest

from aether_infra.errors import OutputError
from aether_infra.output.directory import clusters_by_state, replace_stacks

CLOUDS = ("aws", "gcp", "oracle")


def write(directory: Path, stacks: dict[str, str], clouds: Collection[str] = CLOUDS) -> None:
    """Write stacks as cdktf does. A stack whose content starts with `asset` also gets an asset."""
    with replace_stacks(directory, clouds) as new:
        for name, text in stacks.items():
            stack = new / "stacks" / name
            stack.mkdir(parents=True)
            (stack / "cdk.tf.json").write_text(text, "utf-8")
            if text.startswith("asset"):
                (stack / "assets/code").mkdir(parents=True)
                (stack / "assets/code/code.zip").write_text(text, "utf-8")
        manifest = {"stacks": {name: {"name": name} for name in stacks}, "version": "1"}
        (new / "manifest.json").write_text(json.dumps(manifest, indent=2), "utf-8")


def read(directory: Path) -> dict[str, str]:
    """All files but the manifest."""
    return {
        path.relative_to(directory).as_posix(): path.read_text("utf-8")
        for path in directory.rglob("*")
        if path.is_file() and path.name != "manifest.json"
    }


def stacks_of(directory: Path) -> list[str]:
    return list(json.loads((directory / "manifest.json").read_text("utf-8"))["stacks"])


@pytest.fixture
def directory(tmp_path: Path) -> Path:
    """An output directory in which Terraform has run."""
    directory = tmp_path / "new/cdktf.out"
    write(directory, {"aws": "asset 1", "gcp": "2", "oracle": "3"})
    for name in (".terraform/providers/x", ".terraform.lock.hcl", "terraform.tfstate"):
        path = directory / "stacks/aws" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("of Terraform", "utf-8")
    (directory / "stacks/gcp/cdk.tf").write_text("HCL of an earlier run", "utf-8")
    return directory


TERRAFORM = {
    f"stacks/aws/{name}": "of Terraform"
    for name in (".terraform/providers/x", ".terraform.lock.hcl", "terraform.tfstate")
}


def test_only_synthesized_files_are_replaced(directory: Path) -> None:
    write(directory, {"aws": "4", "gcp": "5"})
    assert read(directory) == {**TERRAFORM, "stacks/aws/cdk.tf.json": "4", "stacks/gcp/cdk.tf.json": "5"}
    assert stacks_of(directory) == ["aws", "gcp"]
    assert not (directory / "stacks/oracle").exists()
    write(directory, {})
    assert read(directory) == TERRAFORM


def test_stacks_of_other_clouds_stay(directory: Path) -> None:
    before = read(directory)
    write(directory, {"orders-aws": "4", "orders-aws-workload": "5"}, clouds=["aws"])
    new = {"stacks/orders-aws/cdk.tf.json": "4", "stacks/orders-aws-workload/cdk.tf.json": "5"}
    old = {name: text for name, text in before.items() if not name.startswith("stacks/aws/")}
    assert read(directory) == {**TERRAFORM, **old, **new}
    assert stacks_of(directory) == ["gcp", "oracle", "orders-aws", "orders-aws-workload"]


def test_a_failure_changes_nothing(directory: Path) -> None:
    before = read(directory)
    with pytest.raises(TypeError):
        write(directory, {"gcp": "new", "aws": 1})  # type: ignore[dict-item]
    assert read(directory) == before


def test_a_file_in_place_of_the_directory_is_reported(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    with pytest.raises(OutputError, match=r"file/cdktf\.out: cannot be written: Not a directory"):
        write(tmp_path / "file/cdktf.out", {"aws": "1"})


def test_each_state_maps_to_its_cluster(tmp_path: Path) -> None:
    backend = {"backend": {"s3": {"key": "a"}}, "required_providers": {}}
    stack = {"terraform": backend, "output": {"cluster_name": {"value": "orders"}}}
    write(tmp_path, {"aws": json.dumps(stack), "aws-workload": json.dumps({"terraform": backend})})
    assert list(clusters_by_state(tmp_path).values()) == ["orders"]
