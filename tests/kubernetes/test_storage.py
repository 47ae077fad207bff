"""The data volumes on the clouds whose workload stack has its own storage class."""

from typing import Any

import pytest
from stack_json import resources

from configs import ROOT


@pytest.mark.parametrize("example", ["aws-eks", "azure", "gcp", "oracle"])
def test_volumes_outlive_the_stateful_set_but_not_their_claims(example: str, synthesize: Any) -> None:
    *_, workload = synthesize(ROOT / f"apps/examples/{example}.toml").values()
    (storage_class,) = resources(workload, "storage_class_v1")
    (core,) = resources(workload, "stateful_set_v1")
    assert storage_class["reclaim_policy"] == "Delete"
    assert core["spec"]["persistent_volume_claim_retention_policy"]["when_deleted"] == "Retain"
