"""Says whom a plan admits: through resources such as firewall rules, and through `public_routes` and `cors_origins`."""

import re
from collections.abc import Iterator
from typing import Any, Final

from aether_infra.cluster.access_lists import CORS_ORIGINS, PUBLIC_ROUTES, AccessList
from aether_infra.cluster.resource_types import argument_has_role, find_role, has_role
from aether_infra.config.summary import ENTRY_SEPARATOR, HIDDEN, UNKNOWN_ENTRIES, Summary, hide
from aether_infra.review.documents import flatten
from aether_infra.review.finding import Finding, note
from aether_infra.review.plan import UNKNOWN, Plan, ResourceChange
from aether_infra.review.summaries import compare_summaries

CIDR: Final = re.compile(r"(?:\d+\.\d+\.\d+\.\d+|[0-9a-f]*:[0-9a-f:]+)/\d+")
PREFIX_LIST: Final = re.compile(r"pl-[0-9a-f]+")
PORTS: Final = re.compile(r"[1-9]\d*(?:-\d+)?")
CONSEQUENCES: Final = {
    PUBLIC_ROUTES: "Matching routes that a JAR marks as public need no key or token",
    CORS_ORIGINS: "Pages from there can call the applications, and read the responses",
}


def find_wider_lists(plan: Plan) -> Iterator[Finding]:
    """Warn of the public routes and the origins that a cluster did not allow before."""
    changes = compare_summaries(plan)
    for change in changes:
        # A summary that is recovered from an old state repeats the new values, but that state had no such lists.
        before = change.before if plan.outputs.old_summaries else {}
        owner = f" of {change.cluster}" if len(changes) > 1 else ""
        for rules, consequence in CONSEQUENCES.items():
            if added := _list_additions(rules, before, change.after):
                yield note(
                    "exposure", f"new exposure: {rules.name}{owner} adds {', '.join(added)}. {consequence}"
                )


def _list_additions(rules: AccessList, before: Summary, after: Summary) -> list[str]:
    """The entries that no earlier entry includes. One that cannot be read counts, unless it is unchanged."""
    old = _read_entries(rules, before)
    if rules.widest in old:
        return []
    added = [
        each for each in _read_entries(rules, after) if not any(_includes(rules, wide, each) for wide in old)
    ]
    names = ["an entry from an environment variable" if each.startswith(HIDDEN) else each for each in added]
    subject = rules.name + UNKNOWN_ENTRIES
    if subject in after and (after[subject] != before.get(subject) or UNKNOWN in after[subject]):
        names.append("whatever the new value of a reference lists")
    return list(dict.fromkeys(names))


def _read_entries(rules: AccessList, summary: Summary) -> list[str]:
    return summary[rules.name].split(ENTRY_SEPARATOR) if rules.name in summary else []


def _includes(rules: AccessList, wide: str, narrow: str) -> bool:
    """An entry that is hidden, or that a later version has recorded, can only be compared as a whole."""
    if rules.advise(wide) or rules.advise(narrow):
        return wide in {narrow, hide(narrow)} or hide(wide) == narrow
    return rules.includes(wide, narrow)


def describe_exposure(change: ResourceChange) -> list[str]:
    """The sources and ports of a resource, and the type of a listener, by the names of their arguments."""
    values = list(_list_values(change))
    # A container has ports too, but they admit nobody.
    has_ranges = any(CIDR.fullmatch(value) for _, value in values)
    if not has_ranges and not find_role(change.type, ("listener", "firewall_rule")):
        return []
    found: dict[str, dict[str, None]] = {}
    for name, value in values:
        if _says_who_connects(change, name, value):
            found.setdefault(name, {})[value] = None
    return [f"{name}: {' '.join(items)}" for name, items in found.items()]


def _says_who_connects(change: ResourceChange, name: str, value: str) -> bool:
    if argument_has_role(name, "port"):
        return bool(PORTS.fullmatch(value))
    if name == "type":
        return has_role(change.type, "listener") and value.isalpha()
    return bool(CIDR.fullmatch(value) or PREFIX_LIST.fullmatch(value))


def _list_values(change: ResourceChange) -> Iterator[tuple[str, str]]:
    """Yield the innermost name and the text of every value that is not sensitive."""
    attributes: dict[str, Any] = change.change.after or change.change.before or {}
    for name, attribute in sorted(attributes.items()):
        if not change.change.is_sensitive(name):
            for path, value in flatten(attribute, (name,)):
                last = next(each for each in reversed(path) if not re.fullmatch(r"\d+|min|max", each))
                yield from ((last, f"{each}") for each in (value if isinstance(value, list) else [value]))
