"""The guarantees of `docs/how-to/authentication.md` for tokens, on one real node of Aether 1.0.0-rc4."""

import re
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import httpx
import pytest
from bare_nodes import NEEDS_RC4
from identity_provider import CURVES, Behavior, run_provider, trust
from lone_node import run_lone_node
from role_claims import ROLE_CLAIMS
from shop import add_patterns, build_shop, run_shop
from shop_requests import ROWS, find_problems

pytestmark = [pytest.mark.real, pytest.mark.weekly, NEEDS_RC4]
FETCH_PAUSE_SECONDS = 10
COGNITO = {"issuer": "login", "audience": "shop", "audience_claim": "client_id", "role_claim": "realm.roles"}
CLAIMS = {"iss": "login", "client_id": "shop"}
FOR_ADMINS = "/users/salaries"


@pytest.fixture(scope="module")
def start(tmp_path_factory):
    jars = add_patterns(build_shop(tmp_path_factory.mktemp("shop")))

    @contextmanager
    def start(provider, omit="", **settings):
        tables = {"app-http": {"security_mode": "jwt", "jwks_url": provider.url, **settings}}
        options = trust(provider.trust_store) if provider.trust_store else []
        with run_shop(
            tmp_path_factory.mktemp("node"), jars, omit=omit, tables=tables, options=options
        ) as node:
            yield node

    return start


@pytest.fixture
def provider():
    with run_provider() as started:
        yield started


def bear(token):
    return {"Authorization": f"Bearer {token}"}


def get(node, token, path="/for-tokens", seconds=60):
    url = f"http://127.0.0.1:{node.application_port}{path}"
    return httpx.get(url, headers=bear(token), timeout=seconds, verify=False)  # noqa: S501 - plain HTTP


def ask(*arguments, **options):
    return get(*arguments, **options).status_code


def wait_for_log(node, pattern):
    node.wait_for(f"{pattern} is in the log", lambda: re.search(pattern, node.log.read_text("utf-8")), 60)


def test_tokens_are_checked_as_the_manual_says(start, tmp_path):
    with run_provider(trust_store=tmp_path / "login.p12") as provider, start(provider, **COGNITO) as node:
        # The first request finds the keys, although the provider no longer responds.
        provider.behavior = Behavior.SILENT
        callers = {"client": {}, "admin": {"realm": {"roles": ["admin"]}}, "stranger": {"client_id": "other"}}
        credentials = {name: bear(provider.issue(**CLAIMS | each)) for name, each in callers.items()}
        assert find_problems(("127.0.0.1", node.application_port), ROWS, credentials) == []
        token = provider.issue(**CLAIMS, email="anna@example.com", name=None)
        assert get(node, token).text == "caller user:user anna@example.com"
        management = httpx.get(f"{node.url}/api/v1/health", headers=credentials["admin"], timeout=60)
        assert management.status_code == 401

        for claim, roles in ROLE_CLAIMS:
            for claims in ({"realm": {"roles": claim}}, {"realm.roles": claim, "realm": {"roles": "admin"}}):
                status = ask(node, provider.issue(**CLAIMS, **claims), FOR_ADMINS)
                assert status == (200 if "admin" in roles else 403), claims
        now = int(time.time())
        for not_before, status in ((now - 60, 200), (now + 20, 200), (now + 1800, 401), ("soon", 401)):
            assert ask(node, provider.issue(**CLAIMS, nbf=not_before)) == status, not_before
        for expiry in (now - 60, None):
            assert ask(node, provider.issue(**CLAIMS, exp=expiry)) == 401
        for claims in ({"iss": "login", "aud": "shop"}, {"client_id": "shop"}, CLAIMS | {"iss": "other"}):
            assert ask(node, provider.issue(**claims)) == 403, claims
        assert {ask(node, each) for each in ("a", "a.b.c", "..", "e30.e30.")} == {403}
        for algorithm in CURVES:
            tokens = [provider.issue(algorithm, **CLAIMS, jti=number) for number in range(10)]
            assert {ask(node, each) for each in tokens} == {200}, algorithm
            for signature in (tokens[1].rpartition(".")[2], re.sub(".", "A", tokens[0].rpartition(".")[2])):
                assert ask(node, f"{tokens[0].rpartition('.')[0]}.{signature}") == 403


