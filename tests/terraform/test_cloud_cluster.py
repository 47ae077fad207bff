"""A cluster in a team's own stack gets the tag and the guards that `aether.toml` gives it."""

import json
from functools import cache
from importlib import import_module
from operator import methodcaller
from tempfile import mkdtemp
from typing import Any

import pytest
from cdktf import App, TerraformStack, Testing
from stack_json import render_app, resources
from team_stacks import CLASSES, TeamStack, list_blocks

from aether_infra import ClusterConstruct
from aether_infra.review.changes import review_change

IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
CLUSTERS = [each for each in CLASSES if each[0] in {"azure", "digitalocean", "gcp", "oracle"}]
TAG_ARGUMENTS = ("tags", "labels", "resource_labels", "freeform_tags")
TAGGED = {
    "azure": ("container_registry", "kubernetes_cluster", "key_vault", "public_ip", "virtual_network"),
    "digitalocean": ("droplet", "kubernetes_cluster", "kubernetes_node_pool", "volume"),
    "gcp": ("artifact_registry_repository", "compute_address", "container_cluster", "secret_manager_secret"),
    "oracle": ("containerengine_cluster", "core_vcn", "kms_vault", "logging_log_group"),
}
SUBNETS = "/subscriptions/s/resourceGroups/g/providers/Microsoft.Network/virtualNetworks/v/subnets"


@cache
def synthesize(cloud: str, class_name: str, network: str = "", **arguments: Any) -> dict[str, Any]:
    """Synthesize a minimal cluster. `network` has the arguments of an `ExistingNetwork`, as JSON."""
    app = App(outdir=mkdtemp())
    stack = TeamStack(app, "shop", cloud, class_name)
    if network:
        existing = import_module(f"aether_infra.{cloud}").ExistingNetwork
        arguments["network"] = existing(stack, "network", **json.loads(network))
    stack.cluster_class(stack, "orders", image=IMAGE, **stack.add_parts(), **arguments)
    return render_app(app)


def find_rejections(old: dict[str, Any], new: dict[str, Any]) -> str:
    return "\n".join(
        each.message for each in review_change(old, new)["shop"].findings if each.kind == "refused"
    )


@pytest.mark.further(except_first=True)
@pytest.mark.parametrize(("cloud", "class_name"), CLUSTERS)
def test_resources_have_the_cluster_tag(cloud: str, class_name: str) -> None:
    stack = synthesize(cloud, class_name, protect=False)["shop"]
    found = [each for type_ in TAGGED[cloud] for each in resources(stack, type_)]
    assert len(found) >= 2
    for resource in found:
        tags = next(resource[name] for name in TAG_ARGUMENTS if name in resource)
        assert "aether-cluster:orders" in tags or tags["aether-cluster"] == "orders"


@pytest.mark.emulated
@pytest.mark.parametrize(("cloud", "class_name"), CLUSTERS)
def test_changing_a_port_is_blocked(cloud: str, class_name: str) -> None:
    new = synthesize(cloud, class_name, application_port=9000)
    assert "9000 (applications)" in find_rejections(synthesize(cloud, class_name), new)


@pytest.mark.emulated
@pytest.mark.parametrize(
    ("cloud", "class_name", "old", "new", "message"),
    [
        (
            "gcp",
            "VmCluster",
            {},
            {"service_account": "a@b.iam.gserviceaccount.com"},
            "by the service account",
        ),
        (
            "gcp",
            "VmCluster",
            *({"network": json.dumps({"network": name, "subnetwork": "s"})} for name in ("old", "new")),
            "cannot move",
        ),
        (
            "azure",
            "VmCluster",
            *({"network": json.dumps({"subnet_id": f"{SUBNETS}/{name}"})} for name in ("old", "new")),
            "cannot move",
        ),
        ("oracle", "OkeCluster", {}, {"shape": "BM.Standard.E5.192"}, "needs iscsi"),
    ],
)
def test_changing_an_immutable_setting_is_blocked(
    cloud: str, class_name: str, old: dict[str, Any], new: dict[str, Any], message: str
) -> None:
    assert message in find_rejections(*(synthesize(cloud, class_name, **each) for each in (old, new)))


