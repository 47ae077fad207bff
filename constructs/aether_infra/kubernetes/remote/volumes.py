"""Finds and deletes the core nodes' volumes, which a StatefulSet leaves behind."""

import re
from collections.abc import Mapping
from typing import Final

from attrs import field, frozen

from aether_infra.cluster.tags import CLUSTER
from aether_infra.kubernetes.remote.api_server import KubernetesApi, KubernetesObject, Metadata
from aether_infra.kubernetes.shared_names import HEADLESS_SERVICE, MANAGER, STATEFUL_SET
from aether_infra.remote.cli_output import read
from aether_infra.remote.deployment import WrongClusterError
from aether_infra.remote.executables import ExecutableError
from aether_infra.remote.polling import wait_until
from aether_infra.remote.teardown import DELETE_SECONDS, Volumes

DELETE_POLICY: Final = '{"spec": {"persistentVolumeReclaimPolicy": "Delete"}}'
DESTROYED: Final = "aether-infra/destroyed-in"
"""Label of the volumes that `destroy` is going to delete. Its value is the namespace of their claims."""
PROVISIONED_BY: Final = "pv.kubernetes.io/provisioned-by"
"""Source: https://kubernetes.io/docs/reference/labels-annotations-taints/#pv-kubernetesiodynamically-provisioned"""
CLAIM_NAME: Final = re.compile(rf"data-{STATEFUL_SET}-\d+|{MANAGER}")


@frozen
class _ClaimSpec:
    volume_name: str = ""


@frozen
class _Claim:
    spec: _ClaimSpec


@frozen
class _VolumeMetadata:
    name: str
    annotations: dict[str, str] = field(factory=dict)
    deletion_timestamp: str = ""


@frozen
class _Requirement:
    key: str
    operator: str
    values: list[str] = field(factory=list)

    def allows(self, labels: Mapping[str, str]) -> bool:
        """Drivers use only `In`. Any other operator counts as met, so that the volume never seems lost."""
        return self.operator != "In" or labels.get(self.key) in self.values


@frozen
class _Term:
    match_expressions: list[_Requirement] = field(factory=list)


@frozen
class _Selector:
    node_selector_terms: list[_Term] = field(factory=lambda: [_Term()])


@frozen
class VolumeAffinity:
    """The hosts that can mount a volume; by default, all."""

    required: _Selector = field(factory=_Selector)

    def allows(self, labels: Mapping[str, str]) -> bool:
        """Whether a host with these labels is one of them."""
        terms = self.required.node_selector_terms
        return any(all(each.allows(labels) for each in term.match_expressions) for term in terms)


@frozen
class _VolumeStatus:
    phase: str = ""


@frozen
class _VolumeSpec:
    node_affinity: VolumeAffinity = field(factory=VolumeAffinity)
    claim_ref: Metadata = field(factory=Metadata)
    persistent_volume_reclaim_policy: str = "Retain"


@frozen
class _Volume:
    metadata: _VolumeMetadata
    spec: _VolumeSpec = _VolumeSpec()
    status: _VolumeStatus = _VolumeStatus()

    @property
    def is_provisioned(self) -> bool:
        """Whether a driver has created it for a claim. Any other volume is an administrator's own."""
        return PROVISIONED_BY in self.metadata.annotations

    @property
    def is_retained(self) -> bool:
        is_reclaimed = self.is_provisioned and self.spec.persistent_volume_reclaim_policy == "Delete"
        return not (is_reclaimed or self.metadata.deletion_timestamp)


@frozen
class PersistentVolumes(Volumes):
    """The claims and the volumes of a cluster."""

    api: KubernetesApi

    def delete(self) -> None:
        """Delete the core nodes, the claims and the volumes that were provisioned for them. This can be repeated.

        The volumes are labeled first, so that a later call finds them without their claims. Their reclaim policy only
        changes once the claims are gone, so an interruption never leaves a running cluster less protected.

        Raises:
            WrongClusterError: the namespace has a cluster that is not the state's.
        """
        self._verify_owner()
        cluster = self.api.cluster
        owned = f"{CLUSTER}={cluster.name}"
        mark = f"{DESTROYED}={cluster.namespace}"
        if getattr(cluster.section, "namespace_only", False):  # Volumes are cluster-scoped.
            self._delete_claims(owned)
            return
        static = {each.metadata.name for each in self._list_all() if not each.is_provisioned}
        for claim in self.api.find(list[_Claim], "persistentvolumeclaims", owned):
            if (volume := claim.spec.volume_name) and volume not in static:
                self._ignore_missing(f"label --overwrite persistentvolume/{volume} {owned} {mark}")
        self._delete_claims(owned)
        self._delete_released_volumes(f"{owned},{mark}")

    def list_retained(self) -> list[str]:
        """Find the volumes by their claims, to which they still refer after those are deleted."""
        return [
            each.metadata.name
            for each in self._list_all()
            if each.is_retained
            and each.spec.claim_ref.namespace == self.api.cluster.namespace
            and CLAIM_NAME.fullmatch(each.spec.claim_ref.name)
        ]

    def find_affinity(self, claim: str) -> VolumeAffinity | None:
        """Where the volume of a claim can be mounted. None if the claim has no volume."""
        for each in self._list_all():
            owner = each.spec.claim_ref
            if each.status.phase == "Bound" and (owner.namespace, owner.name) == (
                self.api.cluster.namespace,
                claim,
            ):
                return each.spec.node_affinity
        return None

    def _list_all(self) -> list[_Volume]:
        return read(self.api.kubectl, list[_Volume], "get persistentvolumes", at="items")

    def _verify_owner(self) -> None:
        command = f"get statefulset/{STATEFUL_SET} service/{HEADLESS_SERVICE} --ignore-not-found"
        uids = {
            each.metadata.uid for each in read(self.api.kubectl, list[KubernetesObject], command, at="items")
        }
        if uids and uids.isdisjoint(each.uid for _, each in self.api.recorded_objects()):
            raise WrongClusterError(
                f"the cluster in {self.api.locate()} is not the one in the Terraform state. Nothing was deleted"
            )

    def _delete_claims(self, selector: str) -> None:
        self.api.kubectl.run(f"delete statefulset {STATEFUL_SET} --ignore-not-found")
        command = f"delete persistentvolumeclaims --selector={selector} --timeout={DELETE_SECONDS}s"
        self.api.kubectl.run(command, timeout=None)

    def _delete_released_volumes(self, selector: str) -> None:
        def list_volumes() -> list[str]:
            volumes = self.api.find(list[_Volume], "persistentvolumes", selector)
            return [each.metadata.name for each in volumes if each.is_provisioned]

        def problem() -> str:
            left = ", ".join(list_volumes())
            return left and f"the CSI driver has not deleted {left}"

        for volume in list_volumes():
            self._ignore_missing(f"patch persistentvolume/{volume} --patch", DELETE_POLICY)
        wait_until(problem, DELETE_SECONDS)

    def _ignore_missing(self, command: str, *arguments: str) -> None:
        try:
            self.api.kubectl.run(command, *arguments)
        except ExecutableError as error:
            if "(NotFound)" not in error.output:
                raise
