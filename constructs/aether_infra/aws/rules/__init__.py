"""The errors and warnings of `[cloud.aws]` that involve several keys. The loader calls each with the `AwsTable`."""

from typing import Final

from aether_infra.aws.rules import (
    account_rules,
    compute_rules,
    database_rules,
    load_balancer_rules,
    network_rules,
)

MODULES: Final = (account_rules, compute_rules, database_rules, load_balancer_rules, network_rules)
