"""The state backend of a stack (`[cloud.state]`), and the data source by which other stacks read it."""

import os
from collections.abc import Iterable, Mapping
from typing import Any

from cdktf import (
    Postcondition,
    TerraformBackend,
    TerraformRemoteState,
    TerraformResourceLifecycle,
    TerraformStack,
)
from constructs import Construct

from aether_infra.cluster.markers import HAS_SAFE_DEFAULTS, SAFE_DEFAULTS
from aether_infra.terraform.builtin import DataResource
from aether_infra.terraform.pinning import keep_value


def add_owner_check(stack: TerraformStack, cluster: str, changed_defaults: Iterable[str] = ()) -> None:
    """Make Terraform reject a state that belongs to another cluster, which the plan would destroy.

    Each message in `changed_defaults` also rejects a state that was created before the defaults became safe.
    """
    message = (
        "This state belongs to the cluster ${self.output.cluster}, which would be destroyed. "
        "Configure another location in [cloud.state]. To rename a cluster, destroy it first."
    )
    conditions = [keep_value("cluster", cluster, message)]
    conditions += [
        Postcondition(condition=HAS_SAFE_DEFAULTS, error_message=each) for each in changed_defaults
    ]
    lifecycle = TerraformResourceLifecycle(ignore_changes=["input"], postcondition=conditions)
    DataResource(stack, "state-owner", input={"cluster": cluster, SAFE_DEFAULTS: True}, lifecycle=lifecycle)


class StateBackend(TerraformBackend):
    """The state backend of a stack.

    When another stack references a resource of this one, cdktf adds an output and reads it from this backend, through
    a data source called `name`.
    """

    def __init__(
        self, stack: TerraformStack, backend: str, settings: Mapping[str, Any], *, name: str
    ) -> None:
        super().__init__(stack, "backend", backend)
        self.backend = backend
        self.settings = dict(settings)
        self.name = name

    def to_terraform(self) -> Any:
        """The block in Terraform JSON."""
        cloud = self.backend == "cloud"
        return {
            "terraform": {"cloud": self.settings} if cloud else {"backend": {self.backend: self.settings}}
        }

    def get_remote_state_data_source(self, scope: Construct, name: str, from_stack: str) -> RemoteState:
        """Create the data source that reads this state in another stack."""
        del name, from_stack  # these change when a second cluster is added to the app
        return RemoteState(scope, self.name, self.backend, self.settings)


class RemoteState(TerraformRemoteState):
    """The outputs of another stack."""

    def __init__(self, scope: Construct, id_: str, backend: str, settings: Mapping[str, Any]) -> None:
        named = "name" in settings.get("workspaces", {})
        workspace = None if named else "${terraform.workspace}"
        super().__init__(scope, id_, "remote" if backend == "cloud" else backend, workspace=workspace)
        config = dict(settings)
        if backend == "cloud":  # read through the `remote` backend, which has no projects or tags
            for name in ("hostname", "organization"):  # and ignores these variables
                if value := os.environ.get(f"TF_CLOUD_{name.upper()}"):
                    config.setdefault(name, value)
            workspaces = config.get("workspaces", {})
            config["workspaces"] = {
                name: workspaces[name] for name in ("name", "prefix") if name in workspaces
            }
        self.add_override("config", config)
