"""Every released class, method and argument that belongs to no single cloud can be used."""

from datetime import date
from pathlib import Path

import attrs
import pytest
from api_program import ACCESS_ARGUMENTS, CLUSTER_ARGUMENTS, IMAGE, Program
from public_api import list_parameters

import aether_infra
from aether_infra import AetherCluster, AetherConfig, ConfigError, Problem, aws
from aether_infra.clouds import SECTIONS, load_config_text
from aether_infra.errors import Remedy
from aether_infra.synth import build_app
from aether_infra.terraform.moves import original_node
from configs import ROOT


@pytest.mark.further
def test_shared(tmp_path: Path) -> None:
    program = Program("aws")
    config = use_configuration(program)
    app = program.call(build_app, [config], tmp_path, ["aws"], in_fleet=True)
    assert [each.node.id for each in app.node.children] == [f"{config.cluster.name}-aws"]
    use_cluster(program)
    use_values(program, config)
    use_base_classes(program)
    program.call(aether_infra.move_construct, program.stack, "before", to="after")
    assert original_node(aether_infra.Component(program.stack, "after")).id == "before"
    program.assert_complete("")


def use_configuration(program: Program) -> AetherConfig:
    section_classes = {"aws": SECTIONS["aws"]}
    text = '[cloud.aws]\nregion = "${env:REGION}"'
    variables = {"REGION": "eu-west-3"}
    loaded = program.call(
        load_config_text, text, sections=section_classes, source="x.toml", environment=variables
    )
    assert (loaded.source, loaded.section("aws").region) == ("x.toml", "eu-west-3")
    config = program.call(aether_infra.load_config, ROOT / "apps/examples/aws.toml", safeguards=True)
    section = program.call(config.section, "aws")
    assert program.call(AetherConfig.of, section) is config
    assert program.call(config.aether_cluster, section).name == config.cluster.name
    assert dict(program.call(config.every_table))["cloud.aws"] is section
    assert dict(program.call(config.every_value))["cloud.aws.region"] == section.region
    assert program.call(config.expiry_warnings, date(2026, 12, 25)) == []
    assert program.call(config.has_key, "cloud.aws.region")
    assert program.call(config.raw_value, "cloud.aws.region", resolved=False) == section.region
    problem = program.call(Problem, "cluster.name", "is too long", "shorten it")
    assert "shorten it" in str(program.call(ConfigError, [problem], "aether.toml"))
    remedies = [Remedy("To continue", ["aether-infra deploy"])]
    assert "$ aether-infra deploy" in str(
        program.call(aether_infra.AetherInfraError, "it stopped", remedies=remedies)
    )
    return config


def use_cluster(program: Program) -> None:
    cluster = program.call(AetherCluster.for_image, IMAGE, "shop", (5, 6, 9), 8171, 1111, retiring_nodes=2)
    assert (cluster.max_workers, cluster.ports.application, cluster.heap_mib) == (4, 8171, 1111)
    assert program.call(cluster.is_retiring, "node-5")
    assert program.call(cluster.behind_load_balancer, 187).idle_timeout_seconds == 187
    peers = program.call(cluster.peers, {each: f"{each}.internal" for each in cluster.node_ids})
    assert "node-5.internal" in peers
    variables = program.call(cluster.environment, peers, "node-2")
    assert (variables["CLUSTER_PEERS"], variables["NODE_ID"]) == (peers, "node-2")


def use_values(program: Program, config: AetherConfig) -> None:
    """Pass every argument of each immutable class, with the value that an instance has."""
    cluster = AetherCluster(name="shop")
    for value in (
        cluster,
        cluster.health,
        cluster.ports,
        cluster.release,
        config,
        aether_infra.TrafficCheck(port=8171),
        aether_infra.Machine(image=IMAGE, environment={}),
        aether_infra.MaintenanceConfig(),
        aether_infra.MaintenanceWindow(),
        aether_infra.ScalingConfig(),
        aether_infra.ShutdownConfig(),
    ):
        fields = {each.alias: getattr(value, each.name) for each in attrs.fields(type(value))}
        arguments = {each.name: fields[each.name] for each in list_parameters(type(value))}
        assert program.call(type(value), **arguments) == value


def use_base_classes(program: Program) -> None:
    component = program.add(aether_infra.Component)
    program.call(component.claim_name, "queue", "orders", "eu-west-1", argument="queue_name")
    with pytest.raises(ValueError, match="queue_name="):
        program.add(aether_infra.Component).claim_name("queue", "orders", "eu-west-1", argument="queue_name")

    shared = {name: value for name, value in CLUSTER_ARGUMENTS.items() if name != "image"}
    sizes = {"scaling": aether_infra.ScalingConfig(), "shutdown": aether_infra.ShutdownConfig()}
    nodes = program.add(
        aether_infra.VmClusterConstruct,
        CLUSTER_ARGUMENTS["image"],
        1111,
        {},
        [],
        187,
        name="own",
        **shared,
        **ACCESS_ARGUMENTS,
        **sizes,
    )
    assert (nodes.cluster.name, nodes.cluster.heap_mib, nodes.cluster.max_nodes) == ("own", 1111, 9)
    assert (nodes.cluster.idle_timeout_seconds, nodes.cluster.max_concurrent_requests) == (187, 37)
    assert nodes.cluster.has_workers
    cluster = AetherCluster(name="other")
    assert program.add(aether_infra.VmClusterConstruct, IMAGE, cluster=cluster).cluster.name == "other"
    program.add(
        aether_infra.ManagerConstruct, nodes, image="manager:1", runtime={}, port=8301, allowed_cidrs=[]
    )
    with pytest.raises(ValueError, match="does not support sidecars"):
        program.call(aws.Ec2Cluster(program.stack, "vms", image=IMAGE).add_sidecar, "otel", image="otel:1")
