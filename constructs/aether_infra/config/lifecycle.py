"""End-of-support and retirement dates.

Each cloud lists its dates in `<cloud>/lifecycle.py` and assigns them to `CloudSection.lifecycle`. Nothing here
reads the clock: callers pass the date.
"""

import re
from collections.abc import Iterable
from datetime import date, timedelta
from typing import Final

from attrs import frozen

from aether_infra.config.problems import show

NOTICE: Final = timedelta(days=90)
"""How long before a date the warnings start."""


@frozen(kw_only=True)
class Expiry:
    """Values of a configuration key that the cloud stops supporting on a date."""

    key: str
    """Key in the cloud's table, such as `vm_size`. Its default is checked too."""
    pattern: str
    """Regular expression that matches the affected values in full, ignoring case."""
    on: date
    event: str
    """The event, as a noun phrase: "retirement", "end of standard support"."""
    advice: str
    source: str
    """URL of the announcement."""
    compute: tuple[str, ...] = ()
    """Affected compute types; default: all that use the key."""

    def affects(self, compute: str, value: str) -> bool:
        """Whether a value of the key is affected on a compute type."""
        applies = not self.compute or compute in self.compute
        return applies and re.fullmatch(self.pattern, value, re.IGNORECASE) is not None

    def is_due(self, today: date) -> bool:
        """Whether the date has passed or is near."""
        return today >= self.on - NOTICE

    def describe(self, value: str, today: date) -> str:
        """The warning for an affected value."""
        return f"{show(value)} {'reached' if today >= self.on else 'reaches'} {self.event} on {self.on}"


def kubernetes_versions(
    end_of_support: Iterable[tuple[str, date]], *, source: str, event: str = "end of support"
) -> tuple[Expiry, ...]:
    """Entries for `kubernetes_version`, from minor versions such as `1.35` and the dates their support ends.

    An entry also matches the patch versions of its minor version, with or without a leading `v`.
    """
    dates = dict(end_of_support)
    newest = max(dates, key=dates.__getitem__)
    return tuple(
        Expiry(
            key="kubernetes_version",
            pattern=rf"v?{re.escape(version)}(?:[.-].*)?",
            on=end,
            event=event,
            advice="upgrade one minor version at a time"
            + ("" if version == newest else f"; {newest} is supported until {dates[newest]}"),
            source=source,
        )
        for version, end in dates.items()
    )
