"""Connects a command to the management API of the cluster that its options select."""

import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from math import inf

import click
from attrs import frozen

from aether_infra.cli.options import check_url
from aether_infra.cli.target_options import Target
from aether_infra.cluster.api_keys import Permission
from aether_infra.messages.progress import report
from aether_infra.operations.connection import READ_ROLES, find_key, open_access, open_api
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.management_api import (
    ManagementApi,
    key_from_environment,
)

url_option = click.option(
    "--url",
    callback=check_url,
    envvar="AETHER_URL",
    show_envvar=True,
    help="URL of the management API. Skips the lookup, and takes the key from $AETHER_API_KEY.",
)


@frozen
class Connection:
    """A connection to a cluster."""

    api: ManagementApi
    cluster: DeployedCluster | None
    """The cluster in the Terraform state; None if only its URL is known."""
    access: ClusterAccess | None = None


@contextmanager
def connect(
    target: Target,
    url: str | None,
    roles: Sequence[Permission],
    timeout_seconds: float = inf,
    check: Callable[[DeployedCluster], None] | None = None,
) -> Iterator[Connection]:
    """Connect to the management API at `url` within the timeout, or else to the target's with `find_key`.

    `check` can reject the target before a tunnel is opened.
    """
    if url:
        if url == os.environ.get("AETHER_URL") and target.arguments:
            report(f"note: AETHER_URL is set, so this command uses {url} instead of looking up the cluster")
        yield Connection(ManagementApi.connect(url, key_from_environment(), timeout_seconds), None)
        return
    cluster = target.find()
    if check:
        check(cluster)
    with (
        open_access(cluster, read_only=roles == READ_ROLES) as access,
        open_api(access, find_key(access, roles)) as api,
    ):
        yield Connection(api, access.cluster, access)
