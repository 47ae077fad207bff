"""`aether-infra diff`: predicted replacements and their consequences."""

import json
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest
from synthesis import synthesized_stacks

from aether_infra.cli.main import run
from aether_infra.review.changes import review_change
from aether_infra.review.losses import review_plan
from aether_infra.review.predict import predict_plans

EXAMPLES = Path(__file__).parents[2] / "apps/examples"
type Resources = Mapping[str, Mapping[str, Any]]


def stack(resources: Resources) -> dict[str, Any]:
    """The JSON of a stack with these resources."""
    document: dict[str, Any] = {"terraform": {}, "resource": {}}
    for address, arguments in resources.items():
        type_, name = address.split(".")
        document["resource"].setdefault(type_, {})[name] = arguments
    return document


def nodes(type_: str, count: int = 3, *, chained: bool = True, **arguments: Any) -> Resources:
    """Core nodes. If they are chained, each depends on the previous one."""
    addresses = [f"{type_}.nodes_node-{number}_A" for number in range(1, count + 1)]
    return {
        address: {**arguments, "depends_on": addresses[:number] if chained else []}
        for number, address in enumerate(addresses)
    }


VPC = {
    "aws_vpc.v": {"cidr_block": "10.0.0.0/16"},
    "aws_subnet.s": {"vpc_id": "${aws_vpc.v.id}", "cidr_block": "10.0.0.0/24"},
}
EKS = {
    "name": "c",
    "lifecycle": {"ignore_changes": ["access_config[0].bootstrap_cluster_creator_admin_permissions"]},
}


def rule(name: str, cidr: str, *, deferred: bool = False) -> Resources:
    """A firewall rule, optionally with the resource that defers its deletion."""
    address = f"aws_vpc_security_group_ingress_rule.{name}"
    block = {"cidr_ipv4": cidr, "from_port": 80, "lifecycle": {"create_before_destroy": True}}
    return {address: block} | (
        {"terraform_data.h": {"input": name, "depends_on": [address]}} if deferred else {}
    )


NEW_RULE = ["aws_vpc_security_group_ingress_rule.a delete", "aws_vpc_security_group_ingress_rule.b create"]
SERVICE = "kubernetes_service_v1.aether_application-service_A"
CHANGES: dict[str, tuple[Resources, Resources, list[str], list[str]]] = {
    "nothing": (VPC, VPC, [], []),
    "order of a set": (
        {"aws_lb.a": {"subnets": ["a", "b"]}},
        {"aws_lb.a": {"subnets": ["b", "a"]}},
        [],
        [],
    ),
    "an ignored attribute": (
        {"aws_eks_cluster.c": EKS | {"access_config": {"bootstrap_cluster_creator_admin_permissions": True}}},
        {
            "aws_eks_cluster.c": EKS
            | {"access_config": {"bootstrap_cluster_creator_admin_permissions": False}}
        },
        [],
        [],
    ),
    "an attribute next to an ignored one": (
        {"aws_eks_cluster.c": EKS | {"access_config": {"authentication_mode": "API_AND_CONFIG_MAP"}}},
        {"aws_eks_cluster.c": EKS | {"access_config": {"authentication_mode": "API"}}},
        ["aws_eks_cluster.c update"],
        [],
    ),
    "a reference to a replaced resource": (
        VPC,
        VPC | {"aws_vpc.v": {"cidr_block": "10.9.0.0/16"}},
        ["aws_subnet.s delete create", "aws_vpc.v delete create"],
        ["network", "network"],
    ),
    "a reference to an updated resource": (
        VPC,
        VPC | {"aws_vpc.v": {"cidr_block": "10.0.0.0/16", "enable_dns_support": False}},
        ["aws_vpc.v update"],
        [],
    ),
    "core nodes restart in order": (
        nodes("aws_instance", instance_type="m7g.large"),
        nodes("aws_instance", instance_type="m7g.xlarge"),
        [f"aws_instance.nodes_node-{number}_A update" for number in (1, 2, 3)],
        ["restart"],
    ),
    "core nodes restart at the same time": (
        nodes("aws_instance", chained=False, instance_type="m7g.large"),
        nodes("aws_instance", chained=False, instance_type="m7g.xlarge"),
        [f"aws_instance.nodes_node-{number}_A update" for number in (1, 2, 3)],
        ["quorum"],
    ),
    "core nodes with another CPU architecture": (
        nodes("aws_instance", instance_type="m7g.large"),
        nodes("aws_instance", instance_type="m6i.large", lifecycle={"prevent_destroy": True}),
        [f"aws_instance.nodes_node-{number}_A delete create" for number in (1, 2, 3)],
        ["quorum", "refused"],
    ),
    "removing one of three core nodes": (
        nodes("digitalocean_droplet"),
        nodes("digitalocean_droplet", 2),
        ["digitalocean_droplet.nodes_node-3_A delete"],
        [],
    ),
    "removing two of five core nodes": (
        nodes("oci_core_instance", 5),
        nodes("oci_core_instance", 3),
        [f"oci_core_instance.nodes_node-{number}_A delete" for number in (4, 5)],
        ["quorum"],
    ),
    "a rule for other callers": (rule("a", "10.0.0.0/16"), rule("b", "10.1.0.0/16"), NEW_RULE, ["removal"]),
    "a rule for more callers": (rule("a", "10.0.0.0/16"), rule("b", "10.0.0.0/8"), NEW_RULE, ["gap"]),
    "a rule whose deletion is deferred": (
        rule("a", "10.0.0.0/16", deferred=True),
        rule("b", "10.0.0.0/8", deferred=True),
        [*NEW_RULE, "terraform_data.h update"],
        ["handover"],
    ),
    "a record that is deleted first": (
        {"aws_route53_record.a": {"zone_id": "a"}},
        {"aws_route53_record.a": {"zone_id": "b"}},
        ["aws_route53_record.a delete create"],
        ["gap"],
    ),
    "a record whose zone may be the same": (
        {"aws_route53_record.a": {"zone_id": "${data.aws_route53_zone.a.id}"}},
        {"aws_route53_record.a": {"zone_id": "b"}},
        ["aws_route53_record.a delete create"],
        ["note"],
    ),
    "a service without its load balancer": (
        {SERVICE: {"spec": {"type": "LoadBalancer"}}},
        {SERVICE: {"spec": {"type": "NodePort"}}},
        [f"{SERVICE} update"],
        ["address"],
    ),
    "disks": (
        {"azurerm_managed_disk.a": {"disk_size_gb": 64}, "google_compute_disk.a": {"size": 64}},
        {"azurerm_managed_disk.a": {"disk_size_gb": 32}, "google_compute_disk.a": {"size": 32}},
        ["azurerm_managed_disk.a update", "google_compute_disk.a delete create"],
        ["refused", "data"],
    ),
    "protection": (
        {"aws_lb.a": {"enable_deletion_protection": True}, "aws_ecr_repository.a": {"force_delete": False}},
        {"aws_lb.a": {"enable_deletion_protection": False}, "aws_ecr_repository.a": {"force_delete": True}},
        ["aws_ecr_repository.a update", "aws_lb.a update"],
        ["protection", "protection"],
    ),
}


