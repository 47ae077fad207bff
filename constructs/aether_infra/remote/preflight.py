"""Read-only checks of a computer and a cloud account. Each cloud implements them in its `remote/preflight.py`.

Quotas are compared with the needs of this cluster alone, so a result does not change once the cluster is running.
"""

import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from itertools import compress
from typing import Any, ClassVar, Final

from attrs import frozen

from aether_infra.cluster.requirement_format import Requirement
from aether_infra.config.home import expand_home
from aether_infra.config.section import CloudSection
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.executables import AccessError, Executable, ExecutableError

PARALLEL_READS: Final = 8
type ReadDataSources = Callable[[Mapping[str, Any]], Mapping[str, list[Any]]]
"""Reads Terraform data sources through a stack's provider. Arguments, and each instance's attributes, are by type."""
type Location = dict[str, str]
"""Where a cluster lives, such as `{"AWS account": "123456789012", "region": "us-west-2"}`. Unknown values are empty."""


@frozen
class CheckResult:
    """One line of the `doctor` report. The check passed if `fix` is empty."""

    name: str
    fix: str = ""
    needed: bool = True
    """Whether a failed check would make a deployment fail."""

    def __str__(self) -> str:
        if not self.fix:
            return f"ok       {self.name}"
        return f"{'MISSING' if self.needed else 'warning'}  {self.name}: {self.fix}"


def require(name: str, found: object, fix: str) -> CheckResult:
    """Return a check that passes if `found` is truthy."""
    return CheckResult(name, "" if found else fix)


def recommend(name: str, found: object, fix: str) -> CheckResult:
    """Like `require`, but a failure is only a warning."""
    return CheckResult(name, "" if found else fix, needed=False)


def tolerate_failure(name: str, check: Callable[[], Iterable[CheckResult]]) -> Iterator[CheckResult]:
    """A deployment does not need the permissions for these lookups, so the other checks go on without them."""
    try:
        yield from check()
    except AccessError as error:
        yield CheckResult(name, f"not checked: {error}", needed=False)


def check_egress(key: str, has_route: object, remedy: str) -> CheckResult:
    """Check the nodes' existing subnet. A missing route is only a warning, because a proxy can replace it."""
    return recommend(f"egress of {key}", has_route, f"the nodes cannot pull their image. {remedy}")


@frozen
class Credentials:
    """Where one executable looks for its credentials."""

    variables: tuple[str, ...] = ()
    files: tuple[str, ...] = ()
    advice: str = ""

    def exist(self) -> bool:
        """Check whether one of the variables is set or one of the files exists."""
        has_file = any(expand_home(file).exists() for file in self.files)
        return has_file or any(map(os.environ.get, self.variables))


@frozen
class Capacity:
    """A group of identical VMs or tasks in a stack."""

    size: Any
    """The unit that determines quota usage, such as an instance type or a number of vCPUs."""
    minimum: int = 1
    """Number that the first deployment starts."""
    maximum: int = 1


def check_quota(
    name: str, limit: float, groups: Iterable[Capacity], usage: Callable[[Any], float]
) -> CheckResult:
    """Fail if a quota is too low for the first deployment, and warn if it is too low for `max_nodes`."""
    used = [(group, usage(group.size)) for group in groups]
    minimum = sum(group.minimum * each for group, each in used)
    maximum = sum(max(group.minimum, group.maximum) * each for group, each in used)
    fix = f"the cluster needs at least {minimum:g}, and {maximum:g} with max_nodes. Request an increase"
    return CheckResult(f"quota of {limit:g} {name}", fix if limit < maximum else "", needed=limit < minimum)


@frozen
class Resource:
    """A cloud resource that has the cluster's tag or name."""

    kind: str
    name: str

    @property
    def is_storage(self) -> bool:
        """Whether it can outlive a destroyed cluster without conflicting with a new one."""
        return re.search("volume|disk|snapshot", self.kind, re.IGNORECASE) is not None

    def __str__(self) -> str:
        return f"{self.kind} {self.name}"


def confirm[Hit](hits: Iterable[Hit], exists: Callable[[Hit], bool], not_found: str) -> list[Hit]:
    """Keep the hits of a search that a direct read confirms, because a cloud can list a deleted resource for hours.

    Args:
        hits: what the search has listed.
        exists: reads one of them, and returns False if it is deleted or being deleted.
        not_found: matches the CLI's error for a resource that does not exist. After any other error, the hit counts.
    """

    def is_confirmed(hit: Hit) -> bool:
        try:
            return exists(hit)
        except ExecutableError as error:
            return not re.search(not_found, error.output)

    listed = list(hits)
    with ThreadPoolExecutor(PARALLEL_READS) as pool:
        return list(compress(listed, pool.map(is_confirmed, listed)))


