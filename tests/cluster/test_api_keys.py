"""Generating, merging and parsing API keys."""

import subprocess

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from prerequisites import require_linux
from supervisor_files import read_source, write_confined_supervisor

from aether_infra.cluster.api_keys import (
    ApiKeyError,
    Permission,
    format_api_key,
    generated_values,
    missing_variables,
    parse_api_key,
    parse_api_keys,
)
from aether_infra.cluster.protocol import NODE_KEY_NAME
from aether_infra.remote.management_api import key_from_environment

LIST = generated_values(operator_key="operators", service_key="own", cluster_key="secret")["AETHER_API_KEYS"]


def node_keys(repairs: str = "on", **variables: str) -> dict[str, Permission]:
    """The keys that a node accepts, with their roles."""
    require_linux()
    script = f'set -eu\n{read_source("join-keys.sh")}printf %s "$AETHER_API_KEYS"'
    variables |= {
        "NODE_KEY_NAME": NODE_KEY_NAME,
        "REPAIRS": repairs,
        "SUPERVISOR": str(write_confined_supervisor()),
    }
    listed = subprocess.run(
        ["sh", "-c", script], env=variables, capture_output=True, text=True, check=True, timeout=10
    ).stdout
    return {key.key: key.role for key in parse_api_keys(listed)} if listed else {}


def test_the_generated_key_list_keeps_its_format() -> None:
    assert LIST == "operators:operator:service:ADMIN;own:aether-infra:service:OPERATOR"


@pytest.mark.parametrize(
    ("given", "generated"),
    [
        ("", "AETHER_API_KEYS AETHER_API_KEY AETHER_CLIENT_KEY AETHER_CLUSTER_SECRET"),
        ("AETHER_API_KEY", "AETHER_API_KEYS AETHER_CLIENT_KEY AETHER_CLUSTER_SECRET"),
        ("AETHER_API_KEYS", "AETHER_API_KEY AETHER_CLUSTER_SECRET"),
        ("AETHER_CLIENT_KEY PASSWORD", "AETHER_API_KEYS AETHER_API_KEY AETHER_CLUSTER_SECRET"),
    ],
)
def test_missing_keys_are_generated(given: str, generated: str) -> None:
    assert missing_variables(given.split()) == set(generated.split())


def test_a_node_accepts_the_keys_of_all_variables() -> None:
    assert node_keys() == {}
    assert node_keys(AETHER_API_KEYS=LIST, AETHER_API_KEY="own", AETHER_CLIENT_KEY="client") == {
        "operators": Permission.ADMIN,
        "own": Permission.OPERATOR,
        "client": Permission.VIEWER,
    }
    assert node_keys(AETHER_API_KEY="mine", AETHER_API_KEYS=LIST)["mine"] == Permission.OPERATOR
    given_as_admin = {"AETHER_API_KEY": "mine", "AETHER_API_KEYS": "mine:me:service:ADMIN"}
    assert node_keys(**given_as_admin) == {"mine": Permission.ADMIN}


def test_a_key_without_a_role_is_a_viewer_on_the_nodes_and_in_the_manager() -> None:
    text = "a:grafana:ADMIN; b:operator \r\n;c:operator:service:admin;d;e:ci:service:"
    expected = dict.fromkeys("abde", Permission.VIEWER) | {"c": Permission.ADMIN}
    assert node_keys(AETHER_API_KEYS=text) == expected
    assert {each.key: each.role for each in parse_api_keys(text)} == expected


def test_only_a_node_with_the_repairs_derives_a_key_from_the_secret() -> None:
    first, again, other = (node_keys(AETHER_CLUSTER_SECRET=each) for each in ("first", "first", "other"))
    assert first == again != other
    assert list(first.values()) == [Permission.VIEWER]
    assert "first" not in str(first)
    assert node_keys("off", AETHER_CLUSTER_SECRET="first") == node_keys(AETHER_CLUSTER_SECRET="") == {}  # noqa: S106 - an example


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("KEY:grafana:service:READER", "key 1 of AETHER_API_KEYS must end with VIEWER, OPERATOR or ADMIN"),
        ("KEY KEY:grafana:service:VIEWER", "key 1 of AETHER_API_KEYS: an API key must be one word"),
        (":grafana:service:VIEWER", "key 1 of AETHER_API_KEYS: an API key must be one word"),
        (" ; ", "AETHER_API_KEYS has no key"),
    ],
)
def test_an_invalid_list_is_rejected_without_leaking_keys(text: str, message: str) -> None:
    with pytest.raises(ApiKeyError) as caught:
        parse_api_keys(text)
    assert str(caught.value).startswith(message)
    assert "KEY:grafana" not in str(caught.value)


def test_a_pasted_key_is_stripped_and_validated() -> None:
    assert parse_api_key(" key-1\r\n") == "key-1"
    for text in ("", "k\u00fc", "two words", "a\nb"):
        with pytest.raises(ApiKeyError, match="must be one word of ASCII characters"):
            parse_api_key(text)


KEYS = st.text(st.characters(min_codepoint=33, max_codepoint=126, exclude_characters=":;"), min_size=1)


@pytest.mark.further
@settings(max_examples=100, derandomize=True, database=None)
@given(
    st.lists(st.tuples(KEYS, KEYS, st.sampled_from(Permission)), min_size=1),
    st.sampled_from([";", " ;\n", ";;"]),
)
def test_a_key_list_round_trips(keys: list[tuple[str, str, Permission]], separator: str) -> None:
    text = separator.join(format_api_key(*each) for each in keys)
    assert [(each.key, each.name, each.role) for each in parse_api_keys(text)] == keys


@settings(max_examples=200, derandomize=True, database=None)
@given(st.text("kK:; \nADMINVEWR", max_size=30))
def test_any_string_parses_or_raises_an_api_key_error(text: str) -> None:
    try:
        keys = parse_api_keys(text)
    except ApiKeyError:
        return
    assert keys


def test_a_key_in_the_environment_is_stripped_and_never_leaked(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("AETHER_API_KEY", "hunter2 \n")
    assert key_from_environment() == "hunter2"
    monkeypatch.setenv("AETHER_API_KEY", "hunter2\nhunter3")
    with pytest.raises(ApiKeyError) as raised:
        key_from_environment()
    assert "hunter" not in str(raised.value)
