"""Describes how the arguments of one resource change, without revealing secrets."""

import re
from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Any, Final

from attrs import frozen

from aether_infra.cluster.access_lists import ACCESS_VARIABLES
from aether_infra.cluster.node_settings import RESERVED_VARIABLES
from aether_infra.cluster.resource_types import argument_has_role, has_role
from aether_infra.config.disclosure import may_show
from aether_infra.config.summary import IMAGE, SECRET, TAG, VARIABLE, hide
from aether_infra.review.documents import Path, flatten
from aether_infra.review.edit import Edit, name_outcome, show, show_outcome
from aether_infra.review.plan import UNKNOWN, ResourceChange
from aether_infra.stored.review import PROGRAM_SECRETS

MAX_BLOCK_EDITS: Final = 3
SCRIPT: Final = re.compile(r"(?i)command|script$")
USER_DATA: Final = re.compile(r"(?i)(?:user|custom).data")
BUNDLE: Final = re.compile("AETHER_INFRA_BUNDLE_|aether-bundle$")
"""The variables and the volume through which a node finds its bundle."""
CHECKSUM: Final = re.compile("[0-9a-f]{64}")
OWN_CONTAINERS: Final = ("aether", "node", "manager")
SUMMARIZED_VARIABLES: Final = {"JAVA_OPTS": "JVM options", "NODE_SETTINGS": "settings", **ACCESS_VARIABLES}
"""The topics of the variables whose content the summary describes."""


@frozen
class Difference:
    """A single value that differs. None means that it is not set."""

    path: Path
    old: Any
    new: Any

    @property
    def is_opaque(self) -> bool:
        """Whether both values are checksums, or expressions that only Terraform can evaluate."""
        if self.new == UNKNOWN:
            return False
        return all(each == UNKNOWN or CHECKSUM.fullmatch(each) for each in (show(self.old), show(self.new)))


@frozen
class ValueDescriber:
    """Describes changed values."""

    private_digests: frozenset[str] = frozenset()
    """The digests of values that the user's summary hides, and that must stay hidden wherever they appear."""

    def list_edits(self, change: ResourceChange) -> Iterator[Edit]:
        """Yield the values that a plan changes in a resource, including those that an existing VM ignores."""
        for name, (old, new) in change.read_differences().items():
            if argument_has_role(name, "helper"):
                continue
            if not change.change.is_sensitive(name):
                yield from self._describe_argument(change, name, old, new)
            elif old or new:
                yield Edit(name, "changed (sensitive)")

    def compare_tags(self, old: Mapping[str, Any], new: Mapping[str, Any]) -> Iterator[Edit]:
        """Yield the changes to a map of tags."""
        for each in _find_differences("tags", old, new):
            yield Edit(TAG + each.path[-1], self._compare(each), "tags")

    def _describe_argument(self, change: ResourceChange, name: str, old: Any, new: Any) -> list[Edit]:
        """The changed values inside an argument; only its name if none of them can be described."""
        differences = [each for each in _find_differences(name, old, new) if not _is_noise(change, each)]
        edits = [self._describe(change, each) for each in differences]
        described = [
            edit for edit, each in zip(edits, differences, strict=True) if edit.topic or not each.is_opaque
        ]
        if edits and not described:
            return [Edit("", "changed", name)]
        return _merge_shifted_blocks(described)

    def _describe(self, change: ResourceChange, difference: Difference) -> Edit:
        """Name a value as the operator knows it."""
        path = difference.path
        outcome = name_outcome(difference.old, difference.new)
        container = _find_container(path)
        prefix = _name_owner(change, container)
        secret = _find_secret(path)
        if secret and secret not in PROGRAM_SECRETS:
            return Edit(prefix + SECRET + secret, outcome, "secrets")
        if (variable := _find_variable(change, path)) and not BUNDLE.match(variable):
            return self._describe_variable(prefix, variable, difference)
        if path[-2:] == (container, "image"):
            return Edit(prefix + IMAGE, show_outcome(difference.old, difference.new), "image")
        if topic := _find_script_topic(path):
            return Edit("", outcome, topic)
        if len(path) > 1 and argument_has_role(path[-2], "tags"):
            return Edit(TAG + path[-1], self._compare(difference), "tags")
        is_hidden = "environment" in path or has_role(change.type, "secret")
        return Edit(".".join(path), outcome if is_hidden else self._compare(difference))

    def _describe_variable(self, prefix: str, name: str, difference: Difference) -> Edit:
        outcome = name_outcome(difference.old, difference.new)
        if "dynamic" in difference.path:  # Such a block has expressions, which name no single variable.
            return Edit("", outcome, "environment")
        if name in SUMMARIZED_VARIABLES and not prefix:
            return Edit("", outcome, SUMMARIZED_VARIABLES[name])
        # The operator's variables can hold anything, so only those that Aether Infra sets are shown.
        if name in RESERVED_VARIABLES and not name.endswith("PEERS") and not prefix:
            outcome = self._compare(Difference((name,), difference.old, difference.new))
        return Edit(prefix + VARIABLE + name, outcome, "environment")

    def _compare(self, difference: Difference) -> str:
        """The old and the new value, unless one of them may be a credential."""
        values = (difference.old, difference.new)
        if show(difference.new) == UNKNOWN or all(self._may_show(difference.path, each) for each in values):
            return show_outcome(*values)
        return name_outcome(*values)

    def _may_show(self, path: Path, value: Any) -> bool:
        if isinstance(value, list):
            return all(self._may_show(path, each) for each in value)
        if not isinstance(value, str):
            return may_show(path, value)
        # Some APIs take tags as `key:value`, or as `key=value,key=value`.
        parts = (value, value.partition(":")[2], *(each.partition("=")[2] for each in value.split(",")))
        is_private = any(hide(each) in self.private_digests for each in parts)
        return not is_private and "\n" not in value and may_show(path, value)


