"""A message never advises a value that would do harm."""

from datetime import date

import pytest

from aether_infra.clouds import load_config_text
from aether_infra.config.cloud import KUBERNETES_VERSION
from aether_infra.errors import ConfigError


def test_the_deploying_principal_is_not_confused_with_that_of_the_vms() -> None:
    with pytest.raises(ConfigError, match=r"unknown key \(set GOOGLE_IMPERSONATE_SERVICE_ACCOUNT in the"):
        load_config_text('[cloud.gcp]\nproject = "shop-prod"\nimpersonate_service_account = "deployer"')


@pytest.mark.parametrize(
    "table",
    [
        '[cloud.aws]\ncompute = "eks"',
        '[cloud.azure]\nsubscription_id = "3f2504e0-4f89-41d3-9a0c-0305e82c3301"',
    ],
    ids=["eks", "aks"],
)
def test_the_example_version_of_kubernetes_has_standard_support(table: str) -> None:
    config = load_config_text(f'{table}\nkubernetes_version = "{KUBERNETES_VERSION.example}"')
    assert config.expiry_warnings(date(2027, 1, 4)) == []
