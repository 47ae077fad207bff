"""Verifies that a cloud CLI reaches the cluster in the Terraform state."""

import re
from abc import ABC, abstractmethod
from collections import Counter

from aether_infra.remote.deployment import DeployedCluster


class Identity(ABC):
    """Compares the place that the credentials reach with the identifiers in the state."""

    @abstractmethod
    def verify_account(self) -> str:
        """Ensure that every call of the cloud CLI goes to the state's account and region, and describe them.

        Raises:
            WrongClusterError: the credentials or the configuration point somewhere else.
        """

    def verify(self, *, read_only: bool = False) -> str:  # noqa: ARG002 - for subclasses
        """Verify that the nodes which the CLI reaches are those of the state, and return their place."""
        return self.verify_account()


def match_scope(cluster: DeployedCluster, kind: str, configured: str | None, pattern: str) -> str:
    """Return the region, project or similar scope of a cluster, which `pattern` extracts from the state's ids.

    Some resources, such as a DNS zone, can be in another scope than the nodes.

    Raises:
        WrongClusterError: the configuration names a scope that has none of the state's resources.
    """
    ids = (str(found.get(name)) for _, found in cluster.resources for name in ("arn", "id"))
    matches = filter(None, (re.match(pattern, each, re.IGNORECASE) for each in ids))
    recorded = [scope for scope, _ in Counter(match[1].lower() for match in matches).most_common()]
    cluster.verify_setting(kind, configured or "", recorded)
    return configured or next(iter(recorded), "")
