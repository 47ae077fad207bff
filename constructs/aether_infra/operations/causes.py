"""Explains the problems that the nodes' supervisors report. `alerts.yml` has an alert for each of them."""

from collections.abc import Collection, Mapping
from enum import Enum, auto
from typing import Final

from attrs import frozen


class Severity(Enum):
    """Which commands fail because of a cause."""

    WARNING = auto()
    LOAD = auto()
    """`status` fails. `deploy` only warns, because it is how an operator adds capacity."""
    LAG = auto()
    """A worker may serve the wrong code. `status` fails. `deploy` only warns, because it changes no application."""
    FAILURE = auto()

    def fails(self, *, allow_overload: bool) -> bool:
        """Whether it makes the cluster unhealthy."""
        return self is Severity.FAILURE or (self in {Severity.LOAD, Severity.LAG} and not allow_overload)


class RestartEffect(Enum):
    """What restarting nodes does about a cause."""

    FIXES = auto()
    UNKNOWN = auto()
    WORSENS = auto()


@frozen
class Cause:
    """The meaning of a word that a supervisor reports."""

    summary: str
    advice: str
    severity: Severity = Severity.FAILURE
    restart: RestartEffect = RestartEffect.UNKNOWN


DATA_HUNG: Final = "data-hung"
LOST_STATE: Final = "lost-state"
OPEN_PORT: Final = "open-port"
READ_LOGS: Final = "`aether-infra logs --level warn` has the details"
CAUSES: Final = {
    "overloaded": Cause(
        "overloaded, so requests queue for CPU",
        "Reduce the load, or add capacity: see `aether-infra docs scale`",
        Severity.LOAD,
        RestartEffect.WORSENS,
    ),
    "shedding": Cause(
        "requests beyond the node's capacity or max_concurrent_requests are rejected with status 503",
        "Add capacity, or find out what the requests wait for: see `aether-infra docs scale`",
        Severity.LOAD,
        RestartEffect.WORSENS,
    ),
    "application-port": Cause(
        "the application port does not respond, because slices block its event loops",
        "Reduce the load, or roll back the application that blocks: see `aether-infra docs troubleshooting`",
        Severity.LOAD,
        RestartEffect.WORSENS,
    ),
    "management-port": Cause(
        "the management port does not respond",
        "If the node is short of CPU, reduce the load",
        Severity.LOAD,
    ),
    "dns": Cause(
        "DNS does not resolve the core nodes' names",
        "Repair the name server or the private zone. Until then, a node that restarts cannot rejoin",
        restart=RestartEffect.WORSENS,
    ),
    DATA_HUNG: Cause(
        "the storage at /data does not respond, so the applications cannot be saved",
        "Check the volume or file system, and the network path to it",
        restart=RestartEffect.WORSENS,
    ),
    LOST_STATE: Cause(
        "part of the cluster's state is missing, and any node that restarts can copy that loss",
        "If this names one node, restart only that node. If it names several, stop all core nodes and then start "
        "them: see `aether-infra docs recover`",
        restart=RestartEffect.WORSENS,
    ),
    "tmp-full": Cause(
        "deployments fail, because /tmp is full",
        "Check whether an application writes there",
        restart=RestartEffect.FIXES,
    ),
    "supervisor": Cause(
        "a process of the supervisor has exited or hangs", f"It is replaced within a minute. {READ_LOGS}"
    ),
    "not-serving": Cause("joined, but out of the load balancer", READ_LOGS),
    "heap": Cause(
        "over 80% of the heap stays in use",
        "Aether leaks heap with every deployment. If a rolling restart does not free it, give the nodes more memory",
        Severity.WARNING,
        RestartEffect.FIXES,
    ),
    "metrics-agent": Cause(
        "the metrics agent has no effect, so a few releases of an application can fill the heap",
        "The node's log has the cause. Use an image with Aether 1.0.0-alpha and the module java.instrument",
        Severity.WARNING,
    ),
    OPEN_PORT: Cause(
        "the cluster port also admits nodes without the cluster's secret",
        "It closes once every core node serves with the repairs and the same secret, and no forwarding worker is left. "
        "An unused `aether-infra key admit` expires after 30 minutes",
        Severity.WARNING,
    ),
    "behind": Cause(
        "the deployed version of an application has not started within a minute",
        f"The worker keeps trying. Fix the cause, or roll back the application. {READ_LOGS}",
        Severity.LAG,
    ),
    "no-record": Cause(
        "the list of applications cannot be read from the core nodes, so deployments do not arrive",
        "Check the route to the core nodes. If you have changed a key or the secret, restart the worker",
        Severity.WARNING,
    ),
    "standalone-agent": Cause(
        "the agent of standalone workers has no effect, so the worker gets no traffic",
        "Use an image with Aether 1.0.0-alpha and the module java.instrument, and a command that keeps "
        "JAVA_TOOL_OPTIONS",
    ),
}


@frozen
class Finding:
    """A cause, and the nodes that report it."""

    cause: Cause
    nodes: list[str]
    is_outdated: bool = False
    """Whether the nodes have been unable to update their reports."""

    def __str__(self) -> str:
        doubt = " (an earlier report, which may no longer be true)" if self.is_outdated else ""
        return f"{', '.join(self.nodes)}{doubt}: {self.cause.summary}. {self.cause.advice}"


def group_by_cause(reported: Mapping[str, Collection[str]], outdated: Collection[str] = ()) -> list[Finding]:
    """Explain each node's words. A word of a newer supervisor counts as a failure."""
    findings = []
    for word in sorted({word for words in reported.values() for word in words}):
        cause = CAUSES.get(word, Cause(f"the supervisor reports {word!r}", READ_LOGS))
        nodes = {node for node, words in reported.items() if word in words}
        if current := sorted(nodes.difference(outdated)):
            findings.append(Finding(cause, current))
        if earlier := sorted(nodes.intersection(outdated)):
            findings.append(Finding(cause, earlier, is_outdated=True))
    return findings
