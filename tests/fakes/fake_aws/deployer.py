"""Denies what an organization that creates roles, security groups and repositories itself denies a deployer.

The error codes are those of https://docs.aws.amazon.com/IAM/latest/UserGuide/troubleshoot_access-denied.html and
https://docs.aws.amazon.com/AWSEC2/latest/APIReference/errors-overview.html (as of 2027-01).
"""

import re
from typing import Any

from moto.core.utils import get_service_model

from fake_aws.faults import FAULTS
from fake_aws.rules import RejectedError, rule

CHANGES = {
    "iam": ("AccessDenied", r"(?!Get|List|CreateServiceLinkedRole).*(?:Role|RolePolicy|Boundary|Profile)\w*"),
    "ec2": ("UnauthorizedOperation", r"(?!Describe|Get).*SecurityGroup\w*"),
    "ecr": ("AccessDeniedException", r"(?:Create|Delete|Set)Repository\w*|\w+LifecyclePolicy"),
}
"""By service, its error code and the operations to deny."""


def deny(code: str) -> None:
    if FAULTS.denies_access_changes:
        raise RejectedError(code, "explicit deny in a service control policy")


def install() -> None:
    """Add the rules. They apply while `denies_access_changes` is set."""
    for service, (code, pattern) in CHANGES.items():
        names = [each for each in get_service_model(service).operation_names if re.fullmatch(pattern, each)]
        rule(*names)(lambda *_, code=code: deny(code))  # type: ignore[misc]

    @rule("CreateTags", "DeleteTags")
    def deny_tags_of_groups(given: dict[str, Any], *_: Any) -> None:
        if any(each.startswith("sg-") for each in given.get("Resources", ())):
            deny("UnauthorizedOperation")
