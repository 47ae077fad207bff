"""The namespace of an Aether cluster, either existing or new."""

from collections.abc import Mapping
from typing import Final

from cdktf import Postcondition, TerraformResourceLifecycle, Token
from constructs import Construct

from aether_infra.cluster.markers import PLAN_TIME, STORED_PLAN_TIME
from aether_infra.kubernetes.constructs.resource import KubernetesDataSource, KubernetesResource
from aether_infra.kubernetes.shared_names import SETTINGS
from aether_infra.terraform.argument_checks import to_operand
from aether_infra.terraform.builtin import DataResource
from aether_infra.terraform.strings import detect_unknown

MANAGED_BY: Final = "app.kubernetes.io/managed-by"
INSTANCE: Final = "app.kubernetes.io/instance"
CREATED: Final = "aether-infra/namespace"
"""Annotation that marks a namespace as created by `Namespace`."""
POD_SECURITY: Final = {
    f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ("audit", "enforce", "warn")
}


class Namespace(KubernetesResource):
    """A namespace that Terraform creates, unless it exists before the first deployment.

    An existing namespace is never modified, and survives `destroy` along with other people's objects in it. Only a new
    one gets the labels and annotations.
    """

    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        labels: Mapping[str, str],
        annotations: Mapping[str, str],
    ) -> None:
        found = KubernetesDataSource(scope, f"{id_}-found", "namespace_v1", name=name).fqn
        # A namespace with our label but without the annotation is from an earlier version, and already in the state.
        in_state = (
            f'try({found}.metadata[0].labels["{MANAGED_BY}"] == "{labels[MANAGED_BY]}"'
            f' && !contains(keys({found}.metadata[0].annotations), "{CREATED}"), false)'
        )
        is_needed = f"!try(length({found}.spec) > 0, false) || {in_state}"
        creation = DataResource(
            scope,
            f"{id_}-creation",
            triggers_replace={"name": name},
            input={"create": f"${{{is_needed}}}", "pinned": True},
            lifecycle=TerraformResourceLifecycle(ignore_changes=["input"]),  # The first deployment decides.
        )
        # `terraform import` needs a known count, but treats every resource that is not deployed yet as unknown.
        decision = f"{creation.fqn}.input.create"
        creates = f"{detect_unknown(decision)} ? ({is_needed}) : {decision}"
        super().__init__(
            scope,
            id_,
            "namespace_v1",
            name=name,
            labels={**labels, **POD_SECURITY},
            annotations={CREATED: "created", **annotations},
            count=Token.as_number(f"${{({creates}) ? 1 : 0}}"),
            timeouts={"delete": "20m"},  # Kubernetes deletes load balancers and volumes first
        )
        self._scope = scope
        self._found = found
        self._creation = creation
        self._given_name = name
        self._owner = labels[INSTANCE]
        self._name = to_operand(scope, f"{id_}-name", name)

    @property
    def name(self) -> str:
        """Name of the namespace. Referencing it adds a dependency on the namespace."""
        return f"${{length({self.fqn}) > 0 ? {self.fqn}[0].metadata[0].name : {self._name}}}"

    @property
    def planned_name(self) -> str:
        """Name of the namespace, for a data source that must be read during the plan. It adds no dependency."""
        return f"${{{self._name}}}" if Token.is_unresolved(self._given_name) else self._given_name

    def pin_cluster(self, *, from_environment: bool, selected_in: str = "[cloud.kubernetes]") -> None:
        """Fail the plan if the kubeconfig points to a different Kubernetes cluster than at the first deployment.

        The namespace's UID identifies the cluster, because reading it needs no cluster-wide permission. The first plan
        also fails if another Aether cluster already runs in the namespace.

        Args:
            from_environment: whether `$KUBECONFIG` selects the cluster. If so, a state without a pin is rejected,
                because it was deployed by an earlier version that ignored the variable.
            selected_in: where the user selects the cluster, for the error message.
        """
        if self._scope.node.try_find_child("kubernetes-cluster"):
            return
        found = f'try({self._found}.metadata[0].uid, "")'
        unpinned = f"${{!can({self._creation.fqn}.input.pinned)}}"
        settings = KubernetesDataSource(
            self._scope, "settings-found", "config_map_v1", name=SETTINGS, namespace=self._given_name
        )
        other_owner = f'{settings.fqn}.metadata[0].labels["{INSTANCE}"] != "{self._owner}"'
        pin = DataResource(
            self._scope,
            "kubernetes-cluster",
            triggers_replace={"name": self._given_name},
            input={
                "uid": f"${{length({self.fqn}) > 0 ? {self.fqn}[0].metadata[0].uid : {found}}}",
                "redirected": unpinned if from_environment else False,
                "occupied": f"${{try({other_owner}, false)}}",
                # Exempts the run that creates the namespace, in which the data source finds nothing.
                "pinned_at": STORED_PLAN_TIME,
            },
        )
        same_cluster = Postcondition(
            condition=f"${{self.input.pinned_at == {PLAN_TIME} ? true : self.input.uid == {found}}}",
            error_message="The kubeconfig points to a different Kubernetes cluster than this state, or the "
            f"namespace was deleted. Check KUBECONFIG, the current context and {selected_in}. To deploy there "
            f"anyway, apply with -replace=terraform_data.{pin.friendly_unique_id}",
        )
        not_redirected = Postcondition(
            condition="${!self.input.redirected}",
            error_message="This state was deployed through ~/.kube/config, but KUBECONFIG names another file. Unset "
            "KUBECONFIG, or set kubeconfig in [cloud.kubernetes].",
        )
        not_occupied = Postcondition(
            condition="${!self.input.occupied}",
            error_message="Another Aether cluster already runs in this namespace. Set a different namespace.",
        )
        pin.lifecycle = TerraformResourceLifecycle(
            ignore_changes=["input"], postcondition=[same_cluster, not_redirected, not_occupied]
        )
