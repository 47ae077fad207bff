"""Arguments and meta-arguments that all constructs share, tested on one cluster class."""

import json
from pathlib import Path
from typing import Any

import jsii
import pytest
from cdktf import App, Aspects, IAspect, TerraformStack, TerraformVariable, Testing, Token
from cdktf_cdktf_provider_aws.provider import AwsProvider
from cdktf_cdktf_provider_aws.ssm_parameter import SsmParameter
from cdktf_cdktf_provider_digitalocean.provider import DigitaloceanProvider
from constructs import Construct

from aether_infra import AetherCluster, AetherInfraError
from aether_infra.aws import Ec2Cluster, EksCluster, FargateCluster, Logs, Network
from aether_infra.kubernetes import AetherWorkload

IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
SECRET = "arn:aws:ssm:eu-west-1:123456789012:parameter/database"  # noqa: S105 - only a reference


@pytest.fixture
def stack(tmp_path: Path) -> TerraformStack:
    return TerraformStack(App(outdir=str(tmp_path)), "shop")


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"public": "false"}, "public must be True or False; got 'false'. Remove the quotes"),
        ({"core_nodes": "3"}, "core_nodes must be an integer; got '3'"),
        ({"allowed_cidrs": "10.0.0.0/8"}, "allowed_cidrs must be a list of strings; .* Put it in a list"),
        ({"network": "vpc-1"}, "ExistingNetwork"),
        ({"architecture": "arm"}, "architecture must be 'x86_64' or 'arm64'"),
        ({"environment": {"PORT": 5432}}, "environment must be a dict of strings; got int for 'PORT'$"),
        (
            {"secrets": {"KEY": App()}},
            "got App for 'KEY'. Pass an attribute of the resource, such as its arn",
        ),
        ({"secrets": "hunter2"}, "secrets must be a dict of strings; got str$"),
        ({"public": 1, "protect": "no"}, "public must be .*\nprotect must be"),
        ({"cluster": AetherCluster(name="orders"), "core_nodes": 5}, "core_nodes=5 contradicts cluster="),
        ({"cluster": AetherCluster(name="orders"), "heap_mib": 512}, "heap_mib=512 contradicts cluster="),
        ({"environment": {"NODE_ID": "x"}}, "environment must not set NODE_ID"),
        ({"environment": {"host": "x", "http_proxy": "x", "IMAGE": "x"}}, "must not set IMAGE: "),
        ({"depends_on": ["aws_s3_bucket.files"]}, "depends_on must list resources"),
        ({"environment": {"A-B": "x"}}, "environment has the key 'A-B'"),
        ({"environment": {"DB": "x"}, "secrets": {"DB": SECRET}}, "DB is in both environment and secrets"),
        ({"settings": {"database": {"host": "${env:HOST}"}}}, "settings: database.host: refers to .* HOST"),
        ({"settings": {"cloud": {}}}, "settings must not have the table cloud"),
        ({"application_port": 70000}, "application_port must be an integer from 1 to 65535"),
        (
            {"cluster": AetherCluster(name="orders", core_nodes=5), "core_nodes": 3},
            "core_nodes=3 contradicts",
        ),
        ({"cpu": 3, "role_path": "x", "heap_mib": 2}, "heap_mib must .*\nrole_path must .*\ncpu must"),
        ({"cpu": "512"}, "cpu must be an integer"),
        ({"secrets": {"PATH": SECRET}}, "secrets must not set PATH"),
        ({"load_balancer": "arn"}, "pass load_balancer=ExistingLoadBalancer"),
        ({"heap_mib": 2}, "heap_mib must be at least 64; got 2"),
        ({"java_options": "-Xmx4g"}, "java_options: .*use heap_mib="),
    ],
)
def test_invalid_arguments_are_named(arguments: dict[str, Any], message: str, stack: TerraformStack) -> None:
    with pytest.raises(ValueError, match=message):
        FargateCluster(stack, "orders", image=IMAGE, **arguments)
    assert not stack.node.children


