"""Generate the API reference in `docs/reference/` from the signatures and docstrings of the public names.

Usage: python tools/api_reference.py

The reference states everything once. A class refers to its base for what it inherits. An argument that equals a key of
`aether.toml`, or an argument of another class, is only named.
"""

# ruff: noqa: INP001 - a script, not a package

import ast
import inspect
import re
import sys
from annotationlib import Format, get_annotations
from collections import ChainMap, Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping
from functools import cache, cached_property
from importlib import import_module
from itertools import pairwise, takewhile
from pathlib import Path
from textwrap import dedent
from typing import Any, Final, Literal, get_args, get_origin

import attrs

from aether_infra import ClusterConstruct
from aether_infra.clouds import CLOUDS, SECTIONS
from aether_infra.cluster.cluster import HEAP_PLACEHOLDER
from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.keys import Table, keys_of, tables_of
from aether_infra.config.type_options import list_options

DIRECTORY: Final = Path(__file__).resolve().parents[1] / "docs/reference"
NOTICE: Final = (
    "<!-- Generated from the docstrings in the code by `python tools/api_reference.py`. Do not edit. -->"
)
INTRODUCTION: Final = """\
This is the API reference for [your own stack](../how-to/own-stack.md). Import the names on this page from
`aether_infra`. Each cloud has its own page: {pages}.

Every construct takes two positional arguments: `scope`, the parent stack or construct, and `id_`, an ID that is unique
in that scope. The lists below show its other arguments, with their defaults. Python's `help` and your editor show the
whole docstring of each class and member.

**The names in this reference are public**, with their arguments and attributes. So are the
[generated bindings](../how-to/bindings.md), and `aether_infra.synth.main`, which `cdktf.json` can run. The changelog
has an upgrade step for each public name that changes. Everything else is private, and can change in any version."""
INTERNAL: Final = """
add_optional add_protection aether_cluster allows_other_keys check_command claim_name cloud_config core_metrics dialect
every_table every_value expiry_warnings find_statements fqn has_key instance_arguments joined_command log_filter
log_in_script machine_settings manager_settings mount_statement of other_keys raw_value ready_check replacements
resolved_tables restart_on_new_keys settings_file stack_names start_command staying_nodes
""".split()  # noqa: SIM905 - reads better
"""Members that only the package's own classes need."""
RARELY_CREATED: Final = ("Alarms", "KmsKeyAccess", "Machine", "NodeAccess", "Release", "TrafficCheck")
"""Classes that a cluster creates for the user. Their arguments are only named."""
TABLES: Final = {
    "Database": "cloud.aws.database",
    "HealthCheck": "cloud.health",
    "Manager": "cloud.manager",
    "Ports": "cluster.ports",
}
"""Classes whose arguments correspond to a table of `aether.toml`, other than a cloud's."""
SEE_SIBLING: Final = re.compile(r" See `(\w+)` for the arguments that are not described here\.")
"""The sentence with which a cluster's docstring borrows descriptions from another cluster of its cloud."""
PLAIN_TYPE: Final = re.compile(r"""(str|int|float|bool|None|Sequence|Mapping|"[^"]*"|\W)+""")


@attrs.frozen
class Argument:
    """An argument of a constructor or a function."""

    name: str
    type: str
    default: Any
    description: str

    @property
    def label(self) -> str:
        """The name with its default, and the type unless the default shows it."""
        type_ = self.type.removesuffix(" | None") if self.default is None else self.type
        shown = f" (`{type_}`)" if type_ not in {"", type(self.default).__name__} else ""
        return f"`{self.assignment}`{shown}"

    @property
    def assignment(self) -> str:
        """The name with its default."""
        is_required = self.default is inspect.Parameter.empty
        return self.name if is_required else f"{self.name}={show_default(self.default)}"


def show_default(default: Any) -> str:
    """Render a default, but no long repr and no internal marker. The description explains those."""
    if attrs.has(type(default)):
        is_plain = all(getattr(default, each.name) == each.default for each in attrs.fields(type(default)))
        return f"{type(default).__name__}()" if is_plain else "..."
    if isinstance(default, Mapping) and not default:
        return "{}"
    if default != HEAP_PLACEHOLDER and isinstance(default, str | int | float | tuple | None):
        return repr(default).replace("'", '"')
    return "..."


def show_type(name: str, owner: Any) -> str:
    """Render an annotation of a function or an attrs class, with the choices of each `Literal`."""
    owners = list_bases(owner) if inspect.isclass(owner) else [owner]
    annotation = ChainMap(*(get_annotations(each, format=Format.STRING) for each in owners)).get(name, "")

    def expand(word: re.Match[str]) -> str:
        value, *_ = list_options(vars(sys.modules[owner.__module__]).get(word[0]))
        if get_origin(value) is not Literal:
            return word[0]
        return " | ".join(repr(each) for each in get_args(value) if each != HEAP_PLACEHOLDER)

    text = re.sub(r"Literal\[(.*?)]", lambda found: found[1].replace(", ", " | "), annotation)
    text = re.sub(r"\w+", expand, text).replace("'", '"')
    return text.replace(f' | "{HEAP_PLACEHOLDER}"', "").removesuffix(" | ")


