"""The errors and warnings of `[cloud.aws]` that involve several keys. The loader calls each with the `AwsTable`."""

from typing import Final

from aether_infra.aws.rules import account, compute, database, load_balancer, network

MODULES: Final = (account, compute, database, load_balancer, network)