def test_no_request_waits_for_the_provider(start, provider):
    with start(provider) as node, ThreadPoolExecutor(8) as pool:
        valid, unknown = provider.issue(), provider.issue(key_id="retired")

        def ask_with_both():
            statuses = pool.map(lambda token: ask(node, token, seconds=8), [valid, unknown] * 4)
            assert list(statuses) == [200, 403] * 4

        started_at = time.monotonic()
        for behavior in (
            Behavior.SILENT,
            Behavior.STALLED,
            Behavior.MALFORMED,
            Behavior.FAILING,
            Behavior.HEALTHY,
        ):
            provider.behavior = behavior
            node.wait_for(
                "a fetch", lambda behavior=behavior: ask_with_both() or provider.history[-1] is behavior
            )
        assert len(provider.history) <= 2 + (time.monotonic() - started_at) / FETCH_PAUSE_SECONDS

        provider.key_ids = ["next"]
        node.wait_for("the new key works", lambda: ask(node, provider.issue(key_id="next")) == 200)
        assert ask(node, valid) == 403


def test_a_node_starts_while_its_provider_is_silent_and_follows_its_keys(start, provider):
    provider.behavior = Behavior.SILENT
    with start(provider, jwks_cache_ttl_seconds=1, audience="shop") as node:
        token = provider.issue(aud=["shop"])
        assert ask(node, token) == 403
        provider.behavior = Behavior.DISCOVERY
        wait_for_log(node, f"it is a discovery document, and has no keys. Set jwks_url to {provider.url}")
        provider.behavior = Behavior.UNUSABLE
        wait_for_log(node, "has no usable key, .*: key 1: Unsupported key type: OKP; a key has no kid")
        provider.behavior = Behavior.HEALTHY
        node.wait_for("the key works", lambda: ask(node, token) == 200)
        assert ask(node, provider.issue()) == ask(node, provider.issue(client_id="shop")) == 403
        # No token names an unknown key, so only the expiry can cause this fetch.
        provider.key_ids = ["next"]
        node.wait_for("the key is revoked", lambda: ask(node, token) == 403)


@pytest.mark.parametrize(
    ("settings", "reason"),
    [
        ({}, "jwks_url is missing"),
        ({"jwks_url": "http://login.invalid/keys"}, "must be an absolute https URL"),
    ],
)
def test_a_node_does_not_start_without_a_safe_url(tmp_path, settings, reason):
    tables = {"app-http": {"security_mode": "jwt", **settings}}
    with pytest.raises(AssertionError, match=reason), run_lone_node(tmp_path, tables=tables):
        pass


def test_without_the_repair_tokens_are_misjudged_and_the_provider_blocks_the_port(start, provider):
    settings = {"audience": "shop", "audience_claim": "client_id", "role_claim": "realm.roles"}
    with start(provider, omit="tokens", **settings) as node:

        def ask_as_admin(claims):
            return ask(node, provider.issue(aud="shop", **claims), FOR_ADMINS)

        assert ask(node, provider.issue(aud="shop"), "/for-keys") == 401
        assert ask_as_admin({"realm.roles": ["admin"]}) == ask_as_admin({"realm": {"roles": "admin"}}) == 403
        assert ask_as_admin({"realm.roles": ["sales,admin,east"]}) == 200
        assert ask(node, provider.issue(aud="shop", nbf=int(time.time()) + 1800)) == 200
        assert ask(node, provider.issue("ES256", aud="shop")) == 200
        assert ask(node, provider.issue("ES512", aud="shop")) == 403
        assert ask(node, provider.issue(client_id="shop")) == 403
        provider.behavior = Behavior.SILENT
        with pytest.raises(httpx.ReadTimeout):
            ask(node, provider.issue(key_id="retired"), seconds=15)
