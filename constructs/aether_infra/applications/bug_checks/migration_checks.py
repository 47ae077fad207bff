"""Find the migration scripts that would run twice, never, or fail the release.

The primary key of the migration history is a script's kind and number. No API shows the history, so it is inferred from
the deployed versions. They omit what a failed release has recorded, so any advice to renumber has a condition.

Source: AetherSchemaManager.java and SchemaHistoryRepository.java in https://github.com/pragmaticalabs/pragmatica
(1.0.0-alpha).
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain
from typing import Final

from aether_infra.applications.bug_checks.defects import Defect
from aether_infra.applications.bug_checks.script_checks import find_script_defects
from aether_infra.applications.jars import base_of
from aether_infra.applications.migration_scripts import MAX_NUMBER, Script, ScriptKind
from aether_infra.errors import Problem

KINDS_THAT_RUN: Final = frozenset({ScriptKind.VERSIONED, ScriptKind.REPEATABLE})
RENUMBER: Final = "give an unused number to the one that the table aether_schema_history does not list"
MAKE_VERSIONED: Final = "put its changes into a new V script"


def infer_history(
    running: Sequence[Script], previous: Sequence[Script], others: Iterable[Sequence[Script]]
) -> list[Script]:
    """Infer the scripts that the databases have recorded. `others` has the scripts of each other application."""
    contents = {each.row: each.content for each in running}
    # After a rollback, the previous version has the newer scripts. If a script differs, the database was replaced.
    is_same_database = all(contents.get(each.row, each.content) == each.content for each in previous)
    return [*(previous if is_same_database else ()), *chain.from_iterable(others), *running]


def find_migration_defects(scripts: Sequence[Script], deployed: Sequence[Script]) -> Iterator[Defect]:
    """Check the scripts of a version. If several `deployed` scripts have the same history row, the last one counts."""
    history = {each.row: each for each in deployed}
    by_row = defaultdict(list)
    for script in scripts:
        by_row[script.row].append(script)
    kept = {(each.row, each.content) for each in scripts}
    removed = [each for each in history.values() if (each.row, each.content) not in kept]
    for script in scripts:
        if script.kind not in KINDS_THAT_RUN:
            yield from _check_other_kind(script, is_new=script.row not in history)
        elif len(by_row[script.row]) > 1:
            yield from _check_rivals(script, by_row[script.row])
        elif script.row in history:
            yield from _check_recorded(script, history[script.row])
        elif script.kind is ScriptKind.REPEATABLE:
            message = "can be recorded only as the first R script of its database, and can never be changed"
            yield _warn(script, message, "prefer V scripts")
        else:
            yield from _check_number(script, [*history.values()], removed)


def find_new_script_defects(scripts: Sequence[Script], accepted: Iterable[Script]) -> Iterator[Defect]:
    """Check the text of the scripts that will run. The `accepted` scripts have run, so nobody can edit them."""
    known = {(each.row, each.content) for each in accepted}
    for script in scripts:
        if script.kind in KINDS_THAT_RUN and (script.row, script.content) not in known:
            yield from find_script_defects(script)


def _block(script: Script, message: str, hint: str, *others: Script) -> Defect:
    return Defect(Problem(script.path, message, hint), identity=(script, *others), is_blocking=True)


def _warn(script: Script, message: str, hint: str) -> Defect:
    return Defect(Problem(script.path, message, hint))


def _check_other_kind(script: Script, *, is_new: bool) -> Iterator[Defect]:
    if script.kind is ScriptKind.INVALID:
        message = "has a name that Aether rejects, so no script of its database would run"
        yield _block(
            script, message, f"use a name like V1__tables.sql, with a whole number up to {MAX_NUMBER}"
        )
    elif script.kind is ScriptKind.BASELINE:
        hint = "make it a V script if the database lacks its changes; otherwise remove it"
        yield _block(script, "would never run", hint)
    elif is_new:
        yield _warn(script, "will never run, not even in a rollback", "run it by hand if you need it")


def _check_rivals(script: Script, rivals: Sequence[Script]) -> Iterator[Defect]:
    """Reject a script if an earlier script of its version needs the same row in the history."""
    first = rivals[0]
    if script is first:
        return
    if script.kind is ScriptKind.REPEATABLE:
        message = f"would fail the release, because Aether can record only one R script, such as {first.name}"
        yield _block(script, message, MAKE_VERSIONED, first)
    else:
        message = f"has the same number as {first.name}, and Aether can record only one of them"
        yield _block(script, message, RENUMBER, first)


def _check_recorded(script: Script, recorded: Script) -> Iterator[Defect]:
    other = f"{recorded.name} of {recorded.blueprint}"
    if script.kind is ScriptKind.REPEATABLE:
        if (script.description, script.content) != (recorded.description, recorded.content):
            message = f"would not run, and would fail the release, because Aether has recorded {other}"
            yield _block(script, message, f"restore the deployed script, and {MAKE_VERSIONED}")
    elif script.content != recorded.content:
        message = f"would not run, and would fail the release, because it differs from {other}"
        yield _block(script, message, _advise_on_difference(script, recorded))


def _advise_on_difference(script: Script, recorded: Script) -> str:
    if base_of(script.blueprint) != base_of(recorded.blueprint):
        return "give each application its own database"
    if _read_words(script) == _read_words(recorded):
        return "restore its line endings, white space and byte order mark, which are part of its checksum"
    return f"restore the deployed script, and {MAKE_VERSIONED}"


def _check_number(script: Script, history: Sequence[Script], removed: Sequence[Script]) -> Iterator[Defect]:
    """Check a script whose number is not in the history. `removed` are the recorded scripts that the version lacks."""
    former = [each for each in removed if _are_in_one_sequence(script, each)]
    same = [each for each in former if _read_words(each) == _read_words(script)]
    similar = [each for each in former if each.description == script.description]
    later = [each for each in history if _are_in_one_sequence(script, each) and each.number > script.number]
    if same:
        message = f"would run a second time, because {same[0].blueprint} has it as {same[0].name}"
        yield _block(script, message, f"name it {same[0].name} again")
    elif similar:
        message = f"may repeat changes, because it replaces {similar[0].name} of {similar[0].blueprint}"
        yield _warn(script, message, "Aether runs every script with a new number")
    elif later:
        message = f"runs after {later[0].name} here, but before it in a new database"
        yield _warn(script, message, "both orders must work")


def _are_in_one_sequence(script: Script, other: Script) -> bool:
    is_same_application = base_of(script.blueprint) == base_of(other.blueprint)
    return is_same_application and (script.datasource, script.kind) == (other.datasource, other.kind)


def _read_words(script: Script) -> list[str]:
    return script.content.decode("utf-8-sig", "replace").split()
