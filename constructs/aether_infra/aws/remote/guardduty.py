"""Deletes the endpoint and the security group that GuardDuty's automated agent adds to a VPC.

The endpoint blocks the deletion of the subnets, and the group that of the VPC. The AWS provider removes them itself
only from version 6.43. Sources (as of 2027-01):
https://docs.aws.amazon.com/guardduty/latest/ug/using-iac-with-gdu-automated-agents-runtime-monitoring.html and
https://github.com/hashicorp/terraform-provider-aws/pull/46953, which also has their names and their tag.
"""

from collections.abc import Iterator
from functools import partial
from typing import Any, Final

from attrs import field, frozen

from aether_infra.aws.remote.cli import AwsCli
from aether_infra.aws.remote.printed_tags import Tag
from aether_infra.remote.executables import AccessError, ExecutableError
from aether_infra.remote.polling import wait_until
from aether_infra.remote.preflight import Obstacle

MANAGED: Final = Tag("GuardDutyManaged", "true")
SERVICES: Final = (".guardduty-data", ".guardduty-data-fips")
DETACH_SECONDS = 600
"""How long a deleted endpoint's network interfaces may still use the group."""


@frozen
class _Endpoint:
    vpc_endpoint_id: str
    service_name: str
    state: str
    tags: list[Tag] = field(factory=list)


@frozen
class _Group:
    group_id: str
    group_name: str
    tags: list[Tag] = field(factory=list)


def find_guardduty_resources(aws: AwsCli, vpc_id: str) -> Iterator[Obstacle]:
    """Yield what has both GuardDuty's name and its tag in a VPC, in the order of deletion."""
    in_vpc = f"Name=vpc-id,Values={vpc_id}"
    endpoints = aws.read(list[_Endpoint], "ec2 describe-vpc-endpoints --filters", in_vpc, at="VpcEndpoints")
    for endpoint in endpoints:
        is_deleted = endpoint.state.lower() in {"deleting", "deleted"}
        if endpoint.service_name.endswith(SERVICES) and MANAGED in endpoint.tags and not is_deleted:
            id_ = endpoint.vpc_endpoint_id
            yield Obstacle(f"GuardDuty's VPC endpoint {id_}", partial(_delete_endpoint, aws, id_))
    groups = aws.read(list[_Group], "ec2 describe-security-groups --filters", in_vpc, at="SecurityGroups")
    for group in groups:
        if group.group_name == f"GuardDutyManagedSecurityGroup-{vpc_id}" and MANAGED in group.tags:
            id_ = group.group_id
            yield Obstacle(f"GuardDuty's security group {id_}", partial(_delete_group, aws, id_))


def _delete_endpoint(aws: AwsCli, id_: str) -> None:
    """The command can succeed and list a failure."""
    failures = aws.read(list[Any], "ec2 delete-vpc-endpoints --vpc-endpoint-ids", id_, at="Unsuccessful")
    for error in (each["Error"] for each in failures):
        if not error["Code"].endswith("NotFound"):
            raise AccessError(f"{error['Code']}: {error['Message']}")


def _delete_group(aws: AwsCli, id_: str) -> None:
    def try_to_delete() -> str:
        try:
            aws("ec2 delete-security-group --group-id", id_)
        except ExecutableError as error:
            if "DependencyViolation" in error.output:
                return f"{id_} is still in use"
            if "InvalidGroup.NotFound" not in error.output:
                raise
        return ""

    wait_until(try_to_delete, DETACH_SECONDS)
