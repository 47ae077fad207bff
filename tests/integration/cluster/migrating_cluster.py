"""Steps that migrate a database with real nodes of Aether 1.0.0-rc4. It takes the arguments of `rejoining_cluster.py`.

The stack must have the datasource `async` at the gateway's `DATABASE_PORT`.
"""

import atexit
import os
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import local_cluster
from attrs import evolve
from cutting_proxy import CuttingProxy
from local_cluster import GATEWAY, OPERATOR_KEY, WORK, log, run
from migrating_shop import (
    INTERRUPTED_RELEASE,
    OTHER_APPLICATION,
    SAMPLE_NOTES,
    SCRIPTS,
    WAIT,
    A,
    B,
    Scripts,
    Shop,
    cut_after_record,
    run_shop_database,
)
from rejoining_cluster import RejoiningCluster

from aether_infra.remote.management_api import ManagementApi

DATABASE_PORT = 5432


class MigratingCluster(RejoiningCluster):
    def open_database(self, builds: str) -> None:
        """`builds` lists the directories `ping-1.0.0` and `pong-1.0.0`, separated by a comma."""
        self.builds = {path.name: path for path in map(Path, builds.split(","))}
        run("ip link set lo up")
        cleanup = ExitStack()
        self.database = cleanup.enter_context(run_shop_database())
        atexit.register(cleanup.close)
        self.proxy = CuttingProxy(self.database.port)
        listener = socket.create_server((GATEWAY, DATABASE_PORT))
        threading.Thread(target=self.proxy.serve, args=[listener], daemon=True).start()

    def connect(self, **application: str) -> Shop:
        """The application, as a follower sees it."""
        node = self.find_follower()
        url = f"http://{node.address}:{node.settings['MANAGEMENT_PORT']}"
        return Shop(ManagementApi.connect(url, OPERATOR_KEY), self.database, self.proxy, **application)

    @contextmanager
    def deploying(self, shop: Shop, scripts: Scripts, *options: str) -> Iterator[subprocess.Popen[str]]:
        """Run `app deploy` during the block."""
        blueprint = WORK / "blueprint.jar"
        blueprint.write_bytes(shop.pack(scripts))
        jar = self.builds[f"{shop.name}-1.0.0"] / f"{shop.name}-ping-1.0.0.jar"
        command = [sys.executable, "-m", "aether_infra.cli", "app", "deploy", jar, blueprint, *options]
        with subprocess.Popen(
            [*command, "--url", shop.api.url],
            env=os.environ | {"AETHER_API_KEY": OPERATOR_KEY, "no_proxy": "*"},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        ) as process:
            try:
                yield process
            finally:
                process.kill()

    def deploy_scripts(self, shop: Shop, scripts: Scripts, *options: str, code: int = 0) -> str:
        with self.deploying(shop, scripts, *options) as process:
            output = process.communicate(timeout=600)[0]
        log(output)
        assert process.returncode == code
        return output

    def delete_application(self, name: str = "ping") -> None:
        self.cli("app", "delete", f"com.example:{name}", "--yes")

    def correct(self) -> None:
        """A release fails with the cause, and succeeds once its script is corrected."""
        shop = self.connect(version="1.0.1")
        shop.reset()
        output = self.deploy_scripts(shop, {"V1__a": A, "V2__b": f"{B} SELECT typo"}, code=1)
        assert "failed: V2__b.sql" in output
        assert 'column "typo" does not exist' in output
        assert shop.read_notes() == "a"
        self.deploy_scripts(shop, {"V1__a": A, "V2__b": B})
        assert shop.read_notes() == "ab"
        self.status()
        self.delete_application()

    def repeat(self) -> None:
        """A release loses the response to a commit, and is repeated unchanged. Its application stays."""
        shop = self.connect()
        shop.reset()
        self.proxy.arm(cut_after_record(3))
        self.deploy_scripts(shop, SCRIPTS, code=1)
        assert shop.read_notes() == "aa"
        self.deploy_scripts(shop, SCRIPTS)
        assert shop.read_notes() == "aab"

    def cut_everywhere(self) -> None:
        shop = self.connect()
        with self.sparing():
            log(f"cut a new database {shop.cut_new_database_everywhere()} times")
            log(f"cut the database of 0.15.0 {shop.cut_sample_everywhere()} times")

    def rejoin_after_failure(self) -> None:
        """A failed migration does not keep the serving version from starting on a node that returns."""
        self.versions["ping"] = "1.0.0"
        assert not self.connect().migrate({"V9__wrong": "SELECT typo"})
        self.kill_follower()

    def kill_migrating_leader(self) -> None:
        """The next leader finishes the release, while `app deploy` waits."""
        self.delete_application()
        shop = self.connect(version="1.0.3")
        shop.reset()
        leader = self.find_leader()
        with self.deploying(shop, {"V1__a": A, "V2__b": B + WAIT, "V3__c": A}) as process:
            shop.wait_for_sleeper()
            os.kill(leader.java(), signal.SIGKILL)
            shop.open_gate()
            log(process.communicate(timeout=600)[0])
        assert (process.returncode, shop.read_notes()) == (0, "aba")
        self.wait_for("every node serves", self.is_healthy)
        self.delete_application()

    def restart_without_database(self) -> None:
        """Two applications share a history of 0.15.0. After a restart, they await the database, and run no script."""
        shop = self.connect(version="1.0.4")
        shop.load_sample()
        self.deploy_scripts(shop, INTERRUPTED_RELEASE, "--allow-defects")
        self.deploy_scripts(evolve(shop, name="pong"), OTHER_APPLICATION)
        self.versions = {"ping": "1.0.0", "pong": "1.0.0"}
        shop.sql("ALTER ROLE shop NOLOGIN")
        sizes = {node.id: node.log.stat().st_size for node in self.nodes}
        with self.stopped(*self.nodes):
            pass
        retry = b"repeating the failed migrations"
        self.wait_for(
            "a retry", lambda: any(retry in node.log.read_bytes()[sizes[node.id] :] for node in self.nodes)
        )
        shop.sql("ALTER ROLE shop LOGIN")
        self.wait_for("every node serves", self.is_healthy)
        assert shop.read_notes() == f"{SAMPLE_NOTES}de"


if __name__ == "__main__":
    local_cluster.main(MigratingCluster)
