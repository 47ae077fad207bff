"""The shipped repairs of SQL and transactions, without Aether. `tests/integration/node/` has a node."""

# ruff: noqa: S311 - seeded test data

import subprocess
from pathlib import Path
from random import Random

import pytest
from compile_java import find_jdk, write_declarations
from random_sql import generate_comment, generate_name, generate_statements, generate_string, join_statements

from aether_infra.bundle.archive import REPAIRS_JAR

pytestmark = [pytest.mark.further, pytest.mark.skipif(not find_jdk(), reason="needs JDK 25")]


def compile_program(directory, part, sources):
    """Compile sources with the declarations of one part, which they can replace. Return a function that runs Java."""
    write_declarations(directory / "declarations", part)

    def run(tool, *arguments, **options):
        command = [find_jdk() / "bin" / tool, "-cp", f"classes:{REPAIRS_JAR}", *arguments]
        return subprocess.check_output(command, cwd=directory, text=True, timeout=300, **options).splitlines()

    replaced = {source.name for source in sources}
    declarations = [each for each in directory.glob("declarations/**/*.java") if each.name not in replaced]
    run("javac", "-d", "classes", *sources, *declarations)
    return lambda *arguments, **options: run("java", "-XX:TieredStopAtLevel=1", *arguments, **options)


@pytest.fixture(scope="module")
def java(tmp_path_factory):
    sources = list(Path(__file__).with_name("service_repairs").glob("*.java"))
    return compile_program(tmp_path_factory.mktemp("service"), "service", sources)


def scan(java, command, texts):
    lines = java(
        "repairs.service.PrintSql", input="".join(f"{command} {each.encode().hex()}\n" for each in texts)
    )
    return [[bytes.fromhex(each).decode() for each in line.split()] for line in lines]


def test_random_scripts_split_into_their_statements(java):
    def unify_escapes(statements):
        return [each.replace("\\\\", "\\134").replace("\\'", "''") for each in statements]

    scripts = [join_statements(Random(seed), generate_statements(Random(seed), "t")) for seed in range(200)]
    for seed, statements in enumerate(scan(java, "split", scripts)):
        expected = generate_statements(Random(seed), "t", has_block_comments=False)
        assert unify_escapes(statements) == unify_escapes(expected), seed


def test_unusual_scripts_and_their_mistakes_reach_the_server(java):
    cases = {
        "": [],
        "\ufeff-- a\r;; /* b /* c */ */": [],
        "a; /* b /* c */": ["a", "/* b  "],
        "a 'b": ["a 'b"],
        "a $$b": ["a $$b"],
        "a (b; c": ["a (b; c"],
        "UPDATE a SET b = 1": ["UPDATE a SET b = 1"],
        "-- a\nset search_path = b; c": ["set search_path = b", "c"],
        "BEGIN; a ?? b; END;": ["BEGIN", "a ? b", "END"],
        f"a E'{'b;' * 100_000}'": [f"a E'{'b;' * 100_000}'"],
    }
    assert scan(java, "split", cases) == list(cases.values())


def test_only_placeholders_get_numbers(java):
    random = Random(0)
    generators = [generate_string, generate_name, generate_comment]
    queries = [[random.choice(generators)(random) for _ in range(5)] for _ in range(500)]
    numbered = scan(java, "number", ["{}?{} ?? {}?{}?{}".format(*each) for each in queries])
    assert numbered == [["{}$1{} ? {}$2{}$3{}".format(*each)] for each in queries]


def test_a_transaction_ends_after_its_statements_whatever_its_callback_does(java):
    assert java("-Daether.infra.transaction.idle.seconds=3", "repairs.service.PrintTransactions") == [
        "succeed: commit [slow]",
        "refuse: overdrawn [slow]",
        "throw: AssertionError []",
        "return null: NullPointerException []",
        "never resolve: The transaction was idle for too long []",
        "ignore an error: aborted [bad, SELECT 1]",
        "wait for nothing: commit [slow, fast]",
        "go on: The transaction has ended",
    ]