def read_docstring(found: Any) -> tuple[str, dict[str, dict[str, str]]]:
    """Split a docstring in Google's style into its first paragraph, and the entries of each section."""
    text, *parts = re.split(
        r"(?m)^(Args|Attributes|Raises|Returns):\n", inspect.cleandoc(found.__doc__ or "")
    )
    sections = {}
    for title, body in zip(parts[::2], parts[1::2], strict=True):
        entries = re.findall(r"(?m)^    \**(\w+): (.*(?:\n     +.*)*)", body)
        sections[title] = {name: " ".join(description.split()) for name, description in entries}
    return " ".join(text.partition("\n\n")[0].split()), sections


@cache
def read_attribute_docstrings(owner: Any) -> dict[str, str]:
    """The strings that follow the assignments in the body of a class or a module."""
    tree = ast.parse(dedent(inspect.getsource(owner)))
    found = {}
    for first, second in pairwise(tree.body[0].body if inspect.isclass(owner) else tree.body):
        match first, second:
            case ast.AnnAssign(target=ast.Name(name)), ast.Expr(ast.Constant(str(text))):
                found[name] = " ".join(text.split())
    return found


def describe_constant(name: str) -> str:
    """The docstring of a constant, from the module that defines it."""
    modules = [
        each for path, each in sys.modules.items() if path.startswith("aether_infra.") and name in vars(each)
    ]
    return next(filter(None, (read_attribute_docstrings(each).get(name) for each in modules)))


def list_bases(class_: type) -> list[type]:
    """A class and those of its bases that belong to this package, nearest first."""
    return [each for each in class_.__mro__ if each.__module__.startswith("aether_infra.")]


def read_descriptions(class_: type) -> dict[str, str]:
    """The descriptions of a constructor's arguments, by name. The nearest class wins."""
    found: dict[str, str] = {}
    for base in list_bases(class_):
        found = read_attribute_docstrings(base) | read_docstring(base)[1].get("Args", {}) | found
    if sibling := SEE_SIBLING.search(found.get("image", "")):
        package = import_module(class_.__module__.partition(".constructs.")[0])
        own = read_docstring(class_)[1]["Args"] | {"image": found["image"].replace(sibling[0], "")}
        found |= read_descriptions(getattr(package, sibling[1])) | own
    return found


def read_arguments(
    function: Any, descriptions: Mapping[str, str], attrs_class: type | None = None
) -> list[Argument]:
    """The arguments of a function, without `self` and those of every construct."""
    declared_by = getattr(getattr(function, "arguments", None), "declared_by", {})
    return [
        Argument(
            {each.VAR_POSITIONAL: "*", each.VAR_KEYWORD: "**"}.get(each.kind, "") + name,
            show_type(name, attrs_class or declared_by.get(name, function)),
            each.default,
            descriptions.get(name, ""),
        )
        for name, each in inspect.signature(function).parameters.items()
        if name not in {"self", "cls"} and not (name in {"scope", "id_"} and function.__name__ == "__init__")
    ]


@attrs.frozen(slots=False)
class Entry:
    """A public name."""

    cloud: str
    """The page; empty for the shared one."""
    name: str
    value: Any

    @property
    def is_cluster(self) -> bool:
        """Whether it is a cluster construct, or a base of one."""
        return inspect.isclass(self.value) and issubclass(self.value, ClusterConstruct)

    def link(self, page: str) -> str:
        """A link to this entry from a page."""
        return f"[`{self.name}`]({link_page(self.cloud, page)}#{self.name.lower()})"

    @cached_property
    def base(self) -> Entry | None:
        """The nearest public base class."""
        return next(filter(None, map(find_entry, list_bases(self.value)[1:])), None)

    @cached_property
    def own_classes(self) -> list[type]:
        """The class, and the private bases whose members it has to show."""
        return list(
            takewhile(lambda each: not (self.base and each is self.base.value), list_bases(self.value))
        )

    @cached_property
    def arguments(self) -> list[Argument]:
        """The arguments of the constructor that the entries of its bases do not have."""
        class_ = self.value
        if not inspect.isclass(class_) or issubclass(class_, Table | Exception):
            return []
        found = read_arguments(
            class_.__init__, read_descriptions(class_), class_ if attrs.has(class_) else None
        )
        parameters = inspect.signature(class_.__init__).parameters
        if (
            "problems" in parameters and "scope" in parameters
        ):  # Only subclasses pass a base's positional arguments.
            found = [each for each in found if parameters[each.name].kind == inspect.Parameter.KEYWORD_ONLY]
        base = self.base
        while base:
            found = [each for each in found if each not in base.arguments]
            base = base.base
        return found


