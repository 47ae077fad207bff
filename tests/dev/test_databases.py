"""The URLs of `--database`."""

from contextlib import suppress
from urllib.parse import quote

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from aether_infra.dev.databases import parse_databases, uses_jdbc
from aether_infra.errors import ConfigError

QUICK = settings(max_examples=50, derandomize=True, deadline=None, database=None)


@pytest.fixture(autouse=True, scope="module")
def _no_password():
    with pytest.MonkeyPatch.context() as patch:
        patch.delenv("PGPASSWORD", raising=False)
        yield


def test_the_variable_is_the_password_only_of_a_url_without_one(monkeypatch):
    monkeypatch.setenv("PGPASSWORD", "p%40ss")
    table = parse_databases(["postgresql://me@host/shop", "audit=postgresql://me:own@host/log"])
    assert (table["password"], table["audit"]["password"]) == ("p%40ss", "own")
    assert parse_databases([]) == {}


def test_the_url_selects_the_driver_and_loses_its_credentials():
    default = "postgres://me@localhost/shop"
    table = parse_databases([default, "audit=jdbc:postgresql://db:6432/log?user=a&ssl=false&password=b+c"])
    assert table == {
        "async_url": "postgresql://localhost:5432/shop",
        "username": "me",
        "password": "",
        "audit": {"jdbc_url": "jdbc:postgresql://db:6432/log?ssl=false", "username": "a", "password": "b c"},
    }
    assert uses_jdbc(table)
    assert not uses_jdbc(parse_databases([default]))


@pytest.mark.parametrize(("prefix", "key"), [("", "async_url"), ("jdbc:", "jdbc_url")])
def test_the_node_gets_the_absolute_path_of_a_ca(tmp_path, monkeypatch, prefix, key):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "my ca.pem").touch()
    table = parse_databases([f"{prefix}postgresql://me@db/shop?sslmode=verify-full&sslrootcert=my%20ca.pem"])
    assert table[key].endswith(f"/shop?sslmode=verify-full&sslrootcert={quote(str(tmp_path))}/my%20ca.pem")


def test_every_problem_is_listed_without_a_password():
    urls = {
        "mysql://me:secret@host/shop": "is not a URL of PostgreSQL",
        "postgresql://me:secret/x@host/shop": "not percent-encoded",
        "postgresql://:secret@host": "has no user and no database",
        "postgresql://me:secret@[::1]/shop": "IPv6",
        "postgresql://me:secret@host/shop?currentSchema=a": "only the JDBC driver",
        "postgresql://me:secret@host/shop?sslrootcert=missing.pem": "not a file",
        "password=postgresql://me:secret@host/shop": "the name of a setting",
        "postgresql://me:secret@host/second": "the same datasource",
    }
    with pytest.raises(ConfigError) as error:
        parse_databases(["postgresql://me@host/first", *urls])
    for problem, cause in zip(error.value.problems, urls.values(), strict=True):
        assert cause in problem.message
    assert "secret" not in str(error.value)


@QUICK
@given(st.text(min_size=1), st.text())
def test_any_encoded_credentials_arrive_unchanged(user, password):
    table = parse_databases([f"postgresql://{quote(user, safe='')}:{quote(password, safe='')}@host/shop"])
    assert (table["username"], table["password"]) == (user, password)


@QUICK
@given(st.text("ab1:@/?&=[]%#"))
def test_any_other_input_is_parsed_or_reported(rest):
    with suppress(ConfigError):
        assert "@" not in parse_databases([f"postgresql://{rest}"])["async_url"].split("/")[2]
