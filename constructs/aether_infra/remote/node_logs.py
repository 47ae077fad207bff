"""The logs of a cluster's nodes."""

from abc import ABC, abstractmethod
from collections.abc import Iterable
from datetime import datetime, timedelta
from typing import ClassVar

from attrs import frozen

from aether_infra.remote.inventory import PlatformNode


@frozen(order=True)
class LogEntry:
    """One log line."""

    time: datetime
    source: str
    text: str


class LogSource(ABC):
    """Reads logs from the platform, so it also works while the nodes are down."""

    delay: ClassVar = timedelta(seconds=60)
    """How late an entry can arrive."""

    @abstractmethod
    def read(self, node: PlatformNode | None, since: datetime) -> Iterable[LogEntry]:
        """Read the logs of one node, or of all nodes."""

    def describe_redirection(self) -> str:
        """Say where the nodes' logs go instead, if `read` returns only those of other containers."""
        return ""