@pytest.mark.parametrize("name", CHANGES)
def test_actions_and_findings_are_predicted(name: str) -> None:
    old, new, actions, findings = CHANGES[name]
    plan = predict_plans({"aws": stack(old)}, {"aws": stack(new)})["aws"]
    changes = [f"{each.address} {' '.join(each.change.actions)}" for each in plan.resource_changes]
    assert sorted(each for each in changes if not each.endswith("no-op")) == actions
    assert [finding.effect or finding.kind for finding in review_plan(plan)] == findings


def test_the_commands_for_simultaneous_restarts_update_one_node_each() -> None:
    current, wanted, *_ = CHANGES["core nodes restart at the same time"]
    [danger] = review_plan(predict_plans({"aws": stack(current)}, {"aws": stack(wanted)})["aws"])
    for address in re.findall(r"`terraform apply -target=(\S+)`", danger.message):
        applied = {**current, address: wanted[address]}
        plan = predict_plans({"aws": stack(current)}, {"aws": stack(applied)})["aws"]
        assert [finding.effect for finding in review_plan(plan)] == ["restart"]
        current = applied
    assert current == wanted


@pytest.mark.parametrize("example", ["azure", "gcp"])
@pytest.mark.emulated
def test_new_tag_replaces_no_node(example: str) -> None:
    text = (EXAMPLES / f"{example}.toml").read_text("utf-8")
    old, new = (synthesized_stacks(each) for each in (text, f'{text}\n[cloud.tags]\nteam = "shop"\n'))
    plans = predict_plans(old, new)
    changes = [each for plan in plans.values() for each in plan.resource_changes]
    assert any("update" in each.change.actions for each in changes)
    findings = [(each.kind, each.effect) for plan in plans.values() for each in review_plan(plan)]
    assert findings == [("note", "restart")]  # the tag becomes a label of the pods


