"""Simulates State Manager associations, which moto lacks. A run takes time, and fails if the node's image is missing.

Sources are paths under https://docs.aws.amazon.com/systems-manager/latest (as of 2026-12).
"""

import time
from datetime import UTC, datetime
from typing import Any
from uuid import uuid4

from attrs import define, field
from moto.core.exceptions import JsonRESTError
from moto.core.responses import ActionResult
from moto.ssm.models import SimpleSystemManagerBackend, ssm_backends
from moto.ssm.responses import SimpleSystemManagerResponse as Ssm

from fake_aws import instances, tasks
from fake_aws.rules import RejectedError, rule

FIELDS = (
    "Name AssociationName Targets Parameters MaxConcurrency MaxErrors ScheduleExpression ComplianceSeverity"
)


@define
class Association:
    """An association with one instance, and its latest run."""

    ssm: Any
    settings: dict[str, Any]
    id: str = field(factory=lambda: str(uuid4()))
    started_at: float = field(factory=time.time)
    command_id: str = ""

    @property
    def instance_id(self) -> str:
        return str(self.settings["Targets"][0]["Values"][0])

    @property
    def status(self) -> str:
        """Source: /userguide/state-manager-about.html (association statuses)."""
        if time.time() < self.started_at + tasks.START_SECONDS:
            return "Pending"
        return instances.update_status(self.instance_id)

    def run(self) -> None:
        self.started_at = time.time()
        self.command_id = str(uuid4())
        instances.run_update(self.ssm, self.settings["Name"], self.instance_id, self.command_id)

    def describe(self) -> ActionResult:
        versions = {"AssociationVersion": "1", "DocumentVersion": "$DEFAULT"}
        found = {"AssociationId": self.id, "Overview": {"Status": self.status}, **versions, **self.settings}
        return ActionResult({"AssociationDescription": found})

    def describe_run(self) -> dict[str, Any]:
        date = datetime.fromtimestamp(self.started_at, UTC)
        return {"AssociationId": self.id, "Status": self.status, "ExecutionDate": date}


ASSOCIATIONS: dict[str, Association] = {}
"""The associations of all accounts and regions, by id."""


def of_document(name: str, account: str, region: str) -> list[Association]:
    ssm = ssm_backends[account][region]
    return [each for each in [*ASSOCIATIONS.values()] if each.ssm is ssm and each.settings["Name"] == name]


@rule("CreateAssociation")
def check_association(given: dict[str, Any], account: str, region: str) -> None:
    """Source: /APIReference/API_CreateAssociation.html (InvalidDocument)."""
    if given["Name"] not in ssm_backends[account][region]._documents:  # noqa: SLF001
        raise RejectedError("InvalidDocument", f"Document {given['Name']} does not exist")


@rule("DeleteDocument")
def check_unused_document(given: dict[str, Any], account: str, region: str) -> None:
    """Source: /APIReference/API_DeleteDocument.html (AssociatedInstances)."""
    if of_document(given["Name"], account, region):
        raise RejectedError(
            "AssociatedInstances", "You must disassociate a document before you can delete it"
        )


def given(self: Any) -> dict[str, Any]:
    return {name: self._get_param(name) for name in FIELDS.split() if self._get_param(name) is not None}


def find(self: Any, id_: str | None = None) -> Association:
    found = ASSOCIATIONS.get(id_ or self._get_param("AssociationId"))
    if not found or found.ssm is not self.ssm_backend:
        raise JsonRESTError("AssociationDoesNotExist", "The association does not exist.")
    return found


def create(self: Any) -> ActionResult:
    association = Association(self.ssm_backend, given(self))
    for tag in self._get_param("Tags") or []:
        self.ssm_backend.add_tags_to_resource("Association", association.id, {tag["Key"]: tag["Value"]})
    association.run()
    ASSOCIATIONS[association.id] = association
    return association.describe()


def update(self: Any) -> ActionResult:
    """An update runs the association again: /APIReference/API_UpdateAssociation.html."""
    association = find(self)
    association.settings |= given(self)
    association.run()
    return association.describe()


def start(self: Any) -> ActionResult:
    for id_ in self._get_param("AssociationIds"):
        find(self, id_).run()
    return ActionResult({})


def delete(self: Any) -> ActionResult:
    del ASSOCIATIONS[find(self).id]
    return ActionResult({})


def list_runs(self: Any) -> ActionResult:
    found = [each for each in [*ASSOCIATIONS.values()] if each.instance_id == self._get_param("InstanceId")]
    return ActionResult({"InstanceAssociationStatusInfos": [each.describe_run() for each in found]})


def list_executions(self: Any) -> ActionResult:
    """Source: /APIReference/API_DescribeAssociationExecutions.html."""
    association = find(self)
    last = {"ExecutionId": association.command_id, "CreatedTime": association.describe_run()["ExecutionDate"]}
    return ActionResult({"AssociationExecutions": [last]})


def list_execution_targets(self: Any) -> ActionResult:
    """Source: /APIReference/API_DescribeAssociationExecutionTargets.html."""
    source = {"OutputSourceId": find(self).command_id, "OutputSourceType": "RunCommand"}
    return ActionResult({"AssociationExecutionTargets": [{"OutputSource": source}]})


def install() -> None:
    """Add the operations to moto."""
    check = SimpleSystemManagerBackend._validate_resource_type_and_id  # noqa: SLF001

    def validate(self: Any, resource_type: str, resource_id: str) -> str:
        return resource_id if resource_type == "Association" else check(self, resource_type, resource_id)

    SimpleSystemManagerBackend._validate_resource_type_and_id = validate  # noqa: SLF001
    Ssm.create_association, Ssm.update_association, Ssm.delete_association = create, update, delete
    Ssm.describe_association = lambda self: find(self).describe()
    Ssm.describe_instance_associations_status, Ssm.start_associations_once = list_runs, start
    Ssm.describe_association_executions = list_executions
    Ssm.describe_association_execution_targets = list_execution_targets
