"""Core nodes in virtual time, and the parts of the AWS APIs that the rollout gates use to observe and update them.

Sources: the API references of ECS ("Service", "Task", "HealthCheck") and Systems Manager ("SendCommand",
"GetCommandInvocation"), as of 2026-12.
"""

from collections.abc import Callable
from copy import deepcopy
from types import SimpleNamespace
from typing import Any

from attrs import define, field
from botocore.exceptions import ClientError

START_SECONDS = 12
LAG_SECONDS = 45
FAILURE_SECONDS = 90
"""Time until a platform gives up on a node that does not start."""


def client_error(code: str) -> ClientError:
    return ClientError({"Error": {"Code": code, "Message": "rejected"}}, "Request")


@define
class Node:
    """What a node runs, and what is wrong with it."""

    image: str
    size: int
    """The number of core nodes in its settings."""
    extra: str = ""
    """The part of its service or VM that only Terraform updates."""
    faults: set[str] = field(factory=set)
    started_at: float = -1000
    has_joined: bool = False
    """Whether it had joined when it was cut off."""

    @property
    def runs(self) -> bool:
        fatal = {"abandoned", "crash", "crash-loop", "delete", "stop", "zone-outage"}
        return "missing" not in self.image and not self.faults & fatal


@define
class CoreNodes:
    """A cluster, which is also the module `time` of its gates."""

    size: int
    nodes: dict[str, Node] = field(factory=dict)
    now: float = 0
    losses: list[str] = field(factory=list)
    """The voters that were stopped while another node was down. With three nodes, that loses the quorum."""

    def monotonic(self) -> float:
        return self.now

    def sleep(self, seconds: float) -> None:
        self.now += seconds

    def exists(self, name: str) -> bool:
        return name in self.nodes and "delete" not in self.nodes[name].faults

    def is_reachable(self, name: str) -> bool:
        node = self.nodes[name]
        return node.runs and "cut-off" not in node.faults and self.now >= node.started_at + START_SECONDS

    def has_joined(self, name: str) -> bool:
        """Whether `/tmp/joined` exists. It also does on a node that is alone, or was cut off later."""
        node = self.nodes[name]
        return self.is_reachable(name) or (node.runs and node.has_joined)

    def find_voters(self) -> set[str]:
        reachable = set(filter(self.is_reachable, self.nodes))
        return reachable if 2 * len(reachable) > len(self.nodes) and len(reachable) > 1 else set()

    def restart(self, name: str, image: str) -> None:
        """Restart a node for an update."""
        voters = self.find_voters()
        if name in voters and len(voters) < len(self.nodes):
            self.losses.append(name)
        node = self.nodes[name]
        node.faults -= {"crash"} if image == node.image else {"crash", "crash-loop"}
        node.image = image
        node.size = self.size
        node.started_at = self.now
        node.has_joined = False

    def check(self, name: str) -> str | None:
        """What `check-quorum.sh` prints on a node's VM; None if it fails."""
        own = self.nodes[name]
        if "check-fails" in own.faults:
            return None
        if not own.runs:
            return "self down\n"
        voters = self.find_voters()
        lines = [f"self {'up' if name in voters else 'down'}\n"]
        for peer in (f"node-{number + 1}" for number in range(own.size)):
            responds = self.exists(peer) and not {"cut-off", "stop"} & (own.faults | self.nodes[peer].faults)
            if peer != name:
                lines.append(f"{peer} {('up' if peer in voters else 'down') if responds else 'unknown'}\n")
        return "".join(lines)


