"""The rollout gate's Lambda function on Fargate. It passes each event to one of the jobs in `fargate/`.

boto3 is the only dependency that Lambda provides.
"""

from __future__ import annotations

import json
import os
import time
from typing import Final

import boto3  # type: ignore[import-untyped]
from botocore.config import Config  # type: ignore[import-untyped]

from aether_infra.aws.deployed.fargate.api import EcsEvent, HealthEvent, LambdaContext
from aether_infra.aws.deployed.fargate.recovery import resume_service
from aether_infra.aws.deployed.fargate.retirement import backdate_notice, replace_oldest_task
from aether_infra.aws.deployed.fargate.services import Services
from aether_infra.aws.deployed.fargate.update import (
    AfterChange,
    BeforeChange,
    wait_until_may_stop,
    wait_until_rejoined,
)

MARGIN_SECONDS: Final = 20
"""Time reserved before Lambda's timeout, so that the function can report what it was waiting for."""


def handler(
    event: BeforeChange | AfterChange | EcsEvent | HealthEvent, context: LambdaContext
) -> bool | str | None:
    """Handle an invocation by Terraform, or an event from EventBridge.

    For an event from EventBridge, the environment variable `CLUSTER` supplies `cluster` and `core_services` as JSON.

    Returns:
        Before a change, whether the node may be skipped. Afterwards, why it was skipped, or else None.

    Raises:
        RolloutError: the deployment failed or timed out.
    """
    config = Config(connect_timeout=3, read_timeout=10, retries={"mode": "standard", "total_max_attempts": 3})
    timeout_seconds = context.get_remaining_time_in_millis() / 1000 - MARGIN_SECONDS
    ecs = boto3.client("ecs", config=config)
    elb = boto3.client("elbv2", config=config)
    logs = boto3.client("logs", config=config)
    if "source" not in event:
        services = Services(event["cluster"], ecs, elb, logs)
        if "service" in event:
            return wait_until_rejoined(event, services, time, timeout_seconds)
        return wait_until_may_stop(event, services, time, timeout_seconds)
    nodes = json.loads(os.environ["CLUSTER"])
    services = Services(nodes["cluster"], ecs, elb)
    if event["source"] == "aws.ecs":
        resume_service(event, nodes["core_services"], services, time)
        return None
    notice = backdate_notice(event, logs, context.log_group_name)
    if replace_oldest_task(notice, nodes["core_services"], services, time, timeout_seconds):
        # Replacing all nodes takes longer than one invocation may run.
        boto3.client("lambda").invoke(
            FunctionName=context.invoked_function_arn, InvocationType="Event", Payload=json.dumps(notice)
        )
    return None
