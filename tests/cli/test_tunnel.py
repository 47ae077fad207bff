"""`aether-infra tunnel`, against the fake cloud CLIs."""

import os
import shlex
import signal
import socket
from unittest.mock import Mock

import pytest
from deployed_cluster import Deployment
from servers import reserve_port

from aether_infra.cli import tunnel
from aether_infra.cli.main import run
from aether_infra.remote.local_ports import is_listening


@pytest.mark.parametrize(
    "number",
    [
        signal.SIGTERM,
        *(pytest.param(each, marks=pytest.mark.emulated) for each in (signal.SIGINT, signal.SIGHUP)),
    ],
)
def test_a_tunnel_reconnects_to_another_node_until_a_signal_closes_it(
    number: signal.Signals,
    deployed: Deployment,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    down = {"down": ["ecs:aether-shop_t1_t1-1"]}
    deployed.create("aws", {"then": [["aws ssm start-session", {}], ["aws ssm start-session", down]]})
    port, app_port, responds = reserve_port(), reserve_port(), tunnel.responds

    def interfere(port: int) -> bool:
        first, second, *later = deployed.calls("aws ssm start-session")
        assert '"portNumber": ["8070"]' in second["options"]["--parameters"]
        assert is_listening(app_port)
        if later:
            signal.raise_signal(number)
        os.kill(first["pid"], signal.SIGKILL)
        return responds(port)

    monkeypatch.setattr(tunnel, "responds", interfere)
    monkeypatch.setattr(tunnel, "CHECK_SECONDS", 0.05)
    # Under nohup or in a background job, the signal would be ignored.
    original = signal.signal(
        number, signal.default_int_handler if number == signal.SIGINT else signal.SIG_DFL
    )
    try:
        code = run(["tunnel", "--port", str(port), "--app-port", str(app_port)])
    except SystemExit as error:
        code = error.code
    finally:
        signal.signal(number, original)
    assert code == (0 if number == signal.SIGINT else 128 + number)
    lines = capsys.readouterr().out.splitlines()
    assert [line.split()[-3] for line in lines[::2]] == ["node-1", "node-2"]
    assert lines[1::2] == [f"http://127.0.0.1:{app_port}/ serves the applications"] * 2
    assert not is_listening(port)
    assert not is_listening(app_port)


TARGETS = [f"ecs:aether-shop_t{number}_t{number}-1" for number in (1, 2, 3)]


@pytest.mark.further
@pytest.mark.parametrize(("patience", "code", "connections"), [(600, 0, 2), (0, 1, 1)])
def test_a_tunnel_waits_out_an_outage_of_all_nodes(
    patience: int,
    code: int,
    connections: int,
    deployed: Deployment,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    def break_then_interrupt(_port: int) -> bool:
        if len(deployed.calls("aws ssm start-session")) > 2:
            raise KeyboardInterrupt
        outage = [["aws ssm start-session", each] for each in ({}, {}, {}, {}, {"down": []})]
        deployed.create("aws", {"down": TARGETS, "then": outage})
        return False

    deployed.create("aws")
    monkeypatch.setattr(tunnel, "responds", break_then_interrupt)
    monkeypatch.setattr(tunnel, "CHECK_SECONDS", 0)
    monkeypatch.setattr(tunnel, "OUTAGE_SECONDS", patience)
    assert run(["tunnel", "--port", str(reserve_port()), "--app-port", str(reserve_port())]) == code
    output = capsys.readouterr()
    assert output.out.count("serves the API") == connections
    assert "is not connected" in output.err


def test_a_tunnel_that_never_opened_fails_at_once(deployed: Deployment) -> None:
    deployed.create("aws", {"down": TARGETS})
    assert run(["tunnel", "--port", str(reserve_port())]) == 1
    assert deployed.values("aws ssm start-session", "--target") == TARGETS


@pytest.mark.further
def test_the_remedy_for_a_port_in_use_opens_the_same_tunnel(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create("aws")
    monkeypatch.setattr(tunnel, "responds", Mock(side_effect=KeyboardInterrupt))
    with socket.create_server(("127.0.0.1", 0)) as other:
        ports = ["--port", str(other.getsockname()[1]), "--app-port", str(reserve_port())]
        assert run(["tunnel", "--node", "node-2", *ports]) == 1
        assert run(shlex.split(capsys.readouterr().err.partition("$ aether-infra")[2])) == 0
    assert "dashboard of node-2" in capsys.readouterr().out
