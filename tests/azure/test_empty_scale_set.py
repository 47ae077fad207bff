"""An autoscaled scale set is never empty, because Azure may then never add the first worker."""

from typing import Any

import pytest
from stack_json import resources

from aether_infra.clouds import load_config_text

FILE = """
[cloud]
{cloud}
[cloud.azure]
subscription_id = "3f2504e0-4f89-41d3-9a0c-0305e82c3301"
compute = "vm"
{azure}
"""
STANDALONE = 'worker_mode = "standalone"'
MANAGER = 'manager = { enabled = true, image = "example.com/manager:1" }'


def test_the_autoscaler_keeps_one_worker(synthesize: Any) -> None:
    stack = synthesize(FILE.format(cloud=STANDALONE, azure=""))["azure"]
    (workers,) = resources(stack, "linux_virtual_machine_scale_set")
    (autoscaler,) = resources(stack, "monitor_autoscale_setting")
    assert workers["instances"] == 1
    assert autoscaler["profile"][0]["capacity"] == {"minimum": 1, "default": 1, "maximum": 7}


@pytest.mark.parametrize(
    ("cloud", "azure", "is_warned"),
    [
        (STANDALONE, "min_nodes = 3", True),
        (STANDALONE, "", False),
        (STANDALONE, "min_nodes = 4", False),
        (STANDALONE, "min_nodes = 3\nmax_nodes = 3", False),
        (MANAGER, "min_nodes = 3", False),
    ],
)
def test_a_minimum_without_effect_gets_a_warning(cloud: str, azure: str, *, is_warned: bool) -> None:
    warnings = load_config_text(FILE.format(cloud=cloud, azure=azure)).warnings
    assert any("min_nodes: allows zero workers" in str(each) for each in warnings) == is_warned
