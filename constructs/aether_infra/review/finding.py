"""The results of a change review."""

from collections.abc import Iterable
from typing import Literal

from attrs import frozen

from aether_infra.review.plan import ResourceChange

type Effect = Literal[
    "",
    "restart",
    "removal",
    "handover",
    "capacity",
    "exposure",
    "requirement",
    "shared",
    "deferred",
    "unknown",
]


@frozen(kw_only=True)
class Finding:
    """Something that the operator should know before applying a plan."""

    kind: str
    """`note` is informational. All other kinds are destructive: `quorum`, `cluster`, `data`, `network`, `address`,
    `gap` (downtime), `protection`, `refused` (Terraform rejects the plan) and `state`."""
    message: str
    addresses: tuple[str, ...] = ()
    effect: Effect = ""
    """The category of a note. docs/how-to/review.md explains each one."""

    @property
    def is_destructive(self) -> bool:
        """Whether the finding blocks a deployment."""
        return self.kind != "note"

    @property
    def label(self) -> str:
        """What precedes the message in the report."""
        if self.is_destructive:
            return f"DANGER ({self.kind})"
        return "warning" if self.effect in {"capacity", "exposure", "requirement", "shared"} else self.kind


def destructive(kind: str, message: str, *changes: ResourceChange) -> Finding:
    """Create a destructive finding."""
    return Finding(kind=kind, message=message, addresses=tuple(each.address for each in changes))


def note(effect: Effect, message: str, *changes: ResourceChange) -> Finding:
    """Create an informational finding."""
    addresses = tuple(each.address for each in changes)
    return Finding(kind="note", effect=effect, message=message, addresses=addresses)


def describe_deletion(changes: Iterable[ResourceChange]) -> str:
    """Start a message about resources of one type that are all deleted, or all replaced."""
    first, *others = changes
    subject = f"{len(others) + 1} {first.type} resources are" if others else f"{first.address} is"
    return f"{subject} {'replaced' if first.creates else 'deleted'}"
