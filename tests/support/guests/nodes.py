"""A configuration for each VM type, and what the boot tests do with a node on a guest."""

import json
from base64 import b64decode

from attrs import frozen
from vm_services import AWS_REGION, REGISTRIES, SECRETS

from guests.guest import Guest
from guests.network import Network
from guests.seeds import CLUSTER, Seed, VmStack

SECTIONS = {
    "aws": f'compute = "ec2"\nregion = "{AWS_REGION}"\nmax_nodes = 4',
    "azure": 'compute = "vm"\nsubscription_id = "3f2504e0-4f89-41d3-9a0c-0305e82c3301"',
    "digitalocean": 'compute = "vm"',
    "gcp": 'compute = "vm"\nproject = "shop-123456"',
    "oracle": 'compute = "vm"\ncompartment_id = "ocid1.compartment.oc1..a"\ntenancy_id = "ocid1.tenancy.oc1..a"',
}
SECRET_REFERENCES = {
    "aws": f"arn:aws:ssm:{AWS_REGION}:123456789012:parameter/{{}}",
    "azure": "https://shop.vault.azure.net/secrets/{}",
    "gcp": "projects/shop/secrets/{}/versions/1",
    "oracle": "ocid1.vaultsecret.oc1.eu-frankfurt-1.{}",
}
ENVIRONMENT = {
    "TEXT": "'a' \"$b\" `c` C:\\new é\n\n",
    # In the environment of the VM's own programs, these would keep the node from starting.
    "DOCKER_HOST": "unix:///nowhere",
    "https_proxy": "http://127.0.0.1:9",
}
GRACEFUL_STOP = "Shutdown requested"
"""Aether logs this after SIGTERM, which the supervisor sends after the drain."""
HAS_JOINED = 'set -- /proc/*/root/tmp/joined; test -e "$1"'
"""The engine's `exec` is too expensive to poll, and can hang."""
DRAIN_SECONDS = 12
"""Follows from the health checks in `describe_vms`."""


def describe_vms(cloud: str, revision: int = 1, settings: str = "") -> str:
    """Configure a cluster whose image has the tag `revision`, which is also in the nodes' variable `REVISION`.

    `settings` are further keys of `[cloud]`.
    """
    lines = [
        f'cluster.name = "{CLUSTER}"',
        'node.heap = "512m"',
        "[cloud]",
        settings,
        f'image = "{REGISTRIES[cloud]}/aether/node:{revision}"',
        "health = { interval_seconds = 5, timeout_seconds = 2 }",
        f'environment.REVISION = "{revision}"',
        *(f"environment.{name} = {json.dumps(value)}" for name, value in ENVIRONMENT.items()),
    ]
    if reference := SECRET_REFERENCES.get(cloud):
        lines += [f'secrets.{name} = "{reference.format(name.lower())}"' for name in SECRETS]
    lines += [f"[cloud.{cloud}]", SECTIONS[cloud]]
    return "\n".join(lines)


def synthesize_vms(cloud: str, revision: int = 1, settings: str = "") -> VmStack:
    return VmStack.synthesize(cloud, describe_vms(cloud, revision, settings))


@frozen
class VmNode:
    """The node on a guest."""

    guest: Guest

    @classmethod
    def launch(cls, network: Network, seed: Seed) -> VmNode:
        """Boot a new guest. As in a cloud, its agent runs the update script in the background."""
        guest = network.add_guest(seed)
        guest.boot()
        if seed.update_script:
            (guest.share / "install.sh").write_text(seed.update_script, "utf-8")
            guest.run("systemd-run --unit=agent --remain-after-exit sh /share/install.sh")
        return cls(guest)

    def wait_until_joined(self) -> None:
        """Wait for the node, but fail as soon as it reports that it cannot start."""
        cause = self.guest.wait_until(
            "journalctl --invocation=-1 --unit aether | grep -E 'node cannot start|OCI runtime' && exit\n"
            + HAS_JOINED
        )
        assert not cause, cause

    def engine(self, arguments: str) -> str:
        """Run Docker or Podman."""
        return self.guest.run(f'. /etc/aether/settings.sh; "$ENGINE" {arguments}').strip()

    def read_container_id(self) -> str:
        return self.engine("inspect --format '{{.Id}}' aether")

    def read_environment(self) -> dict[str, str]:
        entries = b64decode(self.engine("exec aether cat /proc/1/environ | base64")).decode().split("\0")
        return dict(entry.split("=", 1) for entry in entries if entry)

    def count_graceful_stops(self) -> int:
        journal = self.guest.run("journalctl --all CONTAINER_NAME=aether")
        return (journal + self.guest.read_cloud_log()).count(GRACEFUL_STOP)

    def restart(self) -> None:
        """Restart the service, without waiting for the drain or for the new node."""
        self.engine("kill aether")
        self.guest.run("systemctl restart aether")
