"""Adds, changes and removes every key on every compute type, and checks each resulting pair of stacks.

One test makes all checks, because synthesis is the expensive part.
"""

import re
from collections.abc import Iterator
from typing import Any

import pytest
from edit_cost import Cost, compare, cost_of
from edits import ABSENT, COMPUTE_TYPES, EXAMPLES, RC4, Edit, Example, Values

from aether_infra.cluster.aether_versions import DEFAULT_IMAGE
from aether_infra.review.plan import is_summary
from aether_infra.review.plan_edits import find_edits
from aether_infra.review.provider_facts import has_facts
from configs import weekly_except

SHARED_TABLES = ("app-http.", "cloud.", "cluster.", "kubernetes.", "node.")
IN_CI = {
    False: ("kubernetes",),
    True: ("kubernetes",),
}
"""The examples on which CI changes the keys of the cloud's own table, and the keys that all clouds share."""
SUBJECTS = {
    "cloud.image": "image",
    "cloud.public_routes": "public_routes",
    "cloud.cors_origins": "cors_origins",
    "cloud.java_opts": "JVM option .+",
    "cloud.environment": "environment .+",
    "cloud.secrets": "secret .+",
    "cloud.tags": "tag .+",
    "grants": r"cloud\.aws\.grants\[\d+]\..+",
}
"""How the review names the keys that it does not name by their paths."""


def render(example: Example, values: Values) -> dict[str, Any]:
    """The stacks without the parts that change even if a key has no effect on the cluster."""
    return {name: omit_records(stack) for name, stack in example.render(values).items()}


def omit_records(stack: dict[str, Any]) -> dict[str, Any]:
    """Omit the summaries, and the check that asks an upgraded cluster to set each key whose default has changed."""
    outputs = {key: each for key, each in stack["output"].items() if not is_summary(key)}
    helpers = {key: each for key, each in stack["resource"]["terraform_data"].items() if key != "state-owner"}
    return stack | {"output": outputs, "resource": stack["resource"] | {"terraform_data": helpers}}


def list_changed_keys(edit: Edit) -> list[str]:
    """The edited key or, if that has its default before and after, the keys that are edited with it."""
    defaults = (ABSENT, edit.example.keys[edit.key].toml_default)
    if edit.old[edit.key] in defaults and edit.new[edit.key] in defaults:
        return list({**edit.old, **edit.new})
    return [edit.key]


def is_named(edit: Edit, cost: Cost) -> bool:
    """Whether the review names the key that has changed."""
    if edit.key == "cloud.state":
        return any(each.kind == "state" for each in cost.findings)
    if edit.key == "database.restore_from":  # Its removal changes nothing.
        source = edit.new[edit.key]
        return any(f"restored from {source}" in each.message for each in cost.findings) == bool(source)
    prefix = rf"(?:setting |cloud\.{edit.example.cloud}\.)?"
    patterns = [SUBJECTS.get(key, rf"{prefix}{re.escape(key)}(?:\..+)?") for key in list_changed_keys(edit)]
    subjects = (each.subject for plan in cost.plans for each in find_edits(plan).shared)
    return any(re.fullmatch("|".join(patterns), each) for each in subjects)


def check_key(example: Example, key: str) -> Iterator[str]:
    """Yield a line for each problem with a key."""
    edits = example.find_edits(key)
    if not edits and example.name in COMPUTE_TYPES and example.can_edit(key):
        yield f"{key} has no valid test values: add some to VALUES"
    variants = [edit.new for edit in edits if edit.new[key] is not ABSENT]
    if all(example.warns_of_no_effect(key, values) for values in variants):
        return
    effective = [edit for edit in edits if render(example, edit.old) != render(example, edit.new)]
    if not effective and example.name in COMPUTE_TYPES:
        yield f"{key} changes nothing, and `validate` does not warn about it"
    for edit in effective:
        yield from check_edit(edit)


def check_edit(edit: Edit) -> Iterator[str]:
    """Yield a line if Terraform would allow a loss or downtime, or if `diff` misjudges or omits the change."""
    cost = cost_of(edit)
    if not is_named(edit, cost):
        yield f"{edit}: the review does not name the key"
    for name, items in cost.problems.items():
        yield f"{edit}: {name}: {', '.join(items)}"
    for stack in edit.example.render(edit.new).values():
        # Without facts, a replacement would be predicted as an update.
        for type_ in filter(lambda each: not has_facts(each), stack["resource"]):
            yield f"{type_} is missing from replacement.json"


@pytest.mark.emulated
@pytest.mark.timeout(3600)
@pytest.mark.parametrize(
    ("name", "shared"),
    [
        pytest.param(name, shared, marks=() if name in IN_CI[shared] else pytest.mark.weekly)
        for name in EXAMPLES
        for shared in (False, True)
    ],
)
def test_every_key_has_an_effect_and_no_change_causes_an_unblocked_loss(name: str, *, shared: bool) -> None:
    example = Example(name)
    keys = [key for key in example.edited_keys if key.startswith(SHARED_TABLES) == shared]
    problems = {line for key in keys for line in check_key(example, key)}
    assert not problems, "\n".join(sorted(problems))


@pytest.mark.emulated
@pytest.mark.parametrize("name", weekly_except(["aws", "gcp-vm", "kubernetes"], COMPUTE_TYPES))
def test_only_a_change_of_release_restarts_the_whole_cluster(name: str) -> None:
    example = Example(name)
    alpha = example.render(RC4 | {"cloud.image": DEFAULT_IMAGE})
    rc4 = example.render(RC4)
    upgrade = compare(alpha, rc4)
    assert upgrade.needs_override
    assert not upgrade.lost
    addresses = {
        each.address for each in upgrade.changed if each.change.actions in {("create",), ("delete",)}
    }
    assert all("_release-since_" in each for each in addresses), addresses
    assert [each.kind for each in upgrade.findings if each.is_destructive] == ["quorum"]
    assert {each.kind for each in compare(rc4, alpha).findings if each.is_destructive} == {
        "quorum",
        "refused",
    }
    unprotected = example.render(RC4 | {"cloud.image": DEFAULT_IMAGE, "cloud.protect": False})
    assert not compare(rc4, unprotected).refused
    update = compare(rc4, example.render(RC4 | {"cloud.java_opts": "-Dstage=other"}))
    assert update.changed
    assert not update.needs_override
    assert not [each for each in update.findings if each.is_destructive]
