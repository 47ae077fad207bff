"""The limit and the layout of a JAR depend on whether every node has the repairs."""

import threading
import time
from contextlib import ExitStack
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from types import SimpleNamespace

import application_api
import pytest
from library_jars import MIB, build_slice, count_new_chunks, list_library, read_files

from aether_infra.applications import repository, session, strategies
from aether_infra.applications.jars import Blueprint
from aether_infra.applications.packaging import new_nodes
from aether_infra.cli.main import run
from aether_infra.cluster.jvm_report import format_repaired
from aether_infra.remote import management_api

JOINED_AT = 1000


class Cluster(application_api.Cluster):
    url = ""
    absent = ""

    def answer(self, method, path, body):
        if path == "/api/nodes/lifecycle":
            return [
                {"nodeId": node, "state": "ON_DUTY", "updatedAt": JOINED_AT} for node in application_api.NODES
            ]
        found = super().answer(method, path, body)
        if path == "/api/status":
            found["cluster"]["nodes"] = [
                each for each in found["cluster"]["nodes"] if each["id"] != self.absent
            ]
        return found

    def repair(self, *nodes, heap_mib=1536):
        for node in nodes or application_api.NODES:
            self.config[f"aether-infra.archives.{node}"] = f"{JOINED_AT} {format_repaired(heap_mib)}"

    def app(self, *arguments):
        return run(["app", *arguments, "--url", self.url])

    def release(self, version, mib, name="shop", year=2020):
        """Deploy a JAR of exactly this size, which stays in `slice.jar`."""
        files = list_library("org/library", mib - 0.25, file_bytes=50_000) | {"rest": b""}
        files["rest"] = bytes(int(mib * MIB) - len(build_slice(version, files, name=name)))
        Path("slice.jar").write_bytes(build_slice(version, files, name=name, year=year))
        blueprint = Blueprint(f"com.example:{name}:{version}", {}, {})
        Path("blueprint.jar").write_bytes(blueprint.with_slices({f"com.example:{name}-web:{version}": 3}).jar)
        return self.app("deploy", "slice.jar", "blueprint.jar")

    @property
    def running(self):
        [jar] = [each["jar"] for each in self.loaded.values()]
        return jar


def read_given():
    return Path("slice.jar").read_bytes()


