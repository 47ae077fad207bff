"""Plain `terraform apply` never stops a core node that the quorum needs, whichever nodes are down."""

from __future__ import annotations

import re
import shutil
from collections.abc import Iterator
from contextlib import ExitStack
from functools import partial
from itertools import count
from pathlib import Path

import pytest
from attrs import frozen
from control_plane import control_plane, wait_until
from core_faults import QUORUM
from core_pods import CorePods
from degraded_clusters import AwsCluster, DegradedCluster, KubernetesCluster, synthesize_file, synthesize_team
from emulators import run_emulator
from kubernetes_nodes import Pool, fake_nodes
from real_terraform import assert_unchanged, find_mirror, terraform_environment
from running_provider import run_aws_provider

from aether_infra.kubernetes.resource import VERSION
from configs import ROOT

pytestmark = [pytest.mark.slow, pytest.mark.terraform, pytest.mark.timeout(2400)]
GOOD = ("example.com/blue:1.0.0-alpha", "example.com/green:1.0.0-alpha")
BROKEN = "example.com/missing:1.0.0-alpha"
OVERRIDE = "-var=aether_allow_destructive=true"
QUICK = "-refresh=false"
"""Nothing drifts here, and a refresh takes most of an apply's time. Data sources are read all the same."""
MAX_APPLIES = 4


@frozen
class Outage:
    """Which core nodes are down, by their position in the order of an update."""

    before: tuple[int, ...] = ()
    during: int | None = None


OUTAGES = [
    Outage(),
    Outage((0,)),
    Outage((1,)),
    Outage((2,)),
    Outage((0, 2)),
    Outage(during=2),
]
OUTAGES_IN_CI = [Outage((1,)), Outage(during=2)]


@pytest.fixture
def cluster(
    platform: str, origin: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[DegradedCluster]:
    source = {"file": synthesize_file, "team": synthesize_team}[origin]
    directory = tmp_path / "stack"
    with ExitStack() as running:
        start = start_kubernetes if platform == "kubernetes" else partial(start_aws, monkeypatch)
        yield start(running, directory, lambda image: source(platform, image, tmp_path / "out"))


def start_kubernetes(running: ExitStack, directory: Path, synthesize) -> DegradedCluster:
    mirror = find_mirror(f"hashicorp/kubernetes/{VERSION}")
    kubeconfig = running.enter_context(control_plane(directory.parent))
    pods = CorePods(directory.parent)
    running.enter_context(fake_nodes(kubeconfig, [Pool(3)], kubelet=pods.run))
    return KubernetesCluster(directory, mirror, synthesize, kubeconfig, pods)


def start_aws(
    monkeypatch: pytest.MonkeyPatch, running: ExitStack, directory: Path, synthesize
) -> DegradedCluster:
    mirror, wrapper = find_mirror("hashicorp/aws"), directory.with_name("bin") / "terraform"
    monkeypatch.setenv("FAKE_AWS_START_SECONDS", "1")
    emulator = run_emulator(ROOT / "tests/fakes/fake_aws/emulator.py", directory.with_name("emulator.log"))
    url = running.enter_context(emulator)
    provider = run_aws_provider(
        terraform=shutil.which("terraform"),
        package=max(Path(mirror).glob("*/hashicorp/aws/*")),
        stack=directory,
        environment=terraform_environment() | {"AWS_ENDPOINT_URL": url},
        wrapper=wrapper,
    )
    running.enter_context(provider)
    monkeypatch.setenv("PATH", str(wrapper.parent), prepend=":")
    return AwsCluster(directory, mirror, synthesize, url)


def begin(cluster: DegradedCluster, outage: Outage) -> list[str]:
    """Start an outage, and return the nodes that it takes down."""
    failed = [cluster.nodes[each] for each in outage.before]
    later = "" if outage.during is None else cluster.nodes[outage.during]
    cluster.faults(failed=failed, fails_next=later, losses=[])
    return failed or [later] * bool(later)


def follow_messages(cluster: DegradedCluster, image: str, *, may_repair: bool) -> list[str]:
    """Apply until it succeeds, doing what each error says, and return the errors.

    With `may_repair`, the operator also fixes the cause of a failure that the update did not bring about.
    """
    errors = []
    for attempt in count(1):
        error = cluster.apply(image, QUICK)
        if not error:
            return errors
        errors.append(error)
        assert attempt < MAX_APPLIES, errors
        if command := re.search(r"run `(.*?)`", error):
            cluster.run(command[1])
        elif may_repair:
            cluster.faults(failed=[])
    raise AssertionError


def assert_healthy(cluster: DegradedCluster, outage: Outage) -> None:
    if (
        len(outage.before) < QUORUM
    ):  # the update of a cluster without a quorum goes through in the usual order
        assert cluster.faults()["losses"] == [], outage
    wait_until(lambda: sorted(cluster.faults()["up"]) == sorted(cluster.nodes), 60)


def check_good_update(cluster: DegradedCluster, outage: Outage, image: str) -> None:
    """The update is the fix for the nodes that are down, so nobody repairs them."""
    down = begin(cluster, outage)
    errors = follow_messages(cluster, image, may_repair=False)
    assert_healthy(cluster, outage)
    if isinstance(cluster, AwsCluster) or outage.before == (0,) or len(outage.before) > 1 or not down:
        assert errors == [], outage
    else:  # only the user can delete a pod out of order
        assert f"because {down[0]} is down" in errors[-1], outage


def check_broken_update(cluster: DegradedCluster, outage: Outage, previous: str) -> None:
    down = begin(cluster, outage)
    error = cluster.apply(BROKEN, QUICK)
    assert error, outage
    if command := re.search(r"run `(.*?)`", error):
        cluster.run(command[1])
    stopped = set(cluster.nodes) - set(cluster.faults()["up"])
    if len(outage.before) == 1:
        assert stopped <= set(down), outage

    cluster.apply(previous, QUICK)
    # The revert brings back every node that is not down for a reason of its own.
    wait_until(lambda: {*(now := cluster.faults())["up"], *now["failed"]} == set(cluster.nodes), 60)
    cluster.faults(failed=[], fails_next="")
    follow_messages(cluster, previous, may_repair=True)
    assert_healthy(cluster, outage)


@pytest.mark.parametrize(
    ("platform", "origin", "outages"),
    [
        pytest.param("kubernetes", "file", OUTAGES_IN_CI, id="kubernetes-file-short"),
        pytest.param("fargate", "team", OUTAGES_IN_CI, id="fargate-team-short"),
        *(
            pytest.param(platform, origin, OUTAGES, id=f"{platform}-{origin}", marks=pytest.mark.weekly)
            for platform in ("kubernetes", "fargate", "ec2")
            for origin in ("file", "team")
        ),
    ],
)
def test_an_update_keeps_the_quorum(cluster: DegradedCluster, outages: list[Outage]) -> None:
    current, other = GOOD
    assert cluster.apply(current) == ""
    for outage in outages:
        check_good_update(cluster, outage, other)
        current, other = other, current
        check_broken_update(cluster, outage, current)

    begin(cluster, Outage((2,)))
    assert cluster.apply(current, QUICK) == "", (
        "a degraded cluster does not block an apply that restarts nothing"
    )
    assert cluster.faults()["losses"] == []
    assert cluster.apply(other, QUICK, OVERRIDE) == ""
    assert cluster.faults()["losses"], "the override restarts the nodes in their usual order"
    assert_unchanged(cluster.directory)
