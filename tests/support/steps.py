"""The steps of a scenario with running nodes.

`str` of a step is its argument for a runner such as `local_cluster.py`, whose method of that name describes it.
"""

from enum import StrEnum, auto
from pathlib import Path
from typing import Literal

from attrs import frozen


class Step(StrEnum):
    """The steps without a parameter."""

    START = auto()
    RECORD = auto()
    DEPLOY = auto()
    DRIFT = auto()
    STICK = auto()
    LOSE_INSTANCE = "stick=lose"
    SCRAPE = auto()
    FORGET = auto()
    CRASH = auto()
    ISOLATE = auto()
    RESIZE = auto()
    STALL = auto()
    WORKER = auto()
    LOAD = auto()
    COUNT = auto()
    DIE = auto()
    DEGRADED = auto()
    LOSE_QUORUM = auto()
    LEFT_ALONE = auto()
    DEPLOY_LARGE = auto()
    DEPLOY_PROBE = auto()
    UPDATE = auto()
    CHECK_REPAIRS = auto()
    CHECK_HISTORY = auto()
    FAIL_UPDATE = auto()
    DELETE_PROBE = auto()
    MIX_SDKS = auto()
    EXECUTE = auto()


@frozen
class OnNode:
    """A step of `real_cluster.py` that singles out one core node."""

    name: Literal["split", "redeploy", "recover"]
    number: int

    def __str__(self) -> str:
        return f"{self.name}={self.number}"


@frozen
class Kill:
    pause_seconds: int

    def __str__(self) -> str:
        return f"kill={self.pause_seconds}"


@frozen
class Cut:
    seconds: int

    def __str__(self) -> str:
        return f"cut={self.seconds}"


@frozen
class Outage:
    seconds: int

    def __str__(self) -> str:
        return f"outage={self.seconds}"


@frozen
class Restart:
    late_seconds: int = 0

    def __str__(self) -> str:
        return f"restart={self.late_seconds}"


@frozen
class Roll:
    to: Path | None = None
    """The new stack; default: the running one."""

    def __str__(self) -> str:
        return f"roll={self.to}" if self.to else "roll"


@frozen
class Scale:
    to: Path

    def __str__(self) -> str:
        return f"scale={self.to}"


@frozen
class Delete:
    nodes: int

    def __str__(self) -> str:
        return f"delete={self.nodes}"


@frozen
class Stress:
    """A step of `stressed_cluster.py`, `limited_cluster.py`, `standalone_cluster.py` or one of their subclasses."""

    name: str
    argument: str = ""

    def __str__(self) -> str:
        return f"{self.name}={self.argument}" if self.argument else self.name


AnyStep = Step | Stress | OnNode | Kill | Cut | Outage | Restart | Roll | Scale | Delete
