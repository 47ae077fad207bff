"""The scripts of an export delete the Droplets' autoscale pool in one run."""

import json
from pathlib import Path

import httpx
import pytest
from emulators import run_emulator
from exported_module import Module
from real_terraform import export_module, find_mirror, read_unprotected

from configs import ROOT

POOL = "digitalocean_droplet_autoscale.workers"
TERRAFORM = f"""#!/bin/sh
echo "$2" >>calls
case $2 in
state) echo {POOL} ;;
plan) head -n 1 plans; tail -n +2 plans >rest; mv rest plans ;;
destroy) test ! -s plans ;;
esac
"""
"""It fails to destroy until the prepared plans are used up. The weekly test has the real output of each."""
DELETING = '~ status = "active" -> "deleting"'


@pytest.mark.parametrize(
    ("plans", "code", "calls"),
    [
        ([DELETING, f"# {POOL} has been deleted"], 0, "destroy state plan plan destroy"),
        (["No changes."], 1, "destroy state plan"),
        ([DELETING] * 41, 1, f"destroy state{' plan' * 40}"),
    ],
    ids=["deleted", "another error", "stuck"],
)
def test_a_script_continues_only_once_the_pool_is_gone(
    plans: list[str], code: int, calls: str, tmp_path: Path
) -> None:
    files = {
        "terraform": TERRAFORM,
        "plans": "\n".join([*plans, ""]),
        "versions.tf": "digitalocean/digitalocean",
    }
    for name, text in files.items():
        (tmp_path / name).write_text(text, "utf-8")
    (tmp_path / "terraform").chmod(0o700)
    functions = ROOT / "constructs/aether_infra/export/functions.sh"
    script = f'TERRAFORM_BINARY_NAME=./terraform; . "{functions}"; sleep() {{ :; }}; run_to_end . destroy'
    Module(tmp_path).run(script, code=code)
    assert (tmp_path / "calls").read_text("utf-8").split() == calls.split()


@pytest.mark.weekly
@pytest.mark.timeout(1800)
def test_the_real_provider_deletes_the_pool_in_one_run(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    find_mirror("digitalocean/digitalocean/2.71.0")
    (tmp_path / "aether.toml").write_text(f"{read_unprotected('digitalocean-vm')}max_nodes = 10", "utf-8")
    module = Module(tmp_path / "module")
    export_module(tmp_path / "aether.toml", module.directory)
    with run_emulator(ROOT / "tests/fakes/digitalocean_api.py", tmp_path / "emulator.log") as url:
        variables = {
            "DIGITALOCEAN_API_URL": url,
            "HTTP_PROXY": url,  # Each bucket has its own host name.
            "NO_PROXY": "127.0.0.1,localhost",
            "SPACES_ENDPOINT_URL": "http://{{.Region}}.spaces.test",
            **dict.fromkeys(
                ("DIGITALOCEAN_TOKEN", "SPACES_ACCESS_KEY_ID", "SPACES_SECRET_ACCESS_KEY"), "any"
            ),
        }
        for name, value in variables.items():
            monkeypatch.setenv(name, value)
        httpx.put(f"{url}/fake", json={"deleting_reads": 2}, timeout=60).raise_for_status()
        module.run("./apply.sh -auto-approve")
        output = module.run("./destroy.sh -auto-approve")
    assert "unexpected state 'deleting'" in output
    assert "DigitalOcean has accepted the deletion" in output
    [state] = module.directory.glob("*.tfstate")
    assert json.loads(state.read_bytes())["resources"] == []
