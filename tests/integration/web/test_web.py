"""A REST API on three real core nodes and a worker, with the patched image's Netty."""

import subprocess
from functools import partial
from pathlib import Path
from zipfile import ZipFile

import pytest
import random_routes
from cluster_scenarios import MARKS, NEEDS_REAL_NODES, NODE_JAR, run_steps, write_stack
from doc_pages import ROOT
from released_stack import NEEDS_RELEASE, write_released_stack
from steps import Roll, Step, Stress
from web_requests import ORIGIN, PUBLIC_ROUTES
from web_slices import JARS, build_all

from aether_infra.aws import FargateCluster

pytestmark = [pytest.mark.real, *MARKS, NEEDS_REAL_NODES]
WEB = {
    "max_nodes": 4,
    "java_options": "-XX:TieredStopAtLevel=1",
    "public_routes": [*PUBLIC_ROUTES, f"{random_routes.OPEN_PREFIX}*"],
    "cors_origins": [ORIGIN],
}
TOKENS = {"security_mode": "jwt", "jwks_url": "${env:JWKS_URL}", "issuer": "login", "audience": "shop"}


@pytest.fixture(scope="module")
def patched_jar(tmp_path_factory):
    jar = tmp_path_factory.mktemp("image") / "aether-node.jar"
    subprocess.run(["sh", ROOT / "images/node-image/patch-netty.sh", NODE_JAR, jar], check=True, timeout=500)
    return jar


@pytest.fixture
def scenario(subtests, patched_jar):
    return partial(run_steps, subtests, str(Path(__file__).with_name("web_cluster.py")), jar=str(patched_jar))


@pytest.mark.parametrize("callers", ["keys", "tokens"])
def test_every_node_gives_the_right_responses(callers, scenario, tmp_path):
    settings = {"app-http": TOKENS} if callers == "tokens" else {}
    limit = 32 if callers == "tokens" else None
    stack = write_stack(
        FargateCluster, tmp_path / "stack.json", **WEB, settings=settings, max_concurrent_requests=limit
    )
    scenario(stack, Step.START, *map(Stress, ["release", "check_table", "check_management_api", "browse"]))


@NEEDS_RELEASE
def test_no_check_is_skipped_during_the_upgrade_and_releases(scenario, tmp_path):
    scenario(
        write_released_stack(tmp_path / "old.json", worker_mode="standalone", **WEB),
        Step.START,
        Stress("release"),
        Stress("watch"),
        Roll(to=write_stack(FargateCluster, tmp_path / "new.json", **WEB)),
        Stress("check_table"),
        Stress("release", "2.0.0"),
        Stress("use_cli", str(tmp_path / "constructs")),
        Stress("release", "3.0.0"),
        Stress("expect_no_breach"),
    )


def test_random_routes(scenario, tmp_path):
    """This one also needs Aether's SDK 1.0.0-alpha in Maven's local repository."""
    random_routes.build_slices(random_routes.generate_routes(random_routes.SEED), tmp_path / "routes")
    stack = write_stack(FargateCluster, tmp_path / "stack.json", **WEB)
    scenario(stack, Step.START, Stress("deploy_random"), Stress("compare_with_reference"))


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
