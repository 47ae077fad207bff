"""Snapshots of the stacks of every configuration, for review when they change.

One configuration per compute type has a full snapshot, and the others are diffs against it. A cloud's workload stack is
a diff against that of an existing Kubernetes cluster. Update the snapshots with `--snapshot-update`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import cache
from pathlib import Path
from typing import Any

import pytest
from snapshot_format import (
    Lines,
    format_diff,
    format_stack,
    hide_digests,
    list_digests,
    list_supervisors,
    rename_cluster,
    stack_lines,
)
from syrupy.assertion import SnapshotAssertion
from syrupy.extensions.single_file import SingleFileSnapshotExtension, WriteMode

from aether_infra.clouds import load_config
from configs import BASIC_EXAMPLES, CONFIGS


class TextFile(SingleFileSnapshotExtension):
    """A text file for each configuration."""

    _write_mode = WriteMode.TEXT
    file_extension = "txt"


@pytest.fixture(scope="module")
def lines(synthesize: Callable[[Path], dict[str, Any]]) -> Callable[[str, str], Lines]:
    """Flatten a stack of a configuration. Many snapshots are diffs against the same stack."""
    return cache(lambda config, stack: stack_lines(synthesize(CONFIGS[config])[stack]))


@pytest.mark.parametrize("name", sorted(CONFIGS))
def test_snapshot(
    name: str,
    synthesize: Callable[[Path], dict[str, Any]],
    lines: Callable[[str, str], Lines],
    snapshot: SnapshotAssertion,
) -> None:
    def describe(stack: str) -> Iterator[str]:
        config, cloud = load_config(CONFIGS[name]), stack.removesuffix("-workload")
        other, other_stack = BASIC_EXAMPLES[cloud, config.section(cloud).compute], stack
        if other == name and stack != cloud != "kubernetes":
            other, other_stack = "kubernetes", "kubernetes-workload"
        if other == name:
            yield f"# {stack}"
            yield from format_stack(hide_digests(lines(name, stack)))
            return
        yield f"# {stack}: differences from {other_stack} of {other}.toml"
        yield from format_diff(
            rename_cluster(hide_digests(lines(name, stack)), config.cluster.name),
            rename_cluster(hide_digests(lines(other, other_stack)), load_config(CONFIGS[other]).cluster.name),
        )

    text = "".join(f"{line}\n" for stack in synthesize(CONFIGS[name]) for line in describe(stack))
    assert text == snapshot(extension_class=TextFile)


@pytest.mark.further
def test_digests(synthesize, lines, snapshot) -> None:
    """The only snapshot that depends on the supervisor's code. A changed line means that nodes restart."""
    digests = list_supervisors()
    for name, path in sorted(CONFIGS.items()):
        for stack in synthesize(path):
            digests += [f"{name}: {line}" for line in list_digests(lines(name, stack))]
    assert "".join(f"{line}\n" for line in digests) == snapshot(extension_class=TextFile)


def test_a_one_byte_change_in_user_data_changes_the_snapshot() -> None:
    old, new = (
        stack_lines({"resource": {"aws_instance": {"node-1": {"user_data": f"#cloud-config\n{text}"}}}})
        for text in ('{"runcmd": []}', '{"runcmd":[]}')
    )
    assert list(list_digests(new)) != list(list_digests(old))
