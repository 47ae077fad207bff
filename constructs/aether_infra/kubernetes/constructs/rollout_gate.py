"""Keeps the StatefulSet from stopping a core node that the quorum needs, and fails an update that is unfinished.

The controller ignores the disruption budget. Up to Kubernetes 1.36 it starts with the last pod, whatever the state of
the others. From 1.37 it starts with all unready pods at once. So the strategy is `RollingUpdate` only while the rule
of `cluster/quorum.py` lets all of these stop. Otherwise it is `OnDelete`, which restarts nothing. That decision does
not depend on what has changed, so it also covers retries, overrides and drift.

The nodes guard the later steps of an update themselves: see `gate-pod.sh`.

Source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/pkg/controller/statefulset/stateful_set_control.go
"""

from collections.abc import Sequence
from typing import Final

from cdktf import Postcondition, TerraformLocal, TerraformResourceLifecycle
from constructs import Construct

from aether_infra.cluster.quorum import DOWN, UNKNOWN, UP
from aether_infra.kubernetes.constructs.resource import KubernetesDataSource
from aether_infra.kubernetes.constructs.stateful_set import StatefulSet
from aether_infra.kubernetes.shared_names import HEADLESS_SERVICE, REVISION_ANNOTATION, SERVICE, STATEFUL_SET
from aether_infra.terraform.builtin import DataResource, resource_address
from aether_infra.terraform.override import OUTAGE_OVERRIDE, allows_destructive

FIRST_READ: Final = "needs-get-permission-unless-rollout_gate-is-false"
"""Terraform shows this id if a role may not read pods or endpoints. We cannot add to the provider's message."""


def may_stop(node: str, states: str) -> str:
    """The rule of `cluster/quorum.py`, as a Terraform expression of a node's name and a map of states."""
    down = f'length([for state in {states} : state if state == "{DOWN}"])'
    others_are_up = f'alltrue([for other, state in {states} : other == {node} || state == "{UP}"])'
    return f'({states}[{node}] == "{DOWN}" || 2 * {down} >= length({states}) || {others_are_up})'


def _is_blocked(pods: str, revision: str) -> str:
    """Whether the cluster is down, and the controller would wait for its last pod, and replace no outdated one."""
    are_current = f"[for pod in {pods} : pod.revision == {revision} if pod.exists]"
    is_last_current = f"try(reverse({are_current})[0], false)"
    return f"(!anytrue({pods}[*].is_ready) && {is_last_current} && !alltrue({are_current}))"


