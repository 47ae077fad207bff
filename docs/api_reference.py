"""A Sphinx extension that makes each class's entry complete: it includes the arguments and attributes of its bases."""

from __future__ import annotations

import inspect
import re
from importlib import import_module
from typing import Any, Literal, get_origin

import attrs
from sphinx.util.inspect import stringify_signature

from aether_infra.cluster.cluster import HEAP_PLACEHOLDER

INTERNAL = """
add_protection admits_only_own_workers aether_cluster allows_other_keys check_command claim_name cloud_config
core_metrics dialect every_table every_value expiry_warnings find_statements former_name fqn has_key
instance_arguments joined_command log_filter log_in_script machine_settings manager_settings mount_statement of
other_keys raw_value ready_check removed_keys replacements resolved_tables restart_on_new_keys restart_policy
runtime_name settings_file slot_of stack_names start_command staying_nodes add_optional
""".split()  # noqa: SIM905 - reads better
"""Members that only the package's own classes need."""
SEE_SIBLING = re.compile(r" See `(\w+)` for the arguments that are not described here\.")
"""The sentence with which a cluster's docstring borrows descriptions from another cluster of its cloud."""
PLACEHOLDER_TYPE = re.compile(rf"""( \| )?(~?typing\.)?Literal\[['"]{HEAP_PLACEHOLDER}['"]]""")


class Source(str):
    """A default value that is shown as it is written."""

    __slots__ = ()

    def __repr__(self) -> str:
        return str(self)


def setup(app: Any) -> dict[str, bool]:
    """Register the event handlers."""
    app.setup_extension("sphinx.ext.autodoc")
    app.connect("autodoc-process-signature", show_arguments)
    app.connect("autodoc-process-docstring", add_inherited_entries, priority=400)  # before Napoleon
    app.connect("autodoc-process-docstring", keep_first_line, priority=400)
    app.connect("autodoc-skip-member", skip_member)
    return {"parallel_read_safe": True}


def list_arguments(class_: type) -> list[inspect.Parameter]:
    """The arguments of a constructor, without the names that they had in earlier releases."""
    constructor = class_.__init__
    former = getattr(getattr(constructor, "arguments", None), "former_names", ())
    _, *arguments = inspect.signature(constructor).parameters.values()
    return [each for each in arguments if each.name not in former]


def show_arguments(_: Any, what: str, __: str, found: Any, *___: Any) -> tuple[str, None] | None:
    """Show a class's constructor arguments, which the constructs' metaclass hides."""
    if what != "class":
        return None
    arguments = [each.replace(default=abbreviate(each.default)) for each in list_arguments(found)]
    signature = stringify_signature(inspect.Signature(arguments), unqualified_typehints=True)
    return PLACEHOLDER_TYPE.sub("", expand_choices(signature, found.__module__)), None


def expand_choices(signature: str, module: str) -> str:
    """Replace each alias of a `Literal` with its definition, which shows the choices."""
    for name, value in vars(import_module(module)).items():
        if get_origin(value) is Literal:
            signature = re.sub(rf"(?<=: ){name}\b", str(value).removeprefix("typing."), signature)
    return signature


def abbreviate(default: Any) -> Any:
    """Replace a default that would be shown as an object's repr or an internal marker. The description explains it."""
    if default is attrs.NOTHING or default == HEAP_PLACEHOLDER:
        return Source("...")
    if attrs.has(type(default)):
        is_plain = all(getattr(default, each.name) == each.default for each in attrs.fields(type(default)))
        return Source(f"{type(default).__name__}()" if is_plain else "...")
    return default


def find_section(text: str, name: str) -> str:
    """A section of a docstring in Google's style, with its heading; empty if there is none."""
    found = re.search(rf"(?m)^{name}:\n(?: +.*\n)+", text)
    return found[0] if found else ""


def read_entries(class_: type, section: str) -> dict[str, str]:
    """The entries of a section in the docstrings of a class and its bases, by name. The nearest class wins."""
    entries: dict[str, str] = {}
    for base in class_.__mro__:
        if base.__module__.startswith("aether_infra."):
            text = find_section(f"{inspect.cleandoc(vars(base).get('__doc__') or '')}\n", section)
            for entry in re.finditer(r"(?m)^    (\w+): .*\n(?:     +.*\n)*", text):
                entries.setdefault(entry[1], entry[0])
    return entries


def add_inherited_entries(_: Any, what: str, __: str, found: Any, ___: Any, lines: list[str]) -> None:
    """Describe every argument and attribute of a class, instead of referring to its bases."""
    if what != "class":
        return
    text, described = "\n".join([*lines, ""]), read_entries(found, "Args")
    if sibling := SEE_SIBLING.search(described.get("image", "")):
        package = import_module(found.__module__.partition(".constructs.")[0])
        described["image"] = described["image"].replace(sibling[0], "")
        described = read_entries(getattr(package, sibling[1]), "Args") | described
    sections = {
        "Args": [described[each.name] for each in list_arguments(found) if each.name in described],
        "Attributes": list(read_entries(found, "Attributes").values()),
    }
    raises = find_section(text, "Raises")
    for name in (*sections, "Raises"):
        text = text.replace(find_section(text, name), "")
    parts = (f"{name}:\n{''.join(entries)}" for name, entries in sections.items() if entries)
    lines[:] = "\n".join([text, *parts, raises]).split("\n")


def keep_first_line(_: Any, what: str, __: str, ___: Any, ____: Any, lines: list[str]) -> None:
    """Prepend an empty comment, or Napoleon treats the text before a colon in the first line as a type."""
    if what in {"attribute", "property"} and lines:
        lines[:0] = ["..", ""]


def skip_member(_: Any, __: str, name: str, found: Any, *___: Any) -> bool | None:
    """Leave out internal members, and methods that only explain why they are unsupported."""
    is_hidden = "ValueError: always" in (inspect.getdoc(found) or "")
    return True if is_hidden or name in INTERNAL else None