@pytest.fixture
def start(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("AETHER_API_KEY", "admin-key")
    monkeypatch.setattr(session, "POLL_SECONDS", 0.01)
    monkeypatch.setattr(strategies, "PUBLISH_SECONDS", 0)

    def start():
        cluster = Cluster({"admin-key": "ADMIN"}, storage="ok")
        cluster.url = servers.enter_context(application_api.serve(cluster))
        return cluster

    with ExitStack() as servers:
        yield start


@pytest.fixture
def cluster(start):
    return start()


def test_the_old_limit_and_layout_stay_until_every_node_has_the_repairs(cluster, capsys):
    cluster.repair("node-1", "node-3")
    cluster.config["aether-infra.archives.node-2"] = f"{JOINED_AT} [repairs=off heap=1536]"
    assert cluster.release("1.0.0", 7) == 2
    assert "the limit is 7 MiB while the repairs are not active on node-2" in capsys.readouterr().err
    assert not cluster.jars
    assert cluster.release("1.0.0", 1) == 0
    assert cluster.running == read_given()
    cluster.repair("node-2")
    capsys.readouterr()
    assert cluster.release("2.0.0", 7) == 0
    assert "warning" not in capsys.readouterr().err


@pytest.mark.further
def test_the_limit_applies_to_the_users_file_also_in_a_rollback(cluster, capsys):
    cluster.repair(heap_mib=512)
    assert cluster.release("1.0.0", 32 + 1 / MIB) == 2
    assert "more than 32 MiB" in capsys.readouterr().err
    assert cluster.release("1.0.0", 32) == 0
    stored = cluster.running
    assert len(stored) > 33 * MIB
    assert cluster.release("2.0.0", 1) == 0
    del cluster.config["aether-infra.archives.node-3"]  # The new version may have crashed it.
    assert cluster.app("rollback", "shop") == 0
    assert cluster.running == stored


def test_a_large_jar_waits_for_the_report_of_a_new_node_but_not_forever(cluster, monkeypatch):
    cluster.settings["infra.keeper"] = "true"
    cluster.repair("node-1", "node-2")
    with monkeypatch.context() as patch:
        patch.setattr(new_nodes, "REPORT_SECONDS", 0.5)
        assert cluster.release("1.0.0", 7) == 2
    clock = SimpleNamespace(monotonic=time.monotonic, sleep=lambda _: cluster.repair("node-3"))
    monkeypatch.setattr(new_nodes, "time", clock)
    assert cluster.release("1.0.0", 7) == 0


def test_a_core_node_that_is_down_counts_with_its_last_report(cluster):
    cluster.absent = "node-3"
    cluster.repair("node-1", "node-2")
    assert cluster.release("1.0.0", 7) == 2
    cluster.repair("node-3")
    assert cluster.release("1.0.0", 7) == 0


def test_a_jar_within_the_old_limit_stays_within_it_and_needs_no_larger_heap(cluster):
    cluster.repair(heap_mib=128)
    assert cluster.release("1.0.0", 6.8) == 0
    assert len(read_given()) < len(cluster.running) < 7 * MIB


def test_a_release_stores_only_what_has_changed(cluster):
    cluster.repair()
    assert cluster.release("1.0.0", 2) == 0
    first = cluster.running
    assert cluster.release("2.0.0", 2, year=2030) == 0
    assert read_files(cluster.running) == read_files(read_given())
    added = [
        count_new_chunks(jar, first) for name, jar in cluster.jars.items() if name.endswith("-web:2.0.0")
    ]
    assert added == [2]


@pytest.mark.parametrize("is_repacked", [False, True])
def test_a_stored_jar_is_unchanged_in_either_layout(cluster, capsys, is_repacked):
    if is_repacked:
        cluster.repair()
    assert cluster.release("1.0.0", 1) == 0
    cluster.repair()
    assert cluster.release("1.0.0", 1, year=2030) == 0
    del cluster.config["aether-infra.archives.node-1"]
    assert cluster.release("1.0.0", 1, year=2031) == 0
    assert capsys.readouterr().err.count("is unchanged") == 2


def deploy_both_layouts(cluster):
    assert cluster.release("1.0.0", 1) == 0
    plain = read_given()
    cluster.repair()
    assert cluster.release("2.0.0", 1) == 0
    assert cluster.running != read_given()
    return plain, cluster.running


def test_a_restore_and_rollbacks_keep_the_bytes_of_both_layouts(cluster, start):
    plain, repacked = deploy_both_layouts(cluster)
    assert cluster.app("rollback", "shop") == 0
    assert cluster.running == plain
    assert cluster.app("backup", "backup.tar.gz") == 0
    other = start()
    other.repair()
    assert other.app("restore", "backup.tar.gz", "--yes") == 0
    assert other.running == plain
    assert other.app("rollback", "shop") == 0
    assert other.running == repacked


def test_the_files_of_the_rollback_target_do_not_overwrite_it_in_another_layout(cluster):
    plain, _ = deploy_both_layouts(cluster)
    assert cluster.release("1.0.0", 1) == 0
    assert cluster.running == plain


@pytest.mark.further
def test_a_restore_gives_nodes_without_the_repairs_no_large_rollback_target(cluster, start, capsys):
    cluster.repair()
    assert [cluster.release("1.0.0", 7), cluster.release("2.0.0", 1), cluster.app("backup", "b.tar.gz")] == [
        0
    ] * 3
    other = start()
    assert other.app("restore", "b.tar.gz", "--yes") == 0
    assert "warning: the rollback target com.example:shop:1.0.0 is not restored" in capsys.readouterr().err
    assert max(map(len, other.jars.values())) < 7 * MIB


@pytest.mark.parametrize(
    ("heap_mib", "reason"), [(229, "the smallest has 229 MiB"), (0, "a node does not report")]
)
def test_every_heap_must_hold_the_jars_of_all_applications(cluster, capsys, heap_mib, reason):
    assert cluster.release("1.0.0", 3, name="blog") == 0
    cluster.repair()
    cluster.repair("node-3", heap_mib=heap_mib)
    stored = set(cluster.jars)
    assert cluster.release("1.0.0", 7) == 2
    assert (
        f"needs heaps of 230 MiB for 10 MiB of JARs in the cluster, but {reason}" in capsys.readouterr().err
    )
    assert set(cluster.jars) == stored
    cluster.repair("node-3", heap_mib=230)
    assert cluster.release("1.0.0", 7) == 0


def test_a_heap_that_is_nearly_full_takes_no_large_jar(cluster, capsys):
    cluster.repair()
    cluster.config["aether-infra.problems.node-2"] = "heap"
    assert cluster.release("1.0.0", 7) == 2
    assert "the heap of node-2 is nearly full" in capsys.readouterr().err
    cluster.config["aether-infra.problems.node-2"] = "-"
    assert cluster.release("1.0.0", 7) == 0


@pytest.mark.parametrize("node", ["node-2", "worker-1"])
def test_a_release_needs_free_heap_for_its_upload_on_every_node(cluster, capsys, node):
    """A JAR of 1 MiB needs 8 MiB, and 900 MiB of the heap are usable."""

    def report(used_mib):
        if node == "node-2":
            cluster.config[f"aether-infra.heap.{node}"] = str(used_mib)
        else:
            headline = "10.0.0.9 serving 9999999999;com.example:shop:1.0.0;;"
            cluster.config[f"aether-infra.worker.{node}"] = (
                f"{headline}[used={used_mib}]{format_repaired(1000)}"
            )

    cluster.repair(heap_mib=1000)
    report(893)
    assert cluster.release("1.0.0", 1) == 2
    assert (
        f"needs 8 MiB of free heap to be uploaded and loaded, but {node} has 7 MiB" in capsys.readouterr().err
    )
    assert not cluster.jars
    report(892)
    assert cluster.release("1.0.0", 1) == 0


@pytest.mark.emulated
def test_a_download_that_receives_data_outlasts_the_timeout_of_other_requests(monkeypatch):
    class SlowTunnel(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.end_headers()
            for _ in range(40):
                self.wfile.write(b"x")
                time.sleep(0.1)

    monkeypatch.setitem(management_api.TIMEOUT_SECONDS, "GET", 3)
    with HTTPServer(("127.0.0.1", 0), SlowTunnel) as server:
        threading.Thread(target=server.handle_request, daemon=True).start()
        api = management_api.ManagementApi(f"http://127.0.0.1:{server.server_port}", "")
        assert repository.download(api, "com.example:shop:1.0.0") == b"x" * 40
