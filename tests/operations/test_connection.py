"""A command that cannot reach the management URL uses a tunnel."""

import socket
from collections.abc import Iterator
from contextlib import nullcontext
from typing import Any
from unittest.mock import Mock

import pytest
from deployed_cluster import CASES, Deployment
from servers import reserve_port

from aether_infra.cli.main import run
from aether_infra.operations.connection import NoRouteError, open_api
from aether_infra.remote.deployment import WrongClusterError
from aether_infra.remote.executables import AccessError
from aether_infra.remote.management_api import ApiError, ManagementApi
from aether_infra.remote.safe_addresses import keeps_keys_private


@pytest.fixture
def blocked_url(monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """A URL that never responds, as behind a security group."""
    connect = ManagementApi.connect
    with socket.create_server(("127.0.0.1", 0)) as server:
        blocked = f"http://127.0.0.1:{server.getsockname()[1]}"
        monkeypatch.setattr(
            ManagementApi, "connect", lambda url, key: connect(url, key, 0.1 if url == blocked else 60)
        )
        yield blocked


def create_access(url: str, tunnel_to: str) -> Any:
    port = int(tunnel_to.rpartition(":")[2])
    return Mock(management_url=url, tunnels=Mock(open=Mock(return_value=nullcontext((None, port, None)))))


@pytest.mark.parametrize("failure", ["timeout", "refused"])
def test_the_tunnel_replaces_the_url_for_the_rest_of_the_command(
    failure: str, blocked_url: str, deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    access = create_access(
        blocked_url if failure == "timeout" else f"http://127.0.0.1:{reserve_port()}", deployed.url
    )
    for _ in range(2):
        with open_api(access, "admin-key") as api:
            assert api.url == deployed.url
    assert capsys.readouterr().err.count("note: using a tunnel, because") == 1
    assert not access.management_url


@pytest.mark.parametrize("host", ["203.0.113.9", "[2001:db8::1]", "shop.invalid"])
def test_no_key_goes_to_a_public_address_without_tls(
    host: str, deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    connect = Mock(wraps=ManagementApi.connect)
    monkeypatch.setattr(ManagementApi, "connect", connect)
    with open_api(create_access(f"http://{host}:8080", deployed.url), "admin-key"):
        connect.assert_called_once_with(deployed.url, "admin-key")


def test_a_host_name_counts_by_all_of_its_addresses(monkeypatch: pytest.MonkeyPatch) -> None:
    addresses = {"internal.test": ["10.0.0.1", "10.0.1.1"], "mixed.test": ["10.0.0.1", "203.0.113.9"]}
    monkeypatch.setattr(
        socket, "getaddrinfo", lambda host, *_, **__: [(0, 0, 0, "", (each, 0)) for each in addresses[host]]
    )
    assert keeps_keys_private("http://internal.test:8080")
    assert not keeps_keys_private("http://mixed.test:8080")
    assert keeps_keys_private("https://mixed.test:8080")


def test_a_rejected_key_opens_no_tunnel(deployed: Deployment) -> None:
    access = create_access(deployed.url, deployed.url)
    with pytest.raises(ApiError, match="rejects the API key"), open_api(access, "wrong"):
        pass
    access.tunnels.open.assert_not_called()


def test_both_failures_are_reported_and_the_url_is_kept(blocked_url: str) -> None:
    access = create_access(blocked_url, blocked_url)
    access.tunnels.open.side_effect = AccessError("ECS Exec is disabled")
    with (
        pytest.raises(NoRouteError, match=r"includes your address.*ECS Exec is disabled"),
        open_api(access, "key"),
    ):
        pass
    assert access.management_url == blocked_url
    access.tunnels.open.side_effect = WrongClusterError("another account")
    with pytest.raises(WrongClusterError), open_api(access, "key"):
        pass


@pytest.mark.further
def test_a_command_falls_back_to_session_manager(
    deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create("aws", settings='management_cidrs = ["10.8.0.0/16"]')
    _, outputs, resources, _ = CASES["aws"]
    runtime = {**outputs.get("runtime", {}), "management_url": f"http://127.0.0.1:{reserve_port()}"}
    deployed.write_state("aws", {**outputs, "runtime": runtime}, resources)
    assert run(["app", "list"]) == 0
    assert "note: using a tunnel" in capsys.readouterr().err
    assert deployed.calls("aws ssm start-session")