class RolloutGate(Construct):
    """Decides whether the core nodes' StatefulSet may roll out its template.

    Attributes:
        result: the resource that fails if the update is unfinished. What follows the core nodes must depend on it.
    """

    def __init__(
        self, scope: Construct, id_: str, *, stateful_set: StatefulSet, size: int, namespace: str
    ) -> None:
        super().__init__(scope, id_)
        self._size = size
        self._namespace = namespace
        self._stateful_set = resource_address(stateful_set)
        planned = self._observe(FIRST_READ)
        # A saved plan can be old, so an update reads the pods again.
        is_update = f"anytrue([for pod in {planned} : pod.exists && pod.revision != {stateful_set.revision}])"
        before = self._observe("before", again_if=self._local("is-update", is_update))
        states = self._classify(before)
        is_rolling = self._decide(states, is_blocked=_is_blocked(before, stateful_set.revision))
        stateful_set.pause_unless(is_rolling)
        after = self._observe("after", depends_on=[self._stateful_set])
        # The endpoints can lag behind a rollout that Terraform has just waited for, so both readings must agree.
        is_unfinished = f"{self._is_unfinished(before)} && {self._is_unfinished(after)}"
        self.result = self._add_result(
            self._local("fails", f"{stateful_set.must_finish} && {is_unfinished}"),
            self._explain(before, states),
        )

    def _local(self, id_: str, expression: str) -> str:
        return f"local.{TerraformLocal(self, id_, f'${{{expression}}}').friendly_unique_id}"

    def _observe(self, id_: str, *, again_if: str = "", depends_on: Sequence[str] = ()) -> str:
        """Read the pods, and return a list that describes them in the order of their ordinals."""
        # This string is empty, but if it is unknown in the plan, Terraform reads the data source during the apply.
        delay = f'${{{again_if} ? substr(timestamp(), 0, 0) : ""}}' if again_if else ""

        def read(role: str, type_: str, name: str, count: int | None = None) -> str:
            source = KubernetesDataSource(
                self, f"{id_}-{role}", type_, name=name + delay, namespace=self._namespace, count=count
            )
            source.depends_on = list(depends_on) or None
            return f"data.kubernetes_{type_}.{source.friendly_unique_id}"

        pods = read("pods", "pod_v1", f"{STATEFUL_SET}-${{count.index}}", self._size)
        # The provider's pod has no readiness, and its generic data source needs cluster-wide permissions.
        serving = read("serving", "endpoints_v1", SERVICE)
        named = read("named", "endpoints_v1", HEADLESS_SERVICE)
        name = "pod.metadata[0].name"
        address = f"[for each in flatten({named}.subset[*].address) : each.ip if each.hostname == {name}][0]"
        fields = (
            f"name = {name}",
            "exists = can(pod.spec[0])",
            'is_pending = pod.status == "Pending"',
            f"is_ready = try(contains(flatten({serving}.subset[*].address[*].ip), {address}), false)",
            f"is_unready = try(contains(flatten({serving}.subset[*].not_ready_address[*].ip), {address}), false)",
            f'revision = try(pod.metadata[0].annotations["{REVISION_ANNOTATION}"], "")',
            'hash = try(pod.metadata[0].labels["controller-revision-hash"], "")',
        )
        return self._local(id_, f"[for pod in {pods} : {{{', '.join(fields)}}}]")

    def _classify(self, pods: str) -> str:
        """Return the state of each node of the running cluster, by name. A new cluster has none."""
        # An updated pod stays unready, although it votes, while it protects an outdated one. That one is then ready.
        # It cannot read the revision of a cut-off pod, so it also protects that one if a further pod is unready.
        three_are_unready = f"length([for each in {pods} : each if !each.is_ready && each.exists]) > 2"
        is_protected = f"each.hash != pod.hash || (each.is_unready && {three_are_unready})"
        may_protect = f"anytrue([for each in slice({pods}, 0, index) : {is_protected} if each.exists])"
        none_is_ready = f"alltrue([for each in {pods} : each.is_unready || each.is_pending if each.exists])"
        is_down = f"pod.is_pending || (pod.is_unready && ({none_is_ready} || !{may_protect}))"
        state = f'pod.is_ready ? "{UP}" : {is_down} ? "{DOWN}" : "{UNKNOWN}"'
        # A cluster has three nodes, and grows by two. A missing pair at the end is being added.
        rest = f"slice({pods}, index < 3 ? 0 : index - (index + 1) % 2, {self._size})"
        return self._local(
            "states", f"{{for index, pod in {pods} : pod.name => ({state}) if anytrue({rest}[*].exists)}}"
        )

    def _decide(self, states: str, *, is_blocked: str) -> str:
        """Return whether the update can start, and every pod that a controller could stop first may stop."""
        is_first = f'{states}[name] != "{UP}" || index == length({states}) - 1'
        is_safe = f"alltrue([for index, name in keys({states}) : {may_stop('name', states)} if {is_first}])"
        return self._local("is-rolling", f"{allows_destructive(self)} || ({is_safe} && !{is_blocked})")

    @property
    def _applied_revision(self) -> str:
        """The revision that new pods get. It differs from the configured one if the user ignores changes."""
        annotations = f"{self._stateful_set}.spec[0].template[0].metadata[0].annotations"
        return f'nonsensitive(try({annotations}["{REVISION_ANNOTATION}"], ""))'

    def _is_unfinished(self, pods: str) -> str:
        """Return whether a pod is outdated or has never started, or none is ready."""
        is_mixed = f"length(distinct(compact({pods}[*].hash))) > 1"
        is_stalled = f"(pod.is_pending || !anytrue({pods}[*].is_ready)) && !{allows_destructive(self)}"
        is_behind = f"pod.revision != {self._applied_revision} || {is_mixed} || ({is_stalled})"
        return f"anytrue([for pod in {pods} : {is_behind} if pod.exists])"

    def _explain(self, pods: str, states: str) -> str:
        """Return the message for an unfinished update. It names a pod to delete only if that pod may stop."""
        unready = self._local("unready", f'[for name, state in {states} : name if state != "{UP}"]')
        outdated = f"[for pod in {pods} : pod.name if pod.exists && pod.revision != {self._applied_revision}]"
        stoppable = self._local(
            "stoppable",
            f'join(" ", [for name in {unready} : name if contains({outdated}, name) && {may_stop("name", states)}])',
        )
        kubectl = f"kubectl --namespace {self._namespace}"
        return (
            "The update of the core nodes is unfinished"
            f'%{{if length({unready}) > 0}}, because ${{join(" and ", {unready})}} '
            f'${{length({unready}) > 1 ? "are" : "is"}} not ready%{{endif}}. '
            "If the update is the cause, revert it first, because a pod that is replaced also gets it. Otherwise, "
            f'%{{if {stoppable} != ""}}run `{kubectl} delete pod ${{{stoppable}}}` to update what is down first. '
            f"%{{else}}look for the cause with `{kubectl} describe pods`, and delete each pod that fails to start. "
            "Keep those that run, because they may vote. %{endif}"
            f"Wait until all pods are ready, and apply again. {OUTAGE_OVERRIDE}"
        )

    def _add_result(self, fails: str, message: str) -> DataResource:
        is_finished = Postcondition(condition='${self.output.attempt == ""}', error_message=message)
        return DataResource(
            self,
            "result",
            # An unknown value defers the failure to the apply, so that the rest of the change can repair the node.
            input={"attempt": f'${{{fails} ? uuid() : ""}}'},
            lifecycle=TerraformResourceLifecycle(postcondition=[is_finished]),
        )
