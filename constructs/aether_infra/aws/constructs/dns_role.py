"""The policies of the role in `hosted_zone_role_arn`, which belongs to the account of the hosted zones."""

from typing import Any

from aether_infra.aws.config import AwsConfig
from aether_infra.aws.constructs.requirement_values import Values
from aether_infra.aws.regions import partition


def list_trust_statements(aws: AwsConfig, values: Values) -> list[dict[str, Any]]:
    """Return the trust policy, which admits the principal that Terraform uses in the cluster's account."""
    principal = aws.assume_role or values.placeholder("DEPLOYER_ARN", "the ARN of the deploying principal")
    return [
        {
            "Sid": "AssumeRole",
            "Effect": "Allow",
            "Principal": {"AWS": [principal]},
            "Action": ["sts:AssumeRole"],
        }
    ]


def list_zone_statements(aws: AwsConfig, values: Values) -> list[dict[str, Any]]:
    """Return the permissions to change records, and to search for each zone whose ID the file does not give."""
    route53 = f"arn:{partition(aws.region)}:route53:::"
    given = {name: aws.additional_hosted_zone_ids.get(name, aws.hosted_zone_id) for name in aws.host_names}
    zone_ids = [
        zone_id or values.placeholder("HOSTED_ZONE_ID", f"the ID of the Route 53 hosted zone of {name}")
        for name, zone_id in given.items()
    ]
    zones = {f"{route53}hostedzone/{each}" for each in (*zone_ids, aws.private_hosted_zone_id) if each}
    read = ["route53:GetHostedZone", "route53:ListResourceRecordSets"]
    search = [*read, "route53:ListHostedZones", "route53:ListTagsForResource"]
    statements = {
        "ChangeRecords": (["route53:ChangeResourceRecordSets", *read], sorted(zones)),
        "AwaitChanges": (["route53:GetChange"], [f"{route53}change/*"]),
        "FindZones": (search, [] if all(given.values()) else ["*"]),
    }
    return [
        {"Sid": sid, "Effect": "Allow", "Action": actions, "Resource": resources}
        for sid, (actions, resources) in statements.items()
        if resources
    ]
