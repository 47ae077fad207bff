"""Which scripts Aether would get wrong. `tests/integration/node/test_migrations.py` confirms that with a real node."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from aether_infra.applications.bug_checks.migration_checks import find_migration_defects, infer_history
from aether_infra.applications.jars import Blueprint
from aether_infra.applications.migration_scripts import MAX_NUMBER, ScriptKind, list_scripts

OTHER = "com.example:other:1.0.0"


def read(scripts, id_="com.example:shop:1.0.0"):
    """Each script is `NAME=CONTENT`, without the extension."""
    pairs = (each.split("=") for each in scripts.split(" ") if each)
    files = {f"schema/{name}.sql": text.encode() for name, text in pairs}
    return list_scripts(Blueprint(id_, {}, files))


def describe(scripts, deployed):
    return [
        f"{'reject' if each.is_blocking else 'warn'} {each.problem}"
        for each in find_migration_defects(scripts, deployed)
    ]


@pytest.mark.parametrize(
    ("deployed", "scripts"),
    [
        pytest.param("", "V1__a=a V2__b=b V10__c=c", id="a first deployment"),
        pytest.param("V1__a=a R__r=r U1__a=u", "V1__a=a V2__b=b R__r=r U1__a=u", id="a further script"),
        pytest.param("V1__a=a", "V001__renamed=a", id="another name with the same number"),
        pytest.param("V1__a=a V2__b=b", "V3__c=c", id="old scripts are removed"),
        pytest.param("V1__a=a", "V1__a=a V2__again=a", id="a script is repeated on purpose"),
        pytest.param("V1__a=a", "V1__a=a other/V1__b=b other/V2__a=a", id="two datasources"),
        pytest.param("V1__a=a R__r=r", "V1__a=a V2__r=r", id="a repeatable script becomes versioned"),
    ],
)
def test_usual_releases_get_no_word(deployed, scripts):
    assert describe(read(scripts), read(deployed)) == []


@pytest.mark.parametrize(
    ("deployed", "scripts", "expected"),
    [
        ("", "V001__a=a V1__b=b", "reject schema/V1__b.sql: has the same number as V001__a.sql"),
        ("", "x/one/V1__a=a x/two/V1__b=b", "reject schema/x/two/V1__b.sql: has the same number"),
        ("V1__a=a", "V1__a=a V1__b=b", "reject schema/V1__b.sql: has the same number"),
        ("V1__a=a", "V2__b=a", "reject schema/V2__b.sql: would run a second time"),
        ("V1__a=a\n", "V2__a=\ufeffa\r\n", "reject schema/V2__a.sql: would run a second time"),
        ("V1__a=a", "V1__a=b", "reject schema/V1__a.sql: would not run"),
        ("R__r=a", "R__r=b", "reject schema/R__r.sql: would not run"),
        ("R__r=a", "R__s=a", "reject schema/R__s.sql: would not run"),
        ("R__r=a", "R__r=a Refresh__s=b", "reject schema/Refresh__s.sql: would fail the release"),
        ("", "B1__a=a", "reject schema/B1__a.sql: would never run"),
        ("", "V1.1__a=a", "reject schema/V1.1__a.sql: has a name that Aether rejects"),
        ("V1__a=a", "V2__a=b", "warn schema/V2__a.sql: may repeat changes"),
        ("V2__b=b", "V1__a=a V2__b=b", "warn schema/V1__a.sql: runs after V2__b.sql"),
        ("", "R__r=a", "warn schema/R__r.sql: can be recorded only as the first"),
        ("", "U1__a=a", "warn schema/U1__a.sql: will never run"),
    ],
    ids=lambda text: ascii(text[:40]),
)
def test_each_defect_is_named_once(deployed, scripts, expected):
    [found] = describe(read(scripts), read(deployed))
    assert found.startswith(expected)
    if "unused number" in found:
        assert "aether_schema_history does not list" in found


@pytest.mark.parametrize(("running", "count"), [("V1__a=a", 1), ("V1__a=rewritten", 0)])
def test_the_previous_version_counts_unless_it_had_another_database(running, count):
    history = infer_history(read(running), read("V1__a=a V2__b=b"), [])
    assert len(describe(read(f"{running} V2__c=c"), history)) == count


def test_other_line_endings_get_their_own_advice():
    [found] = describe(read("V1__a=a\r\n"), read("V1__a=a\n"))
    assert "restore its line endings" in found


def test_applications_that_share_a_database_need_different_numbers():
    assert describe(read("V1__a=a V2__b=b"), read("V1__a=a V100__b=b", OTHER)) == []
    [found] = describe(read("V1__a=a"), read("V1__b=b", OTHER))
    assert found.endswith(f"differs from V1__b.sql of {OTHER} (give each application its own database)")


@pytest.mark.parametrize(
    "name", ["v1__a", "V1_a", "V__a", "V1__", "R__", "R_a", "V1_1__a", "V20270101120000__a", "Users__a", ""]
)
def test_names_that_aether_rejects(name):
    assert [each.kind for each in read(f"{name}=a")] == [ScriptKind.INVALID]


@settings(max_examples=100, derandomize=True, deadline=None)
@given(
    st.sampled_from("VUB"), st.integers(0, 2 * MAX_NUMBER), st.integers(0, 12), st.text("aV_1.é", min_size=1)
)
def test_a_name_is_split_at_its_first_two_underscores(kind, number, width, description):
    [script] = read(f"{kind}{number:0{width}}__{description}=a")
    expected = (kind, number, description) if number <= MAX_NUMBER else (ScriptKind.INVALID, 0, "")
    assert (script.kind, script.number, script.description) == expected