@frozen
class Lookup:
    """A resource that a key names."""

    key: str
    value: str
    read: Callable[[], object]
    """Reads the resource. It is missing if this returns something empty, or fails because it does not exist."""
    needed: bool = True
    """Whether a deployment fails without it."""


@frozen
class Obstacle:
    """A resource that a cloud service has added to the cluster's own network, and that blocks its deletion."""

    name: str
    delete: Callable[[], None]


@frozen
class Unmet:
    """The requirements that existing roles and security groups are not known to meet."""

    requirements: Sequence[Requirement]
    failures: Sequence[str] = ()
    """Why some of them could not be checked."""


@frozen
class StoredDatabase:
    """A database in a state."""

    name: str
    snapshot: str | None
    """Name of the snapshot that its deletion leaves, if any."""


@frozen
class Switch:
    """The argument that protects the resources of a type."""

    argument: str
    unprotect: Callable[[Any], Any]
    """Maps the argument's value in the state to the one that allows deletion."""
    required: tuple[str, ...] = ()
    """Other arguments that a valid block needs. `a.b` is an argument of a nested block."""


class Preflight[Section: CloudSection]:
    """The cloud-specific checks behind `init`, `doctor`, `deploy` and `destroy`."""

    credentials: ClassVar[Credentials]
    """Where the Terraform provider looks for credentials."""
    token_executable: ClassVar[Executable | None] = None
    """The executable that gets Terraform a token for the Kubernetes API."""
    token_credentials: ClassVar[Credentials | None] = None
    """Where that executable looks for credentials, if it ignores those of the provider."""
    permissions: ClassVar[Mapping[str, str]] = {}
    """Permissions that distinguish the common roles, keyed by when they are needed. This is not a complete policy."""
    access_keys: ClassVar[Mapping[str, tuple[str, ...]]] = {}
    """By compute type, the keys that must be set for the CLI to reach a cluster from outside its network."""
    listener_rule_type: ClassVar = ""
    """The resource type of a cluster's rule on a shared load balancer, if the cloud has one."""
    region_key: ClassVar = "region"
    default_variables: ClassVar[Mapping[str, tuple[str, ...]]] = {}
    """By key, the environment variables from which `init` takes its default."""
    switches: ClassVar[Mapping[str, Switch]] = {}
    """By resource type, the cloud's own deletion protection, which `destroy` must disable first."""
    rejects_duplicates: ClassVar = True
    """Whether a name conflict stops a second copy of a cluster before it costs money."""

    def __init__(self, section: Section) -> None:
        self.section = section
        self.name = section.config.cluster.name
        self.stack: Mapping[str, Any] = {}
        """The synthesized infrastructure stack, for `check_account`."""

    def executables(self) -> list[Executable]:
        """List the executables that every command for a running cluster may use, apart from kubectl."""
        return []

    def tunnel_executables(self) -> list[Executable]:
        """List the further executables that open a tunnel to a node."""
        return []

    def restart_executables(self) -> list[Executable]:
        """List the further executables that restart a node."""
        return []

    def tunnels_to_api(self) -> bool:
        """Whether commands reach the management API through a tunnel."""
        return not self.section.management_cidrs

    def check_target(self) -> Iterator[CheckResult]:
        """Check offline that the target of a deployment is defined on this computer."""
        yield from ()

    def locate(self, read_data_sources: ReadDataSources, deployed: DeployedCluster) -> Location:
        """Find out where the stack's provider would act now. This also checks its credentials."""
        raise NotImplementedError

    def read_location(self, deployed: DeployedCluster) -> Location:
        """Find out where a state's resources are, from the identifiers that every version has recorded."""
        raise NotImplementedError

    def check_route(self) -> CheckResult:
        """Check that the configuration gives the CLI a route to the management API."""
        section = self.section
        missing = [key for key in self.access_keys.get(section.compute, ()) if not getattr(section, key)]
        fix = f"to reach the cluster from outside its network, set {' and '.join(map(section.path, missing))}"
        return recommend("route to the management API", not missing, fix)

    def find_resources(self, read_data_sources: ReadDataSources) -> Iterator[Resource]:
        """Find the cluster's main resources without using the Terraform state."""
        raise NotImplementedError

    def list_databases(self, deployed: DeployedCluster) -> list[StoredDatabase]:  # noqa: ARG002 - for subclasses
        """List the databases that a state has created."""
        return []

    def find_undeletable(self, state: Mapping[str, Any]) -> dict[str, str]:  # noqa: ARG002 - for subclasses
        """Return the addresses in a state that the cloud never deletes, each with an explanation."""
        return {}

    def await_deletions(self, state: Mapping[str, Any]) -> bool:  # noqa: ARG002 - for subclasses
        """After a failed apply, wait for the deletions that the provider gave up on. Returns whether there were any.

        `state` has the attributes of the resources that the apply was to delete, by address.
        """
        return False

    def find_bastions(self, state: Mapping[str, Any]) -> Iterable[str]:  # noqa: ARG002 - for subclasses
        """For each Bastion that blocks the deletion of a network in the state, the command that deletes it."""
        return ()

    def find_obstacles(self, deployed: DeployedCluster) -> Iterable[Obstacle]:  # noqa: ARG002 - for subclasses
        """Find what `destroy` must delete besides the resources in a state, in the order of deletion."""
        return ()

    def find_credentials(self) -> bool:
        """Check whether the Terraform provider will find credentials."""
        return self.credentials.exist()

    def check_account(self) -> Iterator[CheckResult]:
        """Query quotas, APIs, DNS zones and supported versions."""
        raise NotImplementedError

    def list_lookups(self) -> Iterable[Lookup]:
        """List the existing resources that the configuration names, unless `check_account` reads them."""
        return ()

    def advise_on_permissions(self, missing: Sequence[str]) -> str:  # noqa: ARG002 - for subclasses
        """Name the settings with which a deployment does not need some missing permissions, as a sentence."""
        return ""

    def find_granted(self, permissions: list[str]) -> list[str]:  # noqa: ARG002 - for subclasses
        """Return the given permissions that the caller has."""
        raise AccessError("the cloud CLI cannot list permissions")

    def find_unmet(self, requirements: Sequence[Requirement]) -> Unmet:
        """Read whether existing roles and security groups meet requirements."""
        return Unmet(requirements)

    def find_rule_conflict(self, own_id: str | None, priority: int | None) -> str:
        """On a shared load balancer, name another service's rule for the cluster's host name, if there is one.

        `own_id` is the cluster's deployed rule, and `priority` the planned one, if the plan knows it.
        """
        raise NotImplementedError

    def needed_permissions(self) -> list[str]:
        """Return the entries of `permissions` that apply to the configuration."""
        section = self.section
        cases = {"always": True, section.compute: True, "protect": section.config.cloud.protect}
        cases[f"{section.compute} manager"] = section.has_manager
        return " ".join(names for case, names in self.permissions.items() if cases.get(case)).split()

    def resources(self, type_: str) -> list[Any]:
        """Return the resources of a type in the stack."""
        return list(self.stack.get("resource", {}).get(type_, {}).values())

    def referenced(self, expression: str) -> Any:
        """Return the resource that an expression such as `${aws_launch_template.x.id}` refers to."""
        [(type_, id_), *_] = re.findall(r"\b([a-z]+_[a-z0-9_]+)\.([\w-]+)\.", expression)
        return self.stack["resource"][type_][id_]

    def workers(self, size: Any) -> list[Capacity]:
        """Return the capacity of the on-demand workers that run outside Kubernetes."""
        if self.section.in_kubernetes or self.section.uses_spot:
            return []
        section = self.section
        return [
            Capacity(size, section.min_nodes - section.core_nodes, section.max_nodes - section.core_nodes)
        ]

    def check_zone(self, zones: Iterable[str]) -> CheckResult:
        """Check that one of the public DNS zones contains `cloud.domain`."""
        domain = self.section.config.cloud.domain
        found = any(f".{domain}".endswith(f".{zone.rstrip('.')}") for zone in zones)
        return require(f"public DNS zone for {domain}", found, "create it, or set manage_dns = false")

    def check_version(self, list_versions: Callable[[], Iterable[str]]) -> Iterator[CheckResult]:
        """Warn if the pinned Kubernetes version is no longer offered. A running cluster can keep it."""
        pinned = getattr(self.section, "kubernetes_version", None)
        if self.section.in_kubernetes and pinned:
            offered = [version.removeprefix("v") for version in list_versions()]
            pattern = re.compile(rf"{re.escape(pinned.removeprefix('v'))}(?:[.-]|$)")
            fix = f"new clusters can only use {', '.join(sorted(set(offered)))}"
            yield recommend(f"Kubernetes {pinned}", any(map(pattern.match, offered)), fix)
