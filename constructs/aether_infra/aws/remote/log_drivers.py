"""Where Fargate sends the nodes' output, according to the task definitions in the state."""

import json
import re
from collections.abc import Mapping
from typing import Any, Final

from aether_infra.remote.deployment import DeployedCluster

DESTINATION_OPTIONS: Final = (
    *("name", "@type", "host", "region", "bucket", "delivery_stream", "stream", "index", "log_group_name"),
    *("splunk-url", "splunk-index"),
)
"""The options that name a destination. Any other one may be a credential."""


def describe_redirection(cluster: DeployedCluster) -> str:
    """Say where the nodes' logs go; empty if they go to the cluster's log group."""
    for definition in cluster.find("aws_ecs_task_definition"):
        for container in json.loads(definition.get("container_definitions") or "[]"):
            logging = container.get("logConfiguration", {})
            if container["name"] == "aether" and logging.get("logDriver", "awslogs") != "awslogs":
                return f"the nodes send their logs {_describe(logging)}. Read them there"
    return ""


def _describe(logging: Mapping[str, Any]) -> str:
    driver = "FireLens" if logging["logDriver"] == "awsfirelens" else f"the {logging['logDriver']} driver"
    options = {name.lower(): f"{name}={value}" for name, value in logging.get("options", {}).items()}
    shown = [re.sub(r"//[^/]*@", "//", options[name]) for name in DESTINATION_OPTIONS if name in options]
    return f"through {driver} to {', '.join(shown) or 'the destination in its configuration'}"
