"""The AWS limits that both `aether.toml` and the constructs are checked against."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from attrs import frozen

from aether_infra.errors import Problem, UsageError


class LimitError(UsageError, ValueError):
    """AWS would reject a resource, but only during the apply."""


@frozen
class Limit:
    """The most that AWS allows of something."""

    unit: str
    maximum: int
    """The hard limit."""
    hint: str
    quota: int | None = None
    """A lower default that an account can have raised."""

    def find_errors(self, path: str, count: int) -> Iterator[Problem]:
        """Yield a problem if `count` exceeds the hard limit. `path` names a key, an argument or a construct."""
        if count > self.maximum:
            yield Problem(path, f"needs {count} {self.unit}, but AWS allows {self.maximum}", self.hint)

    def find_warnings(self, path: str, count: int) -> Iterator[Problem]:
        """Yield a problem if `count` needs a higher quota."""
        if self.quota and self.quota < count <= self.maximum:
            message = f"needs {count} {self.unit}, but the default quota is {self.quota}"
            yield Problem(path, message, f"raise the quota, or {self.hint}")

    def enforce(self, path: str, count: int) -> None:
        """Raise a `LimitError` if `count` exceeds the hard limit."""
        for problem in self.find_errors(path, count):
            raise LimitError(str(problem))


# Source: https://docs.aws.amazon.com/vpc/latest/userguide/amazon-vpc-limits.html (as of 2026-12).
GROUP_RULES: Final = Limit("security group rules", 1000, "merge CIDR ranges", quota=60)
# Source: https://docs.aws.amazon.com/eks/latest/userguide/service-quotas.html (as of 2026-12).
PUBLIC_EKS_CIDRS: Final = Limit("public ranges", 40, "merge CIDR ranges")
# Source: https://docs.aws.amazon.com/general/latest/gr/ecs-service.html (as of 2026-12).
TASK_CONTAINERS: Final = Limit("containers in a task", 10, "combine or remove sidecars")
TASK_BYTES: Final = Limit(
    "bytes in a task definition", 64 * 1024, "move long values to secrets or into the image"
)
# Source: `AwsVpcConfiguration` in the API reference of ECS.
SERVICE_SUBNETS: Final = Limit("subnets in an ECS service", 16, "list one subnet in each zone")
# Whitespace does not count. Source: https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_iam-quotas.html.
INLINE_POLICIES: Final = Limit(
    "characters of inline policies", 10_240, "grant with wildcards, or keep several values in one JSON secret"
)
# Each listener and rule of ours has a target group. Source:
# https://docs.aws.amazon.com/elasticloadbalancing/latest/application/load-balancer-limits.html (as of 2026-12).
TARGET_GROUPS: Final = Limit("target groups", 100, "add a load balancer")
LISTENERS: Final = Limit("listeners", TARGET_GROUPS.maximum + 1, "add a load balancer", quota=50)
CERTIFICATES: Final = Limit("additional certificates", TARGET_GROUPS.maximum, "add a load balancer", quota=25)
# A rule has at most five values in its conditions, and the host name is one of them. Source: same as above.
RULE_VALUES: Final = Limit("host names and paths in a listener rule", 5, "combine them with a wildcard")
RULE_PATHS: Final = Limit("paths in a listener rule", RULE_VALUES.maximum - 1, RULE_VALUES.hint)
MAX_RULE_PRIORITY: Final = 50_000
"""Source: `CreateRule` in the API reference of Elastic Load Balancing."""

MIN_ZONES: Final = 2
"""Minimum number of zones for an Application Load Balancer, and for EKS. Source:
https://docs.aws.amazon.com/elasticloadbalancing/latest/application/application-load-balancers.html (as of 2026-11)."""


def find_missing_subnets(path: str, count: int, purpose: str) -> Iterator[Problem]:
    """Yield a problem if there are too few subnets for `purpose`, which is `EKS` or `the load balancer`."""
    if count < MIN_ZONES:
        yield Problem(path, f"must list at least {MIN_ZONES} subnets for {purpose}, got {count}")


CLOUDFRONT_RULES: Final = 55
"""The number of security group rules that CloudFront's prefix list counts as. Source (as of 2027-01):
https://docs.aws.amazon.com/vpc/latest/userguide/working-with-aws-managed-prefix-lists.html"""


def find_heavy_prefix_lists(path: str, list_ids: Sequence[str], *, other_rules: int) -> Iterator[Problem]:
    """Yield a problem if a security group has no room for CloudFront's list, which an ID does not reveal.

    `list_ids` has one item for each rule.
    """
    uses = max(Counter(list_ids).values(), default=0)
    count = other_rules + len(list_ids) + uses * (CLOUDFRONT_RULES - 1)
    if uses and GROUP_RULES.quota and count > GROUP_RULES.quota:
        message = (
            f"needs {count} security group rules if it has CloudFront's list, which counts as {CLOUDFRONT_RULES} on "
            f"each port, but the default quota is {GROUP_RULES.quota}"
        )
        yield Problem(path, message, "raise the quota, or admit fewer ranges and ports")
