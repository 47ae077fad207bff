"""Each repair on Aether's real classes, beside a control that has all other repairs. `pytest -s` prints the figures."""

import os
import re
import subprocess
import sys
import uuid
from collections.abc import Iterator, Sequence
from pathlib import Path

import pytest
from attrs import evolve, frozen
from cluster_scenarios import MARKS, NEEDS_REAL_NODES, NODE_JAR
from compile_java import find_jdk
from repair_options import load_repairs

from aether_infra.bundle.archive import REPAIRS_JAR

pytestmark = [pytest.mark.real, *MARKS, NEEDS_REAL_NODES]
ONLY_LOOPBACK = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
PACKET_LOSS = "iptables --wait --append INPUT --match statistic --mode random --probability 0.05 --jump DROP"
SLOW_LINK = "tc qdisc add dev lo root tbf rate 10mbit burst 64k latency 100ms"


@frozen
class Lab:
    """Runs the classes in `experiments/`. Settings become system properties."""

    directory: Path
    wrapper: Sequence[str] = ()
    """A command that executes Java."""

    @property
    def class_path(self) -> str:
        return os.pathsep.join(map(str, [NODE_JAR, self.directory, REPAIRS_JAR]))

    def run(self, experiment: str, *, without: str = "", **settings: object) -> dict[str, int]:
        command = [
            *ONLY_LOOPBACK,
            *self.wrapper,
            find_jdk() / "bin/java",
            load_repairs(self.directory, without=without),
        ]
        command += ["-Xmx2g", "-XX:+UseSerialGC", "-Djava.net.preferIPv4Stack=true", "-cp", self.class_path]
        command += [*(f"-D{name}={value}" for name, value in settings.items()), "Lab", experiment]
        done = subprocess.run(command, capture_output=True, text=True, timeout=300, check=False)
        assert done.returncode == 0, done.stderr
        figures = {name: int(value) for name, value in sorted(re.findall(r"RESULT (\w+) (\d+)", done.stdout))}
        sys.stdout.write(f"\n{experiment}, {f'without {without}' if without else 'repaired'}: {figures}")
        return figures


@pytest.fixture(scope="module")
def lab(tmp_path_factory) -> Lab:
    lab = Lab(tmp_path_factory.mktemp("lab"))
    sources = Path(__file__).with_name("experiments").glob("*.java")
    command = [find_jdk() / "bin/javac", "-proc:none", "-cp", lab.class_path, "-d", lab.directory, *sources]
    subprocess.run(command, check=True, timeout=300)
    return lab


@pytest.fixture
def limited_lab(lab) -> Iterator[Lab]:
    """Java has a PID limit of 256, from a cgroup of version 1 or 2."""
    root = Path("/sys/fs/cgroup")
    group = (root / "pids" if (root / "pids").is_dir() else root) / f"aether-lab-{uuid.uuid4()}"
    group.mkdir()
    (group / "pids.max").write_text("256")
    yield evolve(lab, wrapper=["sh", "-c", 'echo 0 >"$0" && exec "$@"', str(group / "cgroup.procs")])
    group.rmdir()


@pytest.fixture(scope="module")
def release(lab):
    """A JAR of 32 MiB on five nodes."""
    figures = lab.run("Uploads", nodes=5)
    assert figures["missing_jars"] == 0
    return figures


def test_promise_runs_every_callback_once(lab):
    repaired = lab.run("Callbacks")
    assert (repaired["lost"], repaired["repeated"]) == (0, 0)
    assert lab.run("Callbacks", without="promise")["lost"] > 0


def test_local_calls_need_no_peer_and_keep_their_timeout_and_metrics(lab):
    repaired = lab.run("Calls", late_seconds=35)  # The caller's own stop has needed a second write.
    assert (repaired["failed"], repaired["failed_after_stop"]) == (0, 0)
    for figure in ("slow_timed_out", "counted_successes", "counted_failures"):
        assert repaired[figure] == repaired["calls"]
    control = lab.run("Calls", without="local")
    assert (control["failed"], control["failed_after_stop"]) == (20, 30)


def test_local_calls_get_no_timeout_on_a_standalone_worker(lab):
    worker = lab.run("Calls", nodes=1)
    assert (worker["failed"], worker["failed_after_stop"], worker["slow_timed_out"]) == (0, 0, 0)


