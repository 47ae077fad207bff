"""The Lambda function that orders the update of core nodes on EC2.

Before a node is updated, it waits until that node may stop, and updates the nodes that are down first.

Afterwards, it waits until the node's SSM association has succeeded. The provider's own wait returns immediately if the
instance has not registered with Systems Manager yet, does not wait for updates at all, and does not say why a run
failed. Source: https://github.com/hashicorp/terraform-provider-aws/issues/31175
"""

from __future__ import annotations

import re
import time
from typing import Any

import boto3  # type: ignore[import-untyped]
from botocore.exceptions import BotoCoreError, ClientError  # type: ignore[import-untyped]

from aether_infra.cluster.quorum import DOWN, blocking_nodes

POLL_SECONDS = 10
COMMAND_POLL_SECONDS = 2
MARGIN_SECONDS = 30
"""Time left for reporting a timeout before Lambda stops the function."""
DELIVERY_SECONDS = 90
"""Time for an instance to accept a command. Systems Manager gives up only after the command's own timeout, too."""
PROPAGATION_SECONDS = 120
"""A new IAM policy may deny access for this long."""
DENIALS = ("AccessDeniedException", "UnauthorizedOperation")
TRANSIENT_ERRORS = (
    "InvalidDocument",
    "InvocationDoesNotExist",
    "RequestLimitExceeded",
    "ThrottlingException",
)
UNDELIVERED = ("Pending", "Delayed")
"""Source: https://docs.aws.amazon.com/systems-manager/latest/userguide/monitor-commands.html (as of 2026-12)."""
CHECK_ATTEMPTS = 3


def handler(event: dict[str, Any], context: Any) -> None:
    """Wait for the event's `association` on its `instance`. Without one, wait until its `node` may stop.

    For that, the event has the `tags` of each core node's instance by node id, the names of the documents `check` and
    `update`, and `allow_destructive`, which skips the check, as the sentence `how_to_override` says.
    """
    gate = Gate(event, time.monotonic() + context.get_remaining_time_in_millis() / 1000 - MARGIN_SECONDS)
    if "association" in event:
        gate.wait_until_joined()
    elif not event["allow_destructive"]:
        gate.wait_until_may_stop()


def advise_fix(instance: str) -> str:
    """What to do about a node that does not join."""
    return (
        f"See `journalctl --unit aether` on {instance}. Fix the cause or revert the change, and apply again."
    )


def quote_start_failure(result: Any) -> str:
    """The line with which an update has said that its node cannot start, as the suffix of a sentence."""
    lines = re.findall("aether-infra: (the node cannot start: .*)", result.get("StandardErrorContent", ""))
    return f': "{lines[-1]}"' if lines else ""