@define
class EcsApi:
    """The clients of ECS and Elastic Load Balancing. A task definition is an image and a cluster size."""

    cluster: CoreNodes
    completed: dict[str, str] = field(factory=dict)
    """The image to which the circuit breaker would return each service whose deployment is in progress."""
    rolled_back: set[str] = field(factory=set)
    failures: list[str] = field(factory=list)
    """The services whose event `SERVICE_DEPLOYMENT_FAILED` has not been delivered yet."""
    before_update: dict[str, EcsApi] = field(factory=dict)

    def _view(self, name: str) -> EcsApi:
        """The state that a read returns. Source: "RunTask" in the API reference, on eventual consistency."""
        old = self.before_update.get(name)
        return old if old and self.cluster.now < old.cluster.now + LAG_SECONDS else self

    def run_circuit_breaker(self) -> None:
        """Source: deployment-circuit-breaker.html in the developer guide. A failed rollback launches no more tasks."""
        for name in sorted(self.rolled_back):
            node = self.cluster.nodes[name]
            if "zone-outage" in node.faults and self.cluster.now > node.started_at + FAILURE_SECONDS:
                node.faults.add("abandoned")
                self.rolled_back.remove(name)
                self.failures.append(name)
        for name in [*self.completed]:
            node = self.cluster.nodes[name]
            if self.cluster.has_joined(name):
                del self.completed[name]
            elif not node.runs and self.cluster.now > node.started_at + FAILURE_SECONDS:
                self.cluster.restart(name, self.completed.pop(name))
                self.rolled_back.add(name)
        self.rolled_back -= set(filter(self.cluster.has_joined, self.rolled_back))

    def update_service(self, service: str, **given: Any) -> None:
        if not self.cluster.exists(service):
            raise client_error("ServiceNotActiveException")
        node = self.cluster.nodes[service]
        if "lag" in node.faults:
            self.before_update[service] = EcsApi(deepcopy(self.cluster), rolled_back={*self.rolled_back})
        node.faults.discard("abandoned")
        if "missing" not in node.image:
            self.completed.setdefault(service, node.image)
        self.rolled_back.discard(service)
        self.cluster.restart(service, given.get("taskDefinition", node.image).split()[0])
        if given.get("desiredCount"):
            node.faults.discard("stop")

    def describe_services(self, services: list[str], **_: Any) -> Any:
        self.run_circuit_breaker()
        return {
            "services": [
                self._view(name).describe_service(name) for name in services if name in self.cluster.nodes
            ]
        }

    def describe_service(self, name: str) -> Any:
        node = self.cluster.nodes[name]
        has_failed = not node.runs and self.cluster.now > node.started_at + FAILURE_SECONDS
        deployment = {
            "id": name,
            "status": "PRIMARY",
            "taskDefinition": f"{node.image} {node.size}",
            "rolloutState": "FAILED"
            if (has_failed and "missing" in node.image) or "abandoned" in node.faults
            else "IN_PROGRESS",
            "rolloutStateReason": "rolling back" if name in self.rolled_back else "",
        }
        return {
            "serviceName": name,
            "status": "ACTIVE" if self.cluster.exists(name) else "INACTIVE",
            "desiredCount": 0 if "stop" in node.faults else 1,
            "deployments": [deployment],
            "loadBalancers": [{"targetGroupArn": "application", "containerPort": 8070}],
        }

    def list_tasks(self, **given: str) -> Any:
        name = given["serviceName"]
        return {
            "taskArns": [name]
            if given["desiredStatus"] == "RUNNING" and self._view(name).cluster.nodes[name].runs
            else []
        }

    def describe_tasks(self, tasks: list[str], **_: Any) -> Any:
        (name,) = tasks
        cluster = self._view(name).cluster
        is_late = cluster.now > cluster.nodes[name].started_at + FAILURE_SECONDS
        health = "HEALTHY" if cluster.has_joined(name) else "UNHEALTHY" if is_late else "UNKNOWN"
        containers = [{"networkInterfaces": [{"privateIpv4Address": name}]}]
        return {
            "tasks": [
                {"lastStatus": "RUNNING", "healthStatus": health, "startedBy": name, "containers": containers}
            ]
        }

    def describe_task_definition(self, **given: str) -> Any:
        environment = [{"name": "CORE_MAX", "value": given["taskDefinition"].split()[1]}]
        return {"taskDefinition": {"containerDefinitions": [{"name": "aether", "environment": environment}]}}

    def describe_target_health(self, **given: Any) -> Any:
        name = given["Targets"][0]["Id"]
        cluster = self._view(name).cluster
        passes = name in cluster.find_voters() and "check-fails" not in cluster.nodes[name].faults
        return {
            "TargetHealthDescriptions": [{"TargetHealth": {"State": "healthy" if passes else "unhealthy"}}]
        }


@define
class Ec2Api:
    """The clients of EC2 and Systems Manager. An update document is an image, and an instance id a node id."""

    cluster: CoreNodes
    commands: list[Callable[[], dict[str, Any]]] = field(factory=list)
    associations: dict[str, Callable[[], dict[str, Any]]] = field(factory=dict)
    meta = SimpleNamespace(region_name="us-west-2")

    def run(self, document: str, name: str) -> Callable[[], dict[str, Any]]:
        """Start a document, and return a function that describes its run."""
        cluster = self.cluster
        node = cluster.nodes[name]
        if node.faults & {"cut-off", "stop"}:
            return lambda: {"Status": "Pending"}
        if document == "check":
            output = cluster.check(name)
            return lambda: {
                "Status": "Success" if output else "Failed",
                "StandardOutputContent": output or "",
            }
        if (node.image, node.size) != (document, cluster.size):
            cluster.restart(name, document)
        deadline = cluster.now + FAILURE_SECONDS
        return lambda: {
            "Status": "Success"
            if cluster.has_joined(name)
            else "Failed"
            if cluster.now > deadline
            else "InProgress"
        }

    def describe_instances(self, **given: Any) -> Any:
        (name,) = given["Filters"][0]["Values"]
        if not self.cluster.exists(name):
            return {"Reservations": []}
        state = "stopped" if "stop" in self.cluster.nodes[name].faults else "running"
        return {"Reservations": [{"Instances": [{"InstanceId": name, "State": {"Name": state}}]}]}

    def send_command(self, **given: Any) -> Any:
        (name,) = given["InstanceIds"]
        if "stop" in self.cluster.nodes[name].faults:
            raise client_error("InvalidInstanceId")
        self.commands.append(self.run(given["DocumentName"], name))
        return {"Command": {"CommandId": len(self.commands) - 1}}

    def get_command_invocation(self, **given: Any) -> Any:
        return self.commands[given["CommandId"]]()

    def describe_association_executions(self, **given: str) -> Any:
        return {"AssociationExecutions": [{"ExecutionId": given["AssociationId"], "CreatedTime": 0}]}

    def describe_association_execution_targets(self, **given: str) -> Any:
        self.commands.append(self.associations[given["ExecutionId"]])
        return {"AssociationExecutionTargets": [{"OutputSource": {"OutputSourceId": len(self.commands) - 1}}]}

    def describe_instance_associations_status(self, **given: str) -> Any:
        name = given["InstanceId"]
        return {"InstanceAssociationStatusInfos": [{"AssociationId": name, **self.associations[name]()}]}
