"""Shorten the supervisor, which shares each platform's size limit with the users' settings.

The source can then afford long names and small functions. Renaming something restarts no node.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Iterator
from collections.abc import Set as AbstractSet
from functools import cache
from itertools import pairwise, product
from string import ascii_letters, ascii_lowercase
from typing import Final

AWK_WORDS: Final = frozenset({
    "break", "continue", "delete", "do", "else", "exit", "for", "function", "getline", "if", "in", "next", "print",
    "printf", "return", "while", "close", "gsub", "index", "int", "length", "match", "split", "sprintf", "sub",
    "substr", "system", "tolower", "toupper",
})  # fmt: skip
"""The keywords of POSIX awk and its functions for strings. Its variables are in upper case."""
AWK_LITERAL: Final = re.compile(r'("(?:\\.|[^"\\])*"|/(?:\\.|[^/\\])+/)')
"""A string or a regular expression. So a program must not divide."""
AWK_NAME: Final = re.compile(r"\b[a-z]\w*")
AWK_OPERATOR: Final = re.compile(r" *([-+*%=!<>~&|?:,;{})]+) *")
SHELL_NAME: Final = re.compile(r"(?<![\w/.])(?!(?<=-v )\w+=)[A-Za-z]+(?:_[A-Za-z]+)+\b")
"""Only a name with an underscore cannot also be a word of a message, a state or a command. Those of awk stay."""
SHELL_PLAIN_VARIABLE: Final = re.compile(r"\$\{?([a-z]{3,})\b")
SHELL_VARIABLE_PLACE: Final = re.compile(
    r"\$\(\(.*?\)\)(?! [-+*/] )|\bread -r [\w ]+|\bfor \w+(?: in|; do)\b"
    r"|\$\{?\w+|(?<!-v )(?<![^\s(])\w+="
)
"""The places where a word without an underscore is a variable."""
SHELL_FUNCTION: Final = re.compile(r"\b(\w+)\(\)")
SHELL_ASSIGNMENT: Final = re.compile(r"\b(\w+)=")
SHELL_CONSTANT: Final = re.compile(r"^([A-Z]+_[A-Z_]+)=([\w/.%-]+)\n", re.MULTILINE)
SHELL_CONSTANT_USE: Final = re.compile(r'(?<= )"\$[A-Z_]+"|\$?\b[A-Z_]+\b')
SHELL_SHORT_WORD: Final = re.compile(r"\b[a-z]{2}\b|(?<=\$)[a-z]\b")
"""A keyword, command or variable that a short name could hide."""
SHELL_QUOTING: Final = re.compile(r"""\\.|[()"]|'[^']*'""", re.DOTALL)
"""What matters outside double quotes in order to find text."""
SHELL_EXPANSION: Final = re.compile(r'\\.|"|\$\(|\$\{?#?\w*', re.DOTALL)
"""What interrupts the text in double quotes."""
HIDDEN_TEXT: Final = "\0"
SHELL_LAYOUT: Final = (
    (r"; (then|else|do)\s", r"\n\1\n"),
    (r"; (elif|fi|done)\b", r"\n\1"),
    (r" (&&|\|\|?|;;)\s", r"\1"),
    (r"\(\) \{", "(){"),
    (r"\{ ", r"{\n"),
    (r"; \}", r"\n}"),
    (r"=''(?=\s)", "="),
    (r"\[ -n ", "[ "),
    (r"\\\n", ""),
)
"""Patterns and their replacements. One spelling of each construct compresses better."""


def minify_awk(program: str, variables: Collection[str]) -> str:
    """Shorten the names in an awk program without comments, except the `variables` that it gets with `-v`."""
    unused = (name for name in _short_names() if name not in AWK_WORDS and name not in variables)
    names = {name: name for name in (*AWK_WORDS, *variables)}

    def shorten(found: re.Match[str]) -> str:
        if found[0] not in names:
            names[found[0]] = next(unused)
        return names[found[0]]

    parts = AWK_LITERAL.split(program)
    parts[::2] = [AWK_OPERATOR.sub(r"\1", AWK_NAME.sub(shorten, code)).strip(" ") for code in parts[::2]]
    return (
        "".join(parts).replace("{\n", "{").replace("\n}", "}").replace("if (", "if(").replace("for (", "for(")
    )


