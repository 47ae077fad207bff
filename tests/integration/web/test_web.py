"""A REST API on three real core nodes and a worker, with the patched image's Netty."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from functools import partial
from pathlib import Path
from zipfile import ZipFile

import pytest
import random_routes
from cluster_scenarios import MARKS, NEEDS_REAL_NODES, NODE_JAR, run_steps
from previous_release import NO_HISTORY, ROOT, extract_release, has_release
from steps import Roll, Step, Stress
from web_requests import ORIGIN, PUBLIC_ROUTES
from web_slices import JARS, build_all

pytestmark = [pytest.mark.real, *MARKS, NEEDS_REAL_NODES]
WITHOUT_WEB_REPAIRS = "0.12.0"
WEB = {"public_routes": [*PUBLIC_ROUTES, f"{random_routes.OPEN_PREFIX}*"], "cors_origins": [ORIGIN]}
TOKENS = {"security_mode": "jwt", "jwks_url": "${env:JWKS_URL}", "issuer": "login", "audience": "shop"}
WRITE_STACK = """
import json, pathlib, sys
from aether_infra.aws import FargateCluster
from cluster_scenarios import write_stack

write_stack(FargateCluster, pathlib.Path(sys.argv[1]), **json.loads(sys.argv[2]))
"""


def write_stack(path, checkout=ROOT, **settings):
    defaults = {"worker_mode": "standalone", "max_nodes": 4, "java_options": "-XX:TieredStopAtLevel=1"}
    environment = os.environ | {"PYTHONPATH": f"{checkout}/constructs:{checkout}/tests/support"}
    command = [sys.executable, "-c", WRITE_STACK, path, json.dumps(defaults | settings)]
    subprocess.run(command, env=environment, check=True, timeout=600)
    return path


@pytest.fixture(scope="module")
def patched_jar(tmp_path_factory):
    jar = tmp_path_factory.mktemp("image") / "aether-node.jar"
    subprocess.run(["sh", ROOT / "tools/node-image/patch-netty.sh", NODE_JAR, jar], check=True, timeout=500)
    return jar


@pytest.fixture
def scenario(subtests, patched_jar):
    return partial(run_steps, subtests, str(Path(__file__).with_name("web_cluster.py")), jar=str(patched_jar))


@pytest.mark.parametrize("callers", ["keys", "tokens"])
def test_every_node_gives_the_right_responses_with_and_without_haproxy(callers, scenario, tmp_path):
    settings = {"app-http": TOKENS} if callers == "tokens" else {}
    stack = write_stack(tmp_path / "stack.json", **WEB, settings=settings, max_concurrent_requests=32)
    scenario(stack, Step.START, *map(Stress, ["release", "check_table", "check_management_api", "browse"]))


@pytest.mark.skipif(not has_release(WITHOUT_WEB_REPAIRS), reason=NO_HISTORY)
def test_no_check_is_skipped_during_the_upgrade_and_releases(scenario, tmp_path):
    extract_release(WITHOUT_WEB_REPAIRS, tmp_path, "constructs", "tests/support")
    scenario(
        write_stack(tmp_path / "old.json", tmp_path),
        Step.START,
        Stress("release"),
        Stress("watch"),
        Roll(to=write_stack(tmp_path / "new.json", **WEB)),
        Stress("check_table"),
        Stress("release", "2.0.0"),
        Stress("use_cli", str(tmp_path / "constructs")),
        Stress("release", "3.0.0"),
        Stress("expect_no_breach"),
    )


@pytest.mark.parametrize(
    ("settings", "step"),
    [
        pytest.param(WEB, "compare_with_reference", id="repaired"),
        pytest.param({"repairs": False}, "compare_with_prediction", id="unrepaired"),
    ],
)
def test_random_routes(settings, step, scenario, tmp_path):
    """This one also needs Aether's SDK 1.0.0-alpha in Maven's local repository."""
    random_routes.build_slices(random_routes.generate_routes(random_routes.SEED), tmp_path / "routes")
    stack = write_stack(tmp_path / "stack.json", **settings)
    scenario(stack, Step.START, Stress("deploy_random"), Stress(step))


def test_the_jars_are_those_of_their_sources_and_of_the_manual(tmp_path):
    """This one also needs the SDK."""

    def read_classes(jars):
        checksums = {}
        for path in jars:
            with ZipFile(path) as jar:
                checksums |= {each.filename: each.CRC for each in jar.filelist if ".class" in each.filename}
        return checksums

    assert read_classes(build_all(tmp_path)) == read_classes(JARS.glob("*.jar")), (
        "run tests/support/web_slices.py"
    )