class Gate:
    """One invocation of the function."""

    def __init__(self, event: dict[str, Any], deadline: float) -> None:
        self.event = event
        self.node = event["node"]
        self.deadline = deadline
        self.ec2 = boto3.client("ec2")
        self.ssm = boto3.client("ssm")

    def wait_until_joined(self) -> None:
        """Wait until the association has succeeded. A failure from an earlier apply is retried once."""
        instance = self.event["instance"]
        first = run = self.find_association_run()
        if first.get("Status") == "Failed":
            self.call(self.ssm.start_associations_once, AssociationIds=[self.event["association"]])
        while run.get("Status") != "Success":
            if run.get("Status") == "Failed" and run != first:
                line = quote_start_failure(self.read_association_result())
                raise self.stop(f"{self.node} has not joined the cluster{line}. {advise_fix(instance)}")
            if time.monotonic() > self.deadline:
                state = run.get("Status", "not registered with Systems Manager")
                raise TimeoutError(
                    f"{self.node} has not joined the cluster yet ({state}). Make sure that {instance} is running, "
                    "see `journalctl --unit aether` there, and apply again to keep waiting."
                )
            time.sleep(POLL_SECONDS)
            run = self.find_association_run()

    def find_association_run(self) -> Any:
        """The last run of the association; empty until the instance has registered."""
        found = self.call(self.ssm.describe_instance_associations_status, InstanceId=self.event["instance"])
        runs = found["InstanceAssociationStatusInfos"] if found else ()
        return next((each for each in runs if each["AssociationId"] == self.event["association"]), {})

    def read_association_result(self) -> Any:
        """The result of the association's last command; empty if it cannot be read."""
        association = {"AssociationId": self.event["association"]}
        try:
            executions = self.ssm.describe_association_executions(**association)["AssociationExecutions"]
            last = max(executions, key=lambda each: each["CreatedTime"])
            found = self.ssm.describe_association_execution_targets(
                **association, ExecutionId=last["ExecutionId"]
            )
            command = found["AssociationExecutionTargets"][0]["OutputSource"]["OutputSourceId"]
            return self.ssm.get_command_invocation(CommandId=command, InstanceId=self.event["instance"])
        except (BotoCoreError, ClientError, LookupError, ValueError) as error:
            print(error)  # noqa: T201 - Lambda writes it to the log
            return {}

    def wait_until_may_stop(self) -> None:
        """Return once the node may stop, and update the nodes that are in its way."""
        if not self.find_instance(self.node):
            return  # Creating an instance stops nothing.
        updated = set()
        while blocking := self.find_blocking_nodes(self.node):
            for other in blocking:
                if other not in updated and not self.find_blocking_nodes(other):
                    self.update(other)
                    updated.add(other)
            advice = advise_fix("its instance")
            self.pause(POLL_SECONDS, f"{', '.join(blocking)} is down or unreachable. {advice}")

    def find_blocking_nodes(self, node: str) -> list[str]:
        """Apply the rule to what a node observes. Nodes that this update removes do not count."""
        states = {name: state for name, state in self.observe(node).items() if name in self.event["tags"]}
        return blocking_nodes(node, states)

    def observe(self, node: str) -> dict[str, str]:
        """Run `check-quorum.sh` on a node's instance."""
        instance = self.find_instance(node)
        if not instance:
            raise self.stop(
                f"{node} has no instance. To create it, apply the previous configuration with the override, "
                "which restarts only the nodes that this update has already changed."
            )
        if instance["State"]["Name"] != "running":
            return {node: DOWN}
        for _ in range(CHECK_ATTEMPTS):
            result = self.run(self.event["check"], node, instance)
            if result and result["Status"] == "Success":
                return dict(
                    map(str.split, result["StandardOutputContent"].replace("self", node).splitlines())
                )
            self.pause(POLL_SECONDS, f"the check on {node} has not finished. Apply again.")
        raise self.stop(
            f"the check on {node} has failed. Make sure that Docker and the SSM Agent run on "
            f"{instance['InstanceId']}, and that it reaches Systems Manager. Then apply again."
        )

    def update(self, node: str) -> None:
        """Apply the new settings to a node that is down, and wait until it has joined."""
        instance = self.find_instance(node)
        id_ = instance["InstanceId"]
        result = self.run(self.event["update"], node, instance)
        if not result:
            action = "reboot" if instance["State"]["Name"] == "running" else "start"
            command = f"aws ec2 {action}-instances --region {self.ec2.meta.region_name} --instance-ids {id_}"
            raise self.stop(
                f"{node} is down. Its instance does not respond: run `{command}`, and apply again."
            )
        if result["Status"] != "Success":
            line = quote_start_failure(result)
            raise self.stop(
                f"{node} is down. It was updated first, and has not joined the cluster{line}. {advise_fix(id_)}"
            )

    def find_instance(self, node: str) -> Any:
        """The instance of a core node; None if it has none."""
        filters = [
            {"Name": f"tag:{name}", "Values": [value]} for name, value in self.event["tags"][node].items()
        ]
        filters.append(
            {"Name": "instance-state-name", "Values": ["pending", "running", "stopping", "stopped"]}
        )
        reservations = self.call(self.ec2.describe_instances, Filters=filters)["Reservations"]
        return reservations[0]["Instances"][0] if reservations else None

    def run(self, document: str, node: str, instance: Any) -> Any:
        """Run a document and return its result; None if Systems Manager cannot reach the instance."""
        id_ = instance["InstanceId"]
        sent = self.call(self.ssm.send_command, DocumentName=document, InstanceIds=[id_], TimeoutSeconds=60)
        deliver_by = time.monotonic() + DELIVERY_SECONDS
        while sent:
            result = self.call(
                self.ssm.get_command_invocation, CommandId=sent["Command"]["CommandId"], InstanceId=id_
            )
            if not result or result.get("StatusDetails") in {"DeliveryTimedOut", "Undeliverable"}:
                break
            if result["Status"] in UNDELIVERED and time.monotonic() > deliver_by:
                break
            if result["Status"] not in {*UNDELIVERED, "InProgress"}:
                return result
            self.pause(COMMAND_POLL_SECONDS, f"{node} is not known to be up yet. {advise_fix(id_)}")
        return None

    def call(self, method: Any, **arguments: Any) -> Any:
        """Call AWS, and retry transient errors. The response is None for an instance that is not reachable."""
        waited = 0
        while True:
            try:
                return method(**arguments)
            except ClientError as error:
                code = error.response["Error"]["Code"]
                if code == "InvalidInstanceId":
                    return None
                if code not in {*DENIALS, *TRANSIENT_ERRORS}:
                    raise
                problem = f"a request to AWS has failed: {error}."
                if code in DENIALS and waited > PROPAGATION_SECONDS:
                    advice = "Allow it in the permissions boundary or SCP of the rollout gate's role, and apply again."
                    raise self.stop(f"{problem} {advice}") from error
                self.pause(COMMAND_POLL_SECONDS, f"{problem} Apply again.")
                waited += COMMAND_POLL_SECONDS

    def pause(self, seconds: int, explanation: str) -> None:
        """Sleep, or fail if the function's time is up."""
        if time.monotonic() > self.deadline:
            raise self.stop(explanation)
        time.sleep(seconds)

    def stop(self, explanation: str) -> RuntimeError:
        """The error that stops the rollout."""
        override = self.event.get("how_to_override", "")
        return RuntimeError(f"The update has stopped, because {explanation} {override}".strip())
