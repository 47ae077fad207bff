"""Says why a core node does not run a slice."""

from collections.abc import Iterator, Sequence

from aether_infra.applications import responses
from aether_infra.applications.desired import Record
from aether_infra.applications.observed import Application
from aether_infra.cluster.membership import Membership
from aether_infra.cluster.protocol import strip_builds
from aether_infra.remote.management_api import ApiError, ManagementApi


def find_slice_failures(
    api: ManagementApi, record: Record, desired: Sequence[Application], nodes: Membership
) -> Iterator[str]:
    """Quote the last failure of each missing instance. Only Aether's events have the cause."""
    # The events name a slice as the record does, with the suffix of a reused version number.
    builds = {strip_builds(name): name for version in record.current.values() for name in version.slices}
    active = {
        builds[each.artifact]: each.active
        for application in desired
        for each in application.slices
        if not each.complete
    }
    if not active:
        return
    try:
        failures = {(each.artifact, each.node): each.cause for each in responses.read_failures(api)}
        activated = responses.read_activations(api) if failures else {}
    except ApiError as error:  # Aether 1.0.0-rc4 cannot read its events while their stream changes its owner.
        yield f"the check is incomplete: {error.message}"
        return
    for (artifact, node), cause in sorted(failures.items()):
        # A node that is away may have recovered from its failure long ago.
        has_recovered = node not in nodes.connected and activated.get((artifact, node))
        if artifact in active and node not in active[artifact] and not has_recovered:
            yield strip_builds(f"{artifact} last failed on {node}: {cause}")
