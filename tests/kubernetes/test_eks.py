"""Node groups, storage and authentication on EKS."""

import re
from typing import Any

import pytest

from aether_infra.clouds import load_config_text

EKS = '[cloud.aws]\ncompute = "eks"\nmin_nodes = 4'


@pytest.mark.further
def test_each_zone_has_a_node_group_that_starts_empty_in_an_existing_cluster(synthesize: Any) -> None:
    groups = synthesize(EKS)["aws"]["resource"]["aws_eks_node_group"]
    first, *others = sorted(name for name in groups if groups[name]["labels"]["aether-pool"] == "jvm")
    subnets = {subnet for name in (first, *others) for (subnet,) in [groups[name]["subnet_ids"]]}
    assert len(subnets) == 3
    assert re.fullmatch(r"nodes_jvm_[0-9A-F]{8}", first), "an existing group keeps its address"
    assert "subnet_ids" in groups[first]["lifecycle"]["ignore_changes"]
    assert groups[first]["scaling_config"]["desired_size"] == 2
    for name in others:
        size = f"${{length(aws_eks_node_group.{first}.subnet_ids) > 1 ? 0 : 1}}"
        assert groups[name]["scaling_config"] == {"min_size": 0, "desired_size": size, "max_size": 10}


@pytest.mark.further
def test_the_token_command_overrides_the_output_format_of_the_profile(synthesize: Any) -> None:
    (provider,) = synthesize(EKS)["aws-workload"]["provider"]["kubernetes"]
    assert provider["exec"]["args"][-2:] == ["--output", "json"]


@pytest.mark.parametrize(("delay", "warns"), [(24, True), (25, False)])
def test_warns_if_a_pod_stops_before_the_load_balancer_notices(delay: int, *, warns: bool) -> None:
    config = load_config_text(f"{EKS}\n[cloud.shutdown]\nderegistration_delay_seconds = {delay}")
    assert any(each.path.endswith("deregistration_delay_seconds") for each in config.warnings) == warns


@pytest.mark.further
def test_the_load_balancer_checks_the_traffic_port_with_the_path_that_drains(synthesize: Any) -> None:
    """An upgrade changes the check first, and older pods have no other node port."""
    (group,) = synthesize(EKS)["aws"]["resource"]["aws_lb_target_group"].values()
    assert (group["health_check"]["path"], group["health_check"].get("port")) == ("/health/", None)
