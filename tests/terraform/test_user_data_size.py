"""The tables that `validate` accepts fit into the smallest user data."""

from base64 import b64encode
from random import Random

import pytest

from aether_infra.clouds import load_config_text
from aether_infra.synth import render_stacks

SECTIONS = {
    "digitalocean": "",
    "oracle": 'compartment_id = "ocid1.compartment.oc1..a"\ntenancy_id = "ocid1.tenancy.oc1..a"',
}


def render(cloud: str, table: str, size: int) -> None:
    """Synthesize a cluster with about `size` bytes of text that does not compress."""
    random = Random(1)  # noqa: S311 - test data
    values = [
        f'VALUE_{number} = "{b64encode(random.randbytes(720)).decode()}"' for number in range(size // 1000)
    ]
    lines = [f"[cloud.{cloud}]", 'compute = "vm"', SECTIONS[cloud], f"[{table}]", *values]
    render_stacks([load_config_text("\n".join(lines))])


@pytest.mark.emulated
@pytest.mark.parametrize("cloud", ["digitalocean", "oracle"])
def test_the_largest_tables_for_the_nodes_fit(cloud: str) -> None:
    render(cloud, "shop", 12_000)
