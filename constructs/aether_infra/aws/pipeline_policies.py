"""Fills the placeholders of the published IAM policies, such as `<CLUSTER>`, with the names in a configuration."""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from itertools import product
from typing import Any, Final

from aether_infra.aws.config import AwsConfig
from aether_infra.aws.database_settings import is_point_in_time, name_stem
from aether_infra.aws.names import bucket_stem
from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.stack_state import state_settings
from aether_infra.errors import UsageError

PLACEHOLDER: Final = re.compile(r"<[A-Z_]+>")
REQUIRED: Final = {
    "<BUNDLE_BUCKET>": "set bundle_bucket in [cloud.aws]",
    "<DATABASE>": "add the table [cloud.aws.database]",
    "<HOSTED_ZONE_ID>": "set domain in [cloud], and hosted_zone_id in [cloud.aws]. `aether-infra doctor --account` "
    "prints the zone's ID",
    "<LOAD_BALANCER>": "set listener_arn in [cloud.aws]",
}
"""The placeholders without which a policy has no purpose, each with the way to give it a value."""


def fill_policy(template: str, config: AetherConfig) -> str:
    """Return a policy for a cluster. A statement about something that the cluster does not have is left out.

    Raises:
        UsageError: the configuration does not name the resource that the policy is about.
    """
    values = _find_values(config)
    if remedies := [text for name, text in REQUIRED.items() if name in template and not values[name]]:
        raise UsageError(f"{config.source} does not name what this policy is for: {'; '.join(remedies)}")
    policy: dict[str, Any] = json.loads(template)
    for statement in policy["Statement"]:
        given = statement["Resource"]
        patterns = [given] if isinstance(given, str) else given
        arns = [arn for pattern in patterns for arn in _expand(pattern, values)]
        statement["Resource"] = arns[0] if len(arns) == 1 else arns
    policy["Statement"] = [each for each in policy["Statement"] if each["Resource"]]
    return json.dumps(policy, indent=2)


def list_uncovered_keys(config: AetherConfig) -> list[str]:
    """The settings of a configuration that need permissions which no published policy has."""
    aws = config.section(AwsConfig)
    state = config.cloud.state.settings
    keys = {
        f'{aws.path("compute")} = "{aws.compute}"': aws.compute != "fargate",
        **{aws.path(name): aws.has_key(name) for name in ("assume_role", "kms_key_arn", "waf_acl_arn")},
        **{f"cloud.state.{name}": name in state for name in ("dynamodb_table", "kms_key_id")},
    }
    return [name for name, is_set in keys.items() if is_set]


def _expand(pattern: str, values: Mapping[str, Sequence[str]]) -> Iterator[str]:
    """Yield an ARN for each combination of the values of a pattern's placeholders."""
    names = PLACEHOLDER.findall(pattern)
    for chosen in product(*(values[name] for name in names)):
        yield PLACEHOLDER.sub("{}", pattern).format(*chosen)


def _find_values(config: AetherConfig) -> dict[str, list[str]]:
    aws = config.section(AwsConfig)
    cluster = config.cluster.name
    state = state_settings(config, aws.cloud) if config.cloud.state.backend == "s3" else {}
    single = {
        "<BUCKET_PREFIX>": bucket_stem(cluster),
        "<BUNDLE_BUCKET>": aws.bundle_bucket,
        "<CLUSTER>": cluster,
        "<DATABASE>": name_stem(aws.database_name) if aws.has_database else None,
        "<HOSTED_ZONE_ROLE_ARN>": aws.hosted_zone_role_arn,
        "<LOAD_BALANCER>": aws.listener_arn.split("/")[2] if aws.listener_arn else None,
        "<REPOSITORY_ARN>": aws.ecr_repository_arn or f"arn:*:ecr:*:*:repository/{aws.ecr_repository}",
        "<ROLE_PATH>": aws.role_path or "/",
        "<SNAPSHOT_ARN>": _find_snapshot(aws),
        "<STATE_BUCKET>": state.get("bucket"),
        "<STATE_KEY>": state.get("key"),
    }
    values = {name: [value] if value else [] for name, value in single.items()}
    return values | {"<HOSTED_ZONE_ID>": _list_zones(aws)}


def _find_snapshot(aws: AwsConfig) -> str | None:
    """The ARN of the snapshot to restore, which can be that of another cluster."""
    source = aws.database.restore_from if aws.has_database else None
    if not source or is_point_in_time(source):
        return None
    return source if source.startswith("arn:") else f"arn:*:rds:*:*:snapshot:{source}"


def _list_zones(aws: AwsConfig) -> list[str]:
    """The zones of all records; empty if the stack searches for one, which could be any zone of the account."""
    if not aws.hosted_zone_id:
        return []
    zones = (aws.hosted_zone_id, aws.private_hosted_zone_id, *aws.additional_hosted_zone_ids.values())
    return list(dict.fromkeys(filter(None, zones)))
