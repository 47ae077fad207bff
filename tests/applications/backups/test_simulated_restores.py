"""Restores, and files that return during a deployment, in the simulation of deployments."""

import io
import random
import zipfile
from collections import Counter
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path

import pytest
from faulty_aether import Behavior, Fault
from simulation import Killed, Simulation

from aether_infra.applications import session
from aether_infra.applications.backups import backup
from aether_infra.applications.jars import Blueprint
from aether_infra.applications.ledger import KEEPER_SETTING
from aether_infra.applications.renaming import original_jar
from aether_infra.applications.repository import checksum
from aether_infra.cli.main import run

pytestmark = pytest.mark.scenarios

SHOP, BLOG = "org.example:shop", "org.example:blog"
FILE = "backup.tar.gz"
SEEDS_IN_CI = (0, 1, 8)
"""With 8, the election after a killed leader falls between two applications."""


@pytest.fixture
def seed() -> int:
    return 1


@pytest.fixture
def simulation(seed, tmp_path, monkeypatch) -> Iterator[Simulation]:
    monkeypatch.chdir(tmp_path)
    rng = random.Random(seed)  # noqa: S311
    with closing(Simulation(rng, rng.choice([3, 5]), tmp_path, monkeypatch)) as running:
        monkeypatch.setattr(backup, "time", session.time)
        yield running
        print(*running.log, sep="\n")  # noqa: T201 - shown if the test fails


def app(simulation: Simulation, *arguments: str) -> int | None:
    """Run a command, and return its exit code unless it is killed."""
    with suppress(Killed):
        return run(["app", *arguments, "--url", simulation.connect(simulation.cluster.alive[-1]).url])
    return None


def deploy(simulation: Simulation, name: str, version: str, code: str = "", exit_code: int = 0) -> bytes:
    artifact = f"{name}-web:{version}"
    manifest = f"Slice-Artifact: {artifact}\nSlice-Class: {Behavior.WORKS.value}\n"
    with zipfile.ZipFile(buffer := io.BytesIO(), "w") as jar:
        jar.writestr(zipfile.ZipInfo("META-INF/MANIFEST.MF"), manifest)
        jar.writestr(zipfile.ZipInfo("code"), code)
    Path("slice.jar").write_bytes(buffer.getvalue())
    Path("blueprint.jar").write_bytes(Blueprint(f"{name}:{version}", {}, {}).with_slices({artifact: 3}).jar)
    assert app(simulation, "deploy", "slice.jar", "blueprint.jar") == exit_code
    return buffer.getvalue()


def settle(simulation: Simulation) -> set[bytes]:
    """Let the supervisors work, and return the JARs that serve. Exactly those must be recorded and saved."""
    cluster = simulation.cluster
    simulation.before_request = lambda *_: None
    simulation.sleep(60)
    serving = {jar for artifact, _ in cluster.instances for jar in cluster.serving(artifact)}
    recorded = [entry for each in simulation.record.current.values() for entry in each.slices.values()]
    assert {entry.sha1 for entry in recorded} == {*map(checksum, serving)}
    assert {simulation.saved_jars[entry.stored] for entry in recorded} == serving
    return {*map(original_jar, serving)}


