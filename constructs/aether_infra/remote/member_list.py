"""Reads the members of a running cluster."""

from aether_infra.cluster.membership import Membership
from aether_infra.remote.management_api import ManagementApi


def read_membership(api: ManagementApi) -> Membership:
    """Read the nodes of the cluster."""
    with api.expecting("status"):
        status = api.fetch(api.routes.status)
        return Membership.parse(status, api.fetch(api.routes.topology))