@pytest.mark.parametrize(
    ("name", "hint"),
    [
        ("core_node", 'did you mean "core_nodes"'),
        ("heap", 'did you mean "heap_mib"'),
        ("tags", "set default tags on the provider"),
        ("waf", "the arguments are .* load_balancer,"),
    ],
)
def test_an_unknown_argument_gets_a_hint(name: str, hint: str, stack: TerraformStack) -> None:
    with pytest.raises(TypeError, match=f"unexpected keyword argument '{name}': {hint}"):
        FargateCluster(stack, "orders", image=IMAGE, **{name: 5})


@pytest.mark.further
def test_none_selects_the_default_unless_it_has_a_meaning(stack: TerraformStack) -> None:
    arguments: dict[str, Any] = dict.fromkeys(("protect", "cpu", "core_nodes", "scaling"))
    nodes = FargateCluster(stack, "orders", image=IMAGE, max_nodes=4, **arguments)
    assert (nodes.protect, nodes.cpu_units, nodes.cluster.core_nodes) == (True, 1024, 3)
    assert nodes.manager_settings["keep_autoscaler"], "scaling=None leaves the workers to the manager"


@pytest.mark.further
@pytest.mark.parametrize(
    ("class_", "advice"), [(Ec2Cluster, "one container on each VM"), (EksCluster, "on its AetherWorkload")]
)
def test_a_cluster_without_sidecars_says_so(class_: Any, advice: str, stack: TerraformStack) -> None:
    with pytest.raises(ValueError, match=f"{class_.__name__} does not support sidecars.*{advice}"):
        class_(stack, "orders", image=IMAGE).add_sidecar("otel", image="otel")


def test_values_that_shape_the_stack_must_be_known(stack: TerraformStack) -> None:
    variable = TerraformVariable(stack, "variable")
    unknown = {
        "settings": {"database": Token.as_string_map(variable.value)},
        "max_nodes": variable.number_value,
        "public": variable.boolean_value,
    }
    for name, value in unknown.items():
        with pytest.raises(ValueError, match=f"{name} .*must be known at synthesis"):
            FargateCluster(stack, "orders", image=IMAGE, **{name: value})


@pytest.mark.further
def test_one_id_in_two_scopes_needs_two_names(stack: TerraformStack) -> None:
    FargateCluster(Construct(stack, "staging"), "aether", image=IMAGE)
    with pytest.raises(ValueError, match=r"shop/staging/aether and shop/prod/aether .* another name="):
        FargateCluster(Construct(stack, "prod"), "aether", image=IMAGE)


def test_node_arguments_add_to_a_given_cluster(stack: TerraformStack) -> None:
    given = AetherCluster(name="orders", settings={"database": {"name": "shop"}}, java_options="-Da=1")
    arguments = {"environment": {"A": "1"}, "settings": {"database": {"port": 5432}}, "java_options": "-Db=2"}
    cluster = AetherWorkload(stack, "orders", image=IMAGE, cluster=given, core_nodes=3, **arguments).cluster
    variables = cluster.environment("")
    assert variables["A"] == "1"
    assert variables["JAVA_OPTS"].endswith(" -Da=1 -Db=2")
    assert '[database]\nname = "shop"\nport = 5432\n' in variables["NODE_SETTINGS"]


@pytest.mark.further
def test_the_provider_must_match_the_cloud_and_the_stack(stack: TerraformStack) -> None:
    with pytest.raises(ValueError, match="provider must be a configuration of aws; got one of digitalocean"):
        FargateCluster(stack, "orders", image=IMAGE, provider=DigitaloceanProvider(stack, "digitalocean"))
    foreign = AwsProvider(TerraformStack(stack.node.root, "base"), "aws")
    with pytest.raises(ValueError, match="provider belongs to another stack"):
        FargateCluster(stack, "billing", image=IMAGE, provider=foreign)


@jsii.implements(IAspect)
class UseProvider:
    def __init__(self, provider: AwsProvider) -> None:
        self.provider = provider

    def visit(self, node: Any) -> None:
        if getattr(node, "terraform_resource_type", "").startswith("aws_"):
            node.provider = self.provider


