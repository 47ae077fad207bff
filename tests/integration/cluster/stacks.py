"""Extract each core node's containers from a synthesized stack, in the format of ECS task definitions."""

import json
import re
from collections.abc import Mapping
from typing import Any

from attrs import evolve, frozen
from bundle_store import AGENT_VARIABLES, TASK_VARIABLES

from aether_infra.bundle.archive import pack_bundle
from aether_infra.cluster.node_settings import BUNDLE_PATH
from aether_infra.kubernetes.shared_names import BUNDLE

SECRETS = {
    "AETHER_API_KEY": "own-key",
    "AETHER_API_KEYS": "operator-key:operator:service:ADMIN;own-key:aether-infra:service:OPERATOR",
    "AETHER_CLIENT_KEY": "client-key",
    "AETHER_CLUSTER_SECRET": "cluster-secret",
}
"""The contents of the cloud's secret store."""
SMALL_HEAP = " -Xmx256m"
"""An additional Java option, because all nodes share one host."""


@frozen(kw_only=True)
class NodeDefinition:
    """What one core node runs."""

    id: str
    host: str
    """Its host name."""
    containers: list[dict[str, Any]]
    """Its containers, with two extra keys: `files` has the content of each path, and `data` the persistent paths."""
    environment: Mapping[str, str]
    """Environment variables of the node."""
    dns_options: str = ""
    """Additional lines of its `/etc/resolv.conf`."""
    creates_in_order: bool = True
    """Whether Terraform waits until the first container is healthy before it creates the next node."""
    deregistration_seconds: int | None = None
    """How long before SIGTERM the platform takes it out of the load balancer; None if only health checks do."""


def read_core_nodes(stack: Mapping[str, Any]) -> list[NodeDefinition]:
    """Read the core nodes from the Terraform JSON of a stack, or from a file of `released_stack.py`."""
    if "nodes" in stack:
        return list(map(_read_released, stack["nodes"][:-1]))
    resources = stack["resource"]
    if "aws_ecs_service" in resources:
        return _read_fargate(stack)
    return _read_kubernetes(resources)


def read_worker(stack: Mapping[str, Any], name: str = "worker") -> NodeDefinition:
    """Read a worker from the Terraform JSON of a Fargate stack, or from a file of `released_stack.py`."""
    if "nodes" in stack:
        return evolve(_read_released(stack["nodes"][-1]), id=name, host=name)
    resources = stack["resource"]
    (service,) = (each for each in resources["aws_ecs_service"].values() if "service_registries" not in each)
    return _read_task(stack, service, host=name)


def _read_released(node: Mapping[str, Any]) -> NodeDefinition:
    (container,) = node["containers"]
    variables = container["environment"].items()
    environment = {
        name: value if isinstance(value, str) else SECRETS[value["secret"]] for name, value in variables
    }
    containers = [container | {"environment": environment}]
    return NodeDefinition(**{**node, "containers": containers, "environment": environment})


def _read_fargate(stack: Mapping[str, Any]) -> list[NodeDefinition]:
    """One service, with one task, for each core node."""
    resources = stack["resource"]
    return [
        _read_task(stack, service, _read_host(resources, service["service_registries"]["registry_arn"]))
        for service in resources["aws_ecs_service"].values()
        if "service_registries" in service  # workers have none
    ]


def _read_task(stack: Mapping[str, Any], service: Mapping[str, Any], host: str) -> NodeDefinition:
    resources = stack["resource"]
    text = _follow(resources, service["task_definition"])["container_definitions"]
    containers = json.loads(text[text.index("[") : text.rindex("]") + 1])
    for container in containers:
        values = {variable["name"]: _text(variable["value"]) for variable in container["environment"]}
        secrets = {secret["name"]: SECRETS[secret["name"]] for secret in container.get("secrets", [])}
        values["JAVA_OPTS"] += SMALL_HEAP
        assert TASK_VARIABLES.keys() <= values.keys()
        container["environment"] = values | secrets | TASK_VARIABLES | AGENT_VARIABLES
        container["data"] = [mount["containerPath"] for mount in container["mountPoints"]]
        for name in ("entryPoint", "command"):
            container[name] = list(map(_text, container[name]))
    environment = containers[0]["environment"]
    groups = resources["aws_lb_target_group"].values()
    return NodeDefinition(
        id=environment.get("NODE_ID", host),
        host=host,
        containers=containers,
        environment=environment,
        deregistration_seconds=max(int(group["deregistration_delay"]) for group in groups),
    )


def _read_host(resources: Mapping[str, Any], registry: str) -> str:
    """The host name of a service in AWS Cloud Map."""
    service = _follow(resources, registry)
    return f"{service['name']}.{_follow(resources, service['dns_config']['namespace_id'])['name']}"


def _read_kubernetes(resources: Mapping[str, Any]) -> list[NodeDefinition]:
    """The pods of the StatefulSet."""
    (stateful_set,) = resources["kubernetes_stateful_set_v1"].values()
    (settings,) = (
        each for each in resources["kubernetes_config_map_v1"].values() if "CORE_MAX" in each.get("data", ())
    )
    (namespace,) = resources["kubernetes_namespace_v1"].values()
    spec = stateful_set["spec"]
    pod = spec["template"]["spec"]
    (container,) = pod["container"]
    secrets = {variable["name"]: SECRETS.get(variable["name"], "") for variable in container["env"]}
    claims = {claim["metadata"]["name"] for claim in spec["volume_claim_template"]}
    directories = {mount["name"]: mount["mount_path"] for mount in container["volume_mount"]}
    mounted = {
        f"{directories[volume['name']]}/{item['path']}": item["key"]
        for volume in pod["volume"]
        for item in volume.get("config_map", {}).get("items", ())
    }
    assert BUNDLE_PATH.startswith(f"{directories[BUNDLE]}/")
    domain = f"{namespace['metadata']['name']}.svc.cluster.local"
    nodes = []
    for number in range(int(spec["replicas"])):
        name = f"{stateful_set['metadata']['name']}-{number}"
        environment = (
            {name: _text(value) for name, value in settings["data"].items()} | secrets | {"NODE_ID": name}
        )
        environment["JAVA_OPTS"] += SMALL_HEAP
        definition = {
            "name": container["name"],
            "command": list(map(_text, container["command"])),
            "environment": environment,
            "data": [mount["mount_path"] for mount in container["volume_mount"] if mount["name"] in claims],
            "files": {BUNDLE_PATH: pack_bundle()}
            | {path: settings["data"][key] for path, key in mounted.items()},
            "stopTimeout": pod["termination_grace_period_seconds"],
        }
        nodes.append(
            NodeDefinition(
                id=name,
                host=f"{name}.{spec['service_name']}.{domain}",
                containers=[definition],
                environment=environment,
                dns_options=f"search {domain} svc.cluster.local cluster.local\noptions ndots:5\n",
                creates_in_order=False,
                deregistration_seconds=int(
                    container["lifecycle"]["pre_stop"]["exec"]["command"][-1].split()[-1]
                ),
            )
        )
    return nodes


def _follow(resources: Mapping[str, Any], reference: str) -> Any:
    """The resource that a reference such as `${aws_vpc.name.id}` points to."""
    match = re.fullmatch(r"\$\{(\w+)\.([\w-]+)\.\w+}", reference)
    assert match, reference
    return resources[match[1]][match[2]]


def _text(text: str) -> str:
    """Undo Terraform's escapes."""
    return text.replace("$${", "${").replace("%%{", "%{")
