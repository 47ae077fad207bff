"""The supervisor's files share one namespace, so each one declares what it shares."""

from __future__ import annotations

import re
from collections import Counter

import pytest
from edited_supervisor import edit_supervisor

from aether_infra.cluster.scripts import COMMENT, read_script, strip_comments
from aether_infra.cluster.supervisor import (
    FIXED_ID_SCRIPTS,
    INCLUDES_COMMAND,
    SLOT_SCRIPTS,
    STANDALONE_SCRIPTS,
    add_proxy_script,
    read_source,
    render_supervisor,
)

SUPERVISORS = [add_proxy_script(each) for each in (FIXED_ID_SCRIPTS, SLOT_SCRIPTS, STANDALONE_SCRIPTS)]
SOURCES = {name: read_source(name) for each in SUPERVISORS for name in ("environment.sh", *each)}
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
    others = {file for each in SUPERVISORS if name in each for file in each} - {name}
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


@pytest.mark.parametrize("scripts", SUPERVISORS, ids=lambda scripts: scripts[-1])
@pytest.mark.parametrize(
    "comment", ["", " # $API_DRAIN, awk -f jar-path.awk, print_agent X, includes json.sh"]
)
def test_no_comment_or_indentation_changes_the_program(scripts, comment, monkeypatch) -> None:
    def edit(_name: str, source: str) -> str:
        return "".join(f"  {COMMENT.sub('', line)}{comment}\n\n" for line in source.splitlines())

    before = render_supervisor(scripts)
    edit_supervisor(monkeypatch, edit)
    assert render_supervisor.__wrapped__(scripts) == before


def test_a_script_asks_only_for_scripts_that_exist() -> None:
    code = strip_comments("".join(SOURCES.values()))
    asked = INCLUDES_COMMAND.findall(code)
    assert len(asked) == code.count("includes ")
    assert {*asked} <= SOURCES.keys()


@pytest.mark.parametrize(("with_proxy", "printed"), [(True, "yes\n"), (False, "no\n")])
def test_a_supervisor_knows_its_scripts_whatever_the_environment_says(shell, with_proxy, printed) -> None:
    commands = "includes run-proxy.sh && echo yes || echo no"
    assert shell(commands, "", {"OPTIONAL_SCRIPTS": "run-proxy.sh"}, with_proxy=with_proxy) == printed
