"""A changed value, as the report shows it."""

import json
import re
from typing import Any, Final

from attrs import frozen

from aether_infra.review.plan import UNKNOWN

MAX_VALUE_LENGTH: Final = 200
REFERENCE: Final = re.compile(r"\$\{((?:(?:data\.)?[a-z0-9]+_\w+|var|module)\.[\w.\[\]-]+)}")
EXPRESSION: Final = re.compile(r"\$\{(?![\w-]+:)| of \{|^one of \[")
"""Matches a predicted value that only Terraform can evaluate, unlike `${env:NAME}` or a variable of IAM."""


@frozen
class Edit:
    """A changed value."""

    subject: str
    """An argument, or something that the operator sets, such as `heap`. Empty if only the topic is known."""
    outcome: str
    """The old and new value, or `added`, `changed` or `removed` if they cannot be shown."""
    topic: str = ""
    """Set for a value that many resources share, such as `image` or `settings`."""

    def __str__(self) -> str:
        """A line of the report."""
        return f"{self.subject}: {self.outcome}"


def name_outcome(old: Any, new: Any) -> str:
    """Say what happens to a value without showing it."""
    if old is None:
        return "added"
    return "removed" if new is None else "changed"


def show_outcome(old: Any, new: Any, *, unset: str = "(none)") -> str:
    """The old and the new value, unless they are too long. `unset` stands for None."""
    before, after = (unset if each is None else show(each) for each in (old, new))
    if after == UNKNOWN:
        return UNKNOWN
    if before == after or max(len(before), len(after)) > MAX_VALUE_LENGTH:
        return name_outcome(old, new)
    return f"{before} → {after}"


def show(value: Any) -> str:
    """A value as it is written in TOML or HCL, but without the quotes of a plain string."""
    if isinstance(value, list):
        return f"[{', '.join(map(show, value))}]"
    if not isinstance(value, str):
        return json.dumps(value, default=str)
    text = remove_hashes(REFERENCE.sub(r"\1", value if value.isprintable() else json.dumps(value)))
    return UNKNOWN if UNKNOWN in text or EXPRESSION.search(text) else text


def remove_hashes(text: str) -> str:
    """Remove the suffix that CDKTF adds to the name of a resource, and shorten a key that is a digest."""
    return re.sub(r'_[0-9A-F]{8}\b|(?<=\["[0-9a-f]{8})[0-9a-f]{56}', "", text)
