"""The shell functions with which VMs read secrets, in the form in which they are deployed."""

import json
from base64 import b64encode
from pathlib import Path

import pytest
from vm_scripts import run_script

from aether_infra.cluster.scripts import read_script, render_template, strip_comments


@pytest.mark.parametrize("script", ["azure/identity.sh", "gcp/metadata.sh", "oracle/instance.sh"])
@pytest.mark.parametrize(("value", "printed"), [("p\"a's$s", "DB=p\"a's$s\n"), ("one\ntwo", ""), ("", "")])
def test_only_single_line_secrets_become_variables(
    tmp_path: Path, script: str, value: str, printed: str
) -> None:
    cloud, name = script.split("/")
    functions = strip_comments(read_script(name, f"aether_infra.{cloud}.deployed"))
    encoded = b64encode(value.encode()).decode()
    response = json.dumps({"access_token": "t", "value": value, "payload": {"data": encoded}}, indent=2)
    result = run_script(
        f"CLIENT_ID=id\n{functions}variable DB reference",
        tmp_path,
        curl=f"cat <<'END'\n{response}\nEND",
        oci=f"echo {encoded}",
        install_cli="true",
    )
    assert result.stdout == printed
    assert (result.returncode == 0) is bool(printed)


def test_a_template_inserts_values_literally() -> None:
    script = render_template(
        "gcp/deployed/health.sh.in", check=r"echo @NODE_PORT@ \1", health_port=1, node_port=2
    )
    assert script.startswith("until echo @NODE_PORT@ \\1; do\n    sleep 5\n")


def test_every_template_starts_with_a_description_that_has_no_code() -> None:
    paths = list((Path(__file__).parents[2] / "constructs").glob("*/*/deployed/*.in"))
    assert paths
    for path in paths:
        description = path.read_text("utf-8").partition("\n\n")[0]
        assert all(line.startswith("# ") for line in description.splitlines()), path
