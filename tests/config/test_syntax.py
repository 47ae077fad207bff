"""File encodings and TOML syntax errors."""

import sys
import tomllib
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from aether_infra.clouds import load_config, load_config_text
from aether_infra.config.syntax import parse
from aether_infra.errors import ConfigError

TEXT = """\
cluster.name = "shop"
texts.title = "Zahlung für alle"
[cloud]
tags = { team = "pay", owner = 'it' }
[cloud.aws] # here
region = "eu-central-1"
allowed_cidrs = [
    "10.0.0.0/8",
    "192.168.0.0/16",
]
spot = true
"""


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"])
@pytest.mark.parametrize("newline", ["\n", "\r\n", "\r"])
def test_loads_any_encoding_and_line_ending(tmp_path: Path, encoding: str, newline: str) -> None:
    path = tmp_path / "aether.toml"
    path.write_bytes(TEXT.replace("\n", newline).encode(encoding))
    assert load_config(path) == load_config_text(TEXT)


def test_reports_utf16_appended_by_powershell(tmp_path: Path) -> None:
    path = tmp_path / "aether.toml"
    path.write_bytes(TEXT.encode() + "nat = 'none'\r\n".encode("utf-16-le"))
    with pytest.raises(ConfigError, match="switches to UTF-16 at line 12"):
        load_config(path)


@pytest.mark.parametrize(
    ("typed", "message", "value"),
    [
        ("x = us-west-2", 'an unquoted string (write x = "us-west-2")', "us-west-2"),
        ("x = us-west-2 # here", 'an unquoted string (write x = "us-west-2" # here)', "us-west-2"),
        ("x = 10.0.0.0/8", 'an unquoted string (write x = "10.0.0.0/8")', "10.0.0.0/8"),
        ("x = [a, 'b']", "an unquoted string (write x = [\"a\", 'b'])", ["a", "b"]),
        ("x = { y = a, z = 1 }", 'an unquoted string (write x = { y = "a", z = 1 })', {"y": "a", "z": 1}),
        ('x = "a', 'an unterminated string (write x = "a")', "a"),
        ("x = \u201ca\u201d", 'curly quotes (write x = "a")', "a"),
        ("x\u00a0= 1", "a no-break space or an invisible character (write x = 1)", 1),
        (
            r'x = "C:\Users\anna"',
            r"an unescaped backslash (write x = 'C:\Users\anna')",
            r"C:\Users\anna",
        ),
        ("x = 012345678901", 'an unquoted string (write x = "012345678901")', "012345678901"),
        ("x = True", "an invalid boolean (write x = true)", True),
        ("x = no", "an invalid boolean (write x = false)", False),
        ("x: 1", "a colon instead of = (write x = 1)", 1),
        ("x = 1;", "a trailing comma or semicolon (write x = 1)", 1),
        ("x = [1, 2", "no closing bracket (write x = [1, 2])", [1, 2]),
        ("x = null", "a key without a value (remove it)", None),
        ("```toml", "a Markdown code fence (remove it)", None),
        ("// x", "a comment without # (write # x)", None),
        ("[x", "no closing bracket (write [x])", {}),
    ],
)
def test_suggests_a_correction_for_common_mistakes(typed: str, message: str, value: object) -> None:
    tables, problems = parse(f"before = 1\n{typed}\n")
    assert [str(problem) for problem in problems] == [f"line 2 has {message}"]
    assert tables.get("x") == value


@pytest.mark.parametrize(
    ("typed", "message"),
    [
        ("[a]\nx = 1\nx = 2", "line 3 defines x a second time (remove one of them)"),
        ("[a.b]\n[a.b]", "line 2 defines the table [a.b] a second time (put all its keys under one header)"),
        pytest.param(
            "x = { y = 1,\nz = 2 }",
            "line 1 has an unterminated inline table (write it on one line)",
            marks=pytest.mark.xfail(sys.version_info >= (3, 15), reason="TOML 1.1 allows this"),
        ),
        ('x = """\na\nb', 'line 1 is not valid TOML, got "x = \\"\\"\\"" (unterminated string)'),
        ("x = 1,000", 'line 1 is not valid TOML, got "x = 1,000"'),
        ("x = ['a' 'b']", "line 1 is not valid TOML"),
        ("x = 'it's'", "line 1 is not valid TOML"),
        ("x = 1 y = 2", 'line 1 is not valid TOML, got "x = 1 y = 2" (expected newline or'),
    ],
)
def test_reports_other_syntax_errors_with_their_line(typed: str, message: str) -> None:
    with pytest.raises(ConfigError) as caught:
        parse(typed)
    (problem,) = caught.value.problems
    assert str(problem).startswith(message)


def test_reports_a_missing_comma_on_the_previous_line() -> None:
    tables, problems = parse('x = [\n  "a"\n  "b"\n]')
    assert [str(problem) for problem in problems] == ['line 2 has no comma after a list item (write "a",)']
    assert tables == {"x": ["a", "b"]}


def test_lists_syntax_errors_together_with_other_problems() -> None:
    with pytest.raises(ConfigError) as caught:
        load_config_text("cluster.name = Shop\n[cloud.aws]\nregion = eu-west-1\nspot = 3")
    assert [str(problem)[:24] for problem in caught.value.problems] == [
        "line 1 has an unquoted s",
        "line 3 has an unquoted s",
        "cloud.aws.spot: must be ",
        "cluster.name: must be 1 ",
    ]


@pytest.mark.parametrize(
    "typed",
    ["password = hunter2", "[cloud.secrets]\nDB = hunter2", 'token = "hunter2', "a b AKIAIOSFODNN7EXAMPLE"],
)
def test_never_prints_a_line_with_a_secret(typed: str) -> None:
    with pytest.raises(ConfigError) as caught:
        load_config_text(typed)
    assert "hunter2" not in str(caught.value)
    assert "AKIA" not in str(caught.value)


MISTYPED = {
    "quotes": lambda line: line.replace('"', ""),
    "curly quotes": lambda line: line.replace('"', "\u201d"),
    "spaces": lambda line: line.replace(" = ", "\u00a0=\u00a0"),
    "colon": lambda line: line.replace(" = ", ": ", 1),
    "end": lambda line: f"{line};" if line.endswith(('"', "true")) else line,
}


@given(st.dictionaries(st.integers(0, TEXT.count("\n") - 1), st.sampled_from(sorted(MISTYPED)), max_size=4))
def test_recovers_the_intended_tables_from_any_mix_of_mistakes(mistakes: dict[int, str]) -> None:
    lines = TEXT.splitlines()
    typed = [
        MISTYPED[mistakes[number]](line) if number in mistakes else line for number, line in enumerate(lines)
    ]
    tables, problems = parse("\n".join(typed))
    assert tables == tomllib.loads(TEXT)
    assert len(problems) == sum(line != other for line, other in zip(typed, lines, strict=True))


@given(st.text("ab1 =[]{}\"'#,.\\\n\r\u00a0\u201c-:", max_size=60))
def test_any_input_parses_or_reports_problems(text: str) -> None:
    try:
        tables, problems = parse(text)
    except ConfigError:
        return
    if not problems:
        assert tables == tomllib.loads(text.replace("\r\n", "\n").replace("\r", "\n"))
