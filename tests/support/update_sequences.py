"""Seeded sequences of updates and failures, and the properties that must hold on every platform.

1. No apply stops a node that the quorum needs, unless the user has accepted an outage.
2. An apply succeeds only if the update is complete.
3. Doing what the error messages say leads to a healthy cluster.
"""

from collections.abc import Sequence
from random import Random
from typing import Literal, Protocol

from attrs import define, evolve, field, frozen

type Fault = Literal[
    "crash",
    "crash-loop",
    "cut-off",
    "delete",
    "restart",
    "check-fails",
    "drift",
    "stop",
    "lag",
    "zone-outage",
]
"""After `crash`, a node is down until it is restarted, and after `crash-loop` until it gets another image or is
repaired. After `drift` it runs with settings that were changed by hand. `stop` turns it off by hand. With `lag`,
the platform reports its previous state for a while after an update. In a `zone-outage`, no update can start it."""
APPLIES = ("good", "broken", "again", "again", "revert", "override", "interrupt", "follow")


@frozen
class Config:
    """What the user applies."""

    version: int = 0
    is_broken: bool = False
    """Whether no node can start with it."""
    has_override: bool = False
    """Whether the stack has an `add_override` that restarts the nodes."""

    @property
    def image(self) -> str:
        return f"example.com/{'missing' if self.is_broken else 'good'}-{self.version}:1.0.0-alpha"


class Platform(Protocol):
    """A deployed cluster. Each method returns once the platform has settled."""

    nodes: Sequence[str]
    faults: Sequence[Fault]
    """Those that `fail` supports."""

    def apply(self, config: Config, *, interrupt_at: str = "") -> str:
        """Apply, and return the error, if any. An interruption ends Terraform when it reaches that node."""

    def fail(self, node: str, fault: Fault) -> None:
        """Make a node fail."""

    def follow(self, message: str, config: Config) -> None:
        """Do what an error says, and nothing else. The sequence reverts a broken update, and applies again."""

    def repair(self) -> None:
        """End the failures that `fail` has caused. What an update has broken stays broken."""

    def find_voters(self) -> set[str]:
        """The nodes that really vote, whatever the checks say."""

    def find_outdated(self, config: Config) -> set[str]:
        """The nodes that lack a configuration."""

    def find_losses(self) -> list[str]:
        """The nodes that an apply or a remedy has stopped although the quorum needed them."""


def generate_steps(platform: Platform, seed: int, length: int) -> list[str]:
    """Steps such as `broken`, `crash node-2` or `interrupt node-1`."""
    random = Random(seed)  # noqa: S311 - test data
    steps = []
    for _ in range(length):
        action = random.choice(platform.faults if random.random() < 0.4 else APPLIES)
        has_node = action == "interrupt" or action in platform.faults
        steps.append(f"{action} {random.choice(platform.nodes)}" if has_node else action)
    return steps


@define
class Operator:
    """Runs sequences on a healthy cluster that has `config`. Each sequence leaves it healthy for the next."""

    platform: Platform
    config: Config = Config()
    _working: Config = Config()
    """The last configuration that was applied completely."""
    _error: str = ""
    _log: list[str] = field(factory=list)

    def run(self, steps: Sequence[str]) -> None:
        self._working = self.config
        self._log = []
        try:
            for step in steps:
                self._log.append(step)
                self._take(*step.split())
            self._recover()
        except AssertionError as error:
            error.add_note("\n".join(["The sequence was:", *self._log]))
            raise

    def _take(self, action: str, node: str = "") -> None:
        updated = evolve(self.config, version=self.config.version + 1, is_broken=action == "broken")
        match action:
            case "good" | "broken" | "interrupt":
                self._apply(updated, interrupt_at=node)
            case "again":
                self._apply(self.config)
            case "revert":
                self._apply(self._working)
            case "override":
                self._apply(evolve(self.config, has_override=not self.config.has_override))
            case "follow":
                self._follow()
            case _:
                self.platform.fail(node, action)

    def _apply(self, config: Config, interrupt_at: str = "") -> None:
        self.config = config
        self._error = self.platform.apply(config, interrupt_at=interrupt_at)
        self._log.append(f"    {config}: {self._error or 'applied'}")
        assert not self.platform.find_losses(), "an apply has taken the quorum away"
        if not self._error:
            assert not config.is_broken, "a broken update has succeeded"
            assert not self.platform.find_outdated(config), "an unfinished update has succeeded"
            self._working = config

    def _follow(self) -> None:
        if self._error:
            self.platform.follow(self._error, self.config)
            self._apply(self.config)

    def _recover(self) -> None:
        self._log.append("recovery")
        if self.config.is_broken:
            self._apply(self._working)
        self._follow_all()
        if self.platform.find_voters() != set(self.platform.nodes):  # these failures were in no update's way
            self.platform.repair()
            self._apply(self.config)
            self._follow_all()
        self.platform.repair()
        assert self.platform.find_voters() == set(self.platform.nodes), "the cluster is not healthy"

    def _follow_all(self) -> None:
        for _ in range(3 * len(self.platform.nodes)):
            self._follow()
        assert not self._error, "the messages lead to a dead end"