@pytest.mark.emulated
def test_an_unprotected_cluster_has_no_guards() -> None:
    new = synthesize("gcp", "VmCluster", application_port=9000, protect=False)
    assert not find_rejections(synthesize("gcp", "VmCluster"), new)


@pytest.mark.further(except_first=True)
@pytest.mark.parametrize(("cloud", "class_name"), CLUSTERS)
def test_an_unprotected_cluster_can_be_destroyed(cloud: str, class_name: str) -> None:
    assert "protected" not in synthesize(cloud, class_name, protect=False)["shop"]["resource"].get(
        "terraform_data", {}
    )


@pytest.mark.further
@pytest.mark.parametrize("cloud", ["azure", "digitalocean", "gcp", "oracle"])
def test_an_unprotected_manager_releases_its_disk_in_a_protected_stack(cloud: str) -> None:
    app = App(outdir=mkdtemp())
    stack = TeamStack(app, "shop", cloud, "VmCluster")
    nodes = stack.add_cluster("orders", scaling=None, protect=False, **stack.add_parts("network"))
    import_module(f"aether_infra.{cloud}").Manager(
        stack, "manager", nodes=nodes, image="manager:1", runtime={}
    )
    moves = render_app(app)["shop"]["moved"]
    (disk,) = [
        each
        for each in moves
        if each["from"].startswith("terraform_data.protected[") and ".manager_" in each["from"]
    ]
    assert disk["to"] == disk["from"].replace(".protected[", ".unprotected[")


@pytest.mark.further
def test_add_tags_keeps_the_cluster_tag_on_oke_volumes() -> None:
    app = App(outdir=mkdtemp())
    stack = TeamStack(app, "shop", "oracle", "OkeCluster")
    stack.cluster_class(stack, "orders", image=IMAGE, **stack.add_parts())
    import_module("aether_infra.oracle").add_tags(stack, {"team": "web", "aether-cluster": "shop"})
    (cluster,) = resources(render_app(app)["shop"], "containerengine_cluster")
    tags = cluster["options"]["persistent_volume_config"]["freeform_tags"]
    assert tags == {"aether-cluster": "orders", "team": "web"}


@pytest.mark.parametrize(
    ("cloud", "class_name", "size"),
    [
        ("aws", "FargateCluster", {"memory_mib": 4096}),
        ("aws", "Ec2Cluster", {"instance_type": "t3.medium"}),
        ("azure", "VmCluster", {"vm_size": "Standard_F2s_v2"}),
        ("digitalocean", "VmCluster", {"droplet_size": "s-2vcpu-4gb"}),
        ("gcp", "VmCluster", {"machine_type": "e2-highcpu-4"}),
        ("oracle", "VmCluster", {"memory_gib": 4}),
        ("kubernetes", "AetherWorkload", {"resources": {"limits": {"memory": "4Gi"}}}),
    ],
)
def test_a_heap_that_does_not_fit_is_rejected(cloud: str, class_name: str, size: dict[str, Any]) -> None:
    stack = TeamStack(App(), "shop", cloud, class_name)
    with pytest.raises(ValueError, match=f"lower heap_mib to 3072, or increase .*{next(iter(size))}"):
        stack.add_cluster("orders", heap_mib=4097, **size, **stack.add_parts())


@pytest.mark.further
def test_a_default_heap_that_does_not_fit_is_only_a_warning() -> None:
    """The nodes run while their applications are small."""
    stack = TeamStack(App(), "shop", "aws", "FargateCluster")
    nodes = stack.add_cluster("orders", cpu=512, memory_mib=1024)
    assert any("lower heap_mib to 512" in str(each.data) for each in nodes.node.metadata)


@pytest.mark.parametrize("argument", [{"image": ""}, {"data_volume_gib": 0}])
def test_an_empty_image_or_volume_is_rejected(argument: dict[str, Any]) -> None:
    stack = TeamStack(App(), "shop", "aws", "Ec2Cluster")
    with pytest.raises(ValueError, match=f"{next(iter(argument))} must"):
        stack.add_cluster("orders", **argument)


