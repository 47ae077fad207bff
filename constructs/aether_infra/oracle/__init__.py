"""Aether on Oracle Cloud. `make bindings` generates the `bindings` package."""

from typing import TYPE_CHECKING

from aether_infra.toolkit.lazy_imports import import_on_use, read_exports

if TYPE_CHECKING:
    from aether_infra.oracle.constructs.compartment import Compartment as Compartment
    from aether_infra.oracle.constructs.dns import Domain as Domain
    from aether_infra.oracle.constructs.load_balancer import Address as Address
    from aether_infra.oracle.constructs.load_balancer import LoadBalancer as LoadBalancer
    from aether_infra.oracle.constructs.logs import Logs as Logs
    from aether_infra.oracle.constructs.manager import Manager as Manager
    from aether_infra.oracle.constructs.network import ExistingNetwork as ExistingNetwork
    from aether_infra.oracle.constructs.network import Network as Network
    from aether_infra.oracle.constructs.oke import OkeCluster as OkeCluster
    from aether_infra.oracle.constructs.registry import Registry as Registry
    from aether_infra.oracle.constructs.security_group import SecurityGroup as SecurityGroup
    from aether_infra.oracle.constructs.tags import add_tags as add_tags
    from aether_infra.oracle.constructs.vm import VmCluster as VmCluster
else:
    _MODULES = read_exports(__file__)
    __all__ = list(_MODULES)
    __getattr__ = import_on_use(__name__, _MODULES)
