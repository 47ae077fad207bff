"""The supervisor's files share one namespace, so each one declares what it shares."""

import re
from collections import Counter
from pathlib import PurePosixPath

import pytest
from supervisor_files import VARIANTS, list_scripts, read_sources

from aether_infra.bundle.variables import CONSTANTS, describe_api
from aether_infra.cluster.dialects import ALPHA
from aether_infra.cluster.scripts import read_script, strip_comments

WRITTEN = {path: text for path, text in read_sources().items() if not path.startswith("generated/")}
SOURCES = {path: text for path, text in WRITTEN.items() if path.endswith(".sh")}
INCLUDES = re.compile(r"\bincludes ([\w-]+\.sh)")
AWK_FILE = re.compile(r'-f "\$(?:SUPERVISOR|\{0%/\*})/([\w/-]+\.awk)"')
CONSTANTS_FILE = "generated/protocol.awk"
TEMPORARY = {
    "_",
    "action",
    "slice_facts",
    "application",
    "host",
    "id",
    "name",
    "peer",
    "response",
    "rest",
    "status",
    "time",
}
"""Names that any function may overwrite."""
QUOTING = re.compile(r"""\\.|\$\(|[()"']""", re.DOTALL)


def shell_code(source: str) -> str:
    """A script without comments and without text in single quotes, such as the programs of awk."""
    text, kept, contexts, position = strip_comments(source), [], ["("], 0
    while found := QUOTING.search(text, position):
        kept.append(text[position : found.start()])
        position, mark, is_quoted = found.end(), found[0], contexts[-1] == '"'
        if mark == "'" and not is_quoted:
            position = text.index("'", position) + 1
        elif mark == "$(" or (mark in '("' and not is_quoted):
            contexts.append(mark[-1])
        elif mark == '"' or (mark == ")" and not is_quoted and len(contexts) > 1):
            contexts.pop()
        kept.append(" " if mark.startswith("\\") else mark)
    return "".join([*kept, text[position:]])


def variables(source: str) -> tuple[set[str], set[str]]:
    """The variables that a script reads, and those that it sets."""
    code = re.sub(r"-v \w+=|\b(WGETRC|IFS)=", "", shell_code(source))
    arithmetic = " ".join(re.findall(r"\$\(\((.*?)\)\)", re.sub(r"\$\((?!\()[^()]*\)", "", code)))
    reads = re.findall(r"\$\{?([A-Za-z]\w*)", code) + re.findall(r"[A-Za-z]\w*", arithmetic)
    lists = " ".join(re.findall(r"\bread -r ([\w ]+)", code))
    sets = re.findall(r"(?<!\S)([A-Za-z]\w*)=", code) + re.findall(r"\bfor (\w+) in", code) + lists.split()
    return set(reads), set(sets)


VARIABLES = {name: variables(source) for name, source in SOURCES.items()}


def shared_variables(name: str) -> dict[str, list[str]]:
    """The variables that a file has from the environment, or in common with another file of its supervisor."""
    others = {
        file for each in map(list_scripts, VARIANTS) if name in each for file in each
    } & SOURCES.keys() - {name}
    shared = set().union(*(each for file in others for each in VARIABLES[file])) - TEMPORARY
    shared |= VARIABLES[name][0] - VARIABLES[name][1]
    reads, sets = VARIABLES[name]
    return {"Reads": sorted(reads & shared), "Sets": sorted(sets & shared)}


@pytest.mark.parametrize("name", SOURCES)
def test_the_header_lists_the_shared_variables(name: str) -> None:
    header = SOURCES[name].partition("\n\n")[0]
    lists = re.findall(r"(?m)^# (Reads|Sets): (.*(?:\n#   .*)*)", header)
    declared = {title: re.findall(r"\w+", text.replace("nothing", "")) for title, text in lists}
    assert declared == shared_variables(name)


def test_no_two_functions_share_a_name() -> None:
    source = "".join([*SOURCES.values(), read_script("machine.sh")])
    names = Counter(re.findall(r"(?m)^\s*(?:function )?(\w+)\([\w, ]*\) [{(]", source))
    assert [name for name, count in names.items() if count > 1] == []


@pytest.mark.parametrize("name", SOURCES)
def test_no_condition_joins_strings(name: str) -> None:
    assert not re.findall(r'(?:\[|\[ -[nz]|case) "?\$\w+\$.*', SOURCES[name])


def test_a_script_asks_only_for_scripts_that_exist() -> None:
    code = strip_comments("".join(SOURCES.values()))
    asked = INCLUDES.findall(code)
    assert len(asked) == code.count("includes ")
    assert {*asked} <= {PurePosixPath(path).name for path in SOURCES}


@pytest.mark.parametrize(("variant", "printed"), [("core", "yes\n"), ("worker", "no\n")])
def test_a_supervisor_knows_its_scripts_whatever_the_environment_says(shell, variant, printed) -> None:
    commands = "includes gate-pod.sh && echo yes || echo no"
    assert shell(commands, "", {"LOADED_SCRIPTS": "watcher/gate-pod.sh"}, variant=variant) == printed


def list_awk_commands() -> list[list[str]]:
    """The files of each call of awk."""
    code = strip_comments("".join(SOURCES.values())).replace("\\\n", "")
    calls = re.findall(r"(?<![.\w])awk (?:(?!\|).)*", code)
    return [files for files in map(AWK_FILE.findall, calls) if files]


def test_every_file_is_used_and_every_used_file_exists() -> None:
    used = {path for paths in [*map(list_scripts, VARIANTS), *list_awk_commands()] for path in paths}
    assert used == {path for path in read_sources() if "/api-" not in path} | {
        f"generated/api-{ALPHA.name}.sh"
    }


def test_an_awk_program_gets_the_constants_first_if_it_uses_one() -> None:
    """Awk would take a constant that it lacks for an empty string."""
    for files in list_awk_commands():
        code = strip_comments("".join(WRITTEN[path] for path in files if path != CONSTANTS_FILE))
        uses_constant = not CONSTANTS.keys().isdisjoint(re.findall(r"\w+", code))
        assert (files[0] == CONSTANTS_FILE) == uses_constant, files


def test_no_file_uses_an_unknown_key_or_route() -> None:
    code = strip_comments("".join(WRITTEN.values()))
    used = set(re.findall(r"\b(?:KEY|API)_[A-Z_]+\b(?!=)", code))
    assert used <= CONSTANTS.keys() | describe_api(ALPHA).keys()


def test_no_generated_variable_hides_another() -> None:
    assigned = {name for _, sets in VARIABLES.values() for name in sets}
    assert not assigned & (CONSTANTS.keys() | describe_api(ALPHA).keys())