def test_state_survives_writes_during_a_rolling_restart(lab):
    repaired = lab.run("Joins")
    assert lab.run("Joins", without="state")["lost_state"] > 0
    assert (repaired["lost_state"], repaired["missed_a_write"]) == (0, 0)


def test_queue_carries_32_mib_over_a_slow_connection(lab):
    """The last chunk waits for more than 26 s."""
    assert lab.run("Uploads", nodes=2, fault=SLOW_LINK)["missing_jars"] == 0
    assert lab.run("Uploads", without="queue", nodes=2, fault=SLOW_LINK, seconds=40)["missing_jars"] == 1


def test_queue_closes_a_connection_that_is_dead(lab):
    assert lab.run("DeadPeer") == {"connections": 0}


def test_chunks_are_not_downloaded_again(lab, release):
    assert lab.run("Uploads", without="chunks", nodes=5)["sent_mib"] > 2 * release["sent_mib"]


def test_buffers_drop_fewer_packets(lab, release):
    assert lab.run("Uploads", without="buffers", nodes=5)["dropped_packets"] > release["dropped_packets"]


def test_window_makes_stalls_under_packet_loss_rarer(lab):
    """The loss is random, and can also stall a repaired connection. So one pair of runs proves nothing."""
    settings = {"nodes": 2, "jars": 32, "mib": 1, "seconds": 10, "fault": PACKET_LOSS}
    repaired, control = (
        sum(lab.run("Uploads", without=repair, **settings)["missing_jars"] > 0 for _ in range(7))
        for repair in ("", "window")
    )
    assert control - repaired >= 3


def test_cache_accepts_more_than_256_mib(lab):
    assert lab.run("Uploads", nodes=1, jars=9)["missing_jars"] == 0
    assert lab.run("Uploads", without="cache", nodes=1, jars=9, seconds=5)["missing_jars"] == 1


def test_cache_keeps_no_second_copy_of_an_upload(lab):
    assert lab.run("KeptChunks") == {"copies": 1}
    assert lab.run("KeptChunks", without="cache") == {"copies": 2}


def test_secret_keeps_other_nodes_out_unless_the_port_is_open(lab, tmp_path):
    settings = {"aether-infra.open-port": tmp_path / "open-port"}
    expected = {"same_secret": 1, "other_secret": 0, "closed": 0, "open": 2}
    assert lab.run("Strangers", **settings) == expected
    assert lab.run("Strangers", without="secret", **settings) == expected | {"closed": 2}


def test_links_keep_one_file_for_each_jar(lab, tmp_path):
    settings = {"java.io.tmpdir": tmp_path}
    assert lab.run("Reads", **settings) == {"files": 2, "wrong": 0}
    assert lab.run("Reads", without="links", **settings) == {"files": 26, "wrong": 0}


def test_loaders_keep_no_jar_open(lab, tmp_path):
    settings = {"java.io.tmpdir": tmp_path}
    assert lab.run("Dependencies", **settings) == {"dependencies": 10, "open_jars": 0}
    assert lab.run("Dependencies", without="loaders", **settings) == {"dependencies": 10, "open_jars": 10}


def test_frames_carry_more_than_1_mib(lab):
    assert lab.run("LargeMessage") == {"lost": 0}
    assert lab.run("LargeMessage", without="frames", seconds=5) == {"lost": 2}


def test_migrations_run_once_for_a_repeated_request(lab):
    assert lab.run("RepeatedMigration") == {"runs": 1, "next_runs": 1}
    assert lab.run("RepeatedMigration", without="migrations")["runs"] == 2


def test_migrations_stay_completed_if_their_start_is_written_again(lab):
    assert lab.run("RepeatedStatus") == {"stuck": 0, "interrupted": 0}
    assert lab.run("RepeatedStatus", without="migrations")["stuck"] == 1


def test_a_repeated_target_neither_brings_back_a_version_nor_blocks_the_next(lab):
    assert lab.run("RepeatedTarget") == {"after_release": 2, "after_deletion": 0, "next_release": 3}
    assert set(lab.run("RepeatedTarget", without="targets").values()) == {1}


def test_a_late_activation_of_an_unloaded_instance_stops_no_blueprint(lab):
    assert lab.run("LateActivation") == {"blueprints": 1, "active_instances": 1}
    assert lab.run("LateActivation", without="activations") == {"blueprints": 0}


