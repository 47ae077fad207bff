"""The `NodeProvider` contract, tested against each cloud's fake API."""

import secrets
from collections.abc import Iterator
from functools import partial
from inspect import getsource
from pathlib import Path
from typing import Any

import pytest
import role_permissions
from attrs import evolve
from fake_node_apis import PROVIDERS, open_deployment
from fake_node_apis.server import FakeDeployment

from aether_infra.cluster.tags import node_tags
from aether_infra.manager.cloud_interface import CloudError, DnsRecord, NoCapacityError, Node, NodeSpec

pytestmark = pytest.mark.further  # each cloud's SDK takes seconds to import

ROOT = Path(__file__).parents[2]


@pytest.fixture(scope="module", params=PROVIDERS)
def fake(request: pytest.FixtureRequest) -> Iterator[FakeDeployment]:
    with open_deployment(request.param) as opened:
        yield opened


@pytest.fixture
def spec(fake: FakeDeployment) -> Iterator[NodeSpec]:
    """A new worker. Afterwards, restores capacity and terminates all workers."""
    yield NodeSpec(node_id=f"worker-{secrets.token_hex(5)}")
    fake.exhaust([])
    for node in fake.nodes.list_nodes():
        if node.role == "worker":
            fake.nodes.terminate_node(node)


def find(fake: FakeDeployment, node_id: str) -> Node | None:
    return next((node for node in fake.nodes.list_nodes() if node.node_id == node_id), None)


def create(fake: FakeDeployment, spec: NodeSpec) -> Node:
    fake.nodes.create_node(spec)
    node = find(fake, spec.node_id)
    assert node
    return node


def test_lists_core_nodes_of_this_cluster_only(fake: FakeDeployment) -> None:
    nodes = sorted(fake.nodes.list_nodes(), key=lambda node: node.node_id)
    assert [node.role for node in nodes] == ["core"] * 3
    assert len({node.node_id for node in nodes}) == 3
    assert not any(node.state == "stopping" for node in nodes)
    assert all(node.address for node in nodes)
    assert not any(node.outdated for node in nodes)


def test_repeated_creation_makes_one_worker(fake: FakeDeployment, spec: NodeSpec) -> None:
    fake.nodes.create_node(spec)
    create(fake, spec)
    [worker] = [node for node in fake.nodes.list_nodes() if node.role == "worker"]
    assert worker.node_id == spec.node_id
    assert not worker.autoscaled


def test_workers_go_to_the_requested_zone(fake: FakeDeployment, spec: NodeSpec) -> None:
    for number, zone in enumerate(fake.zones):
        assert create(fake, evolve(spec, node_id=f"{spec.node_id}-{number}", zone=zone)).zone == zone
    with pytest.raises(CloudError, match="atlantis"):
        fake.nodes.create_node(evolve(spec, zone="atlantis"))


def test_falls_back_to_a_zone_with_capacity(fake: FakeDeployment, spec: NodeSpec) -> None:
    fake.exhaust(fake.zones[:-1])
    assert create(fake, spec).zone == fake.zones[-1]
    fake.exhaust(fake.zones)
    with pytest.raises(NoCapacityError):
        fake.nodes.create_node(evolve(spec, node_id=f"{spec.node_id}-2"))
    assert find(fake, f"{spec.node_id}-2") is None


def test_terminated_worker_disappears(fake: FakeDeployment, spec: NodeSpec) -> None:
    node = create(fake, spec)
    fake.nodes.terminate_node(node)
    found = find(fake, node.node_id)
    assert found is None or found.state == "stopping"
    fake.nodes.terminate_node(node)
    fake.nodes.deregister_target(node)


def test_registration_and_deregistration_are_idempotent(fake: FakeDeployment, spec: NodeSpec) -> None:
    node = create(fake, spec)
    for _ in range(2):
        fake.nodes.register_target(node)
        assert {node.id, node.address} & fake.targets()
    for _ in range(2):
        fake.nodes.deregister_target(node)
        assert not {node.id, node.address} & fake.targets()


def test_sdk_does_not_retry(fake: FakeDeployment) -> None:
    """The manager retries calls itself. Retries in the SDK would block it for minutes."""
    requests = getattr(fake, "calls", fake.cloud.requests)
    before = len(requests)
    fake.cloud.outage.failures = ["unavailable"]
    try:
        with pytest.raises(CloudError) as raised:
            fake.nodes.list_nodes()
    finally:
        fake.cloud.outage.failures = ()
    assert raised.value.temporary
    assert len(requests) == before + 1


def test_dns_record_is_created_replaced_and_removed(fake: FakeDeployment) -> None:
    for values in (["10.0.0.1"], ["10.0.0.2", "10.0.0.3"], [], []):
        fake.nodes.update_dns_record(DnsRecord(name="api.example.com", type="A", values=values))
        assert sorted(fake.records().get("api.example.com", [])) == values


def test_workers_of_an_older_template_are_outdated(fake: FakeDeployment, spec: NodeSpec) -> None:
    assert not create(fake, spec).outdated
    fake.update_template()
    assert [node.node_id for node in fake.nodes.list_nodes() if node.outdated] == [spec.node_id]


