"""What a node of Aether 1.0.0-rc4 is started with."""

import bz2
import gzip
import io
import tarfile
import tomllib
import zipfile
from base64 import b64encode

import pytest
from compile_java import JARS

from aether_infra.azure.constructs.bundle import PARTS
from aether_infra.bundle.selection import node_environment, pack_node_bundle
from aether_infra.bundle.start_command import start_command
from aether_infra.cluster.aether_versions import RC4_RELEASE, RELEASES
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.node_settings import RESERVED_VARIABLES
from aether_infra.cluster.ports import HealthCheck, Ports
from aether_infra.cluster.request_limit import LIMIT_VARIABLE, TIMEOUT_VARIABLE
from aether_infra.runtime import bundle
from aether_infra.runtime.launch import COPIED_PARTITIONS, SPLIT_TIMEOUT

CONFIG_MAP_BYTES = 1 << 20
"""https://kubernetes.io/docs/concepts/configuration/configmap/#motivation"""
KEY_VAULT_SECRET_BYTES = 25_000
"""https://learn.microsoft.com/azure/key-vault/secrets/about-secrets"""


def describe(**settings):
    return AetherCluster(name="shop", release=RC4_RELEASE, **settings)


def read_settings(cluster):
    return tomllib.loads(node_environment(cluster, "")["NODE_SETTINGS"])


@pytest.mark.parametrize("release", RELEASES, ids=lambda release: release.name)
def test_each_bundle_fits_into_the_smallest_stores(release):
    packed = pack_node_bundle(AetherCluster(name="shop", release=release))
    assert len(packed) < CONFIG_MAP_BYTES
    assert len(b64encode(bz2.compress(packed))) <= PARTS * KEY_VAULT_SECRET_BYTES


def test_the_bundle_has_only_the_loader_and_the_jar():
    with tarfile.open(fileobj=io.BytesIO(pack_node_bundle(describe()))) as tar:
        packed = {entry.name: tar.extractfile(entry).read() for entry in tar}
    with zipfile.ZipFile(io.BytesIO(gzip.decompress(packed.pop("node.jar.gz")))) as jar:
        assert {name: jar.read(name) for name in jar.namelist()} == JARS[-1].read_entries(), "run `make java`"
    assert packed == {"supervisor/start.sh": bundle.LOADER.read_bytes().replace(b"\r\n", b"\n")}


@pytest.mark.parametrize(("repairs", "argument"), [(True, "on"), (False, "off")])
def test_the_command_verifies_the_bundle_and_passes_the_users_command_on(repairs, argument):
    _, _, script, _, *command = start_command(describe(repairs=repairs, command=["/start", "now"]), "core")
    assert bundle.digest_bundle() in script
    assert script.rstrip().endswith(f'/supervisor/start.sh {argument} "$@"')
    assert command == ["/start", "now"]


@pytest.mark.parametrize(
    ("settings", "limit", "timeout"),
    [
        ({}, None, None),
        ({"max_concurrent_requests": 8, "idle_timeout_seconds": 240}, "8", "245"),
        ({"max_concurrent_requests": 8, "variables": {TIMEOUT_VARIABLE: "125"}}, "8", "125"),
    ],
)
def test_the_repairs_get_the_request_limit_and_its_timeout(settings, limit, timeout):
    variables = node_environment(describe(**settings), "")
    assert (variables.get(LIMIT_VARIABLE), variables.get(TIMEOUT_VARIABLE)) == (limit, timeout)
    source = (bundle.NODE_JAR.with_suffix("") / "overload/Settings.java").read_text("utf-8")
    assert all(f'"{name}"' in source for name in (LIMIT_VARIABLE, TIMEOUT_VARIABLE))


def test_a_worker_has_a_command_of_its_own():
    _, _, script, *_ = start_command(describe(max_nodes=10), "worker")
    assert script.rstrip().endswith('/supervisor/start.sh worker on "$@"')


def test_the_supervisor_gets_its_variables():
    cluster = describe(
        core_nodes=5,
        retiring_nodes=2,
        ports=Ports(application=9000),
        health=HealthCheck(unhealthy_threshold=4),
        variables={"STAGE": "test"},
    )
    variables = node_environment(cluster, "node-1:a:8090", "node-1")
    assert variables.keys() - RESERVED_VARIABLES == {"AETHER_INFRA_DRAIN_CHECKS", "STAGE"}
    del variables["JAVA_OPTS"], variables["NODE_SETTINGS"]
    assert variables == {
        "AETHER_CLUSTER_NAME": "shop",
        "AETHER_INFRA_APPLICATION_PORT": "9000",
        "AETHER_INFRA_DRAIN_CHECKS": "5",
        "CLUSTER_PEERS": "node-1:a:8090",
        "CLUSTER_PORT": "8090",
        "CORE_MAX": "3",
        "DRAIN_SECONDS": "0",
        "HEALTH_PORT": "9001",
        "INTERVAL_SECONDS": "10",
        "MANAGEMENT_PORT": "8080",
        "NODE_ID": "node-1",
        "STAGE": "test",
        "START_SECONDS": "180",
    }


def test_nobody_gets_the_variables_of_the_other_release():
    with pytest.raises(ValueError, match="node_environment"):
        describe().environment("")


def test_the_default_settings():
    assert read_settings(describe()) == {
        "app-http": {"enabled": True, "port": 8070},
        "cloud": {"provider": "slots"},
        "cluster": {"nodes": 3, "tls": False},
        "membership": {"split_timeout": SPLIT_TIMEOUT},
        "slice": {"repositories": ["builtin", "local"]},
        "streaming": {"reshuffle_concurrency": COPIED_PARTITIONS},
    }


def test_the_users_tables_replace_only_the_defaults():
    own = {
        "app-http": {"enabled": False, "issuer": "${env:ISSUER}"},
        "cloud": {"provider": "aws", "compute": {"region": "us-west-2"}},
        "cluster": {"nodes": 9},
        "membership": {"split_timeout": "5m"},
    }
    settings = read_settings(describe(settings=own))
    assert settings["app-http"] == {"enabled": True, "issuer": "${env:ISSUER}", "port": 8070}
    assert settings["cloud"] == {"provider": "slots"}
    assert (settings["cluster"]["nodes"], settings["membership"]) == (3, own["membership"])


def test_the_jvm_keeps_the_options_for_security_and_the_users_come_last():
    options = node_environment(describe(heap_mib=512, java_options="-Dstage=test"), "")["JAVA_OPTS"].split()
    assert {"-Xmx512m", "-XX:-UseBASE64Intrinsics", "-XX:+ExitOnOutOfMemoryError"} <= set(options)
    assert options[-1] == "-Dstage=test"
