"""Parses and validates JVM options the way the `java` launcher reads `JDK_JAVA_OPTIONS`.

Source: https://docs.oracle.com/en/java/javase/25/docs/specs/man/java.html, "Using the JDK_JAVA_OPTIONS Launcher
Environment Variable" (as of 2026-12).
"""

import re
import shlex
from collections.abc import Iterator
from itertools import pairwise
from typing import Final

from aether_infra.config.problems import show
from aether_infra.config.secret_detection import SECRET_OPTION, is_secret
from aether_infra.errors import Problem

MANAGED_OPTIONS: Final = (
    (r"-Xm[xsn].*|-XX:(?:Max|Min|Initial)(?:RAMPercentage|HeapSize)=.*", "node.heap"),
    (r"-XX:[+-]Use\w*GC", "node.gc"),
    (r"-D(?:sun\.net\.inetaddr\.ttl|networkaddress\.cache\.ttl)=.*", "cloud.shutdown.jvm_dns_ttl_seconds"),
)
"""Options that Aether Infra sets, each with the key that controls it."""
WITH_VALUE: Final = re.compile(
    r"-cp|-classpath|-p|--(?:class-path|(?:upgrade-)?module-path|add-(?:exports|modules|opens|reads)"
    r"|enable-native-access|limit-modules|patch-module)"
)
"""Options that take the next word as their value."""
NOT_ALLOWED: Final = re.compile(r"-jar|-m|--module(?:=.*)?|-{1,2}(?:help|version|[?hX])|--dry-run|@.*")
"""Options that stop the launcher from running the node, and argument files."""


def split_options(text: str) -> list[str]:
    """Split a string into options. Single and double quotes preserve spaces, and backslashes are literal."""
    lexer = shlex.shlex(text, posix=True)
    lexer.whitespace_split = True
    lexer.commenters = ""
    lexer.escape = ""
    return list(lexer)


def check_java_options(text: str, path: str) -> Iterator[Problem]:
    """Yield a problem for each option that the launcher rejects, that another key controls, or that is a secret."""
    try:
        options = split_options(text)
    except ValueError:
        yield Problem(path, "has an unterminated quote", "Java would not start")
        return
    for previous, option in pairwise(["", *options]):
        is_value = WITH_VALUE.fullmatch(previous) or NOT_ALLOWED.fullmatch(previous)
        for pattern, key in MANAGED_OPTIONS:
            if re.fullmatch(pattern, option):
                yield Problem(path, f"must not contain {show(option)}", f"use {key}")
        if SECRET_OPTION.match(option) or is_secret(option):
            hint = (
                "store these options in a secret, and reference it as JAVA_TOOL_OPTIONS in [cloud.secrets]. "
                "The JVM writes them to the node's log"
            )
            yield Problem(path, f"contains a secret: {option.partition('=')[0]}=…", hint)
        elif NOT_ALLOWED.fullmatch(option):
            yield Problem(path, f"must not contain {show(option)}", "the node would not start")
        elif not option.startswith("-") and not is_value:
            hint = "quote values that contain spaces"
            yield Problem(path, f"contains a word that is not an option: {show(option)}", hint)
