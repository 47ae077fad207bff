"""How the two archives of repairs reach a Fargate task.

A task has two limits: that of its definition, which holds the command, and that of a container's variables, which
include the stored programs. Of the supervisor and the two archives, the command has room for one.
"""

from __future__ import annotations

from functools import cached_property
from typing import Final

from cdktf import TerraformLocal
from constructs import Construct

from aether_infra.aws.constructs.task_draft import MAX_CONTAINER_BYTES, TaskDraft
from aether_infra.aws.constructs.task_store import ProgramStore
from aether_infra.cluster.cluster import read_access_lists
from aether_infra.cluster.markers import REPAIRS_VARIABLE, WEB_REPAIRS_VARIABLE
from aether_infra.cluster.repairs import digest_archive, encode_repairs, encode_web_repairs
from aether_infra.config.summary import OMITTED_WEB_REPAIRS
from aether_infra.terraform.omitted_repairs import OmittedRepairs
from aether_infra.terraform.script_choice import ScriptChoice

STORED_BYTES: Final = 768
"""An upper bound for the references and the digests with which a task reads both archives."""
AGENT_TAIL_BYTES: Final = 9500
"""How much of the agent the command can take over. Beside the largest settings, both limits are then reached."""
SHORTEN_SETTINGS: Final = "Shorten the settings"
SHORTEN_VARIABLES: Final = "Shorten the settings, or give the nodes fewer secrets"


class TaskRepairs:
    """Adds the repairs to the tasks of a cluster, or reports that they do not fit.

    Args:
        scope: the cluster's construct.
        store: an open store.
        omitted: learns of the repairs that a task cannot get.
    """

    def __init__(self, scope: Construct, store: ProgramStore, omitted: OmittedRepairs) -> None:
        self._scope = scope
        self._store = store
        self._omitted = omitted

    def add(self, task: TaskDraft, script: str) -> TaskDraft:
        """Return the task with the archives that fit beside its start script."""
        if with_agent := self._add_agent(task, script):
            return self._add_web(with_agent, script)
        self._omitted.omit_all(SHORTEN_SETTINGS)
        return task

    def _add_agent(self, task: TaskDraft, script: str) -> TaskDraft | None:
        """Only known sizes rule the agent out, because a cluster that loses it may no longer run its JARs."""
        agent = encode_repairs()
        free_bytes = MAX_CONTAINER_BYTES - STORED_BYTES - task.measure(script)
        is_tight = task.has_unknown_size or len(agent) > task.likely_variable_room
        tail_bytes = AGENT_TAIL_BYTES if is_tight and free_bytes >= AGENT_TAIL_BYTES else 0
        if free_bytes < 0 or len(agent) - tail_bytes > task.variable_room:
            return None
        if not tail_bytes:
            return self._add_stored(task, REPAIRS_VARIABLE, "repairs", agent, digest_archive(agent))
        task = self._add_stored(
            task, REPAIRS_VARIABLE, "repairs-head", agent[:-tail_bytes], digest_archive(agent)
        )
        return task.with_assignment(REPAIRS_VARIABLE, _append_tail(), token=self._tail_local)

    def _add_web(self, task: TaskDraft, script: str) -> TaskDraft:
        """The command comes first, because the size of the user's secrets is a guess."""
        web = encode_web_repairs()
        inline = task.with_assignment(WEB_REPAIRS_VARIABLE, web)
        if inline.is_sure_to_fit(script):
            return task.with_assignment(WEB_REPAIRS_VARIABLE, web, token=self._web_local)
        if task.has_unknown_size:
            if inline.measure(script) <= MAX_CONTAINER_BYTES:
                return task.with_assignment(WEB_REPAIRS_VARIABLE, web, token=self._choose_web(task, script))
        elif len(web) <= task.likely_variable_room:
            return self._add_stored(task, WEB_REPAIRS_VARIABLE, "web-repairs", web, digest_archive(web))
        self._omitted.omit_web(SHORTEN_VARIABLES)
        return task

    def _choose_web(self, task: TaskDraft, script: str) -> str:
        """Let Terraform leave the archive out if the settings turn out to be too large, unless they need it."""
        if read_access_lists(task.cluster):
            return self._web_local
        return self._choice.choose(
            task.name,
            [self._web_local, ""],
            carrier=lambda web: task.with_assignment(WEB_REPAIRS_VARIABLE, web).to_json(script),
            limit=MAX_CONTAINER_BYTES,
        )

    def _add_stored(self, task: TaskDraft, variable: str, name: str, content: str, digest: str) -> TaskDraft:
        reference = self._store.put(f"{name}-value", content, label=f"{name}-{digest}")
        return task.with_stored(variable, reference, len(content)).with_assignment(f"{variable}_SHA1", digest)

    @cached_property
    def _tail_local(self) -> str:
        return TerraformLocal(self._scope, "repairs-tail", _append_tail()).as_string

    @cached_property
    def _web_local(self) -> str:
        return TerraformLocal(self._scope, "web-repairs", encode_web_repairs()).as_string

    @cached_property
    def _choice(self) -> ScriptChoice:
        return ScriptChoice(
            self._scope, "web-repairs-fit", message=f"{OMITTED_WEB_REPAIRS}. {SHORTEN_SETTINGS}."
        )


def _append_tail() -> str:
    """A word of shell that completes the stored part of the agent."""
    return f"${REPAIRS_VARIABLE}'{encode_repairs()[-AGENT_TAIL_BYTES:]}'"
