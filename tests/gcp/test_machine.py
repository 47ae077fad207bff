"""The autohealing port of a Compute Engine VM."""

from pathlib import Path

from vm_scripts import run_script

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.gcp.constructs.autohealing import health_files


def test_health_checks_reach_a_node_once_it_has_joined(tmp_path: Path) -> None:
    files = health_files(AetherCluster(name="orders"))
    (script,) = [text for path, text in files.items() if path.endswith(".sh")]
    attempts = tmp_path / "attempts"
    result = run_script(
        script,
        tmp_path,
        docker=f'echo "$*" >>{attempts}; [ "$(wc -l <{attempts})" -ge 3 ]',
        iptables='echo "$@"',
        sleep="true",
    )
    assert result.stdout == "-w -t nat -A PREROUTING -p tcp --dport 1000 -j REDIRECT --to-ports 8080\n"
    assert attempts.read_text(encoding="utf-8").splitlines() == ["exec aether test -e /tmp/joined"] * 3
