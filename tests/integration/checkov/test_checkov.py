"""checkov scans the production examples, and fails exactly the checks that `policies/checkov.yaml` skips."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from real_terraform import export_module

from aether_infra.clouds import load_config, load_config_text
from aether_infra.synth import synthesize
from configs import with_workers

ROOT = Path(__file__).parents[3]
CHECKOV = shutil.which("checkov", path=ROOT / ".environments/checkov/bin") or shutil.which("checkov")
WITH_WORKERS = "gcp-production"
VM_EXAMPLES = ("gcp-vm", "oracle-vm")
"""No production example has their buckets, and only those count here."""


@pytest.mark.timeout(900)
@pytest.mark.skipif(not CHECKOV, reason="needs checkov: run `make environments`")
def test_production_examples_fail_only_the_documented_checks(tmp_path: Path) -> None:
    output, stacks = tmp_path / "out", set()
    examples = ROOT / "apps/examples"
    for example in [
        *examples.glob("*-production.toml"),
        *(examples / f"{name}.toml" for name in VM_EXAMPLES),
    ]:
        config = (
            load_config_text(with_workers(example)) if example.stem == WITH_WORKERS else load_config(example)
        )
        names = synthesize([config], output / example.stem)
        stacks |= {f"/{example.stem}/stacks/{name}" for name in names}
    # Run the skipped checks too, so that an entry that is no longer needed fails this test.
    settings, _, skipped = (ROOT / "policies/checkov.yaml").read_text("utf-8").partition("\nskip-check:")
    (tmp_path / "checkov.yaml").write_text(settings, "utf-8")
    command = [CHECKOV, "--config-file", "checkov.yaml", "--directory", output, "--output", "json"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False, timeout=800)

    report = json.loads(done.stdout)
    assert report["summary"]["parsing_errors"] == 0
    results = report["results"]
    scanned = {each["file_path"].partition("/scan/")[0] for each in results["passed_checks"]}
    # checkov has no checks for the resource types in this stack.
    assert stacks - scanned <= {"/digitalocean-production/stacks/digitalocean"}
    failed = {
        each["check_id"]
        for each in results["failed_checks"]
        if each["file_path"].split("/")[1] not in VM_EXAMPLES or "_bundle_" in each["resource"]
    }
    assert failed == set(re.findall(r"(?m)^  - (CKV\w+) +# \S", skipped))


@pytest.mark.weekly
@pytest.mark.timeout(900)
@pytest.mark.skipif(not CHECKOV, reason="needs checkov: run `make environments`")
def test_an_open_range_in_an_export_is_found(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HCL_PARSE_TIMEOUT_SEC", "300")  # On a busy machine, checkov would skip main.tf.

    def count_findings(*options: str) -> int:
        command = [
            CHECKOV,
            "--directory=.",
            "--framework=terraform",
            "--skip-download",
            "--check=CKV_AWS_260",
        ]
        done = subprocess.run(
            [*command, "--output=json", *options], cwd=module, capture_output=True, check=False, timeout=800
        )
        summary = json.loads(done.stdout)["summary"]
        assert summary["parsing_errors"] == 0
        return summary["failed"]

    config, module = tmp_path / "aether.toml", tmp_path / "module"
    config.write_text('cloud.aws = { allowed_cidrs = ["0.0.0.0/0"], plain_http = true }', "utf-8")
    export_module(config, module)
    assert count_findings() == 1
    (module / "aether.tfvars").write_text('allowed_cidrs = ["192.0.2.0/24"]\n', "utf-8")
    assert count_findings("--var-file=aether.tfvars") == 0
