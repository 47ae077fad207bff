"""Release a new version of an application, as `aether-infra app deploy` does."""

from collections.abc import Callable, Iterable, Sequence
from functools import partial

from attrs import frozen

from aether_infra.applications.bug_checks import ListedRoute, ReleaseReview
from aether_infra.applications.error_patterns import add_error_patterns
from aether_infra.applications.jars import Blueprint, Slice
from aether_infra.applications.observed import Application
from aether_infra.applications.packaging.new_nodes import wait_for_new_nodes
from aether_infra.applications.transaction import START_SECONDS, begin
from aether_infra.applications.unrepaired_nodes import check_repairs
from aether_infra.cluster.dialects import ALPHA
from aether_infra.errors import ConfigError
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.management_api import ManagementApi
from aether_infra.runtime.builds import check_envelope


@frozen(kw_only=True)
class ReleaseOptions:
    """The options of a release. `begin` in `transaction.py` describes the first four."""

    timeout_seconds: float
    start_seconds: float = START_SECONDS
    find_others: Callable[[], Iterable[str]] | None = None
    stop_first: bool = False
    allows_defects: bool = False
    """Whether new defects in migrations, routes and classes only cause warnings."""


@frozen
class ReleaseResult:
    """The version that now serves."""

    application: Application
    routes: Sequence[ListedRoute]
    has_handwritten_router: bool
    """Whether it serves further routes, which cannot be listed."""
    api: ManagementApi
    """The connection for further requests. The release may have failed over to another node."""


def check_sdk(slices: Sequence[Slice], cluster: DeployedCluster) -> None:
    """Raise a ConfigError if a cluster of Aether 1.0.0-rc4 cannot load a build. This needs no connection."""
    problems = [problem for jar in slices for problem in check_envelope(jar.name, jar.envelope)]
    if problems and cluster.release.dialect is not ALPHA:
        raise ConfigError(problems, "application")


def release_application(
    api: ManagementApi,
    blueprint: Blueprint,
    slices: Sequence[Slice],
    options: ReleaseOptions,
    cluster: DeployedCluster | None = None,
) -> ReleaseResult:
    """Lock the applications, check the new version, switch to it, and wait for the workers.

    `read_files` returns the blueprint and the slices. `cluster` is None if only the URL is known.

    Raises:
        ConfigError: a check has rejected the version, and nothing has changed.
        AetherInfraError: the release has failed. The message says which version serves.
    """
    slices = [add_error_patterns(each) for each in slices]
    check_repairs(api.within(options.timeout_seconds))
    wait_for_new_nodes(api, [each.content for each in slices], options.timeout_seconds)
    with begin(
        api,
        options.timeout_seconds,
        options.start_seconds,
        options.find_others,
        stop_first=options.stop_first,
    ) as transaction:
        review = ReleaseReview(
            transaction.api, transaction.record, cluster, allows_defects=options.allows_defects
        )
        application, served = transaction.deploy(blueprint, slices, review=partial(review.check, blueprint))
        routes = review.describe_routes(served)
    return ReleaseResult(application, routes, review.has_handwritten_router, transaction.api)
