"""Aether on any Kubernetes cluster."""

from typing import TYPE_CHECKING

from aether_infra.kubernetes.pools import NODE_POOL as NODE_POOL
from aether_infra.kubernetes.shared_names import APPLICATION_NODE_PORT as APPLICATION_NODE_PORT
from aether_infra.toolkit.lazy_imports import import_on_use, read_exports

if TYPE_CHECKING:
    from aether_infra.kubernetes.constructs.aether_workload import AetherWorkload as AetherWorkload
    from aether_infra.kubernetes.constructs.node_secrets import StoredSecrets as StoredSecrets
    from aether_infra.kubernetes.constructs.resource import KubernetesProvider as KubernetesProvider
    from aether_infra.kubernetes.constructs.resource import KubernetesResource as KubernetesResource
    from aether_infra.kubernetes.pools import on_pool as on_pool
else:
    _MODULES = read_exports(__file__)
    __all__ = list(_MODULES)
    __all__ += ["APPLICATION_NODE_PORT", "NODE_POOL"]
    __getattr__ = import_on_use(__name__, _MODULES)