def test_a_started_instance_stays_active_after_a_repeated_write(lab):
    """The test above shows the repaired node."""
    assert lab.run("LateActivation", without="started") == {"blueprints": 1, "active_instances": 0}


def test_versions_run_side_by_side_until_one_is_deleted_or_fails(lab):
    alone = dict.fromkeys(("released", "repeated_blueprint", "failed", "deleted_without_leader"), 22)
    assert lab.run("TwoVersions") == {"first": 11, "both": 122, **alone}
    assert lab.run("TwoVersions", without="versions")["both"] == 11


def test_routes_stay_forwardable_when_the_old_version_stops(lab):
    assert lab.run("StoppedRoutes") == {"kept": 1, "dropped": 0}
    assert lab.run("StoppedRoutes", without="routes") == {"kept": 0, "dropped": 0}


def test_a_stopping_node_still_handles_forwarded_requests(lab):
    assert lab.run("StoppingNode") == {"requests": 1, "others": 0}
    assert lab.run("StoppingNode", without="forward") == {"requests": 0, "others": 0}


def test_probes_do_not_wait_behind_requests(lab):
    settings = {"jdk.virtualThreadScheduler.parallelism": 1}
    assert lab.run("BusyDetector", **settings) == {"delayed": 0, "lost": 0, "reported_errors": 1}
    assert lab.run("BusyDetector", without="probes", **settings) == {
        "delayed": 2,
        "lost": 0,
        "reported_errors": 1,
    }


def test_carriers_are_ready_for_a_burst_after_an_idle_period(lab):
    """Java ends a carrier thread that has been idle for 30 s."""
    settings = {"jdk.virtualThreadScheduler.parallelism": 256}
    assert lab.run("IdleCarriers", idle=35, **settings) == {"kept": 256, "started": 0, "requests": 16}
    assert lab.run("IdleCarriers", without="carriers", idle=0, **settings)["started"] >= 16


def test_carriers_leave_threads_for_the_node_under_a_pid_limit(limited_lab):
    settings = {"jdk.virtualThreadScheduler.parallelism": 256}
    repaired = limited_lab.run("FewThreads", **settings)
    assert (repaired["responses"], repaired["threads"]) == (300, 100)
    *_, carriers, outcome = (limited_lab.directory / "repairs.txt").read_text().splitlines()
    assert outcome == "applied"
    assert re.match(f"carriers: .*only {repaired['carriers']} of 256 can start", carriers)
    assert limited_lab.run("FewThreads", without="carriers", seconds=5, **settings)["threads"] < 100


def test_writes_share_an_id_only_if_they_are_equal(lab):
    repaired = lab.run("WriteIds")
    assert repaired["ids"] == repaired["writes"]
    assert repaired["opaque_types"] == 0 < repaired["types"]
    assert lab.run("WriteIds", without="writes")["ids"] < repaired["writes"]


def list_faults(figures: dict[str, int]) -> list[str]:
    """Consensus can also repeat or reorder writes, with or without the repair. That has another cause."""
    return [name for name in figures if re.search("_lost|_unconfirmed", name)]


def test_writes_that_overlap_are_all_applied_and_confirmed(lab):
    repaired = lab.run("OverlappingWrites")
    assert {repaired[name] for name in list_faults(repaired)} == {0}
    control = lab.run("OverlappingWrites", without="writes")
    assert min(control["stop_lost"], control["neighbors_lost"], control["equal_unconfirmed"]) > 0


def test_rounds_end_whenever_a_quorum_runs(lab):
    assert lab.run("HungRounds") == {"after_outage": 0, "after_lag": 0}
    assert min(lab.run("HungRounds", without="rounds").values()) > 0


def test_autoscaler_keeps_the_instances_while_a_node_is_away(lab):
    """The control needs 50 evaluations, and 5 s allow 500."""
    assert lab.run("AbsentNode", seconds=5) == {"instances": 3, "cooldowns": 0}
    assert lab.run("AbsentNode", without="autoscaler") == {"instances": 2, "cooldowns": 3}


def test_traces_of_successful_calls_are_logged_only_on_request(lab):
    everything = {"traces": 20, "successes": 10, "failures": 10}
    assert lab.run("LoggedCalls") == everything | {"successes": 0}
    assert lab.run("LoggedCalls", **{"aether-infra.log-calls": "true"}) == everything
    assert lab.run("LoggedCalls", without="traces") == everything
