"""The variables of `--env` and `--env-file`."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from aether_infra.dev.local_variables import read_variables

FILE = "# A comment\nZIP=007\nFLAG=true\nURL=https://example.com/?a=b#c\nNAME='Zoë ${HOME}'\nPEM='one\ntwo'\nEMPTY=\n"
VALUES = {
    "ZIP": "007",
    "FLAG": "true",
    "URL": "https://example.com/?a=b#c",
    "NAME": "Zoë ${HOME}",
    "PEM": "one\ntwo",
    "EMPTY": "",
}


@pytest.fixture
def read(tmp_path):
    def read(*contents, assignments=()):
        paths = [tmp_path / f"{number}.env" for number in range(len(contents))]
        for path, content in zip(paths, contents, strict=True):
            path.write_bytes(content if isinstance(content, bytes) else content.encode())
        return read_variables(paths, assignments)

    return read


@pytest.mark.parametrize(
    "content",
    [
        FILE,
        FILE.rstrip(),
        FILE.replace("\n", "\r\n").encode("utf-8-sig"),
        FILE.replace("\n", "\r\n").encode("utf-16"),
        FILE.replace("\n", "\r"),
        FILE.replace("ZIP=007", '\n\n  export ZIP = "007"  # A comment\nZIP=007\t'),
    ],
    ids=["clean", "no last newline", "Notepad", "PowerShell", "CR", "shell"],
)
def test_values_stay_text_however_the_file_is_saved(content, read):
    assert read(content) == (VALUES, [])


def test_later_files_override_earlier_ones_and_options_override_all(read, monkeypatch):
    monkeypatch.setenv("D", "own")
    monkeypatch.setenv("A", "not named")
    found = read("A=1\nB=1\nC=1", "B=2\nC=2", assignments=["C='3' = #3", "D"])
    assert found == ({"A": "1", "B": "2", "C": "'3' = #3", "D": "own"}, [])


def test_references_take_the_options_and_then_the_earlier_lines(read, monkeypatch):
    monkeypatch.setenv("OWN", "${not expanded}")
    first = "HOST=file\nPORT=1\nEMPTY=\nFLAGS=-a\nTEXT='${HOST}'"
    second = 'URL="${HOST}:${PORT}/${EMPTY}$PORT"\nFLAGS=${FLAGS} -b\nCOPY=${TEXT} ${OWN} ${ABSENT:-default}'
    variables, errors = read(first, second, assignments=["HOST=option", "OWN"])
    assert not errors
    expanded = [variables[name] for name in ("URL", "FLAGS", "COPY")]
    assert expanded == ["option:1/$PORT", "-a -b", "${HOST} ${not expanded} default"]


def test_references_cannot_grow_without_limit(read):
    lines = [f"V{number + 1}=${{V{number}}}${{V{number}}}" for number in range(60)]
    [error] = read("\n".join(["V0=x", *lines]))[1]
    assert "more than 128 KiB" in str(error)


@given(st.text('${}:-A #="é', max_size=12))
def test_single_quotes_keep_any_text_also_through_a_reference(tmp_path_factory, text):
    path = tmp_path_factory.getbasetemp() / "quoted.env"
    path.write_text(f"A='{text}'\nB=${{A}}", "utf-8")
    assert read_variables([path], []) == ({"A": text, "B": text}, [])


@pytest.mark.parametrize(
    ("bad", "message", "good"),
    [
        ("A: private", "is not NAME=VALUE", "A=private"),
        ("private", "is not NAME=VALUE", "A=private"),
        ('A="private', "close each quote", 'A="private"'),
        ("private+/w==", "has an invalid name", "A=private+/w=="),
        ("A=\u201cprivate\u201d", "use straight quotes", 'A="\u201cprivate\u201d"'),
        ("A=${private}", "has no value", "A='${private}'"),
        ('A="${LAST}"', "set it in an earlier line", 'LAST=1\nA="${LAST}"'),
        ("A=${PATH}", "has no value", "A=${PATH:-private}"),
        ("A=${FIRST:?private}", "invalid reference", "A=${FIRST}"),
        ("A=${FIRST-private}", "invalid reference", "A=${FIRST:-private}"),
        ("A=${B:-${private}}", "invalid reference", "A='${B:-${private}}'"),
        ("A=private${", "single quotes", "A='private${'"),
        ("FIRST=private", "another value", ""),
        ("AETHER_DATABASE_HOST=private", "AETHER_DATABASE_HOST, which is reserved", ""),
        ("JAVA_TOOL_OPTIONS=private", "is reserved", ""),
        ("CLUSTER_PEERS=private", "is reserved", ""),
        pytest.param("A=" + "private" * 20000, "more than 128 KiB", "A=/private", id="large"),
    ],
)
def test_a_problem_names_its_line_but_no_value(bad, message, good, read):
    (error,) = read(f"FIRST=1\n\n\n{bad}\nLAST=1\n")[1]
    assert [each.path for each in error.problems] == ["line 4"]
    assert message in str(error)
    assert "private" not in str(error)
    assert not read(f"FIRST=1\n\n\n{good}\nLAST=1\n")[1]


def test_every_source_reports_its_problems(read, monkeypatch):
    monkeypatch.delenv("private", raising=False)
    errors = read("A=Zoë".encode("cp1252"), "1\n2", assignments=["private", "A=1", "=private"])[1]
    assert [[each.path for each in error.problems] for error in errors] == [
        [""],
        ["line 1", "line 2"],
        ["variable 1", "variable 3"],
    ]
    assert "save it as UTF-8" in str(errors[0])
    assert "private" not in str(errors[2])


def test_an_empty_file_is_named(read, capsys):
    assert read("\n") == ({}, [])
    assert "0.env is empty" in capsys.readouterr().err
