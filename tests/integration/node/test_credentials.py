"""Keys, tokens and optional fields on one real node, each beside a control without the repair."""

from __future__ import annotations

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import httpx
import pytest
from cluster_scenarios import NEEDS_REAL_NODES
from identity_provider import Behavior, run_provider
from repair_options import load_repairs
from role_claims import ROLE_CLAIMS
from servers import wait_for
from single_node import KEY, build_with_router, run_node

pytestmark = [pytest.mark.real, NEEDS_REAL_NODES]
FETCH_PAUSE_SECONDS = 10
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
        with (
            run_node(directory, agent, tables={"app-http": tokens | settings}, application=jar) as node,
            node.connect() as client,
        ):
            wait_for(lambda: client.get("/health").is_success, "the application port")
            yield client

    return start


@pytest.fixture
def provider():
    with run_provider() as started:
        yield started


def ask(client, token, path="/for-tokens", **options):
    return client.get(path, headers={"Authorization": f"Bearer {token}"}, **options).status_code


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
        without_collections = CART | {"gaps": [], "sizes": {}}
        assert client.post("/echo", json=without_collections).json() == without_collections
        # The manual names this limit.
        assert client.post("/echo", json=CART).status_code == 500


def test_a_cluster_with_tokens_demands_one_and_reads_each_role(start, provider):
    with start(provider) as client:
        # The first request finds the keys, although the provider no longer responds.
        provider.behavior = Behavior.SILENT
        for path in ("/for-keys", "/for-tokens"):
            assert ask(client, provider.issue(), path) == 200
            assert client.get(path).status_code == 401
        for claim, roles in ROLE_CLAIMS:
            status = ask(client, provider.issue(roles=claim), "/for-admins")
            assert status == (200 if "admin" in roles else 403), claim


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
    with start(provider, jwks_cache_ttl_seconds=1) as client:
        token = provider.issue()
        assert ask(client, token) == 403
        provider.behavior = Behavior.HEALTHY
        wait_for(lambda: ask(client, token) == 200, "the key")
        # No token names an unknown key, so only the expiry can cause this fetch.
        provider.key_ids = ["next"]
        wait_for(lambda: ask(client, token) == 403, "the revocation")


def test_without_the_repairs_a_route_is_open_and_options_lose_their_types(start):
    with start(is_repaired=False) as client:
        assert client.get("/for-tokens").status_code == 200
        client.headers["X-API-Key"] = KEY
        assert client.post("/zip", json=CART["address"]).text == "Address Integer"
        assert client.post("/types", json=CART).status_code == 500


def test_without_the_repairs_roles_match_by_position_and_the_provider_blocks_the_port(start, provider):
    with start(provider, is_repaired=False) as client:
        assert client.get("/for-keys").status_code == 200
        assert ask(client, provider.issue(roles=["admin"]), "/for-admins") == 403
        assert ask(client, provider.issue(roles=["sales,admin,east"]), "/for-admins") == 200
        provider.behavior = Behavior.SILENT
        with pytest.raises(httpx.ReadTimeout):
            ask(client, provider.issue(key_id="retired"), timeout=15)