@pytest.mark.further
def test_shared_data_sources_follow_a_provider_that_an_aspect_assigns(stack: TerraformStack) -> None:
    def region_providers() -> list[str | None]:
        return [
            each.get("provider") for each in json.loads(Testing.synth(stack))["data"]["aws_region"].values()
        ]

    network = Network(stack, "america")
    assert region_providers() == [None]
    Aspects.of(network).add(UseProvider(AwsProvider(stack, "aws", alias="america")))
    assert region_providers() == ["aws.america"]
    Network(stack, "europe")
    with pytest.raises(Exception, match="Pass provider= to them"):
        region_providers()


@pytest.mark.further
def test_constructs_with_their_own_providers_share_no_data_source(stack: TerraformStack) -> None:
    Network(stack, "america", provider=AwsProvider(stack, "aws", alias="america"))
    Network(stack, "europe")
    regions = json.loads(Testing.synth(stack))["data"]["aws_region"].values()
    assert {each.get("provider") for each in regions} == {"aws.america", None}


def test_nothing_falls_back_to_the_account_of_the_shell(stack: TerraformStack) -> None:
    AwsProvider(stack, "production", alias="production")
    Logs(stack, "logs", name="orders")
    with pytest.raises(
        RuntimeError, match=r"shop/logs] would use .* has an alias \(production\): pass provider="
    ):
        stack.node.root.synth()


@pytest.mark.parametrize("remedy", ["argument", "aspect", "override", "default provider"])
def test_a_stack_may_have_only_aliases_if_it_uses_them(remedy: str, stack: TerraformStack) -> None:
    production = AwsProvider(stack, "production", alias="production")
    logs = Logs(stack, "logs", name="orders", provider=production if remedy == "argument" else None)
    if remedy == "aspect":
        Aspects.of(stack).add(UseProvider(production))
    elif remedy == "override":
        logs.log_group.add_override("provider", "aws.production")
    elif remedy == "default provider":
        AwsProvider(stack, "default")
    [group] = json.loads(Testing.synth(stack, True))["resource"]["aws_cloudwatch_log_group"].values()  # noqa: FBT003
    assert group.get("provider") == (None if remedy == "default provider" else "aws.production")


@pytest.mark.further
def test_depends_on_works_in_both_directions_and_across_stacks(stack: TerraformStack) -> None:
    later = TerraformStack(stack.node.root, "later")
    value = {"name": "name", "type": "String", "value": "value"}
    before = SsmParameter(stack, "before", **value)
    cluster = FargateCluster(stack, "orders", image=IMAGE, depends_on=[before])
    for each in (stack, later):
        SsmParameter(each, "after", depends_on=[cluster], **value)
    resources, later_resources = (json.loads(Testing.synth(each))["resource"] for each in (stack, later))

    services = resources["aws_ecs_service"]
    assert all("aws_ssm_parameter.before" in each["depends_on"] for each in services.values())
    [ready] = resources["aws_ssm_parameter"]["after"]["depends_on"]
    name = ready.removeprefix("terraform_data.")
    assert {f"aws_ecs_service.{each}" for each in services} < {
        *resources["terraform_data"][name]["depends_on"]
    }
    assert later_resources["terraform_data"][name]["depends_on"] == []
    assert later.dependencies == [stack]


def test_hcl_output_points_to_export(tmp_path: Path) -> None:
    stack = TerraformStack(App(outdir=str(tmp_path), hcl_output=True), "shop")
    with pytest.raises(AetherInfraError, match="aether-infra export"):
        FargateCluster(stack, "orders", image=IMAGE)


@pytest.mark.further
@pytest.mark.parametrize("has_workload", [False, True])
def test_node_settings_of_a_kubernetes_cluster_need_a_workload(
    stack: TerraformStack, *, has_workload: bool
) -> None:
    nodes = EksCluster(stack, "orders", image=IMAGE, environment={"A": "1"})
    if has_workload:
        AetherWorkload(
            TerraformStack(stack.node.root, "workload"), "orders", image=IMAGE, cluster=nodes.cluster
        )
    Testing.synth(stack)
    assert any("have no effect" in str(each.data) for each in nodes.node.metadata) != has_workload
