"""AWS behavior that moto does not model: client tokens, DNS names and error classification."""

from typing import Any
from unittest.mock import Mock

import pytest
from botocore.exceptions import ClientError, ConnectTimeoutError, NoCredentialsError

from aether_infra.aws.nodes import Ec2Nodes, Ec2Settings, Route53Zone, translate_errors
from aether_infra.manager.cloud_interface import CloudError, DnsRecord, NoCapacityError, NodeSpec

SETTINGS = Ec2Settings(
    region="us-west-2",
    cluster_name="orders",
    subnets={"us-west-2a": "subnet-a", "us-west-2b": "subnet-b"},
    security_group_ids=["sg-1"],
    launch_template_id="lt-1",
    launch_template_version=3,
)


def client_error(code: str, status: int = 400) -> ClientError:
    response = {"Error": {"Code": code, "Message": "no"}, "ResponseMetadata": {"HTTPStatusCode": status}}
    return ClientError(response, "RunInstances")


@pytest.mark.further
def test_retry_reuses_the_client_token_of_each_zone(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("boto3.DEFAULT_SESSION", None)
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "test")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "test")
    nodes, requests = Ec2Nodes(SETTINGS), []

    def run_instances(**request: Any) -> None:
        requests.append(request)
        raise client_error("InsufficientInstanceCapacity", 500)

    monkeypatch.setattr(nodes._ec2, "run_instances", run_instances)  # noqa: SLF001 - the SDK's client
    for _ in range(2):
        with pytest.raises(NoCapacityError):
            nodes.create_node(NodeSpec(node_id="orders-worker-1"))
    assert requests[:2] == requests[2:]
    assert {request["ClientToken"] for request in requests} == {
        "orders-worker-1-us-west-2a",
        "orders-worker-1-us-west-2b",
    }


@pytest.mark.parametrize(
    ("name", "listed", "deleted"),
    [
        ("*.example.com", r"\052.example.com.", True),
        ("API.example.com", "api.example.com.", True),
        ("api.example.com", "www.example.com.", False),  # the listing starts at the next record
    ],
)
def test_record_is_deleted_by_the_name_that_route_53_lists(
    name: str, listed: str, monkeypatch: pytest.MonkeyPatch, *, deleted: bool
) -> None:
    client = Mock()
    client.list_resource_record_sets.return_value = {"ResourceRecordSets": [{"Name": listed, "Type": "A"}]}
    monkeypatch.setattr("boto3.client", lambda *_, **__: client)
    Route53Zone("us-west-2", "Z1").update_dns_record(DnsRecord(name=name, type="A", values=[]))
    assert client.change_resource_record_sets.called == deleted


@pytest.mark.parametrize(
    ("error", "temporary"),
    [
        (client_error("RequestLimitExceeded", 503), True),
        (client_error("ThrottlingException"), True),
        (client_error("InternalError", 500), True),
        (ConnectTimeoutError(endpoint_url="https://ec2"), True),
        (client_error("UnauthorizedOperation", 403), False),
        (client_error("VcpuLimitExceeded"), False),
        (NoCredentialsError(), False),
    ],
)
def test_errors_are_classified_as_temporary_or_permanent(error: Exception, temporary: bool) -> None:  # noqa: FBT001
    with pytest.raises(CloudError, match="cannot create x") as raised, translate_errors("create x"):
        raise error
    assert raised.value.temporary is temporary
