"""Which patterns of `[errors]` reach the nodes. `tests/integration/node/test_maven_builds.py` has a real build."""

import re
from pathlib import Path
from random import Random

import pytest
from attrs import evolve
from library_jars import read_files

from aether_infra.applications.error_patterns import add_error_patterns
from aether_infra.applications.jars import read_slice
from aether_infra.applications.packing import pack_jar

FRONT = (Path(__file__).with_name("shop") / "shop-front-1.0.0.jar").read_bytes()
PACKAGE = "com/example/shop/front"
ROUTER = f"{PACKAGE}/FrontRoutes.class"


@pytest.fixture
def front(tmp_path):
    return evolve(read_slice(FRONT, "com.example:shop-front:1.0.0"), path=tmp_path / "shop-front-1.0.0.jar")


def list_rules(front, routes, base="", router=None):
    files = {ROUTER: router or read_files(FRONT)[ROUTER], f"{PACKAGE}/routes.toml": routes.encode()}
    files[f"{PACKAGE}/routes-base.toml"] = base.encode()
    front.path.with_name("shop-1.0.0.jar").write_bytes(pack_jar(files))
    changed = add_error_patterns(front)
    assert changed == add_error_patterns(front)
    files = read_files(changed.content)
    rules = files.pop(f"{PACKAGE}/FrontRoutes.errors", b"")
    assert files == read_files(FRONT)
    return rules.decode().splitlines()


def test_explicit_names_come_first_and_the_slices_file_before_its_base(front):
    routes = (
        '[errors]\ndefault = 400\nHTTP_404 = ["*NotFound*", "Gone"]\n[errors.explicit]\nKeyNotFound = 500'
    )
    base = '[errors]\nHTTP_409 = ["*Taken"]\n[errors.explicit]\nKeyNotFound = 403'
    expected = ["500 KeyNotFound", "403 KeyNotFound", "404 .*NotFound.*", "404 Gone", "409 .*Taken"]
    assert list_rules(front, routes, base) == expected


@pytest.mark.parametrize(
    "routes",
    [
        "",
        "errors = 1",
        '[errors]\nHTTP_404 = "*"\nHTTP_x = ["*"]\n404 = ["*"]\nexplicit = 1',
        '[errors]\nHTTP_404 = ["", "a*b", "a\\nb"]\n[errors.explicit]\nA = "x"\n"a b" = 404',
    ],
)
def test_a_jar_without_a_usable_pattern_stays_as_it_is(front, routes, capsys):
    assert list_rules(front, routes) == []
    assert add_error_patterns(front) is front
    assert not capsys.readouterr().err


def test_random_patterns_match_as_in_aethers_build(front):
    """Source: ErrorTypeMatcher.java."""
    random = Random(0)  # noqa: S311 - seeded test data
    words = ["".join(random.choices("ab$", k=random.randint(1, 3))) for _ in range(30)]
    forms = {"{}": str.__eq__, "{}*": str.startswith, "*{}": str.endswith, "*{}*": str.__contains__}
    for form, matches in forms.items():
        rules = list_rules(front, f"[errors]\nHTTP_404 = {list(map(form.format, words))}")
        for word, rule in zip(words, rules, strict=True):
            assert [bool(re.fullmatch(rule[4:], name)) for name in words] == [
                matches(name, word) for name in words
            ]


def test_the_plain_jar_of_another_build_does_not_count(front, capsys):
    routes = '[errors]\nHTTP_404 = ["*"]'
    assert list_rules(front, routes, router=b"older") == []
    assert (
        "Maven's plain JAR, which has its routes.toml, is not in the same directory"
        in capsys.readouterr().err
    )
    assert list_rules(front, routes) == ["404 .*"]
    assert not capsys.readouterr().err
