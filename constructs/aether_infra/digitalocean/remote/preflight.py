"""Preflight checks for DigitalOcean."""

import os
import re
import time
from collections.abc import Iterator, Mapping
from typing import Any, ClassVar, Final

from attrs import frozen

from aether_infra.cluster.tags import CLUSTER
from aether_infra.digitalocean.config import DigitaloceanConfig
from aether_infra.digitalocean.deployed.exchange import PROTECTED
from aether_infra.digitalocean.remote.access import DOCTL, doctl_cli
from aether_infra.digitalocean.remote.lookups import list_lookups
from aether_infra.messages.progress import report
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.executables import SSH, AccessError, Executable, ExecutableError
from aether_infra.remote.preflight import (
    Capacity,
    CheckResult,
    Credentials,
    Location,
    Lookup,
    Preflight,
    ReadDataSources,
    Resource,
    Switch,
    check_quota,
    confirm,
    recommend,
    tolerate_failure,
)

KINDS: Final = ("compute droplet", "compute volume", "compute load-balancer", "kubernetes cluster")
"""The doctl commands of the resources to search for."""
NOT_FOUND: Final = r": 404 "
"""Matches doctl's error for a resource that does not exist: `GET URL: 404 (request "ID") MESSAGE`."""
DELETED: Final = frozenset({"archive", "deleted", "deleting"})
"""States of a Droplet, a DOKS cluster or an autoscale pool after the API has accepted its deletion. Source:
`specification/resources` in https://github.com/digitalocean/openapi (as of 2026-12)."""
CLUSTER_TAG: Final = re.compile(r"k8s:([0-9a-f-]{36})")
"""The tag with which DOKS marks its Droplets."""
SPACES_KEY: Final = ("SPACES_ACCESS_KEY_ID", "SPACES_SECRET_ACCESS_KEY")
"""The variables from which the provider reads its key for Spaces."""
POOL_SECONDS = 600
POOL_PAUSE_SECONDS = 15


@frozen
class _Hit:
    """A listed resource, and the one whose state says whether it is being deleted."""

    resource: Resource
    kind: str
    id: str

    @classmethod
    def of(cls, kind: str, listed: Mapping[str, Any]) -> _Hit:
        """DOKS deletes a cluster's Droplets minutes after the provider has reported the cluster as deleted."""
        resource = Resource(kind.removeprefix("compute "), listed["name"])
        for tag in listed.get("tags") or ():
            if kind == "compute droplet" and (cluster := CLUSTER_TAG.fullmatch(tag)):
                return cls(resource, "kubernetes cluster", cluster[1])
        return cls(resource, kind, str(listed["id"]))

    def exists(self) -> bool:
        return _read_status(self.kind, self.id) not in DELETED


