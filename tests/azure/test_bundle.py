"""The bundle of Azure VMs."""

import json
import re
from base64 import b64encode
from pathlib import Path

from stack_json import resources
from stack_order import find_dependencies
from synthesis import synthesized_directories, synthesized_stacks
from vm_scripts import run_script

from aether_infra.bundle.archive import digest_bundle
from aether_infra.cluster.scripts import render_template

VM = '[cloud.azure]\ncompute = "vm"\nsubscription_id = "3f2504e0-4f89-41d3-9a0c-0305e82c3301"\nmax_nodes = 10\n'


def read_parts() -> dict[str, str]:
    """The value of each part, as Terraform computes it."""
    parts = {}
    for secret in resources(synthesized_stacks(VM)["azure"], "key_vault_secret"):
        if found := re.fullmatch(
            r'\$\{substr\(filebase64\("(.+)"\), (\d+), (\d+)\)}', secret.get("value", "")
        ):
            encoded = b64encode((synthesized_directories(VM)["azure"] / found[1]).read_bytes()).decode()
            parts[secret["name"]] = encoded[int(found[2]) :][: int(found[3])]
    return parts


def test_the_bundle_fits_into_the_secrets_and_their_number_is_never_lowered() -> None:
    parts = read_parts()
    assert parts.keys() >= {f"bundle-{number}" for number in range(1, 21)}
    assert all(0 < len(each) <= 25_000 for each in parts.values()), "raise PARTS"


def test_a_vm_joins_the_parts_and_stops_at_one_that_it_cannot_read(tmp_path: Path) -> None:
    parts = read_parts()
    for name, value in parts.items():
        (tmp_path / name).write_text(value, "utf-8")
    urls = " ".join(f"bundle-{number}" for number in range(1, len(parts) + 1))
    download = render_template("azure/deployed/download.sh.in", urls=urls)
    # As on a VM, `-e` has no effect here.
    script = f"({download}) >{tmp_path}/bundle.tar || exit\nsha256sum {tmp_path}/bundle.tar"
    secret = f'cat "{tmp_path}/$1"'
    assert run_script(script, tmp_path, secret=secret).stdout.startswith(digest_bundle())
    (tmp_path / "bundle-3").unlink()
    result = run_script(script, tmp_path, secret=secret)
    assert (result.returncode, len(result.stderr.splitlines())) == (1, 1)


def test_no_vm_changes_before_it_can_read_the_bundle_even_with_own_keys() -> None:
    names = ("AETHER_API_KEYS", "AETHER_API_KEY", "AETHER_CLUSTER_SECRET")
    secrets = "".join(f'{name} = "https://own.vault.azure.net/secrets/key-{len(name)}"\n' for name in names)
    stack = synthesized_stacks(f"{VM}[cloud.secrets]\n{secrets}")["azure"]
    graph = find_dependencies(stack)
    store = {each for each in graph if re.match(r"azurerm_key_vault_\w+\..*(bundle|read-keys)", each)}
    assert len(store) == len(read_parts()) + 1
    machines = [
        each for each in graph if re.match("azurerm_(linux_virtual_machine|virtual_machine_run)", each)
    ]
    assert len(machines) == 3 + 6 + 1
    assert all(store <= graph[each] for each in machines)
    assert "BZh" not in json.dumps(stack), "the parts are read from the asset"