@cache
def list_entries() -> list[Entry]:
    """Every public name, with each page's clusters first. A class that several packages export appears once."""
    entries: list[Entry] = []
    for cloud in ("", *CLOUDS):
        package = import_module(f"aether_infra.{cloud}".rstrip("."))
        for name in sorted(package.__all__, key=lambda name: (not re.search("Cluster|Workload", name), name)):
            value = getattr(package, name)
            if not any(each.value is value for each in entries):
                entries.append(Entry(cloud, name, value))
    return entries


def find_entry(value: Any) -> Entry | None:
    """The entry of a class; None if it is private."""
    return next((each for each in list_entries() if each.value is value), None)


@cache
def find_common_arguments() -> dict[str, str]:
    """The descriptions that several pages would repeat, by name. Of several, the most frequent one counts."""
    pages: defaultdict[tuple[str, str], set[str]] = defaultdict(set)
    for entry in list_entries():
        for each in entry.arguments:
            # Each part has its own `name`, so none of those is common.
            if each.description and each.name != "name" and not find_table(entry, each):
                pages[each.name, each.description].add(entry.cloud)
    counts = Counter({argument: len(found) for argument, found in pages.items() if len(found) > 1})
    return dict(sorted(dict(argument for argument, _ in reversed(counts.most_common())).items()))


def find_table(entry: Entry, argument: Argument) -> str:
    """The table of `aether.toml` that has a key with the argument's name, kind of value and default."""
    paths = [TABLES.get(entry.name)]
    # In a cluster's part, a name such as `backups` can have another meaning, so a telling default must confirm it.
    is_telling = argument.name == "protect" or type(argument.default) in {int, str}
    if "Cluster" in entry.name or entry.is_cluster or is_telling:
        paths += [f"cloud.{entry.cloud}", "cloud"]
    for path in filter(list_tables().__contains__, paths):
        key = keys_of(list_tables()[path]).get(argument.name)
        if key and key.default == argument.default and PLAIN_TYPE.fullmatch(argument.type):
            return path
    return ""


def link_page(cloud: str, page: str) -> str:
    """The relative path of a cloud's page from another page."""
    if cloud == page:
        return ""
    return f"constructs/{cloud}.md" if not page else f"{cloud}.md" if cloud else "../constructs.md"


def link_table(path: str, page: str) -> str:
    """A link to a table in the configuration reference."""
    return f"[`[{path}]`]({'../' * (2 if page else 1)}configuration.md#{path.replace('.', '')})"


def find_source(entry: Entry, argument: Argument) -> str:
    """A link to the place that already describes an argument; empty if there is none."""
    if table := find_table(entry, argument):
        return link_table(table, entry.cloud)
    if find_common_arguments().get(argument.name) == argument.description:
        return f"[Common arguments]({link_page('', entry.cloud)}#common-arguments)"
    for other in takewhile(lambda each: each is not entry, list_entries()):
        if other.cloud == entry.cloud and other.name not in RARELY_CREATED and argument in other.arguments:
            return other.link(entry.cloud)
    return ""


def render_item(label: str, description: str, indent: str = "") -> str:
    """One item of a list."""
    return f"{indent}- {label}: {' '.join(description.split())}".removesuffix(": ")


def show_call(name: str, function: Any) -> str:
    """The name of a function with its arguments and their defaults."""
    words = [each.assignment for each in read_arguments(function, {})]
    parameters = inspect.signature(function).parameters.values()
    named = sum(each.kind >= each.KEYWORD_ONLY for each in parameters)
    kinds = {each.kind for each in parameters}
    if inspect.Parameter.KEYWORD_ONLY in kinds and inspect.Parameter.VAR_POSITIONAL not in kinds:
        words.insert(len(words) - named, "*")
    return f"`{name}({', '.join(words)})`"


def render_function(name: str, function: Any) -> str:
    """A function or method as an item of a list, with its described arguments below it."""
    text, sections = read_docstring(function)
    arguments = (render_item(f"`{each}`", about, "  ") for each, about in sections.get("Args", {}).items())
    return "\n".join([render_item(show_call(name, function), text), *arguments])


