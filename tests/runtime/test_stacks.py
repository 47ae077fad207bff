"""Every compute type runs Aether 1.0.0-rc4, and rejects what its nodes cannot do."""

import bz2
import json
import re

import pytest
from cdktf import App, Testing
from edits import ABSENT, COMPUTE_TYPES, RC4, Example
from node_blocks import list_nodes
from synthesis import synthesized_directories, synthesized_stacks
from team_stacks import TeamStack

from aether_infra import load_config
from aether_infra.bundle import archive
from aether_infra.cli.main import run
from aether_infra.cluster.aether_versions import RC4_RELEASE
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.gcp.constructs.autohealing import health_files, liveness_check
from aether_infra.runtime.bundle import digest_bundle, pack_bundle

IMAGE = RC4["cloud.image"]


@pytest.mark.emulated
@pytest.mark.parametrize("name", COMPUTE_TYPES)
def test_every_node_verifies_and_runs_the_uploaded_bundle(name):
    config = Example(name).to_toml({"cloud.image": IMAGE, "cluster.version": ABSENT})
    *_, directory = synthesized_directories(config).values()
    [path] = directory.glob("assets/**/bundle.tar*")
    assert (bz2.decompress if path.suffix == ".bz2" else bytes)(path.read_bytes()) == pack_bundle()
    nodes = list_nodes(synthesized_stacks(config))
    assert nodes
    for address, text in nodes.items():
        assert set(re.findall(r"grep -q [^^]+\^([0-9a-f]{64}) ", text)) == {digest_bundle()}, address
        assert set(re.findall(r"/supervisor/start\.sh (?:worker )?(\w+)", text)) == {"on"}, address
    assert any("/supervisor/start.sh worker on" in text for text in nodes.values())
    stack = (directory / "cdk.tf.json").read_text("utf-8")
    assert "AETHER_INFRA_APPLICATION_PORT" in stack
    assert archive.digest_bundle()[:12] not in stack


def test_clusters_of_both_releases_can_share_a_stack():
    stack = TeamStack(App(), "shop", "kubernetes", "AetherWorkload")
    stack.add_cluster("orders")
    stack.add_cluster("billing", image=IMAGE, max_nodes=None)
    document = json.loads(Testing.synth(stack))
    bundles = [each for name, each in document["locals"].items() if "_bundle_" in name]
    assert {name[-12:] for each in bundles for name in each} == {
        archive.digest_bundle()[:12],
        digest_bundle()[:12],
    }
    assert len({file for each in bundles for file in each.values()}) == 2
    [guard] = (name for name in document["resource"]["terraform_data"] if "release-since" in name)
    assert guard.startswith("billing")


def test_autohealing_probes_the_supervisor_because_a_waiting_node_runs_no_aether():
    cluster = AetherCluster(name="shop", release=RC4_RELEASE)
    check = liveness_check(cluster)
    assert (check.port, check.path) == (cluster.ports.health, "/health/live")
    assert str(cluster.ports.management) not in str(health_files(cluster))


@pytest.mark.parametrize(
    ("cloud", "class_name", "arguments", "message"),
    [
        ("aws", "FargateCluster", {"cpu": 256}, "0.25 vCPUs, .* increase cpu"),
        ("aws", "Ec2Cluster", {"instance_type": "t3.micro"}, "512 MiB of memory, .* increase instance_type"),
        ("kubernetes", "AetherWorkload", {"resources": {"limits": {"cpu": "100m"}}}, "0.1 vCPUs"),
        ("kubernetes", "AetherWorkload", {"image": IMAGE.replace("rc4", "rc5")}, "pass repairs=False"),
        (
            "kubernetes",
            "AetherWorkload",
            {"settings": {"cluster": {"genesis_voters": "a"}}},
            "by the supervisor",
        ),
    ],
)
def test_a_construct_rejects_nodes_that_cannot_form_a_cluster(cloud, class_name, arguments, message):
    stack = TeamStack(App(), "shop", cloud, class_name)
    with pytest.raises(ValueError, match=message):
        stack.add_cluster("orders", **{"image": IMAGE, "max_nodes": None, **arguments})


@pytest.mark.parametrize(
    "options", ["--cloud aws", "--staging --database", "--cloud kubernetes --single-host"]
)
def test_init_writes_a_valid_file(options, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    assert run(["init", "--yes", "--image", IMAGE, *options.split()]) == 0
    assert load_config("aether.toml").release == RC4_RELEASE
    assert "warning: cloud.image" not in capsys.readouterr().err
