"""Every node of every compute type gets the same bundle with the repairs, whatever its settings are."""

import bz2
import json
import re
import tomllib
from base64 import b64encode
from hashlib import sha256, shake_128
from typing import Any

import pytest
import tomli_w
from cdktf import App
from edits import COMPUTE_TYPES, DIRECTORY
from node_blocks import list_nodes
from ordinary_settings import ORDINARY_VARIABLES, REFERENCES, list_ordinary_secrets
from synthesis import synthesized_directories, synthesized_stacks
from team_stacks import TeamStack

from aether_infra.bundle.archive import digest_bundle, pack_bundle
from aether_infra.clouds import load_config_text
from aether_infra.cluster.api_keys import KEY_VARIABLES
from aether_infra.errors import ConfigError, UsageError
from configs import with_workers

type Tables = dict[str, Any]
LARGE_KB = {"aws": 50, "aws-ec2": 16, "azure-vm": 60, "digitalocean-vm": 35, "oracle-vm": 15}
"""Settings near the limits that the manual states. The other compute types take at least `DEFAULT_LARGE_KB`."""
DEFAULT_LARGE_KB = 90
OVERSIZED_KB = {"aws": 66, "aws-ec2": 24, "azure-vm": 90, "digitalocean-vm": 60, "oracle-vm": 30}
DISABLED = "is off, so role checks can be skipped"


def read_example(name: str) -> Tables:
    return tomllib.loads(with_workers(DIRECTORY / f"{name}.toml"))


def add_variables(tables: Tables, kilobytes: int) -> None:
    """The values do not compress, except for being base64."""
    values = (b64encode(shake_128(bytes(number)).digest(738)).decode() for number in range(kilobytes))
    tables["cloud"]["environment"] = {f"VALUE_{number}": value for number, value in enumerate(values)}


def add_own_keys(tables: Tables) -> None:
    """Add 8 KB of variables, and 30 secrets beside the keys. Droplets have no secret store."""
    [section] = load_config_text(tomli_w.dumps(tables)).sections.values()
    store = "kubernetes" if section.in_kubernetes else section.cloud
    tables["cloud"]["environment"] = ORDINARY_VARIABLES
    if store in REFERENCES:
        secrets = list_ordinary_secrets(store, getattr(section, "region", ""))
        keys = dict(zip(sorted(KEY_VARIABLES), secrets.values(), strict=False))
        tables["cloud"]["secrets"] = tables["cloud"].get("secrets", {}) | secrets | keys


def read_uploaded_bundle(config: str) -> bytes:
    """The file of the stack that runs the nodes. Azure stores it compressed."""
    *_, directory = synthesized_directories(config).values()
    [path] = directory.glob("assets/**/bundle.tar*")
    assert path.relative_to(directory).as_posix() in (directory / "cdk.tf.json").read_text("utf-8")
    return bz2.decompress(path.read_bytes()) if path.suffix == ".bz2" else path.read_bytes()


@pytest.mark.emulated
@pytest.mark.parametrize("settings", ["default", "large", "own keys"])
@pytest.mark.parametrize("name", COMPUTE_TYPES)
def test_every_node_verifies_the_same_bundle_and_loads_the_repairs(name: str, settings: str) -> None:
    tables = read_example(name)
    if settings == "large":
        add_variables(tables, LARGE_KB.get(name, DEFAULT_LARGE_KB))
    elif settings == "own keys":
        add_own_keys(tables)
    config = tomli_w.dumps(tables)
    assert read_uploaded_bundle(config) == pack_bundle()
    assert sha256(pack_bundle()).hexdigest() == digest_bundle()
    roles = set()
    for address, text in list_nodes(synthesized_stacks(config)).items():
        assert set(re.findall(r"grep -q [^^]+\^([0-9a-f]{64}) ", text)) == {digest_bundle()}, address
        [(role, repairs)] = set(re.findall(r"/supervisor/start\.sh (\w+) \S+ (\w+)", text))
        assert repairs == "on", address
        roles.add(role)
    assert roles == {"core", "worker"}


@pytest.mark.further
@pytest.mark.parametrize("name", OVERSIZED_KB)
def test_oversized_settings_get_one_error_with_the_limit(name: str) -> None:
    tables = read_example(name)
    add_variables(tables, OVERSIZED_KB[name])
    with pytest.raises(
        (ConfigError, UsageError), match=r"(?is)\d+ bytes.*(shorten|move long values)"
    ) as error:
        synthesized_stacks(tomli_w.dumps(tables))
    assert len(getattr(error.value, "problems", [error.value])) == 1


@pytest.mark.further
def test_turning_the_repairs_off_gets_one_warning() -> None:
    text = "[cloud]\nrepairs = false\n[cloud.kubernetes]"
    assert str(load_config_text(text).warnings).count(DISABLED) == 1
    assert DISABLED not in str(load_config_text("[cloud.kubernetes]").warnings)
    assert "/supervisor/start.sh core 1.0-alpha off" in json.dumps(synthesized_stacks(text))
    stack = TeamStack(App(), "shop", "kubernetes", "AetherWorkload")
    cluster = stack.add_cluster("orders", repairs=False)
    assert [each.data.startswith(f"repairs: {DISABLED}") for each in cluster.node.metadata].count(True) == 1
