"""Generates configuration changes: each documented key of an example is added, changed and removed."""

import json
import re
import tomllib
from collections.abc import Iterator, Mapping
from functools import cached_property, lru_cache
from ipaddress import IPv4Network
from itertools import permutations
from pathlib import Path
from typing import Any

from attrs import evolve, frozen

from aether_infra.clouds import CLOUDS, SECTIONS, load_config_text
from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.keys import Key, keys_of, tables_of
from aether_infra.errors import ConfigError
from aether_infra.synth import render_stacks

DIRECTORY = Path(__file__).parents[2] / "apps/examples"
EXAMPLES = sorted(path.stem for path in DIRECTORY.glob("*.toml"))
COMPUTE_TYPES = (
    *("aws", "aws-ec2", "aws-eks", "azure", "azure-vm", "digitalocean", "digitalocean-vm"),
    *("gcp", "gcp-vm", "kubernetes", "oracle", "oracle-vm"),
)
"""The simplest example of each compute type."""
ABSENT = None
"""Value of a key that is not in the file."""
type Values = Mapping[str, Any]
SUBSCRIPTION = "3f2504e0-4f89-41d3-9a0c-0305e82c3301"
AZURE_GROUP = f"/subscriptions/{SUBSCRIPTION}/resourceGroups/g/providers"
MANAGER = {"cloud.manager.enabled": True, "cloud.manager.image": "ghcr.io/acme/aether-manager:1.0.0"}
SIZES = {"min_nodes": ABSENT, "max_nodes": 12}
THREE_NODES, FIVE_NODES = (SIZES | {"cluster.nodes": nodes} for nodes in (3, 5))
RETIRING = FIVE_NODES | {"cloud.retiring_nodes": 2}
RC4 = {
    "cloud.image": "ghcr.io/pragmaticalabs/aether-node:1.0.0-rc4",
    **dict.fromkeys(("cluster.version", "min_nodes", "max_nodes"), ABSENT),
}
"""The changes that select Aether 1.0.0-rc4, without workers."""
VALUES: Mapping[str, list[Any]] = {
    "cluster.name": ["other"],
    "cluster.version": ["1.0.0-rc4"],
    "database.backup_days": [1],
    "database.restore_from": ["monday", "2027-01-09T09:30:00Z"],
    "database.version": [17, 18],
    "cloud.retiring_nodes": [2],
    "cloud.max_concurrent_requests": [16, 64],
    "cloud.public_routes": [["GET /items/{id}"], ["/items/*"]],
    "cloud.domain": ["shop.example.com", "www.example.com"],
    "additional_domains": [["api.example.com"], ["api.example.com", "*.shop.example.com"]],
    "additional_hosted_zone_ids": [{"example.org": "Z1"}],
    "cluster.nodes": [3, 5, 7],
    "cloud.image": ["ghcr.io/acme/aether-node:1.0.0-alpha"],
    "cloud.command": [["sh", "-c", "true"]],
    "cloud.java_opts": ["-XX:+UseStringDeduplication"],
    "cloud.tags": [{"team": "blue"}, {"team": "red", "env": "test"}],
    "cloud.log_retention_days": [60],
    "cloud.state": [{"backend": "s3", "bucket": "b", "region": "us-east-1"}],
    "cloud.health.liveness_path": ["/alive"],
    "cloud.health.readiness_path": ["/ready"],
    "cloud.health.timeout_seconds": [4],
    "cloud.shutdown.deregistration_delay_seconds": [75, 0],
    "cloud.environment": [{"STAGE": "test"}],
    "cloud.manager.image": ["ghcr.io/acme/aether-manager:1.1.0"],
    "cloud.manager.machine_type": ["e2-medium", "Standard_D2s_v5", "s-2vcpu-4gb", "VM.Standard.E4.Flex"],
    "cloud.manager.cpu": ["500m"],
    "node.heap": ["1g"],
    "node.resources.memory_limit": ["6Gi"],
    "node.resources.memory_request": ["1500Mi"],
    "node.resources.cpu_limit": ["1"],
    "node.resources.cpu_request": ["900m"],
    "start": ["04:00"],
    "min_nodes": [3, 5, 7],
    "max_nodes": [5, 12],
    "availability_zones": [
        1, 2, 3, 4, ["REGIONa", "REGIONb", "REGIONc"], ["REGION-a", "REGION-b", "REGION-c"], ["1", "2", "3"],
        ["2", "3"], ["REGIONa", "REGIONb", "REGIONd"],
    ],
    "zone": ["REGION-b", "REGION-c"],
    "data_volume_gib": [10, 60, 200],
    "instance_type": ["m6i.2xlarge", "m7g.xlarge"],
    "system_instance_type": ["t3.large", "t4g.large"],
    "ami_id": ["ami-0123456789abcdef0"],
    "machine_type": ["n2-standard-4", "c4a-standard-4"],
    "system_machine_type": ["e2-standard-2"],
    "vm_size": ["Standard_D8s_v5", "Standard_D4ps_v5", "Standard_D4s_v6"],
    "system_vm_size": ["Standard_D8s_v5"],
    "droplet_size": ["s-8vcpu-16gb", "g-4vcpu-16gb"],
    "system_droplet_size": ["s-4vcpu-8gb"],
    "shape": ["VM.Standard.E4.Flex", "VM.Standard.A1.Flex"],
    "cpu": [1024, 2048],
    "memory_mib": [4096, 8192],
    "vm_image": ["family/cos-beta", "Canonical:ubuntu-24_04-lts:server:24.04.202501010"],
    "droplet_image": ["debian-12-x64"],
    "admin_ssh_public_key": ["ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "A" * 43],
    "ssh_public_key": ["ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "A" * 43],
    "admin_username": ["ops"],
    "load_balancer_ip": ["10.0.63.250", "10.0.63.251"],
    "kubernetes_version": ["1.33", "1.34", "v1.33.1", "v1.34.1"],
    "tls_policy": ["ELBSecurityPolicy-TLS13-1-3-2021-06"],
    "context": ["staging"],
    "kubeconfig": ["~/other"],
    "kms_key": ["projects/p/locations/REGION/keyRings/r/cryptoKeys/a"],
    "region": ["us-east-1", "us-east1", "ams3", "uk-london-1"],
    "home_region": ["uk-london-1"],
    "location": ["northeurope"],
    "registry_tier": ["professional"],
    "dns_zone": ["example-com", "other-com", "example.com"],
    "allowed_cidrs": [[], ["198.51.100.0/24"], ["10.0.0.0/8"]],
    "management_cidrs": [["198.51.100.0/24"], ["198.51.100.0/25"], ["10.0.0.0/8"], ["10.0.0.0/9"]],
    "dns_servers": [["10.200.0.10"], ["10.200.0.10", "10.200.0.11"]],
    "egress_cidrs": [["203.0.113.0/24"], ["203.0.113.0/25"]],
    "authorized_cidrs": [["198.51.100.0/25"], ["198.51.100.0/24"], ["10.9.0.0/16"], ["10.0.0.0/8"]],
    "subnet_id": [f"{AZURE_GROUP}/Microsoft.Network/virtualNetworks/v/subnets/{name}" for name in "ab"],
    "dns_zone_id": [f"{AZURE_GROUP}/Microsoft.Network/dnsZones/example.com", "ocid1.dns-zone.oc1..example"],
    "log_analytics_workspace_id": [f"{AZURE_GROUP}/Microsoft.OperationalInsights/workspaces/w"],
    "disk_encryption_set_id": [f"{AZURE_GROUP}/Microsoft.Compute/diskEncryptionSets/a"],
    "subscription_id": ["11111111-2222-3333-4444-555555555555"],
    "project": ["other-project"],
    "node_selector": [{"disk": "ssd"}],
    "service_annotations": [{"a": "b"}],
    "pod_annotations": [{"a": "b"}],
    "pod_labels": [{"a": "b"}],
    "service_account_annotations": [{"a": "b"}],
    "public_subnet_ids": [[f"subnet-0123456789abcde0{end}" for end in ends] for ends in ("123", "124")],
    "private_subnet_ids": [[f"subnet-0123456789abcde1{end}" for end in ends] for ends in ("123", "124", "321")],
}  # fmt: skip
"""Test values for the keys whose own example is not enough, by path or name. `REGION` stands for the region."""
CONTEXTS: Mapping[str, Values] = {
    "cluster.nodes": {"min_nodes": ABSENT, "max_nodes": ABSENT},
    "cluster.version": {
        "cloud.image": "ghcr.io/acme/aether-node:7",
        "min_nodes": ABSENT,
        "max_nodes": ABSENT,
        "spot": ABSENT,
    },
    "cloud.worker_mode": {"min_nodes": ABSENT, "max_nodes": ABSENT, "spot": ABSENT},
    "cloud.retiring_nodes": {"cluster.nodes": 5, "min_nodes": 6, "max_nodes": 12},
    "cloud.manager": MANAGER | {"max_nodes": 12},
    "backups": {"cloud.protect": False},
    "database": {"database.name": "shop"},
    "database_security_group": {"database.name": "shop"},
    "manage_dns": {"cloud.domain": "shop.example.com"},
    "min_nodes": {"cluster.nodes": 3, "max_nodes": 12},
    "load_balancer_security_group": {"plain_http": True},
    "load_balancer_ip": {"allowed_cidrs": ["10.0.0.0/8"]},
    "allowed_prefix_list_ids": {"allowed_cidrs": []},
    "allowed_cidrs": {"plain_http": True},
    "plain_http": dict.fromkeys(
        ("allowed_cidrs", "management_cidrs", "cloud.domain", "certificate_id", "dns_zone_id"), ABSENT
    ),
    "certificate_id": {"management_cidrs": ABSENT, "plain_http": True},
    "compute": {"cloud.secrets": ABSENT, "cloud.manager": ABSENT, "node.heap": ABSENT},
    "tls_policy": {"cloud.domain": "shop.example.com"},
    "hosted_zone_role_arn": {"cloud.domain": "shop.example.com"},
    "additional_hosted_zone_ids": {"cloud.domain": "shop.example.com", "additional_domains": ["example.org"]},
}
"""Changes to an example that let a key, or all keys of a table, take effect and accept the test values."""
REGISTRIES = {
    "aws": "123456789012.dkr.ecr.REGION.amazonaws.com",
    "digitalocean": "registry.digitalocean.com/acme-cellar",
    "gcp": "REGION-docker.pkg.dev/my-project/images",
    "oracle": "ocir.REGION.oci.oraclecloud.com/acme",
}
"""A registry of each cloud that has a key in `NEEDS_REGISTRY`."""
NEEDS_REGISTRY = {"nat", "registry_credential_days"}
MANAGEMENT_TLS: Mapping[str, Values] = {
    **{name: {"cloud.domain": "shop.example.com"} for name in ("aws", "aws-ec2", "aws-eks")},
    "oracle": {"tls_secret": "tls"},
}
"""For the examples that can serve the management API over HTTPS and do not, what a public range needs."""
COMPANIONS: Mapping[str, Values] = {
    'architecture = "arm64"': {"instance_type": "m7g.xlarge", "system_instance_type": ABSENT},
    'architecture = "x86_64"': {"instance_type": "m6i.2xlarge", "system_instance_type": ABSENT},
    'authorized_cidrs = ["198.51.100.0/24"]': {"endpoint_public": True},
    'authorized_cidrs = ["198.51.100.0/25"]': {"endpoint_public": True},
    "endpoint_public = true": {"authorized_cidrs": ["198.51.100.0/24"]},
    "endpoint_public = false": {"authorized_cidrs": ABSENT},
    'compute = "doks"': {"management_cidrs": ABSENT},  # On Droplets, a public range opens only SSH.
    'compute = "oke"': {"management_cidrs": ABSENT},  # The certificate of the VMs does not apply to OKE.
    'compute = "vm"': {"admin_ssh_public_key": VALUES["admin_ssh_public_key"][0], "ssh_key_ids": ["512189"]},
}
"""Keys that must change together with a value of another key."""
WRONG_COMPUTE_TYPE = (
    "has no effect (?:with compute|on Kubernetes)|applies only to compute|is not supported|needs the repairs"
)
"""Matches the error for a key that the compute type does not support."""
NOT_EDITED = {
    "cloud.protect",  # This is the protection under test.
    "cloud.provider",  # The examples have only one cloud each.
    "cloud.state.backend",  # `cloud.state` is changed as a whole.
    "cloud.state.stacks",
    "cluster.tls",  # The examples' Aether release accepts only the default.
}
MAX_FURTHER_VARIANTS = 3
"""In the examples that are not in `COMPUTE_TYPES`, a key keeps its value, is removed, or gets one other value."""


@frozen(kw_only=True)
class Edit:
    """A change to one key of an example, and to the keys that must change with it."""

    example: Example
    key: str
    old: Values
    """The values that override the example before the change."""
    new: Values

    def __str__(self) -> str:
        """A line for reports."""
        old, new = (json.dumps(each[self.key]) for each in (self.old, self.new))
        return f"{self.example.name}: {self.key} {old} -> {new}"


@frozen(slots=False)
class Example:
    """A file in `apps/examples`, with workers and `protect = true`. The keys of its cloud's table have no path."""

    name: str

    @cached_property
    def cloud(self) -> str:
        """The name of the example's cloud."""
        (cloud,) = CLOUDS.keys() & self._read()["cloud"].keys()
        return cloud

    @cached_property
    def section(self) -> Any:
        """The cloud's table, with all defaults."""
        return load_config_text(self.to_toml({})).section(SECTIONS[self.cloud]())

    @cached_property
    def keys(self) -> dict[str, Key]:
        """The documented keys of the example's compute type."""
        return {
            path: key
            for place, table in [*tables_of(AetherConfig, ""), *tables_of(type(self.section), "")]
            for key in keys_of(table).values()
            if (path := f"{place}.{key.name}".lstrip(".")) not in NOT_EDITED
            and (not key.table or path == "cloud.state")
            and (not key.compute or self.section.compute in key.compute)
        }

    @property
    def edited_keys(self) -> list[str]:
        """All keys for the examples in `COMPUTE_TYPES`; for the others, the keys that they set."""
        return [key for key in self.keys if self.name in COMPUTE_TYPES or self.get_value(key) is not ABSENT]

    def edit(self, key: str, old: Any, new: Any, context: Values | None = None) -> Edit:
        """The change from one value of a key to another."""
        before, after = ({**(context or {}), **self._complete(key, value)} for value in (old, new))
        return Edit(example=self, key=key, old=before, new=after)

    def find_edits(self, key: str) -> list[Edit]:
        """The changes between every two valid values of a key."""
        context = self._get_context(key)
        variants: dict[str, Values] = {}
        for value in [context.get(key, self.get_value(key)), ABSENT, *self._find_values(key)]:
            alone = {**context, **self._find_needs(key), key: value}
            for values in (alone, {**context, **self._complete(key, value)}):
                if config := _load(self.to_toml(values)):
                    variants.setdefault(repr(evolve(config, settings={}, warnings=())), values)
                    break
        chosen = list(variants.values())[: None if self.name in COMPUTE_TYPES else MAX_FURTHER_VARIANTS]
        return [Edit(example=self, key=key, old=old, new=new) for old, new in permutations(chosen, 2)]

    def warns_of_no_effect(self, key: str, values: Values) -> bool:
        """Whether `validate` warns that a key has no effect."""
        config, path = _load(self.to_toml(values)), ".".join(self._split(key))
        assert config
        return any(each.path == path and "no effect" in each.message for each in config.warnings)

    def can_edit(self, key: str) -> bool:
        """False if a key has only one valid value, or if `validate` rejects it for this compute type."""
        for value in self._find_values(key)[:1]:
            try:
                load_config_text(self.to_toml({**self._get_context(key), key: value}))
            except ConfigError as error:
                return not re.search(
                    rf"(?:{key}|database|maintenance)\S*: (?:{WRONG_COMPUTE_TYPE})", str(error)
                )
        return len(self.keys[key].check.choices or ()) != 1

    def render(self, values: Values) -> dict[str, Any]:
        """Synthesize the example with these overrides."""
        return _render_text(self.to_toml(values))

    def get_value(self, key: str) -> Any:
        """The value of a key in the file."""
        value: Any = self._read()
        for name in self._split(key):
            value = (value or {}).get(name)
        return value

    def to_toml(self, values: Values) -> str:
        """The example with these overrides."""
        tables = self._read()
        for key, value in {"cloud.protect": ABSENT, **values}.items():
            *names, last = self._split(key)
            table = tables
            for name in names:
                table = table.setdefault(name, {})
            table[last] = value
        return "".join(sorted(_write_lines(tables)))

    def _read(self) -> dict[str, Any]:
        tables = tomllib.loads((DIRECTORY / f"{self.name}.toml").read_text("utf-8"))
        (cloud,) = CLOUDS.keys() & tables["cloud"].keys()
        tables["cloud"][cloud].setdefault("max_nodes", 10)
        return tables

    def _split(self, key: str) -> list[str]:
        names = key.split(".")
        return names if names[0] in keys_of(AetherConfig) else ["cloud", self.cloud, *names]

    def _get_context(self, key: str) -> Values:
        if key in NEEDS_REGISTRY:
            registry = REGISTRIES[self.cloud].replace("REGION", self.section.region)
            return {"cloud.image": f"{registry}/aether-node:1.0.0-alpha"}
        if key == "management_cidrs":
            return MANAGEMENT_TLS.get(self.name, {})
        return CONTEXTS.get(key) or CONTEXTS.get(key.rpartition(".")[0], {})

    def _find_needs(self, key: str) -> dict[str, Any]:
        """Set the keys that a key requires, and remove those that conflict with them."""
        needs = [key]
        for each in needs:  # The list grows during the loop.
            is_public = each == "vpc_id" and "listener_arn" not in needs
            others = [*self.keys[each].needs, *["public_subnet_ids"] * is_public]
            needs += [other for other in others if other in self.keys and other not in needs]
        conflicts = {name: ABSENT for name, each in self.keys.items() if each.unless in needs}
        return conflicts | {each: self.get_value(each) or self._find_values(each)[0] for each in needs[1:]}

    def _complete(self, key: str, value: Any) -> dict[str, Any]:
        """A value, and the keys that must change with it."""
        section = keys_of(type(self.section))
        if key == "compute":
            others = {
                name: ABSENT for name, each in section.items() if each.compute and value not in each.compute
            }
        elif value:
            others = self._find_needs(key)
        else:
            others = {name: ABSENT for name, each in self.keys.items() if key in each.needs}
        companions = COMPANIONS.get(f"{key} = {json.dumps(value)}", {})
        return others | {name: each for name, each in companions.items() if name in section} | {key: value}

    def _find_values(self, key: str) -> list[Any]:
        """Plausible values of a key. `validate` decides which are valid for this example."""
        found = VALUES.get(key) or VALUES.get(key.rpartition(".")[2]) or _suggest_values(self.keys[key])
        if key in {"cloud.secrets", "cloud.manager.api_keys"}:
            check = self.section.secret_reference
            found = ["kubernetes:shop/token", *([check.example] if check else [])]
            found = [{"A_TOKEN": each} for each in found] if key == "cloud.secrets" else found
        text = re.sub("REGION|us-west-2", self.section.region or "", json.dumps(found))
        values: list[Any] = json.loads(
            text.replace("ACCOUNT", "123456789012").replace("PROJECT", "my-project")
        )
        return values


def _suggest_values(key: Key) -> list[Any]:
    """Values that the check of a key accepts."""
    default, schema, item = key.toml_default, key.check.json_schema, key.check.item
    if key.check.choices:
        return [*[each for each in key.check.choices if each != default][:2], default]
    if schema.get("type") == "boolean":
        return [True, False]
    if schema.get("type") == "integer":
        larger = min(schema["maximum"], (default or schema["minimum"]) * 2 + 1)
        return [larger, 0] if schema["minimum"] == 0 else [larger]
    if key.name.endswith("_cidr"):
        network = IPv4Network(default or "172.16.0.0/28")
        return [f"172.16.0.0/{network.prefixlen}", str(network.supernet()), str(next(network.subnets()))]
    example = key.check.example or (item and item.example and [item.example])
    if isinstance(example, str):
        return [example, f"{example[:-1]}2"]
    return [example] if example else []


def _write_lines(value: Any, path: tuple[str, ...] = ()) -> Iterator[str]:
    """Yield TOML with one dotted key per line."""
    if isinstance(value, dict):
        for name, item in value.items():
            yield from _write_lines(item, (*path, name))
    elif value is not ABSENT:
        text = json.dumps(value, ensure_ascii=False, separators=(", ", " = "))  # " = " is for inline tables.
        yield f"{'.'.join(map(json.dumps, path))} = {text}\n"


@lru_cache(maxsize=16)
def _load(text: str) -> AetherConfig | None:
    try:
        return load_config_text(text)
    except ConfigError:
        return None


@lru_cache(maxsize=16)
def _render_text(text: str) -> dict[str, Any]:
    config = load_config_text(text)
    # The nodes receive these two tables but ignore them, so passing them on must not count as an effect.
    settings = {name: dict(table) for name, table in config.settings.items() if name != "kubernetes"}
    settings.setdefault("node", {}).pop("resources", None)
    return render_stacks(
        [evolve(config, settings={name: table for name, table in settings.items() if table})]
    )
