"""Snapshots of the stacks of every configuration, for review when they change.

One configuration per compute type has a full snapshot, and the others are diffs against it. A cloud's workload stack is
a diff against that of an existing Kubernetes cluster. Update the snapshots with `--snapshot-update`.
"""

import tomllib
from collections.abc import Callable, Iterator
from functools import cache
from hashlib import sha256
from typing import Any

import pytest
import tomli_w
from snapshot_format import (
    Lines,
    format_diff,
    format_stack,
    hide_digests,
    list_digests,
    stack_lines,
)
from syrupy.assertion import SnapshotAssertion
from syrupy.extensions.single_file import SingleFileSnapshotExtension, WriteMode

from aether_infra.aws.constructs import identity
from aether_infra.bundle.archive import digest_bundle
from aether_infra.clouds import load_config, load_config_text
from aether_infra.synth import render_stacks
from configs import BASIC_EXAMPLES, CONFIGS

CLUSTER_NAME = "a-name-of-20-letters"
"""Every snapshot has this name, so that a diff shows only the other keys. It is not the default, which would hide a
hard-coded name, and it has the maximum length, so that the snapshots show how names are shortened."""
type Flatten = Callable[[str], dict[str, Lines]]


class TextFile(SingleFileSnapshotExtension):
    """A text file for each configuration."""

    _write_mode = WriteMode.TEXT
    file_extension = "txt"


def rename_cluster(name: str) -> str:
    """A configuration, with `CLUSTER_NAME` as its cluster's name."""
    tables = tomllib.loads(CONFIGS[name].read_text("utf-8"))
    tables.setdefault("cluster", {})["name"] = CLUSTER_NAME
    return tomli_w.dumps(tables)


@pytest.fixture(scope="module")
def flatten(synthesize: Callable[[str], dict[str, Any]]) -> Flatten:
    """Flatten the stacks of a configuration. Many snapshots are diffs against the same stack."""

    @cache
    def flatten(name: str) -> dict[str, Lines]:
        return {stack: stack_lines(content) for stack, content in synthesize(rename_cluster(name)).items()}

    return flatten


def describe_stack(name: str, stack: str, flatten: Flatten) -> Iterator[str]:
    cloud = stack.removesuffix("-workload")
    other, other_stack = BASIC_EXAMPLES[cloud, load_config(CONFIGS[name]).section(cloud).compute], stack
    if other == name and stack != cloud != "kubernetes":
        other, other_stack = "kubernetes", "kubernetes-workload"
    lines = hide_digests(flatten(name)[stack])
    if other == name:
        yield f"# {stack}"
        yield from format_stack(lines)
    else:
        yield f"# {stack}: differences from {other_stack} of {other}.toml"
        yield from format_diff(lines, hide_digests(flatten(other)[other_stack]))


@pytest.mark.parametrize("name", sorted(CONFIGS))
def test_snapshot(name: str, flatten: Flatten, snapshot: SnapshotAssertion) -> None:
    text = "".join(f"{line}\n" for stack in flatten(name) for line in describe_stack(name, stack, flatten))
    assert text == snapshot(extension_class=TextFile)


@pytest.mark.further
def test_digests(flatten: Flatten, snapshot: SnapshotAssertion) -> None:
    """The only snapshot that depends on the bundle. A changed line means that the nodes of a configuration restart."""
    digests = [f"bundle: {digest_bundle()}"]
    for name in sorted(CONFIGS):
        hidden = " ".join(digest for lines in flatten(name).values() for digest in list_digests(lines))
        digests.append(f"{name}: {sha256(hidden.encode()).hexdigest()[:12]}")
    assert "".join(f"{line}\n" for line in digests) == snapshot(extension_class=TextFile)


@pytest.mark.further
def test_a_hard_coded_default_name_changes_the_snapshot(monkeypatch: pytest.MonkeyPatch) -> None:
    def describe() -> set[str]:
        stack = render_stacks([load_config_text(rename_cluster("aws"))])["aws"]
        return set(describe_stack("aws", "aws", lambda _: {"aws": stack_lines(stack)}))

    before = describe()
    monkeypatch.setattr(identity, "resource_name", lambda name, **_: name.replace(CLUSTER_NAME, "aether"))
    assert any('name_prefix = "aether-' in line for line in describe() - before)


def test_a_diff_starts_with_the_resources() -> None:
    lines = {address: ["new"] for address in ("data a.b", "moved", "output", "resource a.b")}
    addresses = list(format_diff(lines, {address: [] for address in lines}))
    assert addresses[0] == "  resource a.b"
    assert addresses[-1].startswith("  moved")


def test_a_one_byte_change_in_user_data_changes_the_snapshot() -> None:
    old, new = (
        stack_lines({"resource": {"aws_instance": {"node-1": {"user_data": f"#cloud-config\n{text}"}}}})
        for text in ('{"runcmd": []}', '{"runcmd":[]}')
    )
    assert list(list_digests(new)) != list(list_digests(old))