def _find_differences(name: str, old: Any, new: Any) -> Iterator[Difference]:
    """Yield the values that differ in an argument. An unknown value stands for everything inside it."""
    before = dict(flatten(old, (name,)))
    after = dict(flatten(new, (name,)))
    unknown = [path for path, value in after.items() if value == UNKNOWN]
    for path in {**after, **before}:
        is_covered = path not in after and any(path[: len(each)] == each for each in unknown)
        # Terraform treats "1" as 1.
        if not is_covered and f"{before.get(path)}" != f"{after.get(path)}":
            yield Difference(path, before.get(path), after.get(path))


def _is_noise(change: ResourceChange, difference: Difference) -> bool:
    """Whether a difference is only a side effect of how providers store values."""
    argument = difference.path[0]
    if difference.new == UNKNOWN and difference.old is None:
        return not change.new_block.arguments.get(argument)  # It is a computed attribute.
    if not change.creates:
        return False
    if difference.new is None:  # The state has a zero or a default for each argument that was not set.
        return not difference.old or argument_has_role(difference.path[-1], "filled_in")
    # A replacement makes every computed attribute unknown, which would hide its cause.
    return difference.new == UNKNOWN and argument not in {each[0] for each in change.change.replace_paths}


def _merge_shifted_blocks(edits: list[Edit]) -> list[Edit]:
    """Name a list of blocks only once if many of its values differ, as they do after an insertion."""
    lists = [None if each.topic else re.match(r"(.+?)\.\d+\.", each.subject) for each in edits]
    counts = Counter(each[1] for each in lists if each)
    merged = (
        Edit(found[1], "changed") if found and counts[found[1]] > MAX_BLOCK_EDITS else edit
        for edit, found in zip(edits, lists, strict=True)
    )
    return list(dict.fromkeys(merged))


def _find_container(path: Path) -> str:
    """The name of the container that a path leads into; empty if there is none."""
    names = (path[index + 1] for index, each in enumerate(path[:-1]) if argument_has_role(each, "containers"))
    return next(names, "")


def _name_owner(change: ResourceChange, container: str) -> str:
    """The prefix for a value of a sidecar or of the runtime manager; empty for one of the nodes."""
    if container and container not in OWN_CONTAINERS:
        return f"{container} "
    return "manager " if change.belongs_to_manager else ""


def _find_secret(path: Path) -> str:
    """The name of the secret that a path leads to; empty if there is none."""
    match path:
        case (*_, containers, _, "secrets", name, _) if argument_has_role(containers, "containers"):
            return name
        case (*_, "env", name, "value_from", "secret_key_ref", _):
            return name
    return ""


def _find_variable(change: ResourceChange, path: Path) -> str:
    """The name of the environment variable that a path leads to; empty if there is none."""
    if len(path) > 1 and path[0] == "data" and has_role(change.type, "variables"):
        return path[1]
    names = (path[index + 1] for index in range(1, len(path) - 1) if path[index] in {"environment", "env"})
    return next(names, "")


def _find_script_topic(path: Path) -> str:
    """The topic of an argument that holds a program, or refers to one; empty for any other."""
    if _find_secret(path) in PROGRAM_SECRETS or any(map(BUNDLE.match, path)):
        return "bundle"
    if any(map(USER_DATA.search, path)):
        return "user data"
    return "scripts" if any(map(SCRIPT.search, path)) else ""
