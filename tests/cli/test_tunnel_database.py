"""`aether-infra tunnel --database`, with a fake of the AWS CLI and its session plug-in."""

import json
import shlex
import socket
import socketserver
import subprocess
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from deployed_cluster import ARN, Deployment
from local_database import HOST, run_database
from servers import reserve_port

from aether_infra.aws.database_settings import read_root_certificates
from aether_infra.cli import tunnel_database
from aether_infra.cli.main import run
from aether_infra.remote.local_ports import is_listening

PASSWORD = r"secret:with\both"  # noqa: S105 - with the characters that a password file must escape
INSTANCE = {
    "identifier": "shop-restored-2027",
    "final_snapshot_identifier": "shop-final-1a2b",
    "address": HOST,
    "port": 5432,
    "db_name": "postgres",
    "username": "with_password",
}


def deploy(deployed: Deployment, port: int, case: str = "aws", **answers: Any) -> None:
    secret = {"name_prefix": "database-shop-", "arn": f"{ARN}:database"}
    answers |= {
        "database": [HOST, port],
        f"aws secretsmanager get-secret-value {ARN}:database": {"SecretString": PASSWORD},
    }
    deployed.create(
        case, answers, resources=[("aws_db_instance", INSTANCE), ("aws_secretsmanager_secret", secret)]
    )


@pytest.fixture
def server() -> Iterator[int]:
    """The port of a server that offers TLS as PostgreSQL does."""

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            if self.request.recv(8) == bytes.fromhex("0000000804d2162f"):
                self.request.sendall(b"S")

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as running:
        threading.Thread(target=running.serve_forever, args=[0.01], daemon=True).start()
        yield running.server_address[1]
        running.shutdown()


@pytest.fixture
def use_tunnel(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Callable[..., str]:
    """Opens the tunnel, calls a function with the printed command, presses Ctrl-C, and returns the output."""

    def use(function: Callable[[list[str]], object], *options: str) -> str:
        port, output = reserve_port(), []

        def wait(_: float) -> None:
            output.append(capsys.readouterr().out)
            [command] = (line for line in output[0].splitlines() if line.startswith("$ "))
            function(shlex.split(command)[1:])
            raise KeyboardInterrupt

        monkeypatch.setattr(tunnel_database, "sleep", wait)
        assert run(["tunnel", "--database", "--port", str(port), *options]) == 0
        assert not is_listening(port)
        return output[0]

    return use


@pytest.mark.parametrize("case", ["aws", pytest.param("aws-ec2", marks=pytest.mark.further)])
def test_psql_verifies_the_server_and_gets_the_password_from_a_private_file(
    case: str, deployed: Deployment, server: int, use_tunnel: Callable[..., str]
) -> None:
    settings = {}

    def read_files(command: list[str]) -> None:
        settings.update(each.split("=") for each in command[1].split())
        assert Path(settings["sslrootcert"]).read_text("utf-8") == read_root_certificates()["us-west-2"]
        assert (
            Path(settings["passfile"]).read_text("utf-8").endswith(":with_password:secret\\:with\\\\both\n")
        )
        assert Path(settings["passfile"]).stat().st_mode & 0o077 == 0

    deploy(deployed, server, case)
    assert "secret:" not in use_tunnel(read_files) + json.dumps([each["stdin"] for each in deployed.calls()])
    assert not [each for each in deployed.calls() if PASSWORD in " ".join(each["arguments"])]
    assert (settings["sslmode"], settings["host"], settings["hostaddr"]) == ("verify-full", HOST, "127.0.0.1")
    assert not Path(settings["passfile"]).exists()


@pytest.mark.further
def test_another_node_is_used_and_the_password_is_printed_on_request(
    deployed: Deployment, server: int, use_tunnel: Callable[..., str]
) -> None:
    deploy(deployed, server, down=["ecs:aether-shop_t1_t1-1"], silent=["ecs:aether-shop_t2_t2-1"])
    output = use_tunnel(lambda _: None, "--show-password")
    assert "shop-restored-2027, through node-3" in output
    assert f"Password: {PASSWORD}\n" in output


def test_a_database_that_does_not_respond_is_an_error(
    deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    deploy(deployed, 0)
    assert run(["tunnel", "--database", "--node", "node-1", "--port", str(reserve_port())]) == 1
    output = capsys.readouterr()
    assert "node-1: the database shop-restored-2027 does not respond" in output.err
    assert "psql" not in output.out


def test_the_port_of_another_program_is_not_used(
    deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    deploy(deployed, 0)
    with socket.create_server(("127.0.0.1", 0)) as other:
        assert run(["tunnel", "--database", "--port", str(other.getsockname()[1])]) == 1
    assert "$ aether-infra tunnel --database --port " in capsys.readouterr().err
    assert not deployed.calls("aws ssm start-session")


@pytest.mark.parametrize("options", ["--database", "--show-password", "--database --app-port 1"])
def test_an_option_without_effect_is_an_error(options: str, deployed: Deployment) -> None:
    deployed.create("aws")
    assert run(["tunnel", *options.split()]) == 2


@pytest.mark.emulated
@pytest.mark.weekly
def test_real_psql_connects_only_to_the_verified_server(
    deployed: Deployment, use_tunnel: Callable[..., str], monkeypatch: pytest.MonkeyPatch
) -> None:
    programs = list(Path("/usr/lib/postgresql").glob("*/bin/psql")) or pytest.skip("needs postgresql")
    results = []

    def query(command: list[str]) -> None:
        statement = "SELECT ssl, current_user FROM pg_stat_ssl WHERE pid = pg_backend_pid()"
        arguments = [max(programs), *command[1:], "--no-password", "-Atc", statement]
        results.append(subprocess.run(arguments, capture_output=True, text=True, timeout=60, check=False))

    monkeypatch.setenv("PATH", f"{deployed.bin}:/usr/bin")
    with run_database() as database:
        database.query(f"CREATE USER with_password PASSWORD '{PASSWORD}'")
        deploy(deployed, database.port)
        use_tunnel(query)
        roots = {"us-west-2": database.ca.read_text("utf-8")}
        monkeypatch.setattr("aether_infra.aws.remote.database.read_root_certificates", lambda: roots)
        use_tunnel(query)
    unverified, verified = results
    assert "certificate verify failed" in unverified.stderr
    assert (verified.stdout, verified.stderr) == ("t|with_password\n", "")
