"""Subscribers start before their publishers, and the nodes know all slices of a version before it starts."""

import io
import zipfile
from collections.abc import Sequence
from graphlib import TopologicalSorter
from itertools import groupby

import pytest
from attrs import evolve
from deployment_scenario import SHOP, Scenario, deploy
from hypothesis import given, settings
from hypothesis import strategies as st
from simulated_worker import SimulatedWorker

from aether_infra.applications.jars import RESOURCES, Blueprint, list_subscribers, read_slice
from aether_infra.applications.packaging.stages import find_stages
from aether_infra.cluster.jvm_report import format_repaired

REPORT = format_repaired(1536)
OFF = "[repairs=off heap=1536]"
PLAIN = {"orders": {"publishes": "a"}, "mailer": {"subscribes": "a"}}
CALLING = {**PLAIN, "mailer": {"subscribes": "a", "calls": ["texts"]}, "texts": {}}
CALLING_BACK = {**PLAIN, "mailer": {"subscribes": "a", "calls": ["orders"]}}
MIXED = {**PLAIN, "auditor": {"subscribes": "a", "calls": ["orders"]}}
MUTUAL = {"orders": {"publishes": "a", "subscribes": "b"}, "mailer": {"publishes": "b", "subscribes": "a"}}


def build_slice(
    artifact: str, calls: Sequence[str] = (), publishes: Sequence[str] = (), subscribes: Sequence[str] = ()
) -> bytes:
    version = artifact.rpartition(":")[2]
    lines = [f"publish.topic.{number}.config={table}" for number, table in enumerate(publishes)]
    lines += [f"topic.subscription.{number}.config={table}" for number, table in enumerate(subscribes)]
    files = {
        "META-INF/MANIFEST.MF": f"Slice-Artifact: {artifact}\nSlice-Class: Works\n",
        "META-INF/dependencies/Works": "\n".join(
            ["[slices]", *(f"{SHOP}-{each}:{version}" for each in calls)]
        ),
        "META-INF/slice/Shop.manifest": "\n".join(lines),
    }
    with zipfile.ZipFile(buffer := io.BytesIO(), "w") as jar:
        for path, text in files.items():
            jar.writestr(zipfile.ZipInfo(path), text)
    return buffer.getvalue()


def build(slices, version="2.0.0"):
    artifacts = {f"{SHOP}-{name}:{version}": each for name, each in slices.items()}
    return {artifact: build_slice(artifact, **each) for artifact, each in artifacts.items()}


def release(slices, version="2.0.0"):
    return deploy(f"{SHOP}:{version}", build(slices, version))


def read_stages(simulation):
    slices = simulation.record.current[SHOP].slices
    return {name.split(":")[1].removeprefix("shop-"): each.stage for name, each in slices.items()}


def set_repairs(cluster, *, without=()):
    cluster.has_repairs = not without
    for node in cluster.nodes:
        cluster.config[f"aether-infra.archives.{node}"] = f"0 {OFF if node in without else REPORT}"


@pytest.fixture
def scenario(simulation):
    """A cluster whose nodes report no repairs."""
    simulation.cluster.settings |= {"a.topic_name": "a", "b.topic_name": "b"}
    return Scenario(simulation, slices=1)


@pytest.fixture
def repaired(scenario):
    """A cluster with the repairs, which runs a publisher and its subscriber."""
    set_repairs(scenario.cluster)
    assert scenario.run(release(PLAIN, "1.2.0")) == "done"
    scenario.cluster.stops.clear()
    return scenario


@pytest.mark.parametrize(
    ("slices", "stages"),
    [
        (PLAIN, {"mailer": 0, "orders": 1}),
        (CALLING, {"texts": 0, "mailer": 1, "orders": 2}),
        (MIXED, {"mailer": 0, "orders": 1, "auditor": 2}),
        (MUTUAL, {"mailer": 0, "orders": 0}),
        ({"orders": {"publishes": "a", "subscribes": "a"}}, {"orders": 0}),
    ],
    ids=["plain", "calling", "mixed", "mutual", "own topic"],
)
def test_subscribers_start_first_even_without_the_repairs(scenario, simulation, slices, stages):
    assert scenario.run(release(slices)) == "done"
    assert read_stages(simulation) == stages


@st.composite
def applications(draw):
    tables = st.lists(st.sampled_from("abc"), unique=True)
    slices = {}
    for name in draw(st.permutations("uvwxy")):
        calls = draw(st.lists(st.sampled_from([*slices]), unique=True, max_size=2)) if slices else []
        slices[name] = {"calls": calls, "publishes": draw(tables), "subscribes": draw(tables)}
    return [read_slice(jar, artifact) for artifact, jar in build(slices).items()]


@pytest.mark.further
@settings(derandomize=True, max_examples=60, deadline=None, database=None)
@given(applications())
def test_no_subscriber_starts_later_than_with_the_order_of_the_calls(slices):
    calls = {each.artifact: each.dependencies for each in slices}
    by_calls = {}
    for artifact in TopologicalSorter(calls).static_order():
        by_calls[artifact] = max((by_calls[each] + 1 for each in calls[artifact]), default=0)
    stages = find_stages(slices)
    for each in slices:
        assert all(stages[called] < stages[each.artifact] for called in each.dependencies)
        for subscriber in (name for table in each.publications for name in list_subscribers(slices, table)):
            if by_calls[subscriber] <= by_calls[each.artifact]:
                assert stages[subscriber] <= stages[each.artifact]


