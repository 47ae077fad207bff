"""`push-image.sh` applies only the registry. Terraform then saves the outputs that refer to it and to nothing else."""

import re
from typing import Any

import pytest
from team_stacks import list_blocks

from configs import ROOT


@pytest.mark.parametrize("cloud", ["aws", "azure", "digitalocean", "gcp", "oracle"])
def test_the_registry_s_url_refers_only_to_the_registry(cloud: str, synthesize: Any) -> None:
    stack = synthesize(ROOT / f"apps/examples/{cloud}.toml")[cloud]
    url = re.sub(
        r"local\.([\w-]+)", lambda found: stack["locals"][found[1]], stack["output"]["registry_url"]["value"]
    )
    [referenced] = (address for address, _ in list_blocks(stack) if address in url)
    assert re.fullmatch(r"\w+_(registry|repository)\.registry_\w+", referenced)
