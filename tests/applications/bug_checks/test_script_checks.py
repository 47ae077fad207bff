"""Which scripts cannot run in one transaction. `tests/integration/node/test_migrations.py` runs some on a real node."""

# ruff: noqa: S311 - seeded test data

from random import Random

import pytest
from random_sql import generate_statements, join_statements

from aether_infra.applications.bug_checks.script_checks import find_script_defects, split_statements
from aether_infra.applications.migration_scripts import Script


def describe(content):
    content = content if isinstance(content, bytes) else content.encode()
    return [
        str(each.problem) for each in find_script_defects(Script("V1", content, "com.example:shop:1.0.0"))
    ]


@pytest.mark.parametrize(
    "text",
    [
        "",
        "\ufeffBEGIN; UPDATE a SET b = 1; COMMIT;;\n-- the end",
        "SET lock_timeout = 1; START TRANSACTION ISOLATION LEVEL SERIALIZABLE; SELECT 1; END WORK",
        "SAVEPOINT a; ROLLBACK TO a; ROLLBACK TRANSACTION TO SAVEPOINT a; SELECT 1",
        "CREATE TEMPORARY TABLE a (commit int) ON COMMIT DROP; SELECT CASE WHEN true THEN 1 END; SELECT 1",
        "REFRESH MATERIALIZED VIEW CONCURRENTLY a; REINDEX TABLE a; ALTER TABLE a DETACH PARTITION b",
        "COPY a FROM '/stdin'; COPY (SELECT * FROM stdin) TO '/a'; CREATE INDEX \"concurrently\" ON a (b)",
        "PREPARE transaction AS SELECT 1; SELECT '\n\\connect a\n', E'\\';\\\\'",
    ],
)
def test_a_script_that_fits_one_transaction_passes(text):
    assert describe(text) == []


@pytest.mark.parametrize(
    ("content", "expected"),
    [
        ("BEGIN; a;\nCOMMIT;\nBEGIN; b; COMMIT;", ["2: ends its transaction with COMMIT"]),
        ("a;\n\nend; b", ["3: ends its transaction with END"]),
        ("BEGIN; a; ROLLBACK;", ["1: ends its transaction with ROLLBACK"]),
        ("a; ABORT;\nPREPARE TRANSACTION 'a'", ["1: ends its transaction", "2: ends its transaction"]),
        (
            "a;\n/* b\n*/ create unique\nindex Concurrently ON c (d)",
            ["3: has CREATE UNIQUE INDEX CONCURRENTLY"],
        ),
        ("DROP INDEX CONCURRENTLY a;\nVACUUM (FULL) b", ["1: has DROP INDEX CONCURRENTLY", "2: has VACUUM"]),
        ("REINDEX (VERBOSE) TABLE CONCURRENTLY a", ["1: has REINDEX TABLE CONCURRENTLY"]),
        ("ALTER TABLE a DETACH PARTITION b CONCURRENTLY", ["1: has ALTER TABLE"]),
        (
            "COPY a.b (c) FROM STDIN;\r\nit's\t\\N\r\n\\.\r\nVACUUM",
            ["1: has COPY FROM stdin", "4: has VACUUM"],
        ),
        ("\\restrict it's\nSELECT 1 \\gset\n", ["1: has \\restrict", "2: has \\gset"]),
        ("a;\nb 'Zürich';\nVACUUM".encode("cp1252"), ["2: is not UTF-8", "3: has VACUUM"]),
        ("SELECT '\\'".encode("utf-16-le"), ["1: is not UTF-8"]),
    ],
)
def test_each_problem_is_named_with_its_line(content, expected):
    found = describe(content)
    assert len(found) == len(expected), found
    assert all(map(str.startswith, found, (f"V1:{each}" for each in expected), strict=True)), found


@pytest.mark.parametrize("seed", range(5))
def test_a_commit_is_found_among_random_statements(seed):
    random = Random(seed)
    for _ in range(20):
        statements = generate_statements(random, "t")
        text = join_statements(random, statements)
        assert len(list(split_statements(text.removeprefix("\ufeff")))) == len(statements)
        assert describe(text) == []
        statements.insert(random.randrange(len(statements)), "COMMIT")
        text = join_statements(random, statements)
        line = text.partition("COMMIT")[0].count("\n") + 1
        assert [each.partition(",")[0] for each in describe(text)] == [
            f"V1:{line}: ends its transaction with COMMIT"
        ]
