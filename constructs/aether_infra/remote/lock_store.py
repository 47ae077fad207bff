"""Where a platform stores the record of `operations.lock`."""

from abc import ABC, abstractmethod
from typing import ClassVar, Final

LOCK: Final = "aether-infra-lock"
"""Name of the tag, file or object that holds the record."""


class LockStore(ABC):
    """One short string on the platform."""

    settle_seconds: ClassVar = 0.0
    """Time within which a competing `write` can overwrite ours; 0 if the platform compares versions."""

    @abstractmethod
    def read(self) -> tuple[str, str]:
        """Read the record (empty if there is none), and its version."""

    @abstractmethod
    def write(self, record: str, version: str) -> None:
        """Replace the record, or clear it. Without `settle_seconds`, this fails unless it still has that version."""
