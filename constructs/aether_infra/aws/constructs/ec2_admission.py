"""Makes an instance refresh keep an old worker on EC2 unless its replacement serves.

A new worker that does not serve reports itself unhealthy before the refresh's warm-up ends. The load balancer's health
check would also replace a worker that drains on purpose, and a lifecycle hook would need more permissions to deploy.
"""

from typing import Final

from constructs import Construct

from aether_infra.aws.constructs.account import account_id, partition, region
from aether_infra.aws.constructs.ec2_machine import READ_METADATA
from aether_infra.aws.constructs.identity import Condition, Statement
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.scripts import render_template
from aether_infra.cluster.tags import CLUSTER

SERVE_SECONDS: Final = 600
WARM_UP_SECONDS: Final = SERVE_SECONDS + 300
"""The warm-up also covers the boot, and the worker's attempts to report its health."""


def admission_script(cluster: AetherCluster, region_name: str) -> str:
    """The script with which a worker checks its own start."""
    check = cluster.traffic_check
    return render_template(
        "aws/deployed/admit-worker.sh.in",
        serve_seconds=SERVE_SECONDS,
        serving_url=f"http://127.0.0.1:{check.port}{check.path}",
        read_metadata=READ_METADATA,
        region=region_name,
    )


def admission_statement(scope: Construct, name: str) -> Statement:
    """Allow `admission_script` to report health. The group is matched by name, because it is created later."""
    groups = f"autoScalingGroup:*:autoScalingGroupName/{name}-workers-*"
    return Statement(
        "ReportHealth",
        ["autoscaling:SetInstanceHealth"],
        [f"arn:{partition(scope)}:autoscaling:{region(scope)}:{account_id(scope)}:{groups}"],
        [Condition("StringEquals", f"autoscaling:ResourceTag/{CLUSTER}", [name])],
    )


def refresh_preferences() -> dict[str, int | str]:
    """Launch each new worker before terminating an old one. Larger batches make up for the long warm-up."""
    return {
        "min_healthy_percentage": 100,
        "max_healthy_percentage": 125,
        "instance_warmup": str(WARM_UP_SECONDS),
    }
