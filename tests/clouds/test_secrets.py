"""The nodes' secrets, on every cloud that has a secret store."""

import json
import re
from collections.abc import Callable
from typing import Any

import pytest

pytestmark = pytest.mark.emulated

AWS_SECRET = "arn:aws:secretsmanager:eu-west-1:123456789012:secret"  # noqa: S105 - only a reference
STORES = {
    "aws": ("[cloud.aws]", f"{AWS_SECRET}:{{}}-AbCdEf"),
    "aws-ec2": ('[cloud.aws]\ncompute = "ec2"', f"{AWS_SECRET}:{{}}-AbCdEf"),
    "gcp": ('[cloud.gcp]\nproject = "shop-prod"\ncompute = "vm"', "projects/shop/secrets/{}/versions/1"),
    "azure": (
        '[cloud.azure]\nsubscription_id = "3f2504e0-4f89-41d3-9a0c-0305e82c3301"\ncompute = "vm"',
        "https://shop.vault.azure.net/secrets/{}",
    ),
    "oracle": (
        '''
        [cloud.oracle]
        compartment_id = "ocid1.compartment.oc1..a"
        tenancy_id = "ocid1.tenancy.oc1..a"
        compute = "vm"''',
        "ocid1.vaultsecret.oc1.eu-frankfurt-1.{}",
    ),
}


def variables_of_nodes(synthesize: Callable[[str], Any], cloud: str, *given: str) -> set[str]:
    """The secret variables that a node gets if the operator supplies the given ones."""
    table, reference = STORES[cloud]
    secrets = "".join(f'{name} = "{reference.format(name.lower().replace("_", "-"))}"\n' for name in given)
    stacks = synthesize(f"[cloud.secrets]\n{secrets}{table}").values()
    text = json.dumps(
        [stack | {"output": None} for stack in stacks]
    )  # The summary names the given secrets too.
    # Match both ECS task definitions and the secrets scripts of VMs.
    named = re.findall(
        r'\\"name\\": ?\\"(AETHER_\w+)\\", ?\\"valueFrom|(?:secret|variable) (AETHER_\w+)',
        text,
    )
    generated = re.findall(r"grep -E '\^\(([\w|]+)\)='", text)
    generated += re.findall(r'echo \\+"(AETHER_CLIENT_KEY)=', text)  # Oracle's script prints it separately
    given_names = {name for pair in named for name in pair if name}
    return given_names | {name for each in generated for name in each.split("|")}


@pytest.mark.parametrize("cloud", STORES)
def test_keys_that_the_operator_does_not_supply_are_generated(synthesize: Any, cloud: str) -> None:
    all_variables = {"AETHER_API_KEYS", "AETHER_API_KEY", "AETHER_CLIENT_KEY", "AETHER_CLUSTER_SECRET"}
    assert variables_of_nodes(synthesize, cloud) == all_variables
    assert variables_of_nodes(synthesize, cloud, "AETHER_API_KEY") == all_variables
    own_list = variables_of_nodes(synthesize, cloud, "AETHER_API_KEYS")
    assert own_list == all_variables - {"AETHER_CLIENT_KEY"}, (
        "the operator's own list includes the client keys"
    )


@pytest.mark.parametrize(
    "table",
    [
        '[cloud.aws]\ncompute = "eks"',
        '[cloud.gcp]\nproject = "shop-prod"',
        '[cloud.azure]\nsubscription_id = "3f2504e0-4f89-41d3-9a0c-0305e82c3301"',
        "[cloud.digitalocean]",
        '[cloud.oracle]\ncompartment_id = "ocid1.compartment.oc1..a"\ntenancy_id = "ocid1.tenancy.oc1..a"',
        "[cloud.kubernetes]",
    ],
)
def test_pods_read_kubernetes_secrets_on_every_cloud(synthesize: Any, table: str) -> None:
    *_, workload = synthesize(
        f'[cloud.secrets]\nDB_PASSWORD = "kubernetes:database/password"\n{table}'
    ).values()
    [nodes] = workload["resource"]["kubernetes_stateful_set_v1"].values()
    source = {"secret_key_ref": {"name": "database", "key": "password"}}
    assert {"name": "DB_PASSWORD", "value_from": source} in nodes["spec"]["template"]["spec"]["container"][0][
        "env"
    ]


def test_a_kubernetes_secret_changes_nothing_in_aws(synthesize: Any) -> None:
    table = '[cloud.aws]\ncompute = "eks"'
    stacks = synthesize(f'[cloud.secrets]\nDB_PASSWORD = "kubernetes:database/password"\n{table}')
    assert stacks["aws"]["resource"] == synthesize(table)["aws"]["resource"]
