"""Parsing of JVM options. The cases were verified with the Java 25 launcher."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from aether_infra.config.java_options import check_java_options, split_options


@pytest.mark.parametrize(
    ("text", "options"),
    [
        ("", []),
        ('-Dtitle="My shop"  -Xlog:gc', ["-Dtitle=My shop", "-Xlog:gc"]),
        (r"-Dpath=C:\temp\new", [r"-Dpath=C:\temp\new"]),
        ("""-Da="it's" -Db='x "y" z'""", ["-Da=it's", '-Db=x "y" z']),
        ("--add-modules java.sql -ea", ["--add-modules", "java.sql", "-ea"]),
        ('-XX:OnOutOfMemoryError="kill -9 %p"', ["-XX:OnOutOfMemoryError=kill -9 %p"]),
    ],
)
def test_quotes_keep_a_value_together(text: str, options: list[str]) -> None:
    assert split_options(text) == options
    assert list(check_java_options(text, "java_opts")) == []


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("-Dtitle=My shop", 'contains a word that is not an option: "shop" (quote values that'),
        ('-Dtitle="My shop', "has an unterminated quote (Java would not start)"),
        ("-Downer=it's", "has an unterminated quote (Java would not start)"),
        ("-jar other.jar", 'must not contain "-jar" (the node would not start)'),
        ("--version", 'must not contain "--version" (the node would not start)'),
        ("-Xmx2g", 'must not contain "-Xmx2g" (use node.heap)'),
        ('-Ddb.password="two words"', "contains a secret: -Ddb.password=… (store these options"),
    ],
)
def test_rejects_invalid_options(text: str, message: str) -> None:
    (problem,) = check_java_options(text, "java_opts")
    assert str(problem).startswith(f"java_opts: {message}")


@given(st.lists(st.text("-Da=.\\ '", min_size=1), max_size=4))
def test_quoted_options_round_trip(options: list[str]) -> None:
    assert split_options(" ".join(f'"{option}"' for option in options)) == options
