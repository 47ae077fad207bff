"""Aether on DigitalOcean."""

from typing import TYPE_CHECKING

from aether_infra.toolkit.lazy_imports import import_on_use, read_exports

if TYPE_CHECKING:
    from aether_infra.digitalocean.constructs.dns import Domain as Domain
    from aether_infra.digitalocean.constructs.doks import DoksCluster as DoksCluster
    from aether_infra.digitalocean.constructs.firewall import Firewall as Firewall
    from aether_infra.digitalocean.constructs.load_balancer import LoadBalancer as LoadBalancer
    from aether_infra.digitalocean.constructs.manager import Manager as Manager
    from aether_infra.digitalocean.constructs.monitoring import Alerts as Alerts
    from aether_infra.digitalocean.constructs.network import ExistingNetwork as ExistingNetwork
    from aether_infra.digitalocean.constructs.network import Network as Network
    from aether_infra.digitalocean.constructs.node_access import NodeAccess as NodeAccess
    from aether_infra.digitalocean.constructs.registry import Registry as Registry
    from aether_infra.digitalocean.constructs.tags import add_tags as add_tags
    from aether_infra.digitalocean.constructs.vm import VmCluster as VmCluster
else:
    _MODULES = read_exports(__file__)
    __all__ = list(_MODULES)
    __getattr__ = import_on_use(__name__, _MODULES)