def test_manager_role_allows_every_request(fake: FakeDeployment, spec: NodeSpec, synthesize: Any) -> None:
    if not fake.config:
        pytest.skip("the stack does not manage the API token's permissions")
    node = create(fake, spec)
    fake.nodes.register_target(node)
    fake.nodes.deregister_target(node)
    fake.nodes.terminate_node(node)
    for values in (["10.0.0.1"], []):
        fake.nodes.update_dns_record(DnsRecord(name="api.example.com", type="A", values=values))
    if calls := getattr(fake, "calls", None):
        from aether_infra.aws.nodes import Route53Zone

        actions = role_permissions.requested_actions(
            "".join(map(getsource, [*type(fake.nodes).__mro__[:2], Route53Zone]))
        )
        assert {action for action, _ in calls} <= actions
        # Tagging on creation needs its own permission, and an account's first spot instance needs a role:
        # https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/service-linked-roles-spot-instance-requests.html
        is_fargate = "fargate" in fake.config
        actions |= {"ecs:TagResource"} if is_fargate else {"ec2:CreateTags", "iam:CreateServiceLinkedRole"}
        stack = synthesize(fake.config)["aws"]
        assert role_permissions.missing_aws_permissions(actions, "manager_task-role", stack) == set()
        return
    cloud = Path(fake.config).name.partition("-")[0]
    [stack] = [stack for stack in synthesize(ROOT / fake.config).values() if "resource" in stack]
    required = role_permissions.required_permissions(cloud, fake.cloud.requests)
    assert required - role_permissions.granted_permissions(cloud, stack) == set()


def test_terminating_a_deployment_pod_scales_the_deployment_in() -> None:
    """Workers that predate the manager belong to a Deployment, which would replace a deleted pod."""
    with open_deployment("kubernetes") as fake:
        labels = node_tags("orders", "worker")
        owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "aether-worker-1", "uid": "uid-r"}
        for name in ("old-1", "old-2", "old-3"):
            metadata = {"name": name, "labels": labels, "ownerReferences": [owner]}
            fake.cloud.add({"metadata": metadata, "spec": fake.cloud.template["spec"]})  # type: ignore[attr-defined]
        node = find(fake, "old-2")
        assert node
        fake.nodes.terminate_node(node)
        fake.nodes.terminate_node(node)
        assert [node.node_id for node in fake.nodes.list_nodes() if node.role == "worker"] == [
            "old-1",
            "old-3",
        ]


def test_pods_are_outdated_when_workers_move_to_another_pool() -> None:
    with open_deployment("kubernetes") as fake:
        template = fake.cloud.template["spec"]  # type: ignore[attr-defined]
        template["nodeSelector"] = {"pool": "spot"}
        assert not create(fake, NodeSpec(node_id="worker-1", zone="zone-b")).outdated
        template["nodeSelector"] = {"pool": "regular"}
        assert [node.node_id for node in fake.nodes.list_nodes() if node.outdated] == ["worker-1"]


@pytest.mark.emulated
def test_stopped_instance_is_not_reported_as_terminating() -> None:
    """The manager ignores terminating instances, so a stopped one would keep its disk forever."""
    with open_deployment("ec2") as fake:
        node = create(fake, NodeSpec(node_id="worker-1"))
        fake.nodes._ec2.stop_instances(InstanceIds=[node.id])  # type: ignore[attr-defined]  # noqa: SLF001
        assert find(fake, "worker-1") == node


def test_missing_tag_is_an_error_on_digitalocean() -> None:
    """The SDK treats status 404 as success."""
    with open_deployment("digitalocean") as fake:
        [node, *_] = fake.nodes.list_nodes()
        fake.cloud.canned_responses = [(404, {"id": "not_found", "message": "not found"})]
        with pytest.raises(CloudError, match="not found"):
            fake.nodes.register_target(node)


def test_cname_record_is_repeated_and_replaced_on_digitalocean() -> None:
    with open_deployment("digitalocean") as fake:
        for values in (["a.example.org"], ["a.example.org"], ["b.example.org"], []):
            fake.nodes.update_dns_record(DnsRecord(name="www.example.com", type="CNAME", values=values))
            assert fake.records().get("www.example.com", []) == values


def test_terminated_instance_leaves_no_backend_on_oracle() -> None:
    with open_deployment("oracle") as fake:
        node = create(fake, NodeSpec(node_id="worker-1"))
        fake.nodes.register_target(node)
        assert fake.cloud.backends  # type: ignore[attr-defined]
        fake.nodes.deregister_target(evolve(node, state="stopping"))
        assert not fake.cloud.backends  # type: ignore[attr-defined]


def test_only_a_core_node_that_its_platform_replaces_can_be_terminated(
    fake: FakeDeployment, request: pytest.FixtureRequest
) -> None:
    name, node = request.node.callspec.params["fake"], fake.nodes.list_nodes()[0]
    assert node.irreplaceable == (name not in {"fargate", "gcp", "kubernetes"})
    assert not create(fake, NodeSpec(node_id="worker-1")).irreplaceable


@pytest.mark.parametrize("action", ["terminate", "delete backend", "delete record"])
def test_a_request_that_oracle_denies_is_an_error(action: str) -> None:
    """Oracle responds with the same error as for a resource that no longer exists."""
    with open_deployment("oracle") as fake:
        node = create(fake, NodeSpec(node_id="worker-1"))
        fake.nodes.register_target(node)
        fake.cloud.canned_responses.append((404, {"code": "NotAuthorizedOrNotFound", "message": "denied"}))
        actions = {
            "terminate": partial(fake.nodes.terminate_node, evolve(node, address="")),
            "delete backend": partial(fake.nodes.deregister_target, evolve(node, state="stopping")),
            "delete record": partial(fake.nodes.update_dns_record, DnsRecord(name="a", type="A", values=[])),
        }
        with pytest.raises(CloudError, match="denied"):
            actions[action]()


def test_a_new_azure_worker_sends_its_logs() -> None:
    with open_deployment("azure") as fake:
        create(fake, NodeSpec(node_id="worker-1"))
        assert fake.cloud.children == {  # type: ignore[attr-defined]
            "AzureMonitorLinuxAgent": {"type": "AzureMonitorLinuxAgent"},
            "aether-logs": {"dataCollectionRuleId": "rule"},
        }
