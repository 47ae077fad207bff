"""`node` and `restart` reach a real manager process through a tunnel."""

import json

import pytest
from deployed_cluster import ARN, Deployment, task
from servers import run_demo_manager

from aether_infra.cli.main import run
from aether_infra.cli.target_options import Target
from aether_infra.operations.connection import open_access
from aether_infra.operations.restart_lock import hold_lock
from aether_infra.operations.rolling_restart import RollingRestart
from aether_infra.remote.inventory import PlatformNode

KEYS = "admin-key-of-the-test:operator:service:ADMIN"
RENAME_CLUSTER = """
create, cluster = demo.create_manager, demo.AetherCluster
demo.AetherCluster = lambda **values: cluster(**values | {"name": "shop"})
demo.create_manager = lambda runtime, *rest, **options: create(runtime | {"cluster_name": "shop"}, *rest, **options)
"""


def test_node_and_restart_reach_a_private_manager(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("aether_infra.remote.polling.POLL_SECONDS", 0.3)
    with run_demo_manager(KEYS, RENAME_CLUSTER) as (port, _):
        secret = {"SecretString": json.dumps({"AETHER_API_KEYS": KEYS})}
        answers = {
            "aws ecs describe-tasks": {"tasks": [task("manager", 4)]},
            f"aws secretsmanager get-secret-value {ARN}:keys": secret,
            "port": port,
        }
        deployed.create("aws", answers, settings='[cloud.manager]\nenabled = true\nimage = "m:1"')
        assert run(["node", "scale", "1"]) == 0

        def list_workers() -> list[str]:
            capsys.readouterr()
            assert run(["node", "list", "--json", "-c", "aether.toml"]) == 0
            return [
                node["node_id"] for node in json.loads(capsys.readouterr().out) if node["role"] == "worker"
            ]

        [old] = list_workers()
        with open_access(Target().find()) as access, hold_lock(access) as lock:
            RollingRestart(access, lock, probe=None).restart_one(PlatformNode("worker", old, old))
        [new] = list_workers()
        assert new != old