class DigitaloceanPreflight(Preflight[DigitaloceanConfig]):
    """Checks for DigitalOcean. The provider also reads `DIGITALOCEAN_TOKEN`, but doctl does not."""

    credentials = Credentials(("DIGITALOCEAN_ACCESS_TOKEN", "DIGITALOCEAN_TOKEN"))
    token_executable = DOCTL
    token_credentials = Credentials(
        ("DIGITALOCEAN_ACCESS_TOKEN",),
        ("~/.config/doctl/config.yaml", "~/Library/Application Support/doctl/config.yaml"),
        "set DIGITALOCEAN_ACCESS_TOKEN, or run doctl auth init",
    )
    switches: ClassVar = {
        "digitalocean_droplet": Switch(
            "tags",
            lambda tags: tags and [each for each in tags if each != PROTECTED],
            ("image", "name", "size"),
        ),
        "digitalocean_kubernetes_cluster": Switch(
            "destroy_all_associated_resources",
            lambda _: True,
            ("name", "node_pool.name", "node_pool.size", "region", "version"),
        ),
    }
    access_keys: ClassVar = {"doks": ("authorized_cidrs",), "vm": ("management_cidrs", "ssh_key_ids")}

    def executables(self) -> list[Executable]:
        """List doctl, and SSH, through which Droplets are managed."""
        return [DOCTL] if self.section.in_kubernetes else [DOCTL, SSH]

    def check_target(self) -> Iterator[CheckResult]:
        """Look for the key with which Terraform stores the Droplets' bundle. The API token is not enough."""
        if not self.section.in_kubernetes:
            fix = (
                "Droplets download their bundle from Spaces. Create a Spaces key with full access, and set "
                f"{' and '.join(SPACES_KEY)}"
            )
            yield recommend("Spaces key", all(map(os.environ.get, SPACES_KEY)), fix)

    def locate(self, read_data_sources: ReadDataSources, deployed: DeployedCluster) -> Location:
        """Query the team that owns the configured project, or else the default one.

        A state in an existing project does not record the team, so that project must be readable instead.
        """
        existing = (
            [] if deployed.find("digitalocean_project") else deployed.find("digitalocean_project_resources")
        )
        id_ = existing[0]["project"] if existing else self.section.project_id
        arguments = {"id": id_} if id_ else {}
        [project] = read_data_sources({"digitalocean_project": arguments})["digitalocean_project"]
        return {"DigitalOcean team": project["owner_uuid"], "region": self.section.region}

    def read_location(self, deployed: DeployedCluster) -> Location:
        """Read the team that owns the cluster's project."""
        return {"DigitalOcean team": deployed.id_part("owner_uuid", "([0-9a-f-]+)$")}

    def find_resources(self, _: ReadDataSources) -> Iterator[Resource]:
        """Find the account's resources that have the cluster's name or tag."""
        hits = [
            _Hit.of(kind, each)
            for kind in KINDS
            for each in doctl_cli().query(f"{kind} list") or ()
            if each["name"] == self.name or f"{CLUSTER}:{self.name}" in (each.get("tags") or ())
        ]
        return (each.resource for each in confirm(hits, _Hit.exists, NOT_FOUND))

    def await_deletions(self, state: Mapping[str, Any]) -> bool:
        """Wait for the autoscale pool. The provider fails as soon as a pool that has members reports `deleting`.

        Source: https://github.com/digitalocean/terraform-provider-digitalocean/issues/1605 (as of 2026-12).
        """
        pools = [
            each["id"] for key, each in state.items() if key.startswith("digitalocean_droplet_autoscale.")
        ]
        try:
            return bool(pools) and all(map(_await_pool, pools))
        except AccessError:  # Terraform's own error says more.
            return False

    def find_undeletable(self, state: Mapping[str, Any]) -> dict[str, str]:
        """Find a default VPC. DigitalOcean never deletes one, and the provider retries for 20 minutes."""
        return {
            address: f"The VPC {attributes['id']} is the region's default, so it remains. It is free of charge."
            for address, attributes in state.items()
            if address.startswith("digitalocean_vpc.") and attributes.get("default")
        }

    def list_lookups(self) -> Iterator[Lookup]:
        """List the existing resources that the configuration names."""
        return list_lookups(self.section)

    def check_account(self) -> Iterator[CheckResult]:
        """Query the Droplet limit, the VPCs, the domains and the DOKS versions."""
        doctl = DOCTL.query
        yield from tolerate_failure("Droplet limit", self._check_limit)
        if self.resources("digitalocean_vpc"):
            # The API cannot create a first VPC that is not the default: https://github.com/digitalocean/godo/issues/337
            region = self.section.region
            found = any(vpc["region"] == region for vpc in doctl("vpcs list"))
            fix = (
                "the cluster's VPC would become the region's default, which DigitalOcean never deletes. "
                f"First run: doctl vpcs create --name default-{region} --region {region}"
            )
            yield recommend(f"default VPC in {region}", found, fix)
        if self.section.creates_certificate:
            yield self.check_zone(domain["name"] for domain in doctl("compute domain list"))
        yield from self.check_version(lambda: (each["slug"] for each in doctl("kubernetes options versions")))

    def _check_limit(self) -> Iterator[CheckResult]:
        pools = [cluster["node_pool"] for cluster in self.resources("digitalocean_kubernetes_cluster")]
        pools += self.resources("digitalocean_kubernetes_node_pool")
        groups = [Capacity(1, pool["node_count"], pool.get("max_nodes", 0)) for pool in pools]
        groups += [Capacity(1, len(self.resources("digitalocean_droplet")), 0), *self.workers(1)]
        yield check_quota("droplets", DOCTL.query("account get")["droplet_limit"], groups, int)


def _read_status(kind: str, id_: str) -> str:
    """Read the status of one resource; empty if its kind has none."""
    [found] = doctl_cli().query(f"{kind} get", id_)
    status = found.get("status") or ""
    return str(status if isinstance(status, str) else status["state"])


def _await_pool(id_: str) -> bool:
    """Wait while an autoscale pool is being deleted, and return whether it no longer exists."""
    deadline = time.monotonic() + POOL_SECONDS
    try:
        while _read_status("compute droplet-autoscale", id_) in DELETED and time.monotonic() < deadline:
            report(
                "DigitalOcean has accepted the deletion of the autoscale pool, despite that error. Waiting"
            )
            time.sleep(POOL_PAUSE_SECONDS)
    except ExecutableError as error:
        return bool(re.search(NOT_FOUND, error.output))
    return False
