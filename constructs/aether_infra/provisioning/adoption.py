"""Finds the Kubernetes objects that a deployment has created, but that its state lacks.

The provider records an object only once it is ready, so an interrupted deployment can leave some. They are the
cluster's own if they have its labels and the names that the plan would create, in a place that has been verified.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Final

from attrs import evolve, field, frozen

from aether_infra.config.section import CloudSection
from aether_infra.kubernetes.remote.api_server import KubernetesApi, Metadata
from aether_infra.kubernetes.remote.namespace_identity import KubernetesIdentity
from aether_infra.kubernetes.shared_names import HEADLESS_SERVICE, node_labels, object_labels
from aether_infra.messages.progress import report
from aether_infra.operations.connection import open_access
from aether_infra.provisioning import refusals
from aether_infra.provisioning.apply_progress import CORE_NODES, describe_resource
from aether_infra.provisioning.deployed import read_cluster
from aether_infra.provisioning.target import VerifiedStack
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.cli_output import parse
from aether_infra.remote.deployment import read_uid
from aether_infra.remote.executables import AccessError
from aether_infra.review.plan import Change, Plan, ResourceChange, find_attribute

OWNER_LABELS: Final = ("app.kubernetes.io/instance", "app.kubernetes.io/managed-by")
NAMESPACE: Final = "kubernetes_namespace_v1"
SECRET: Final = "kubernetes_secret_v1"  # noqa: S105 - a resource type


@frozen
class _Status:
    ready_replicas: int = 0
    phase: str = ""


@frozen
class _Object:
    kind: str
    metadata: Metadata
    status: _Status = _Status()


@frozen
class _Leftover:
    """An object that exists, although the plan creates it."""

    change: ResourceChange
    live: _Object

    @property
    def import_block(self) -> dict[str, str]:
        metadata = self.live.metadata
        return {"to": self.change.address, "id": "/".join(filter(None, [metadata.namespace, metadata.name]))}

    @property
    def is_stuck(self) -> bool:
        """Whether it is a StatefulSet without a ready pod. Its rolling update would wait for the first one forever."""
        return self.change.type == CORE_NODES and not self.live.status.ready_replicas


@frozen
class _Survey:
    """What exists of the objects that a plan creates."""

    own: Sequence[_Leftover] = ()
    foreign: Sequence[_Leftover] = ()
    has_run: bool = False
    """Whether a core node has started, and so may have written data."""
    kubectl: Sequence[str] = field(factory=list)
    """The start of a kubectl command for the operator."""


def adopt_leftovers(stack: VerifiedStack, plan: Plan, options: Sequence[str]) -> Plan:
    """If objects that a plan creates exist already, plan again so that the apply takes them over."""
    section = stack.place.preflight.section
    survey = _survey(section, stack.deployed.namespace, plan)
    replaced = _find_outdated_decisions(plan, survey)
    if not (survey.own or replaced):
        return plan
    _check_adoptable(stack, plan, survey)
    stuck = [each for each in survey.own if each.is_stuck]
    for each in survey.own:
        action = "recreating" if each in stuck else "adopting"
        report(f"{stack.name}: {action} {describe_resource(each.change)}, left by an earlier deployment")
    replaced += [each.change.address for each in stuck]
    with stack.extended({"import": [each.import_block for each in survey.own]} if survey.own else {}):
        plan = stack.plan(*options, *(f"-replace={address}" for address in replaced))
    _verify_imports(stack, plan, survey)
    if survey.has_run and not section.config.cloud.protect:  # Only protection retains the claims.
        return plan
    return _count_as_new(plan, {each.change.address for each in stuck})


def delete_leftovers(access: ClusterAccess) -> None:
    """Delete the Services and Deployments that the state lacks. The caller has verified that it owns the cluster."""
    if not isinstance(access.identity, KubernetesIdentity):
        return
    api = access.identity.api
    labels = object_labels(api.cluster.name)
    selector = ",".join(f"{name}={labels[name]}" for name in OWNER_LABELS)
    recorded = {each.uid for _, each in api.recorded_objects()}
    for each in api.find(list[_Object], "services,deployments", selector):
        if each.metadata.uid not in recorded:
            api.kubectl.run(f"delete {each.kind.lower()} --ignore-not-found", each.metadata.name)


def _survey(section: CloudSection, namespace: str, plan: Plan) -> _Survey:
    """Look for the objects that a plan creates. If kubectl cannot, the apply reports those that exist."""
    new = (each for each in plan.resource_changes if each.is_new)
    created = {name: each for each in new if (name := _identify(each, namespace))}
    if plan.errored or not created:
        return _Survey()
    with suppress(AccessError), _open_api(section) as api:
        found = [
            _Leftover(created[f"{each.kind.lower()}/{each.metadata.name}"], each)
            for each in _get(api, created)
        ]
        own = [each for each in found if _has_labels(each.live, api.cluster.name)]
        has_run = any(each.is_stuck for each in own) and _has_run(api)
        options = [f"--namespace={api.cluster.namespace}"] if api.managed else api.kubectl.options
        return _Survey(own, [each for each in found if each not in own], has_run, ["kubectl", *options])
    return _Survey()


@contextmanager
def _open_api(section: CloudSection) -> Iterator[KubernetesApi]:
    with open_access(read_cluster(section), verify=False) as access:
        if not isinstance(access.identity, KubernetesIdentity):
            raise AccessError("the nodes do not run in Kubernetes")
        access.identity.verify_account()
        yield access.identity.api


def _identify(change: ResourceChange, namespace: str) -> str:
    """Name a planned object as kubectl does, such as `statefulset/aether-node`; empty if it is not the cluster's."""
    metadata = (
        find_attribute(change.change.after, ["metadata", "0"])
        if change.type.startswith("kubernetes_")
        else None
    )
    if not (metadata and metadata.get("name")) or metadata.get("namespace") not in {None, "", namespace}:
        return ""
    kind = re.sub(r"^kubernetes_|_v\d+$|_", "", change.type)
    return f"{kind}/{metadata['name']}"


