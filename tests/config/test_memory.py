"""Default sizes have room for a full heap, and smaller ones are accepted with a warning."""

import pytest
from cdktf import App, TerraformStack

from aether_infra.aws import FargateCluster
from aether_infra.clouds import load_config_text
from aether_infra.cluster.aether_versions import DEFAULT_IMAGE
from aether_infra.cluster.memory import heap_for_memory, memory_for_heap


def test_a_default_heap_may_fill_up() -> None:
    assert all(memory_for_heap(heap_for_memory(memory)) <= memory for memory in range(768, 9000))


@pytest.mark.parametrize(("heap", "limit", "missing"), [("", 320, 448), ('node.heap = "1536m"', 1920, 128)])
def test_tight_memory_is_accepted_with_advice(heap: str, limit: int, missing: int) -> None:
    def find_hints(mib: int) -> list[str]:
        resources = f'node.resources = {{ memory_request = "128Mi", memory_limit = "{mib}Mi" }}'
        config = load_config_text(f"{heap}\n{resources}\n[cloud.kubernetes]")
        return [each.hint for each in config.warnings if each.path == "node.heap"]

    assert find_hints(limit) == [f"give each node {missing} MiB more memory"]
    assert find_hints(limit + missing) == []


@pytest.mark.parametrize(
    ("setting", "expected"),
    [
        ("", "2Gi"),
        ('node.heap = "1g"', "1536Mi"),
        ('node.resources.memory_request = "1Gi"', "1Gi"),
        ('cloud.aws.instance_type = "t3.small"', "1Gi"),
    ],
)
def test_a_pod_requests_what_a_full_heap_needs_if_that_fits(setting: str, expected: str) -> None:
    assert (
        load_config_text(f'{setting}\ncloud.aws.compute = "eks"').sections["aws"].memory_request == expected
    )


@pytest.mark.parametrize(
    ("setting", "size"),
    [
        ("cloud.aws.cpu = 32768", (32768, 61440)),
        ('node.resources.memory_limit = "200Gi"', (32768, 249856)),
        ('node.resources.cpu_limit = "12"\ncloud.aws.memory_mib = 61440', (8192, 61440)),
    ],
)
def test_fargate_has_32_vcpus_for_those_who_need_them(setting: str, size: tuple[int, int]) -> None:
    assert load_config_text(f'{setting}\ncloud.aws.compute = "fargate"').sections["aws"].fargate_size == size


@pytest.mark.further
@pytest.mark.parametrize(("heap", "memory"), [(512, 1024), (768, 2048), (1638, 2048)])
def test_a_task_fits_a_full_heap_if_its_cpu_allows(heap: int, memory: int) -> None:
    cluster = FargateCluster(
        TerraformStack(App(), "test"), "shop", image=DEFAULT_IMAGE, cpu=256, heap_mib=heap
    )
    assert cluster.memory_mib == memory
