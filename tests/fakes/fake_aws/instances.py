"""Simulates what Systems Manager documents do on the instances of core nodes. moto runs nothing.

Sources are paths under https://docs.aws.amazon.com/systems-manager/latest (as of 2026-12).
"""

import gzip
import json
import re
import time
from base64 import b64decode
from collections.abc import Callable
from typing import Any
from uuid import uuid4

from attrs import frozen
from moto.core.exceptions import JsonRESTError
from moto.core.responses import ActionResult
from moto.ec2.models import ec2_backends
from moto.ec2.models.instances import Instance
from moto.ssm.responses import SimpleSystemManagerResponse as Ssm
from quorum_check import run_check

from fake_aws import tasks
from fake_aws.faults import FAULTS


@frozen
class Node:
    """The node that a document has installed on an instance."""

    id: str
    files: str
    ready_at: float
    instance: Any

    @property
    def is_starting(self) -> bool:
        return time.time() < self.ready_at

    @property
    def image(self) -> str:
        return "".join(re.findall(r"(?<=\\n)IMAGE=([^\s\\]*)", self.files)[:1])

    @property
    def is_on(self) -> bool:
        return not self.instance or self.instance.state == "running"

    @property
    def is_up(self) -> bool:
        has_failed = tasks.MISSING in self.image or FAULTS.has(self.id, "crash", "crash-loop", "cut-off")
        return self.is_on and not (self.is_starting or has_failed)


NODES: dict[str, Node] = {}
"""The nodes of all accounts and regions, by instance id."""
COMMANDS: dict[str, Callable[[], dict[str, str]]] = {}
"""What returns the current result of each command."""


def find_up_nodes() -> list[str]:
    return [node.id for node in [*NODES.values()] if node.is_up]


def describe_nodes() -> dict[str, Any]:
    """The core nodes, for `faults.py`."""
    return {
        node.id: {
            "id": id_,
            "is_up": node.is_up,
            "is_starting": node.is_starting,
            "settings": [node.image, node.instance.instance_type],
        }
        for id_, node in [*NODES.items()]
    }


def find_instance(ssm: Any, instance_id: str) -> Any:
    return ec2_backends[ssm.account_id][ssm.region_name].get_instance_by_id(instance_id)


def read_script(ssm: Any, document: str) -> str:
    (step,) = json.loads(ssm.get_document(document, None, None, "JSON")["Content"])["mainSteps"]
    return "\n".join(step["inputs"]["runCommand"])


def update(ssm: Any, document: str, instance_id: str) -> None:
    """Run an update document. As `update_machine.py` does, it restarts the node only if its files change."""
    script = read_script(ssm, document)
    archives = re.findall(r"H4sI[\w+/=]+", script)
    files = "".join(gzip.decompress(b64decode(each)).decode() for each in archives)
    if instance_id in NODES and (NODES[instance_id].files == files or not NODES[instance_id].is_on):
        return
    instance = find_instance(ssm, instance_id)
    tags = {each["key"]: each["value"] for each in instance.get_tags()} if instance else {}
    if instance_id in NODES:
        FAULTS.interrupt(NODES[instance_id].id)
        FAULTS.stop(NODES[instance_id].id, find_up_nodes(), has_new_settings=True)
    NODES[instance_id] = Node(
        tags.get("aether-node-id", instance_id), files, time.time() + tasks.START_SECONDS, instance
    )


def update_status(instance_id: str) -> str:
    """An update succeeds once its node has joined. Source: /userguide/monitor-commands.html."""
    node = NODES[instance_id]
    return "Pending" if node.is_starting else "Success" if node.is_up else "Failed"


def run_update(ssm: Any, document: str, instance_id: str, command_id: str) -> None:
    """Run an update document as a command."""
    update(ssm, document, instance_id)
    COMMANDS[command_id] = lambda: {"Status": update_status(instance_id), "StandardOutputContent": ""}


def check(script: str, instance_id: str) -> dict[str, str]:
    """Run the real quorum check of a node."""
    node = NODES.get(instance_id)
    if node:
        pattern = r"export (CLUSTER_PEERS|CORE_MAX|HEALTH_PORT)='?([\w.:,-]+)"
        environment = dict(re.findall(pattern, node.files), NODE_ID=node.id)
        states = {each.id: "up" if each.is_up else "down" for each in [*NODES.values()] if each.is_on}
        done = run_check(
            script, states, environment, "broken" if FAULTS.has(node.id, "check-fails") else "running"
        )
    else:
        done = run_check(script, {}, {}, "empty")
    return {"Status": "Failed" if done.returncode else "Success", "StandardOutputContent": done.stdout}


def send_command(self: Any) -> ActionResult:
    """Source: /APIReference/API_SendCommand.html (InvalidInstanceId)."""
    ssm, document = self.ssm_backend, self._get_param("DocumentName")
    (instance_id,) = self._get_param("InstanceIds")
    if getattr(find_instance(ssm, instance_id), "state", "") != "running":
        raise JsonRESTError("InvalidInstanceId", "Instances not in a valid state for account")
    script, command_id = read_script(ssm, document), str(uuid4())
    if script.startswith("docker exec"):  # The check of 0.8.0 prints nothing in a healthy cluster.
        COMMANDS[command_id] = lambda: {"Status": "Success", "StandardOutputContent": ""}
    elif document.endswith("-node-states"):
        result = check(script, instance_id)
        COMMANDS[command_id] = lambda: result
    else:
        run_update(ssm, document, instance_id, command_id)
    return ActionResult({"Command": {"CommandId": command_id}})


def install() -> None:
    """Replace moto's commands, which always succeed."""
    stop = Instance.stop

    def stop_instance(self: Any) -> Any:
        if self.id in NODES:
            FAULTS.stop(NODES[self.id].id, find_up_nodes(), has_new_settings=False)
        return stop(self)

    Instance.stop = stop_instance
    Ssm.send_command = send_command
    Ssm.get_command_invocation = lambda self: ActionResult(COMMANDS[self._get_param("CommandId")]())
