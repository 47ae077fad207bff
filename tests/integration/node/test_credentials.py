"""Keys, tokens and optional fields on one real node, each beside a control without the repair."""

import re
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import httpx
import pytest
from cluster_scenarios import NEEDS_REAL_NODES
from identity_provider import CURVES, Behavior, run_provider, trust
from repair_options import load_repairs
from role_claims import ROLE_CLAIMS
from servers import wait_for
from single_node import KEY, build_with_router, run_node

pytestmark = [pytest.mark.real, NEEDS_REAL_NODES]
FETCH_PAUSE_SECONDS = 10
COGNITO = {"issuer": "login", "audience": "shop", "audience_claim": "client_id", "role_claim": "realm.roles"}
CLAIMS = {"iss": "login", "client_id": "shop"}
CART = {
    "id": 7,
    "size": "LARGE",
    "day": "2030-01-31",
    "address": {"city": "Rome", "zip": 100},
    "items": [1],
    "gaps": [2, None],
    "sizes": {"hat": "SMALL"},
}


@pytest.fixture(scope="module")
def start(tmp_path_factory):
    jar = build_with_router(
        Path(__file__).with_name("routers") / "guarded/HelloRoutes.java", tmp_path_factory.mktemp("jar")
    )

    @contextmanager
    def start(provider=None, *, is_repaired=True, **settings):
        directory = tmp_path_factory.mktemp("node")
        agent = load_repairs(directory, without="" if is_repaired else "web,service")
        tokens = {"security_mode": "jwt", "jwks_url": provider.url, "role_claim": "roles"} if provider else {}
        options = trust(provider.trust_store) if provider and provider.trust_store else []
        with (
            run_node(
                directory, agent, *options, tables={"app-http": tokens | settings}, application=jar
            ) as node,
            node.connect() as client,
        ):
            wait_for(lambda: client.get("/health").is_success, "the application port")
            client.log = node.log
            yield client

    return start


@pytest.fixture
def provider():
    with run_provider() as started:
        yield started


def ask(client, token, path="/for-tokens", **options):
    return client.get(path, headers={"Authorization": f"Bearer {token}"}, **options).status_code


def wait_for_log(client, pattern):
    wait_for(lambda: re.search(pattern, client.log.read_text("utf-8")), f"{pattern} in the log")


def test_a_cluster_with_keys_demands_one_and_options_keep_their_types(start):
    with start() as client:
        for path in ("/for-keys", "/for-tokens"):
            assert client.get(path).status_code == 401
            assert client.get(path, headers={"X-API-Key": "unknown"}).status_code == 403
            assert client.get(path, headers={"X-API-Key": KEY}).text == "api-key:admin"

        client.headers["X-API-Key"] = KEY
        types = "[Long, Size, LocalDate, Address Long, [Long], [Long, none], [Size]]"
        assert client.post("/types", json=CART).text == types
        assert client.post("/types", json={"id": None}).text == "[none, none, none, none, none, null, null]"
        assert client.post("/types", json={"size": "HUGE"}).status_code == 400
        for fraction in ({"id": 1.9}, {"items": [1.0, 1.5]}, {"address": {"zip": 1e-3}}):
            assert client.post("/types", json=fraction).status_code == 400
        assert client.post("/types", json=CART | {"id": 7.0, "items": [1.0]}).text == types
        without_collections = CART | {"gaps": [], "sizes": {}}
        assert client.post("/echo", json=without_collections).json() == without_collections
        # The manual names this limit.
        problem = client.post("/echo", json=CART).json()
        assert (problem["status"], problem["detail"]) == (500, "Internal Server Error")
        wait_for_log(client, f"{problem['requestId']}.* POST /echo failed: .*cannot be cast")


def test_a_cluster_with_tokens_demands_one_and_reads_each_role(start, tmp_path):
    with run_provider(trust_store=tmp_path / "login.p12") as provider, start(provider, **COGNITO) as client:
        # The first request finds the keys, although the provider no longer responds.
        provider.behavior = Behavior.SILENT
        for path in ("/for-keys", "/for-tokens"):
            assert ask(client, provider.issue(**CLAIMS), path) == 200
            assert client.get(path).status_code == 401
        for claim, roles in ROLE_CLAIMS:
            for claims in ({"realm": {"roles": claim}}, {"realm.roles": claim, "realm": {"roles": "admin"}}):
                status = ask(client, provider.issue(**CLAIMS, **claims), "/for-admins")
                assert status == (200 if "admin" in roles else 403), claims

        now = int(time.time())
        for not_before, status in ((now - 60, 200), (now + 20, 200), (now + 1800, 401), ("soon", 401)):
            assert ask(client, provider.issue(**CLAIMS, nbf=not_before)) == status, not_before
        for claims in (
            {"iss": "login", "aud": "shop"},
            {"client_id": "shop"},
            CLAIMS | {"client_id": "other"},
        ):
            assert ask(client, provider.issue(**claims)) == 403, claims
        for algorithm in CURVES:
            tokens = [provider.issue(algorithm, **CLAIMS, jti=number) for number in range(10)]
            assert {ask(client, each) for each in tokens} == {200}, algorithm
            for signature in (tokens[1].rpartition(".")[2], re.sub(".", "A", tokens[0].rpartition(".")[2])):
                assert ask(client, f"{tokens[0].rpartition('.')[0]}.{signature}") == 403


