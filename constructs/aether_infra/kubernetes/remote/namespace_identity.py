"""Verifies that a namespace contains the cluster in the Terraform state."""

from typing import Final

from attrs import frozen

from aether_infra.kubernetes.remote.api_server import INSTANCE, KubernetesApi, KubernetesObject
from aether_infra.kubernetes.shared_names import HEADLESS_SERVICE
from aether_infra.messages.progress import report
from aether_infra.remote.cluster_identity import Identity
from aether_infra.remote.deployment import NotDeployedError, WrongClusterError
from aether_infra.remote.executables import ExecutableError

AFTER_DELETION: Final = (
    "the applications and the generated API keys are gone. A rebuilt cluster has new keys, and needs "
    '`aether-infra app restore`: see "The cluster is gone" in `aether-infra docs recover`'
)


@frozen
class KubernetesIdentity(Identity):
    """Objects have the same names in every cluster, and a context's name proves nothing, so this compares UIDs."""

    api: KubernetesApi

    def verify_account(self) -> str:
        """Verify the cloud's account, or else pin the context."""
        return self.api.locate()

    def verify(self, *, read_only: bool = False) -> str:
        """Compare the headless Service's owner with the cluster name, and the UIDs with the state."""
        cluster = self.api.cluster
        place = self.api.locate()
        service = self.api.get(KubernetesObject, "service", HEADLESS_SERVICE)
        if service and (owner := service.metadata.labels.get(INSTANCE)) != cluster.name:
            raise WrongClusterError(
                f"{place} belongs to the cluster {owner}, not to {cluster.name}. Use another namespace"
            )
        recorded = [each for kind, each in self.api.recorded_objects() if kind == "service"]
        if service and service.metadata.uid in {each.uid for each in recorded}:
            return place
        # A managed cluster's kubeconfig comes from the state, so it is identified even without the workload's state.
        is_identified = self.api.managed is not None and not recorded
        if not is_identified:
            self._match_objects(place)
        if recorded and recorded[0].namespace != cluster.namespace:
            raise WrongClusterError(
                f"the cluster {cluster.name} is in namespace {recorded[0].namespace} according to its Terraform "
                f"state, not in {place}"
            )
        if not service:
            raise NotDeployedError(
                f"the cluster {cluster.name} is not deployed in {place}. If it was deleted, {AFTER_DELETION}"
            )
        if not is_identified:
            self._report_unidentified(place, read_only=read_only)
        return place

    def _report_unidentified(self, place: str, *, read_only: bool) -> None:
        name = self.api.cluster.name
        problem = f"the cluster {name} in {place} is not in the Terraform state, so it may be another one of that name"
        if not read_only:
            raise WrongClusterError(f"{problem}. Restore the state, or correct [cloud.state]")
        report(f"warning: {problem}")

    def _match_objects(self, place: str) -> None:
        """Require one of the state's objects to exist. A UID is unique, so one proves that this is their API server."""
        recorded = self.api.recorded_objects()
        qualifier = ""
        # Services come first, because every role that can open a tunnel may read them.
        for kind, metadata in sorted(recorded, key=lambda each: each[0] != "service"):
            try:
                found = self.api.get(KubernetesObject, kind, metadata.name, metadata.namespace)
            except ExecutableError as error:
                if not error.is_denied:
                    raise
                qualifier = " that you may read"
            else:
                if found and found.metadata.uid == metadata.uid:
                    return
        if recorded:
            cluster = self.api.cluster
            forget = cluster.remedy(
                "Only if the cluster was deleted, keep its state as a file", "destroy --forget"
            )
            raise WrongClusterError(
                f"{place} is not the one in the Terraform state of {cluster.name}: it has none of the state's "
                f"objects{qualifier}. Check the kubeconfig and context. If the namespace or the Kubernetes cluster "
                f"was deleted, {AFTER_DELETION}",
                remedies=[forget] if cluster.section and not self.api.managed else [],
            )
