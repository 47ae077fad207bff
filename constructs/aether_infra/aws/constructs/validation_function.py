"""Creates the validation records of certificates outside the Terraform state.

ACM renews all of an account's certificates for a name with one record. Terraform deletes every resource that it
manages, so a record of its own would end the renewal of other teams' certificates.
"""

from collections.abc import Iterator, Mapping
from typing import Final

from cdktf import Fn
from cdktf_cdktf_provider_aws.lambda_invocation import LambdaInvocation
from constructs import Construct

from aether_infra.aws.constructs.account import partition
from aether_infra.aws.constructs.identity import Condition, ServiceRole, Statement
from aether_infra.aws.constructs.lambda_function import add_function
from aether_infra.aws.host_names import validated_name
from aether_infra.aws.rules.account_rules import MIXED_ROLES
from aether_infra.cluster.tokens import contains_token
from aether_infra.terraform.component import warn_in_team_stack
from aether_infra.terraform.strings import encode_json
from aether_infra.terraform.tree import stack_of

CHANGE: Final = "route53:ChangeResourceRecordSets"


class ValidationFunction(Construct):
    """A Lambda function that may create validation records, but neither change nor delete any record.

    Args:
        zone_ids: the hosted zone of each host name.
    """

    def __init__(self, scope: Construct, id_: str, *, zone_ids: Mapping[str, str]) -> None:
        super().__init__(scope, id_)
        self._zone_ids = zone_ids
        self._role = ServiceRole(self, "role", name="aether-validation", service="lambda.amazonaws.com")
        self._role.add_policy("create-records", [self._allow_creation()])
        self._function = add_function(
            self,
            "validation_record",
            name=self._role.name,  # A domain has no cluster to take a unique name from.
            description="Creates the DNS records that validate ACM certificates",
            role=self._role,
        )
        warn_in_team_stack(self, self._warn_of_existing_roles)

    def _allow_creation(self) -> Statement:
        """Source: https://docs.aws.amazon.com/Route53/latest/DeveloperGuide/specifying-conditions-route53.html."""
        zones = [f"arn:{partition(self)}:route53:::hostedzone/{each}" for each in self._zone_ids.values()]
        names = dict.fromkeys(map(_match_record, self._zone_ids))
        conditions = [
            Condition("ForAllValues:StringEquals", f"{CHANGE}Actions", ["CREATE"]),
            Condition("ForAllValues:StringEquals", f"{CHANGE}RecordTypes", ["CNAME"]),
            Condition("ForAllValues:StringLike", f"{CHANGE}NormalizedRecordNames", list(names)),
        ]
        return Statement("CreateValidationRecords", [CHANGE], zones, conditions)

    def _warn_of_existing_roles(self) -> Iterator[str]:
        roles = (each for each in stack_of(self).node.find_all() if isinstance(each, ServiceRole))
        if any(each._is_existing for each in roles):  # noqa: SLF001
            yield f"{MIXED_ROLES} (if the deploying principal may not, pass keep_validation_records=False to Domain)"

    def create_record(self, id_: str, *, host_name: str, name: str, value: str) -> LambdaInvocation:
        """Invoke the function for the certificate of a host name. Deleting the invocation does nothing."""
        return LambdaInvocation(
            self,
            id_,
            function_name=self._function.function_name,
            input=encode_json({"zone_id": self._zone_ids[host_name], "name": name, "value": value}),
            depends_on=self._role.policies,
        )


def _match_record(host_name: str) -> str:
    """The pattern of a host name's validation record, as Route 53 normalizes names for IAM."""
    if contains_token(host_name):
        return f"_*.{Fn.trim(Fn.lower(host_name), '*.')}"
    return f"_*.{validated_name(host_name).removesuffix('.')}"