@cache
def minify_shell(script: str, environment: frozenset[str]) -> str:
    """Shorten a script without comments. The names of the `environment`, and those that start with `AETHER_`, are kept.

    Text in quotes stays as it is, so the script must not compute a name, or pass one to `eval` or `trap` in quotes.
    """
    script, texts = _hide_texts(script)
    script = _mark_plain_variables(script)
    assignments = Counter(
        name
        for name in SHELL_ASSIGNMENT.findall(script)
        if name not in environment and not name.startswith("AETHER_")
    )
    script = _inline_constants(script, {name for name, count in assignments.items() if count == 1})
    script = _shorten_shell_names(script, {*assignments, *re.findall(r"\$\{?([a-z]\w+)", script)})
    for pattern, replacement in SHELL_LAYOUT:
        script = re.sub(pattern, replacement, script)
    return "".join(code + text for code, text in zip(script.split(HIDDEN_TEXT), [*texts, ""], strict=True))


def _hide_texts(script: str) -> tuple[str, list[str]]:
    """Return the script with `HIDDEN_TEXT` in place of each text in quotes, and those texts."""
    borders = [0, *(border for start, end in _find_texts(script) if start < end for border in (start, end))]
    parts = [script[start:end] for start, end in pairwise([*borders, len(script)])]
    return HIDDEN_TEXT.join(parts[::2]), parts[1::2]


def _find_texts(script: str) -> Iterator[tuple[int, int]]:
    """Yield the start and the end of each text. A `case` within `$(…)` needs both parentheses around its patterns."""
    nesting = ["("]
    position = 0
    while found := (SHELL_EXPANSION if nesting[-1] == '"' else SHELL_QUOTING).search(script, position):
        mark = found[0]
        if nesting[-1] == '"':
            yield position, found.start()
        if mark.startswith("'"):
            yield found.start() + 1, found.end() - 1
        elif mark == nesting[-1] == '"' or (mark == ")" and len(nesting) > 1):
            nesting.pop()
        elif mark in {'"', "(", "$("}:
            nesting.append(mark[-1])
        position = found.end()


def _mark_plain_variables(script: str) -> str:
    """Give every variable in lower case a name with an underscore."""
    marked = {name: f"plain_{name}" for name in SHELL_PLAIN_VARIABLE.findall(script)}

    def mark(place: re.Match[str]) -> str:
        return "".join(marked.get(word, word) for word in re.split(r"(\W)", place[0]))

    return SHELL_VARIABLE_PLACE.sub(mark, script)


def _inline_constants(script: str, assigned_once: Collection[str]) -> str:
    values = {
        name: value
        for name, value in SHELL_CONSTANT.findall(script)
        if name in assigned_once and f"${{{name}" not in script
    }
    script = SHELL_CONSTANT.sub(lambda found: "" if found[1] in values else found[0], script)
    return SHELL_CONSTANT_USE.sub(lambda found: values.get(found[0].strip('"$'), found[0]), script)


def _shorten_shell_names(script: str, variables: AbstractSet[str]) -> str:
    """Functions and variables have separate namespaces. The most frequent of each get a single letter."""
    uses = Counter(SHELL_NAME.findall(script))
    functions = set(SHELL_FUNCTION.findall(script))
    taken = set(SHELL_SHORT_WORD.findall(script))
    names: dict[str, str] = {}
    # `environment.sh` keeps variables in lower case apart from the users' ones.
    for group, letters in ((functions - variables, ascii_letters), (variables - functions, ascii_lowercase)):
        members = [name for name in uses if name in group]
        frequent = sorted(members, key=lambda name: -uses[name])[: len(letters)]
        unused = (name for name in _short_names(letters) if name not in taken)
        names |= {name: next(unused) for name in dict.fromkeys([*frequent, *members])}
    return SHELL_NAME.sub(lambda found: names.get(found[0], found[0]), script)


def _short_names(letters: str = ascii_letters) -> Iterator[str]:
    yield from letters
    yield from map("".join, product(ascii_lowercase, repeat=2))