def test_valid_tokens_pass_whatever_the_provider_does(start, provider):
    with start(provider) as client, ThreadPoolExecutor(8) as pool:
        valid, unknown = provider.issue(), provider.issue(key_id="retired")

        def ask_with_both():
            statuses = pool.map(lambda token: ask(client, token), [valid, unknown] * 8)
            assert list(statuses) == [200, 403] * 8

        started_at = time.monotonic()
        for behavior in (
            Behavior.SILENT,
            Behavior.STALLED,
            Behavior.MALFORMED,
            Behavior.FAILING,
            Behavior.HEALTHY,
        ):
            provider.behavior = behavior
            wait_for(lambda behavior=behavior: ask_with_both() or provider.history[-1] is behavior, "a fetch")
        assert len(provider.history) <= 2 + (time.monotonic() - started_at) / FETCH_PAUSE_SECONDS

        provider.key_ids = ["next"]
        wait_for(lambda: ask(client, provider.issue(key_id="next")) == 200, "the new key")
        assert ask(client, valid) == 403


def test_a_node_starts_without_its_provider_and_then_follows_it(start, provider):
    provider.behavior = Behavior.SILENT
    with start(provider, jwks_cache_ttl_seconds=1, audience="shop") as client:
        token = provider.issue(aud=["shop"])
        assert ask(client, token) == 403
        provider.behavior = Behavior.DISCOVERY
        wait_for_log(client, f"it is a discovery document, and has no keys. Set jwks_url to {provider.url}")
        provider.behavior = Behavior.UNUSABLE
        wait_for_log(client, "has no usable key, .*: key 1: Unsupported key type: OKP; a key has no kid")
        provider.behavior = Behavior.HEALTHY
        wait_for(lambda: ask(client, token) == 200, "the key")
        assert ask(client, provider.issue()) == ask(client, provider.issue(client_id="shop")) == 403
        # No token names an unknown key, so only the expiry can cause this fetch.
        provider.key_ids = ["next"]
        wait_for(lambda: ask(client, token) == 403, "the revocation")


@pytest.mark.parametrize("is_repaired", [True, False], ids=["repaired", "control"])
def test_tokens_without_a_url_admit_nobody(start, provider, is_repaired):
    with start(is_repaired=is_repaired, security_mode="jwt") as client:
        expected = 401 if is_repaired else 200
        for path in ("/for-keys", "/for-tokens", "/for-admins"):
            assert client.get(path).status_code == ask(client, provider.issue(role="admin"), path) == expected
        assert client.post("/zip", json={}).status_code == expected
        assert ("but no jwks_url" in client.log.read_text("utf-8")) == is_repaired


def test_keys_come_only_over_https_or_from_localhost(start):
    """The node does not count the other addresses of the loopback interface."""
    with run_provider("127.0.0.2") as provider, start(provider) as client:
        assert ask(client, provider.issue()) == 403
        wait_for_log(client, "jwks_url must begin with https://")
        assert not provider.history


def test_without_the_repairs_a_route_is_open_and_options_lose_their_types(start):
    with start(is_repaired=False) as client:
        assert client.get("/for-tokens").status_code == 200
        client.headers["X-API-Key"] = KEY
        assert client.post("/zip", json=CART["address"]).text == "Address Integer"
        assert client.post("/types", json=CART).status_code == 500


def test_without_the_repairs_tokens_are_misjudged_and_the_provider_blocks_the_port(start):
    settings = {"audience": "shop", "audience_claim": "client_id", "role_claim": "realm.roles"}
    with run_provider("127.0.0.2") as provider, start(provider, is_repaired=False, **settings) as client:

        def ask_as_admin(claims):
            return ask(client, provider.issue(aud="shop", **claims), "/for-admins")

        assert client.get("/for-keys").status_code == 200
        assert ask_as_admin({"realm.roles": ["admin"]}) == ask_as_admin({"realm": {"roles": "admin"}}) == 403
        assert ask_as_admin({"realm.roles": ["sales,admin,east"]}) == 200
        assert ask(client, provider.issue(aud="shop", nbf=int(time.time()) + 1800)) == 200
        assert ask(client, provider.issue("ES256", aud="shop")) == 200
        assert ask(client, provider.issue("ES512", aud="shop")) == 403
        assert ask(client, provider.issue(client_id="shop")) == 403
        provider.behavior = Behavior.DISCOVERY
        assert ask(client, provider.issue(key_id="retired")) == 403
        assert "JWKS from" not in client.log.read_text("utf-8")
        provider.behavior = Behavior.SILENT
        with pytest.raises(httpx.ReadTimeout):
            ask(client, provider.issue(key_id="retired"), timeout=15)
