"""Whether a cluster can start the publishers and subscribers of an application.

Aether rejects a blueprint in which a publisher has no subscriber (PubSubValidator.java, 1.0.0-alpha). Each stage is a
blueprint of its own. The repairs remove that rule.
"""

from collections.abc import Iterator, Mapping, Sequence

from aether_infra.applications.desired import SharedState
from aether_infra.applications.jars import Slice, list_subscribers
from aether_infra.applications.node_jvms import read_jvms
from aether_infra.cluster.jvm_report import Repairs
from aether_infra.config.problems import show
from aether_infra.errors import Problem
from aether_infra.messages.progress import report
from aether_infra.remote.management_api import ManagementApi
from aether_infra.remote.member_list import read_membership


def check_events(
    api: ManagementApi, slices: Sequence[Slice], stages: Mapping[str, int], *, is_first: bool
) -> Iterator[Problem]:
    """Yield the reasons why Aether would reject the blueprint of a stage."""
    yield from _check_subscribers(slices)
    yield from _check_stages(api, slices, stages, is_first=is_first)


def _check_subscribers(slices: Sequence[Slice]) -> Iterator[Problem]:
    """Yield a problem for each topic to which an application publishes, but does not subscribe."""
    for publisher in slices:
        for table in publisher.publications:
            if not list_subscribers(slices, table):
                message = (
                    f"publishes to {show(table)}, but no slice of the application subscribes to that table"
                )
                yield Problem(publisher.name, message, "add a subscriber, or remove the publisher")


def _check_stages(
    api: ManagementApi, slices: Sequence[Slice], stages: Mapping[str, int], *, is_first: bool
) -> Iterator[Problem]:
    """Yield a problem for each publisher that must start before all its subscribers, unless every node has the repairs.

    A first deployment stops nothing, so there it only warns if the nodes have not reported yet, as in a new cluster.
    """
    early = [
        (publisher, subscribers)
        for publisher in slices
        for table in publisher.publications
        if (subscribers := list_subscribers(slices, table))
        and all(stages[each] > stages[publisher.artifact] for each in subscribers)
    ]
    if not early:
        return
    jvms = read_jvms(api, SharedState.read(api), read_membership(api))
    if jvms.have_repairs:
        return
    lacking = jvms.without_repairs
    hint = (
        "deploy the cluster with cloud.repairs and wait for all nodes, "
        "or move the methods that the subscriber calls to another slice"
    )
    for publisher, subscribers in early:
        message = (
            f"must start before its subscriber {subscribers[0]}, which depends on it. "
            f"That needs the repairs, which are not active on {', '.join(lacking)}"
        )
        if is_first and all(jvms.by_node[node].repairs is Repairs.UNKNOWN for node in lacking):
            report(f"warning: {publisher.name} {message}. If the deployment fails, {hint}")
        else:
            yield Problem(publisher.name, message, hint)