def test_the_report_and_the_exit_code(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    for directory, change in (("old", "nothing"), ("new", "a reference to a replaced resource")):
        path = Path(directory, "stacks/aws/cdk.tf.json")
        path.parent.mkdir(parents=True)
        path.write_text(json.dumps(stack(CHANGES[change][1])), "utf-8")
    assert run(["diff", "old", "old", "--check"]) == 0
    assert capsys.readouterr().out == "aws: no changes\n"
    assert run(["diff", "old", "new"]) == 0
    output = capsys.readouterr().out
    assert output.startswith("aws: 2 to replace\n")
    assert "-/+ aws_vpc.v: cidr_block: 10.0.0.0/16 → 10.9.0.0/16\n" in output
    assert "DANGER (network): aws_vpc.v is replaced: you lose the whole network\n" in output
    assert run(["diff", "old", "new", "--check", "--json"]) == 3
    (document,) = json.loads(capsys.readouterr().out)
    assert document["findings"][0]["addresses"] == ["aws_vpc.v"]


def backend_stack(state: dict[str, Any], size: int = 1) -> dict[str, Any]:
    return {"terraform": state, "resource": {"acme_disk": {"data": {"size": size}}}}


def list_findings(old: dict[str, Any], new: dict[str, Any]) -> list[str]:
    return [
        each.effect or each.kind for review in review_change(old, new).values() for each in review.findings
    ]


@pytest.mark.parametrize(("path", "expected"), [("../../../shop.tfstate", []), ("shop.tfstate", ["state"])])
def test_a_stack_can_join_a_fleet_if_it_keeps_its_state(path: str, expected: list[str]) -> None:
    document = backend_stack({"backend": {"local": {"path": path}}})
    assert list_findings({"aws": document}, {"shop-aws": document}) == expected


def test_another_hcp_workspace_is_another_state() -> None:
    old, new = (backend_stack({"cloud": {"workspaces": {"name": name}}}) for name in "ab")
    assert list_findings({"aws": old}, {"aws": new}) == ["state"]


def test_a_change_without_provider_facts_is_unknown() -> None:
    assert list_findings({"aws": backend_stack({})}, {"aws": backend_stack({}, 2)}) == ["unknown"]


@pytest.mark.further
def test_a_workload_reads_an_hcp_workspace_without_its_project(synthesize: Any) -> None:
    state = "cloud.state = { backend = 'cloud', organization = 'acme', workspaces = { name = 'a', project = 'b' } }"
    workload = synthesize(f"{state}\ncloud.aws.compute = 'eks'")["aws-workload"]
    assert workload["data"]["terraform_remote_state"]["aws"]["config"]["workspaces"] == {"name": "a"}
    assert workload["terraform"]["cloud"]["workspaces"]["project"] == "b"


@pytest.mark.parametrize("old", [{}, {"config_context": "staging"}])
def test_another_name_for_the_kubernetes_context_is_not_destructive(old: dict[str, str]) -> None:
    before, after = (
        {"shop": stack({}) | {"provider": {"kubernetes": [each]}}}
        for each in (old, {"config_context": "kind"})
    )
    assert list_findings(before, after) == ["unknown"]


@pytest.mark.parametrize(
    ("type_", "expected"), [("aws_eks_cluster", "cluster"), ("aws_s3_bucket", "unknown")]
)
def test_a_provider_with_an_alias_moves_only_its_own_resources(type_: str, expected: str) -> None:
    def stacks(region: str) -> dict[str, Any]:
        providers = {"aws": [{"region": "eu-west-1"}, {"alias": "other", "region": region}]}
        return {"shop": stack({f"{type_}.a": {"provider": "aws.other"}}) | {"provider": providers}}

    assert list_findings(stacks("eu-west-2"), stacks("eu-west-3")) == [expected]


def test_a_teams_variables_and_modules_are_compared(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    for number in (1, 2):
        document = stack(
            {"aws_db_instance.a": {"identifier": "shop-${var.size}", "username": "${var.user}"}}
        ) | {
            "variable": {
                "size": {"default": number},
                "user": {"default": f"hush{number}", "sensitive": True},
            },
            "module": {"queue": {"source": "./queue", "size": number}},
            "output": {"aether_cluster_shop": {"value": {}}},
        }
        path = Path(f"out-{number}/stacks/shop/cdk.tf.json")
        path.parent.mkdir(parents=True)
        path.write_text(json.dumps(document), "utf-8")
    assert run(["diff", "out-1"]) == 2
    assert "aether-infra diff out-1 NEW_DIRECTORY" in capsys.readouterr().err
    assert run(["diff", "out-1", "out-2", "--check"]) == 3
    output = capsys.readouterr().out
    assert "DANGER (data): aws_db_instance.a is replaced" in output
    assert "aws_db_instance.a: username, identifier: shop-1 → shop-2\n" in output
    assert "module.queue is changed" in output
    assert "hush" not in output