@pytest.mark.further
@pytest.mark.parametrize(
    "seed",
    [
        *SEEDS_IN_CI,
        *(
            pytest.param(seed, marks=[pytest.mark.emulated, pytest.mark.weekly])
            for seed in range(20)
            if seed not in SEEDS_IN_CI
        ),
    ],
)
def test_a_restore_with_random_faults_finishes_or_can_be_repeated(simulation, seed):
    rng, cluster = simulation.rng, simulation.cluster
    shop = deploy(simulation, SHOP, "1.0.0")
    first_blog, blog = deploy(simulation, BLOG, "1.0.0"), deploy(simulation, BLOG, "1.1.0")
    assert app(simulation, "backup", FILE) == 0
    newer = deploy(simulation, SHOP, rng.choice(["1.0.0", "2.0.0"]), "newer")
    assert app(simulation, "delete", "blog", "--yes") == 0
    cluster.jars = dict(simulation.saved_jars)
    simulation.watched = {SHOP: lambda: any(cluster.serving(artifact) for artifact, _ in cluster.instances)}
    cluster.faults = Counter(rng.choices(list(Fault), k=rng.randrange(3)))
    writes = rng.randrange(2, 14)

    def interrupt(method: str, _path: str) -> None:
        nonlocal writes
        if method == "POST" and (writes := writes - 1) == 0:
            if seed % 2:
                simulation.kill_cli()
            else:
                cluster.kill(rng.choice(cluster.nodes[:-1]))

    simulation.before_request = interrupt
    exit_code = app(simulation, "restore", FILE, "--yes")
    if exit_code is None:
        assert settle(simulation) in ({newer}, {shop}, {shop, blog})
        exit_code = app(simulation, "restore", FILE, "--yes")
    assert exit_code == 0
    assert settle(simulation) == {shop, blog}
    assert app(simulation, "rollback", "blog") == 0
    assert cluster.serving(f"{BLOG}-web:1.0.0") == {first_blog}


def test_a_deployment_outranks_the_disks_of_an_earlier_cluster(simulation):
    simulation.cluster.config["aether-infra.epoch"] = "1800000000"
    for number in range(2):
        deploy(simulation, SHOP, f"1.{number}.0")
        assert simulation.record.generation == 1_800_000_000 + number


@pytest.mark.parametrize("moment", ["while it starts", "while it is saved"])
def test_files_that_older_supervisors_publish_do_not_undo_a_deployment(simulation, moment):
    cluster = simulation.cluster

    def publish_files(*_: str) -> None:
        if cluster.blueprints if moment == "while it starts" else simulation.record.generation:
            simulation.before_request = lambda *_: None
            cluster.config["aether-infra.desired"] = "7"
            cluster.config |= {f"aether-infra.node.{node}": "7 ok 0" for node in cluster.nodes}

    simulation.before_request = publish_files
    jar = deploy(simulation, SHOP, "2.0.0")
    assert simulation.record.generation == 8
    assert settle(simulation) == {jar}


def restart_all_nodes(simulation: Simulation, seconds: float) -> None:
    """Lose what is in memory. The supervisors publish their record and their reports after some time."""
    cluster = simulation.cluster
    keys = cluster.config
    for id_ in list(cluster.blueprints):
        cluster.delete(id_)
    cluster.config = {}
    cluster.later(seconds, lambda: cluster.config.update(keys))
    simulation._saving = ""  # noqa: SLF001 - the disks do not save the loss


@pytest.mark.parametrize(
    "reports", [{}, {"aether-infra.node.node-1": "0 ok 0"}], ids=["none", "an empty disk"]
)
def test_a_deployment_after_a_restart_waits_for_the_reports_of_a_quorum(simulation, reports):
    simulation.cluster.settings[KEEPER_SETTING] = "true"
    deploy(simulation, BLOG, "1.0.0")
    simulation.sleep(5)
    restart_all_nodes(simulation, 30)
    simulation.cluster.config |= reports
    deploy(simulation, SHOP, "1.0.0")
    simulation.sleep(60)
    assert simulation.record.current.keys() == {BLOG, SHOP}


def test_a_deployment_that_precedes_the_reports_of_older_supervisors_can_be_repeated(simulation, capsys):
    deploy(simulation, BLOG, "1.0.0")
    simulation.sleep(5)
    restart_all_nodes(simulation, 0.8)
    deploy(simulation, SHOP, "1.0.0", exit_code=1)
    assert "run the command again" in capsys.readouterr().err
    deploy(simulation, SHOP, "1.0.0")
    assert simulation.record.current.keys() == {BLOG, SHOP}
