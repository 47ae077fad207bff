"""Aether on Google Cloud."""

from typing import TYPE_CHECKING

from aether_infra.toolkit.lazy_imports import import_on_use, read_exports

if TYPE_CHECKING:
    from aether_infra.gcp.config import GkeMaintenance as GkeMaintenance
    from aether_infra.gcp.constructs.apis import enable_apis as enable_apis
    from aether_infra.gcp.constructs.dns import Domain as Domain
    from aether_infra.gcp.constructs.encryption import KmsKeyAccess as KmsKeyAccess
    from aether_infra.gcp.constructs.gke import GkeCluster as GkeCluster
    from aether_infra.gcp.constructs.load_balancer import LoadBalancer as LoadBalancer
    from aether_infra.gcp.constructs.load_balancer import PassthroughLoadBalancer as PassthroughLoadBalancer
    from aether_infra.gcp.constructs.logs import Logs as Logs
    from aether_infra.gcp.constructs.manager import Manager as Manager
    from aether_infra.gcp.constructs.network import ExistingNetwork as ExistingNetwork
    from aether_infra.gcp.constructs.network import Network as Network
    from aether_infra.gcp.constructs.registry import Registry as Registry
    from aether_infra.gcp.constructs.vm import VmCluster as VmCluster
else:
    _MODULES = read_exports(__file__)
    __all__ = list(_MODULES)
    __getattr__ = import_on_use(__name__, _MODULES)