def _get(api: KubernetesApi, names: Iterable[str]) -> list[_Object]:
    found = api.kubectl.query("get --ignore-not-found", *names)
    items = found.get("items", [found]) if found else []  # One name gives the object instead of a list.
    return parse(list[_Object], items, "kubectl get")


def _has_labels(live: _Object, cluster: str) -> bool:
    labels = object_labels(cluster)
    return all(live.metadata.labels.get(name) == labels[name] for name in OWNER_LABELS)


def _has_run(api: KubernetesApi) -> bool:
    selector = ",".join(f"{name}={value}" for name, value in node_labels(api.cluster.name, "core").items())
    return any(pod.status.phase != "Pending" for pod in api.find(list[_Object], "pods", selector))


def _find_outdated_decisions(plan: Plan, survey: _Survey) -> list[str]:
    """Return the record that the namespace must be created, if an administrator has created it since."""
    if not any(each.change.type == NAMESPACE for each in survey.foreign):
        return []
    records = (each for each in plan.resource_changes if each.type == "terraform_data")
    return [each.address for each in records if find_attribute(each.change.before, ["input", "create"])]


def _check_adoptable(stack: VerifiedStack, plan: Plan, survey: _Survey) -> None:
    """Core nodes are this state's only if it has their Service. Otherwise, they are those of a lost state."""
    existing = (each.change.before for each in plan.resource_changes if each.type == "kubernetes_service_v1")
    names = {find_attribute(each, ["metadata", "0", "name"]) for each in existing}
    if HEADLESS_SERVICE not in names and any(each.change.type == CORE_NODES for each in survey.own):
        raise stack.refuse_without_state("the core nodes' StatefulSet", destroying=False)
    if secrets := [each.live.metadata.name for each in survey.own if each.change.type == SECRET]:
        raise refusals.stale_secrets(stack.place.preflight.section, secrets, survey.kubectl)


def _verify_imports(stack: VerifiedStack, plan: Plan, survey: _Survey) -> None:
    """Verify that the provider imports the very objects whose labels kubectl has read."""
    imported = {each.address: read_uid(each.change.before or {}) for each in plan.resource_changes}
    if not plan.errored and any(
        imported.get(each.change.address) != each.live.metadata.uid for each in survey.own
    ):
        raise stack.place.refuse_change("a place with other objects of the same names")


def _count_as_new(plan: Plan, addresses: set[str]) -> Plan:
    """Review these replacements as the creations that they complete, since they lose nothing."""

    def convert(each: ResourceChange) -> ResourceChange:
        change: Change = evolve(each.change, actions=("create",), before=None, before_sensitive=None)
        return evolve(each, change=change) if each.address in addresses else each

    return evolve(plan, resource_changes=[convert(each) for each in plan.resource_changes])
