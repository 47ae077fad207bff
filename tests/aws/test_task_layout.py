"""Which archives of repairs a Fargate task gets, and that its secrets keep their room."""

from __future__ import annotations

from itertools import islice, pairwise, product

import pytest
from aether_infra.cluster.repairs import ARCHIVES
from aether_infra.cluster.start_command import supervisor_source, without_repairs
from aether_infra.cluster.supervisor.launcher import compress, render_launcher
from attrs import evolve
from cdktf import App, TerraformStack
from ordinary_settings import ORDINARY_VARIABLES, list_ordinary_secrets

from aether_infra.aws.constructs.fargate import FargateCluster
from aether_infra.aws.constructs.task_draft import TaskDraft
from aether_infra.aws.constructs.task_layout import Layout, choose_layout
from aether_infra.aws.limits import MAX_VARIABLE_BYTES
from aether_infra.cluster.cluster import AetherCluster

IMAGE = "123456789012.dkr.ecr.eu-west-1.amazonaws.com/aether-node:1.0.0-alpha"
CLUSTER = AetherCluster(name="shop")
LAUNCHER = render_launcher(compress(supervisor_source(without_repairs(CLUSTER), "core")))
SIZES = range(0, 60_000, 500)
SECRETS = (0, 1, 3, 8, 12, 14, 30, 60)


@pytest.mark.further
@pytest.mark.parametrize(("limit", "kilobytes"), [(None, 8), (64, 6)], ids=["default", "with the proxy"])
def test_ordinary_settings_get_every_archive(limit: int | None, kilobytes: int) -> None:
    """If this fails, the archives or the supervisor have outgrown Fargate: see CONTRIBUTING.md."""
    cluster = FargateCluster(
        TerraformStack(App(), "test"),
        "shop",
        image=IMAGE,
        core_nodes=5,
        max_concurrent_requests=limit,
        environment=dict(islice(ORDINARY_VARIABLES.items(), kilobytes)),
        secrets=list_ordinary_secrets("aws"),
    )
    assert [each.data for each in cluster.node.metadata if "no room" in str(each.data)] == []


def draft(size: int, secrets: int) -> TaskDraft:
    variables = {"VALUE": "x" * size}
    return TaskDraft(
        name="node-1",
        role="core",
        cluster=evolve(CLUSTER, variables=variables),
        containers=[{"environment": variables, "other fields": "x" * 2500}],
        secrets={f"S{number}": "x" * 100 for number in range(secrets)},
    )


@pytest.fixture(scope="module")
def layouts() -> dict[tuple[int, int], Layout | None]:
    return {each: choose_layout(draft(*each), LAUNCHER) for each in product(SIZES, SECRETS)}


@pytest.mark.further
def test_more_settings_or_secrets_never_bring_an_archive_back(
    layouts: dict[tuple[int, int], Layout | None],
) -> None:
    counts = {each: layout.count if layout else 0 for each, layout in layouts.items()}
    assert {*counts.values()} == {*range(len(ARCHIVES) + 1)}
    for (small, large), (few, many) in product(pairwise(SIZES), pairwise(SECRETS)):
        assert counts[small, few] >= counts[large, few] >= counts[large, many], (small, few)
        assert counts[small, few] >= counts[small, many] >= counts[large, many], (small, few)


@pytest.mark.further
def test_a_task_with_every_archive_starts_with_49_kb_of_secrets_and_variables(
    layouts: dict[tuple[int, int], Layout | None],
) -> None:
    """The stack cannot read the secrets, and a single one can be that large."""
    complete = [
        each for (_, secrets), each in layouts.items() if secrets and each and each.count == len(ARCHIVES)
    ]
    assert complete
    for layout in complete:
        stored = sum(len(each.encode()) for each in layout.stored) - layout.tail_bytes
        assert stored + len(LAUNCHER) * layout.stores_supervisor + 49_500 < MAX_VARIABLE_BYTES


@pytest.mark.parametrize(
    ("size", "secrets", "count"),
    [(28_800, 0, 2), (18_100, 14, 2), (13_100, 14, 2), (49_500, 0, 1), (49_500, 14, 1)],
)
def test_no_task_loses_an_archive_that_it_had_in_0_13(size: int, secrets: int, count: int) -> None:
    layout = choose_layout(draft(size, secrets), LAUNCHER)
    assert layout
    assert layout.count >= count


def test_another_zlib_does_not_decide_which_archives_ordinary_settings_get() -> None:
    """Python's zlib differs between platforms by about 1 %, and with it the estimate of the launcher."""
    layouts = {choose_layout(draft(8000, 30), LAUNCHER + "x" * more) for more in (0, len(LAUNCHER) // 100)}
    assert [each and each.count for each in layouts] == [len(ARCHIVES)]
