"""Reads the responses of Aether's management API. Aether reports processes, and the results name their slots.

Aether omits every field whose value is an empty list or an empty string. A function raises a LookupError, a TypeError,
an AttributeError or a ValueError if its response is malformed.

Source: ManagementApiResponses.java, StatusRoutes.java and SliceRoutes.java in
https://github.com/pragmaticalabs/pragmatica (1.0.0-rc4).
"""

import re
from collections.abc import Mapping
from datetime import UTC, datetime
from itertools import count
from typing import Any, Final, Self

from attrs import frozen

from aether_infra.cluster.membership import Membership

NO_QUORUM: Final = " is paused: quorum unavailable"
"""The end of the error with which a node that is cut off rejects a write. Its status is 500."""
_PROCESS_SUFFIX: Final = re.compile(r"(?<=\d)-r[0-9a-f]{12}\b")
"""Aether accepts no id twice, so the supervisor appends this to the slot's name for each process."""
_CLOCK_COUNTER_BITS: Final = 16
"""The time of an event is in milliseconds, followed by a counter (HlcTimestamp.java)."""


def slot_of(process_id: str) -> str:
    """Replace the id of a process, such as `node-1-r5f3a09c1d2e4`, with its slot's name, also within a sentence."""
    return _PROCESS_SUFFIX.sub("", process_id)


@frozen
class NodeStatus:
    """What one process knows about its cluster."""

    members: Membership
    """A slot counts as connected only while its voter is. A successor that waits for the seat does not count."""
    processes: Mapping[str, str]
    """The id of the voter in each connected slot."""
    uptime_seconds: int

    @classmethod
    def parse(cls, status: Any) -> Self:
        """Read the response of the route `status` or `node_status`."""
        cluster = status["cluster"]
        present = {node["id"] for node in cluster.get("nodes", []) if node["derivedStatus"] != "UNKNOWN"}
        present.add(status["nodeId"])  # Without a quorum, a node lists even itself as unknown.
        voters = status["voterReconfiguration"].get("installedVoters", [])
        processes = {slot_of(voter): voter for voter in voters if voter in present}
        # The survivors can elect a dead process again, whose slot may already run its successor.
        leader = cluster["leaderId"] if cluster["leaderId"] in processes.values() else ""
        slots = _add_missing_slot({*map(slot_of, voters)})
        members = Membership(slot_of(status["nodeId"]), slot_of(leader), slots, set(processes), len(slots))
        return cls(members, processes, int(status["uptimeSeconds"]))

    def select_running[T](self, by_process: Mapping[str, T]) -> dict[str, T]:
        """Keep the values of the connected voters, by slot. Aether still lists the instances of a dead process."""
        return {slot: by_process[id_] for slot, id_ in self.processes.items() if id_ in by_process}


def _add_missing_slot(slots: set[str]) -> list[str]:
    """A cluster has an odd number of slots. If it has formed without one, Aether has never heard of that slot."""
    if not slots or len(slots) % 2:
        return sorted(slots)
    prefix = min(slots).rpartition("-")[0]
    first = 1 if prefix == "node" else 0  # Kubernetes numbers its pods from 0.
    names = (f"{prefix}-{number}" for number in count(first))
    return sorted([*slots, next(name for name in names if name not in slots)])


@frozen
class Event:
    """Something that has happened in the cluster."""

    time: datetime
    severity: str
    type: str
    summary: str
    details: Mapping[str, str]


def parse_events(events: Any) -> list[Event]:
    """Read the response of the route `events`."""
    return [
        Event(
            time=datetime.fromtimestamp((each["at"]["packed"] >> _CLOCK_COUNTER_BITS) / 1000, UTC),
            severity=str(each["severity"]),
            type=str(each["type"]),
            summary=slot_of(each.get("summary", "")),
            details={
                name: slot_of(value) for name, value in each.get("details", {}).items() if name != "eventId"
            },
        )
        for each in events
    ]


def is_identity(document: Any) -> bool:
    """Whether a response to the dialect's probe comes from Aether. Another service may respond to every path."""
    return isinstance(document, dict) and "authorizationRole" in document


def parse_process_id(liveness: Any) -> str:
    """The id of the process that has responded to `LIVENESS`."""
    return str(liveness["nodeId"])


def parse_failure(blueprint_status: Any) -> str:
    """Why Aether has given up a blueprint; empty if it has not. The outcome outlives the blueprint."""
    # Only a final outcome has a time. Without one, `FAILED` describes instances that Aether tries again.
    if not blueprint_status.get("timestampMs"):
        return ""
    return str(blueprint_status.get("cause") or blueprint_status["overallStatus"])
