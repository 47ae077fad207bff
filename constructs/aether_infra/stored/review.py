"""Reads the stacks and summaries of versions up to 0.14.0, with which the change review compares the current ones."""

import json
from collections.abc import Mapping
from typing import Any, Final

PROGRAM_SECRETS: Final = frozenset(
    f"AETHER_INFRA_{name}" for name in ("SUPERVISOR", "REPAIRS", "WEB_REPAIRS", "SERVICE_REPAIRS")
)
"""The secrets through which Fargate tasks got what is now in the bundle."""
_FORMER_SUBJECTS: Final = ("web repairs", "service repairs", "no worker settings")


def convert_stacks(stacks: Mapping[str, Any]) -> dict[str, Any]:
    """Stacks without the comment that started their expressions, so that unchanged ones compare as equal."""
    converted: dict[str, Any] = json.loads(json.dumps(stacks).replace("${/*}*/", "${"))
    return converted


def convert_summary(summary: Mapping[str, str]) -> dict[str, str]:
    """A summary as this version would record it."""
    converted = {subject: value for subject, value in summary.items() if subject not in _FORMER_SUBJECTS}
    if converted.get("repairs") != "yes":  # Nodes without the repairs had a warning as the value.
        converted.pop("repairs", None)
    if converted.get("cloud.repairs") == "true":  # That was not the default.
        del converted["cloud.repairs"]
    return converted