def test_a_subscriber_that_calls_its_publisher_is_rejected_until_all_nodes_have_the_repairs(scenario):
    assert "not active on node-1, node-2, node-3" in scenario.run(release(CALLING_BACK))
    set_repairs(scenario.cluster, without=["node-2"])
    assert "which are not active on node-2" in scenario.run(release(CALLING_BACK))
    assert not scenario.stops
    set_repairs(scenario.cluster)
    assert scenario.run(release(CALLING_BACK)) == "done"


def test_a_worker_without_the_repairs_also_rejects_it(repaired):
    repaired.cluster.config["aether-infra.worker.worker-1"] = f"10.0.1.1 serving 1;;;{OFF}"
    assert "not active on worker-1" in repaired.run(release(CALLING_BACK))
    assert not repaired.stops


def test_a_core_node_that_is_down_does_not_reject_it(repaired, simulation):
    repaired.cluster.kill("node-3")
    simulation.sleep(20)
    assert repaired.run(release(CALLING_BACK)) == "done"


def test_a_rollback_to_it_is_rejected_once_the_repairs_are_gone(repaired):
    assert repaired.run(release(CALLING_BACK)) == "done"
    assert repaired.run(release(PLAIN, "3.0.0")) == "done"
    repaired.cluster.stops.clear()
    set_repairs(repaired.cluster, without=["node-1"])
    assert "needs the repairs" in repaired.run(lambda each: each.roll_back(SHOP))
    assert not repaired.stops


@pytest.mark.parametrize("has_repairs", [True, False])
def test_a_first_deployment_tries_nodes_that_have_not_reported(scenario, capsys, has_repairs):
    assert scenario.run(lambda each: each.delete(SHOP)) == "done"
    scenario.cluster.has_repairs = has_repairs
    outcome = scenario.run(release(CALLING_BACK))
    assert "needs the repairs" in capsys.readouterr().err
    assert outcome == "done" if has_repairs else "no subscribers" in outcome


def deploy_with_resources(slices):
    jars = build(slices)
    blueprint = Blueprint(f"{SHOP}:2.0.0", {}, {RESOURCES: b""}).with_slices(dict.fromkeys(jars, 3))
    return lambda each: each.deploy(blueprint, [read_slice(jar, name) for name, jar in jars.items()])


@pytest.mark.parametrize("change", [release, deploy_with_resources])
def test_a_publisher_without_a_subscriber_stops_nothing(repaired, change):
    outcome = repaired.run(change({**PLAIN, "mailer": {"subscribes": "b"}}))
    assert 'publishes to "a", but no slice of the application subscribes' in outcome
    assert not repaired.stops


def test_a_rollback_orders_a_version_that_an_earlier_release_has_recorded(repaired, simulation):
    assert repaired.run(release(PLAIN)) == "done"
    record = simulation.record
    previous = record.previous[SHOP]
    unordered = evolve(previous, entries=tuple(evolve(each, stage=0) for each in previous.entries))
    repaired.cluster.config["aether-infra.desired"] = str(evolve(record, previous={SHOP: unordered}))
    assert repaired.run(lambda each: each.roll_back(SHOP)) == "done"
    assert read_stages(simulation) == {"mailer": 0, "orders": 1}


@pytest.mark.parametrize(
    "slices",
    [{"orders": PLAIN["orders"], "post": PLAIN["mailer"]}, MIXED, {**PLAIN, "mailer": {"subscribes": "ab"}}],
    ids=["renamed", "added", "other topic"],
)
def test_a_release_that_changes_the_subscribers_does_not_stop_first(repaired, capsys, slices):
    capsys.readouterr()
    assert repaired.run(release(slices)) == "done"
    assert repaired.run(lambda each: each.roll_back(SHOP)) == "done"
    assert "warning" not in capsys.readouterr().err


@pytest.mark.parametrize("start", ["first", "beside", "after a stop"])
def test_a_late_subscriber_is_announced_until_it_is_recorded(repaired, simulation, start):
    """`VersionReader.java` reads both keys."""
    if start == "first":
        assert repaired.run(lambda each: each.delete(SHOP)) == "done"
    cluster = repaired.cluster
    sources = []

    def find_source(*_):
        if f"{SHOP}:2.0.0" in cluster.blueprints:
            announced = cluster.config["aether-infra.applied"].split()[2:]
            recorded = f"current {SHOP}:2.0.0 {SHOP}-auditor:2.0.0 " in cluster.config["aether-infra.desired"]
            sources.append("record" if recorded else sorted(announced))

    simulation.before_request = find_source
    assert repaired.run(release(MIXED), stop_first=start == "after a stop") == "done"
    assert [source for source, _ in groupby(sources)] == [sorted(build(MIXED)), "record"]


@pytest.mark.parametrize("slices", [CALLING, CALLING_BACK], ids=["calling", "calling back"])
def test_the_leader_restores_the_application(scenario, simulation, slices):
    if slices is CALLING_BACK:
        set_repairs(scenario.cluster)
    assert scenario.run(release(slices)) == "done"
    scenario.cluster.delete(f"{SHOP}:2.0.0")
    simulation.sleep(30)
    assert scenario.serves(build(slices))


@pytest.mark.further
@pytest.mark.parametrize("change", [release, deploy_with_resources])
def test_a_new_worker_starts_a_calling_subscriber(scenario, simulation, change):
    assert scenario.run(change(CALLING)) == "done"
    worker = SimulatedWorker(simulation)
    simulation.sleep(20)
    assert worker.has("serving")
    assert worker.artifacts >= build(CALLING).keys()
