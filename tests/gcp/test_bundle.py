"""The bundle of Compute Engine VMs."""

from collections.abc import Callable
from typing import Any

import pytest
from stack_json import resources
from stack_order import find_dependencies

from aether_infra.bundle.archive import digest_bundle
from aether_infra.terraform.user_data import OversizedUserDataError

type Synthesize = Callable[[str], dict[str, Any]]
VM = '[cloud.gcp]\ncompute = "vm"\nproject = "my-project"\nmax_nodes = 10\n'


def test_a_private_bucket_keeps_every_bundle_until_it_is_destroyed(synthesize: Synthesize) -> None:
    stack = synthesize(VM)["gcp"]
    (bucket,) = resources(stack, "google_storage_bucket")
    assert (bucket["public_access_prevention"], bucket["uniform_bucket_level_access"]) == ("enforced", True)
    assert bucket["force_destroy"]
    assert "google_project_service.storage-api" in bucket["depends_on"]
    (stored,) = resources(stack, "google_storage_bucket_object")
    assert (stored["name"], stored["deletion_policy"]) == (digest_bundle(), "ABANDON")


def test_no_vm_changes_before_it_can_read_the_bundle(synthesize: Synthesize) -> None:
    graph = find_dependencies(synthesize(VM)["gcp"])
    store = {address for address in graph if address.startswith("google_storage_")}
    groups = [address for address in graph if "instance_group_manager." in address]
    assert (len(store), len(groups)) == (3, 4)
    assert all(store <= graph[each] for each in groups)


def test_oversized_settings_are_rejected_however_well_they_compress(synthesize: Synthesize) -> None:
    def configure(count: int) -> str:
        return f"{VM}[cloud.environment]\n" + "".join(
            f'V{each} = "{"a" * 20_000}"\n' for each in range(count)
        )

    with pytest.raises(OversizedUserDataError, match=r"bytes, but the cloud allows 262144\. Shorten"):
        synthesize(configure(13))
    assert "a" * 20_000 in str(
        resources(synthesize(configure(12))["gcp"], "google_compute_instance_template")
    )