def test_a_construct_id_that_is_not_a_valid_name_asks_for_one() -> None:
    stack = TeamStack(App(), "shop", "aws", "FargateCluster")
    with pytest.raises(ValueError, match=r"got 'OrdersCluster'\. Without name=, .* its construct id"):
        stack.add_cluster("OrdersCluster")


@pytest.mark.further
@pytest.mark.parametrize(
    ("cloud", "class_name", "call", "message"),
    [
        (
            "aws",
            "FargateCluster",
            methodcaller("add_sidecar", "a", image="a", environment={"A": 1}),
            "dict of",
        ),
        ("azure", "VmCluster", methodcaller("grant", "Reader", "invoices"), "an ID such as /subscriptions/"),
        ("digitalocean", "VmCluster", methodcaller("allow_to", "10.0.0.0/8", 5432), "the name of a tag"),
        ("gcp", "VmCluster", methodcaller("grant", ["roles/viewer"]), "role must be a string"),
        ("oracle", "VmCluster", methodcaller("allow_to", ["10.0.0.0/8"], 5432), "target must be"),
    ],
)
def test_mistakes_in_method_calls_are_named(cloud: str, class_name: str, call: Any, message: str) -> None:
    stack = TeamStack(App(), "shop", cloud, class_name)
    nodes = stack.add_cluster("orders", **stack.add_parts())
    with pytest.raises(ValueError, match=message):
        call(nodes)


def test_an_azure_image_must_have_four_parts() -> None:
    stack = TeamStack(App(), "shop", "azure", "VmCluster")
    with pytest.raises(ValueError, match="vm_image must be PUBLISHER:OFFER:SKU:VERSION"):
        stack.add_cluster("orders", vm_image=stack.add_variable("image").string_value, **stack.add_parts())


@pytest.mark.further
def test_the_shape_and_all_java_options_can_be_variables() -> None:
    app = App(outdir=mkdtemp())
    stack = TeamStack(app, "shop", "oracle", "VmCluster")
    variables = {name: stack.add_variable(name).string_value for name in ("shape", "java_options")}
    stack.add_cluster("orders", memory_gib=32, **variables, **stack.add_parts())
    document = render_app(app)["shop"]
    assert {each["shape_config"]["memory_in_gbs"] for each in resources(document, "core_instance")} == {32}
    assert "var.java_options" in json.dumps(document)


@pytest.mark.further
@pytest.mark.parametrize(
    ("cloud", "class_name"), [("aws", "FargateCluster"), ("oracle", "VmCluster"), ("oracle", "OkeCluster")]
)
def test_a_duplicate_cidr_range_adds_no_rule(cloud: str, class_name: str) -> None:
    once, twice = (synthesize(cloud, class_name, allowed_cidrs=("10.0.0.0/8",) * count) for count in (1, 2))
    assert dict(list_blocks(twice["shop"])).keys() == dict(list_blocks(once["shop"])).keys()


def test_a_direct_subclass_has_one_output() -> None:
    class OwnCluster(ClusterConstruct):
        def __init__(self, stack: TerraformStack) -> None:
            super().__init__(stack, "own", "example.com/node:1", 512)
            self._finish()

    stack = TerraformStack(App(), "shop")
    OwnCluster(stack)
    outputs = json.loads(Testing.synth(stack))["output"]
    assert outputs["aether_cluster_own"]["value"]["name"] == "own"
    assert [name for name in outputs if name.startswith("aether_cluster")] == ["aether_cluster_own"]


@pytest.mark.further
def test_a_team_can_override_the_required_version() -> None:
    stack = TeamStack(App(), "shop", "kubernetes", "AetherWorkload")
    stack.add_cluster("orders")
    assert json.loads(Testing.synth(stack))["terraform"]["required_version"] == ">= 1.11.0"
    stack.add_override("terraform.required_version", "~> 1.14")
    assert json.loads(Testing.synth(stack))["terraform"]["required_version"] == "~> 1.14"