def list_members(entry: Entry) -> dict[str, Any]:
    """The members that the entries of a class's bases do not have: a description, or the function of a method."""
    members: dict[str, Any] = {}
    for class_ in entry.own_classes:
        found: dict[str, Any] = dict(read_docstring(class_)[1].get("Attributes", {}))
        for name, member in vars(class_).items():
            function = getattr(member, "__func__", member)
            if isinstance(member, property | cached_property):
                found[name] = read_docstring(member)[0]
            elif inspect.isfunction(function) and "ValueError: always" not in (function.__doc__ or ""):
                found[name] = function.__doc__ and function
        members |= {name: each for name, each in found.items() if each and name not in members}
    return {name: each for name, each in members.items() if name not in INTERNAL and not name.startswith("_")}


def render_arguments(entry: Entry) -> Iterator[str]:
    """The items for the arguments of a class. Those that are described elsewhere share a line."""
    named: defaultdict[str, list[str]] = defaultdict(list)
    for each in entry.arguments:
        label = f"`{each.assignment}`" if PLAIN_TYPE.fullmatch(each.type) else each.label
        if entry.name in RARELY_CREATED or not each.description:
            named[""].append(label)
        elif source := find_source(entry, each):
            named[f"As in {source}: "].append(label)
        else:
            yield render_item(each.label, each.description)
    yield from (f"- {source}{', '.join(labels)}" for source, labels in named.items())


def describe_members(entry: Entry) -> dict[str, str]:
    """The item of each member, by name."""
    return {
        name: render_function(name, each) if callable(each) else render_item(f"`{name}`", each)
        for name, each in list_members(entry).items()
    }


def render_members(entry: Entry) -> Iterator[str]:
    """The items for the members of a cluster. Those that it shares with the page's first cluster share a line."""
    first = next(each for each in list_entries() if each.cloud == entry.cloud and each.is_cluster)
    items = describe_members(entry)
    described = {} if first is entry else describe_members(first)
    shared = [name for name, item in items.items() if described.get(name) == item]
    yield from (item for name, item in items.items() if name not in shared)
    if shared:
        yield f"- As in {first.link(entry.cloud)}: {', '.join(f'`{name}`' for name in shared)}"


def render_class(entry: Entry) -> Iterator[str]:
    """The paragraphs of a class's entry. Only a cluster's members are described."""
    sentences = [read_docstring(entry.value)[0]]
    if entry.base:
        sentences.append(f"Extends {entry.base.link(entry.cloud)}.")
    if paths := [path for path, table in list_tables().items() if path and table is entry.value]:
        sentences.append(f"Takes the keys of {' or '.join(link_table(each, entry.cloud) for each in paths)}.")
    yield " ".join(sentences)
    if arguments := "\n".join(render_arguments(entry)):
        yield arguments
    members = list_members(entry).items()
    if entry.is_cluster:
        yield from render_list("Members:", render_members(entry))
    elif members:
        names = (show_call(name, each) if callable(each) else f"`{name}`" for name, each in members)
        yield f"Members: {', '.join(names)}"


@cache
def list_tables() -> dict[str, type[Table]]:
    """The class of each table of `aether.toml`, by its path."""
    tables = dict(tables_of(AetherConfig, ""))
    for cloud, load in SECTIONS.items():
        tables.update(tables_of(load(), f"cloud.{cloud}"))
    return tables


def render_list(title: str, items: Iterable[str]) -> Iterator[str]:
    """A list with a title, unless it is empty."""
    if text := "\n".join(items):
        yield from (title, text)


def render_page(cloud: str) -> Iterator[str]:
    """The paragraphs of a cloud's page, or of the shared one."""
    titles = {name: each.title if each.has_infrastructure else "Kubernetes" for name, each in CLOUDS.items()}
    yield from (f"# {titles[cloud]} constructs" if cloud else "# Constructs", NOTICE)
    if cloud:
        yield f"Import these names from `aether_infra.{cloud}`. See also the [shared classes](../constructs.md)."
    else:
        yield INTRODUCTION.format(
            pages=", ".join(f"[{titles[each]}]({link_page(each, '')})" for each in titles)
        )
        yield "## Common arguments"
        yield "\n".join(render_item(f"`{name}`", text) for name, text in find_common_arguments().items())
    entries = [each for each in list_entries() if each.cloud == cloud]
    others: list[str] = []
    for entry in entries:
        if inspect.isclass(entry.value):
            yield f"## {entry.name}"
            yield from render_class(entry)
        elif callable(entry.value):
            others.append(render_function(entry.name, entry.value))
        else:
            others.append(render_item(f"`{entry.name}`", describe_constant(entry.name)))
    yield from render_list("## Functions and constants", others)


def render_pages() -> dict[Path, str]:
    """The content of each page."""
    paths = {"": DIRECTORY / "constructs.md"} | {cloud: DIRECTORY / link_page(cloud, "") for cloud in CLOUDS}
    return {path: "\n\n".join(render_page(cloud)) + "\n" for cloud, path in paths.items()}


if __name__ == "__main__":
    for page, content in render_pages().items():
        page.write_text(content, "utf-8")
