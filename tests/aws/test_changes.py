"""Properties of the stacks that make configuration changes safe. `tests/integration/aws` applies such changes."""

from pathlib import Path
from typing import Any

import pytest
from stack_order import find_dependencies
from synthesis import synthesized_stacks

from aether_infra.review.predict import predict_plans
from configs import ROOT, with_workers

FARGATE, EC2 = "[cloud.aws]", '[cloud.aws]\ncompute = "ec2"'
IN_ECR = 'cloud.image = "123456789012.dkr.ecr.us-west-2.amazonaws.com/node:1.0.0-alpha"\n'
MANAGER = 'cloud.manager = { enabled = true, image = "ghcr.io/acme/aether-manager:1.0.0" }\n'


def protected(stack: Any) -> set[str]:
    return set(stack.document["resource"]["terraform_data"]["protected"]["for_each"])


@pytest.mark.further
def test_the_gate_waits_again_whenever_ecs_replaces_a_task(synthesize: Any) -> None:
    """An additional target group redeploys each service, although its task definition is unchanged."""
    old, new = (
        synthesize(config).document
        for config in ("[cloud.aws]", '[cloud.aws]\nmanagement_cidrs = ["10.9.0.0/24"]')
    )
    changes = predict_plans({"aws": old}, {"aws": new})["aws"].resource_changes
    assert [each.creates for each in changes if each.type == "aws_lambda_invocation"] == [True] * 6


@pytest.mark.further
@pytest.mark.parametrize(
    "config",
    [f'{IN_ECR}[cloud.aws]\nnat = "none"', ROOT / "apps/examples/aws-eks.toml"],
    ids=["fargate", "eks"],
)
def test_rules_and_routes_are_created_before_the_old_ones_are_deleted(
    synthesize: Any, config: str | Path
) -> None:
    resources = synthesize(config).document["resource"]
    found = {
        f"{type_}.{name}": each
        for type_, named in resources.items()
        for name, each in named.items()
        if each.keys() & {"cidr_ipv4", "nat_gateway_id", "private_dns_enabled"}
    }
    assert len(found) > 5
    assert found.keys() <= set(resources["terraform_data"]["handover"]["depends_on"])
    assert all(each["lifecycle"]["create_before_destroy"] for each in found.values())


@pytest.mark.further
def test_fewer_nat_gateways_are_allowed_but_not_none(synthesize: Any) -> None:
    each, single, none = (
        protected(synthesize(f"{IN_ECR}[cloud.aws]{nat}"))
        for nat in ("", '\nnat = "single"', '\nnat = "none"')
    )
    assert each <= single
    assert each - none


@pytest.mark.further
def test_an_existing_vpc_and_its_subnets_cannot_be_swapped(synthesize: Any) -> None:
    config = (
        '[cloud.aws]\nallowed_cidrs = []\nvpc_id = "vpc-01234567"\nprivate_subnet_ids = ["subnet-01234567"]'
    )
    types = {address.partition(".")[0] for address in protected(synthesize(config))}
    assert {"aws_security_group", "aws_efs_mount_target"} <= types


@pytest.mark.further
def test_new_ec2_workers_start_after_the_core_nodes_and_before_old_workers_terminate(synthesize: Any) -> None:
    stack = synthesize(with_workers(EC2))
    ((name, group),) = stack.resources("autoscaling_group").items()
    before = find_dependencies(stack.document)[f"aws_autoscaling_group.{name}"]
    assert {f"aws_ssm_association.{each}" for each in stack.resources("ssm_association")} <= before
    preferences = group["instance_refresh"]["preferences"]
    assert preferences["min_healthy_percentage"] == 100 < preferences["max_healthy_percentage"]


@pytest.mark.further
@pytest.mark.parametrize(("config", "type_"), [(FARGATE, "ecs_service"), (EC2, "autoscaling_group")])
def test_the_manager_takes_over_the_worker_group(synthesize: Any, config: str, type_: str) -> None:
    old, new = synthesize(with_workers(config)), synthesize(MANAGER + config)
    (name,) = (name for name in old.resources(type_) if "workers" in name)
    group = new.resources(type_)[name]
    assert group.get("min_size", group.get("desired_count")) == 0
    assert name in new.document["output"]["runtime"]["value"]["worker_group"]
    assert not new.resources("autoscaling_policy") | new.resources("appautoscaling_policy")


@pytest.mark.further
@pytest.mark.parametrize("config", [FARGATE, EC2])
def test_retiring_nodes_are_not_protected(synthesize: Any, config: str) -> None:
    retiring = synthesize(f"cluster.nodes = 5\ncloud.retiring_nodes = 2\n{config}")
    assert protected(retiring) == protected(synthesize(config))
    locks = [each["disable_api_termination"] for each in retiring.resources("instance").values()]
    assert locks in ([], [True, True, True, False, False])


@pytest.mark.emulated
@pytest.mark.parametrize(
    ("keys", "waits"),
    [
        ("max_nodes = 4", True),
        ("max_nodes = 3", False),
        ('max_nodes = 3\nnat = "none"', None),
        (
            'max_nodes = 3\nnat = "none"\nautoscaler_image = "123456789012.dkr.ecr.us-west-2.amazonaws.com/a:1"',
            False,
        ),
        ('min_nodes = 4\nmax_nodes = 4\nnat = "none"', False),
    ],
)
def test_eks_has_an_autoscaler_for_additional_core_nodes(keys: str, *, waits: bool | None) -> None:
    """`waits` is whether the apply fails if the autoscaler does not start; None if there is no autoscaler."""
    stacks = synthesized_stacks(f'{IN_ECR}[cloud.aws]\ncompute = "eks"\n{keys}')
    deployments = stacks["aws-workload"]["resource"].get("kubernetes_deployment_v1", {}).values()
    found = {each["metadata"]["name"]: each.get("wait_for_rollout", True) for each in deployments}
    assert found.get("cluster-autoscaler") is waits
    identities = stacks["aws"]["resource"]["aws_eks_pod_identity_association"].values()
    assert any(each["service_account"] == "cluster-autoscaler" for each in identities) == (waits is not None)
