"""Aether on Microsoft Azure."""

from typing import TYPE_CHECKING

from aether_infra.toolkit.lazy_imports import import_on_use, read_exports

if TYPE_CHECKING:
    from aether_infra.azure.constructs.aks import AksCluster as AksCluster
    from aether_infra.azure.constructs.dns import Domain as Domain
    from aether_infra.azure.constructs.identity import Identity as Identity
    from aether_infra.azure.constructs.load_balancer import Address as Address
    from aether_infra.azure.constructs.logs import Logs as Logs
    from aether_infra.azure.constructs.manager import Manager as Manager
    from aether_infra.azure.constructs.network import ExistingNetwork as ExistingNetwork
    from aether_infra.azure.constructs.network import Network as Network
    from aether_infra.azure.constructs.registry import Registry as Registry
    from aether_infra.azure.constructs.security_group import SecurityGroup as SecurityGroup
    from aether_infra.azure.constructs.tags import add_tags as add_tags
    from aether_infra.azure.constructs.vm import VmCluster as VmCluster
else:
    _MODULES = read_exports(__file__)
    __all__ = list(_MODULES)
    __getattr__ = import_on_use(__name__, _MODULES)
