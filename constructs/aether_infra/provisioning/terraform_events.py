"""Terraform's machine-readable output.

Source: https://developer.hashicorp.com/terraform/internals/machine-readable-ui
"""

import json
from typing import Final

from attrs import frozen

EXPECTED_WARNINGS: Final = (
    "targeting is in effect",
    "changes may be incomplete",
    "Warning: Deprecated attribute",
    "Warning: Redundant ignore_changes",
)
"""Warnings that targeted plans and the blocks of `unprotect.py` cause, and that the operator cannot act on."""


@frozen(kw_only=True)
class Event:
    """One line of the output."""

    type: str = "log"
    """Such as `diagnostic` or `apply_start`."""
    message: str
    address: str = ""
    """The resource that the event is about."""
    detail: str = ""
    """The explanation of a diagnostic, or a line that a provisioner has printed."""
    action: str = ""
    """What is done to the resource, such as `create`."""
    elapsed_seconds: int = 0

    @property
    def notice(self) -> str:
        """The text of an error, a warning or a log line; empty for any other event."""
        if self.type not in {"diagnostic", "log"} or any(each in self.message for each in EXPECTED_WARNINGS):
            return ""
        return "\n".join(filter(None, [self.message, self.address, self.detail]))


def parse_event(line: str) -> Event:
    """Parse a line of the output. Any other line, such as that of a wrapper script, becomes a log event."""
    try:
        event = json.loads(line)
    except ValueError:
        return Event(message=line)
    if not isinstance(event, dict) or "@message" not in event:
        return Event(message=line)
    diagnostic = event.get("diagnostic", {})
    hook = event.get("hook", {})
    return Event(
        type=event.get("type", "log"),
        message=str(event["@message"]),
        address=diagnostic.get("address") or hook.get("resource", {}).get("addr", ""),
        detail=diagnostic.get("detail") or hook.get("output", ""),
        action=hook.get("action", ""),
        elapsed_seconds=int(hook.get("elapsed_seconds", 0)),
    )
