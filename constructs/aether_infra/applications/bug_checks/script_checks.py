"""Find the statements that keep a migration script from running in one transaction with its history row.

This module splits a script as the nodes do (`bundle/java/migrations/Statements.java`), by PostgreSQL's rules.
"""

# ruff: noqa: S105 - tokens of SQL

import re
from collections.abc import Iterator
from typing import Final, NamedTuple

from aether_infra.applications.bug_checks.defects import Defect
from aether_infra.applications.migration_scripts import Script
from aether_infra.errors import Problem

LETTER: Final = r"[\w\x80-\U0010ffff]"
TOKEN: Final = re.compile(
    r"(?s)(?P<space>[\x00- ]+|--[^\r\n]*|/\*)|(?P<command>\\[^\r\n]*)"
    r"|[eE]'(?:[^'\\]++|\\.|'')*+'|'[^']*'|\"[^\"]*\""
    rf"|(?P<tag>\$(?![0-9]){LETTER}*\$).*?(?P=tag)"
    rf"|(?P<word>{LETTER}(?:{LETTER}|\$)*+)|."
)
COMMENT_MARK: Final = re.compile(r"/\*|\*/")
FUNCTION_BODY: Final = {("begin", "atomic"): True, ("atomic", "end"): False, (";", "end"): False}
"""Whether a pair of tokens opens (True) or closes a function body. The END of a CASE matches none of these pairs."""
END_OF_DATA: Final = re.compile(r"(?m)^\\\.\r?$|\Z")

# The following patterns match `Statement.outline`.
COMMIT: Final = re.compile(r"(commit|end)( work| transaction)?( and( no)? chain)?$")
ENDS_TRANSACTION: Final = re.compile(
    r"(commit|end|abort|rollback)\b(?!( work| transaction)? to )|prepare transaction(?= _$)"
)
COPY: Final = re.compile(r"copy .* from stdin\b")
REJECTS_TRANSACTION: Final = re.compile(
    r"(create( unique)? index|drop index|reindex \w+) concurrently\b|reindex (schema|database|system)\b"
    r"|alter table (?=.* detach partition .* concurrently$)|vacuum\b|alter system\b|discard all\b"
    r"|(create|drop) (database|tablespace)\b"
)
"""Matches the common statements that, according to PostgreSQL's manual, cannot run inside a transaction block."""


class Statement(NamedTuple):
    """A statement of SQL, or a command of psql."""

    line: int
    outline: str
    """Its words outside of parentheses, in lower case, with `_` for any other token. A command stays as it is."""


def find_script_defects(script: Script) -> Iterator[Defect]:
    """Check the text of a script that has not run."""
    for line, message, hint in _find_problems(script.content):
        yield Defect(Problem(f"{script.path}:{line}", message, hint), (script, line), is_blocking=True)


def _find_problems(content: bytes) -> Iterator[tuple[int, str, str]]:
    try:
        # UTF-16 without a byte order mark would decode, but has a zero byte in each ASCII character.
        text = content.replace(b"\0", b"\xff").decode().removeprefix("\ufeff")
    except UnicodeDecodeError as error:
        line = content.count(b"\n", 0, error.start) + 1
        yield line, "is not UTF-8, so Aether would replace some of its characters", "save it as UTF-8"
        if b"\0" in content:
            return
        text = content.decode("utf-8-sig", "replace")
    statements = list(split_statements(text))
    if statements and COMMIT.match(statements[-1].outline):
        statements.pop()
    for line, outline in statements:
        if outline.startswith("\\"):
            yield line, f"has {outline.split()[0]}, which only psql can run", "remove that line"
        elif COPY.match(outline):
            yield (
                line,
                "has COPY FROM stdin, which only psql can run",
                "use INSERT, as `pg_dump --inserts` does",
            )
        elif match := ENDS_TRANSACTION.match(outline):
            message = f"ends its transaction with {match[0].upper()}, so a failure could leave it half done"
            yield line, message, "remove that statement, or split the script there"
        elif match := REJECTS_TRANSACTION.match(outline):
            hint = "run it with psql before the release"
            if "concurrently" in outline:
                hint = f"omit CONCURRENTLY, or {hint}"
            yield line, f"has {match[0].strip().upper()}, which cannot run in a transaction", hint


def split_statements(text: str) -> Iterator[Statement]:
    """The statements and commands of a script, without the data that follows a COPY."""
    words: list[str] = []
    previous = ""
    position = counted = parentheses = 0
    line = first_line = 1
    is_in_body = False
    while match := TOKEN.match(text, position):
        token, position = match[0].lower(), match.end()
        if match["space"]:
            position = _skip_comment(text, position) if token == "/*" else position
            continue
        line += text.count("\n", counted, match.start())
        counted = match.start()
        if match["command"]:
            yield Statement(line, match[0])
            continue
        parentheses += (token == "(") - (token == ")")
        is_in_body = FUNCTION_BODY.get((previous, token), is_in_body)
        previous = token
        if token == ";" and not parentheses and not is_in_body:
            if outline := " ".join(words):
                yield Statement(first_line, outline)
            if COPY.match(outline):
                position = next(END_OF_DATA.finditer(text, position)).end()
            words = []
        elif not parentheses and token != ")":
            first_line = first_line if words else line
            words.append(token if match["word"] else "_")
    if words:
        yield Statement(first_line, " ".join(words))


def _skip_comment(text: str, position: int) -> int:
    """Return the position after the end of a block comment, which can contain nested comments."""
    depth = 1
    for mark in COMMENT_MARK.finditer(text, position):
        depth += 1 if mark[0] == "/*" else -1
        if not depth:
            return mark.end()
    return len(text)
