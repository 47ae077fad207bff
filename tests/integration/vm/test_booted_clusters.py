"""Three booted guests with real Aether nodes form a cluster and serve the demo, on each VM type."""

import json
import os
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from itertools import product
from pathlib import Path

import pytest
from attrs import define, evolve
from containers import FAKES
from guests.guest import NEEDS_GUESTS
from guests.network import Network, run_network
from guests.node_image import NODE_JAR, push_node_image
from guests.nodes import SECTIONS, VmNode, describe_vms, synthesize_vms
from guests.seeds import CLUSTER, SUBNET
from web_requests import ROLES
from web_slices import JARS

from configs import ROOT

pytestmark = [
    pytest.mark.real,
    pytest.mark.skipif(not NODE_JAR, reason="needs a real node in AETHER_NODE_JAR"),
    NEEDS_GUESTS,
    pytest.mark.timeout(3600),
]

NODE_IDS = ("node-1", "node-2", "node-3")
DEMO = [ROOT / "apps/demo" / name for name in ("demo-hello-1.0.0.jar", "blueprint.toml")]


@define
class Cluster:
    cloud: str
    network: Network
    nodes: list[VmNode]

    def read_key(self) -> str:
        """The operator's key, which must be the same on all nodes."""
        (keys,) = {node.read_environment()["AETHER_API_KEYS"] for node in self.nodes}
        return keys.partition(":")[0]

    def run_cli(self, *arguments: str | Path, **environment: str) -> str:
        variables = [f"{name}={value}" for name, value in environment.items()]
        return self.network.run("env", *variables, sys.executable, "-m", "aether_infra.cli", *arguments)

    def wait_until(self, script: str) -> None:
        for node in self.nodes:
            node.guest.wait_until(script)

    def wait_for_demo(self, key: str) -> None:
        self.wait_until("curl -sSf -m 5 localhost:8071/member")
        self.wait_until(f"curl -sSf -m 5 -H 'X-API-Key: {key}' localhost:8070/hello/guest | grep guest")

    def count_ready_nodes(self) -> int:
        """Count the nodes that are connected to a quorum."""
        urls = " ".join(f"http://{node.guest.seed.address}:8080/health/ready" for node in self.nodes)
        return self.network.run("sh", "-c", f"curl -sZ -m 20 -w '<%{{http_code}}>' {urls}; true").count(
            "<200>"
        )


@pytest.fixture(params=SECTIONS)
def cluster(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Cluster]:
    stack = synthesize_vms(request.param)
    with run_network(tmp_path) as network:
        push_node_image(network)
        yield Cluster(request.param, network, [VmNode.launch(network, stack.seed(each)) for each in NODE_IDS])


def deploy_demo(cluster: Cluster) -> None:
    cluster.wait_until("curl -sSf -m 5 localhost:8071/member")
    url = f"http://{cluster.nodes[0].guest.seed.address}:8080"
    cluster.run_cli("app", "deploy", *DEMO, AETHER_URL=url, AETHER_API_KEY=cluster.read_key())
    cluster.wait_for_demo(cluster.read_key())


def reboot_all(cluster: Cluster) -> None:
    key = cluster.read_key()
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda node: node.guest.shut_down(), cluster.nodes))
    for node in cluster.nodes:
        node.guest.boot()
    cluster.wait_for_demo(key)
    assert cluster.read_key() == key


def roll_update(cluster: Cluster) -> None:
    push_node_image(cluster.network, "aether/node:2")
    stack = synthesize_vms(cluster.cloud, 2)
    with ThreadPoolExecutor() as pool:
        for node_id, node in zip(NODE_IDS, cluster.nodes, strict=True):
            update = pool.submit(node.guest.run, stack.seed(node_id).update_script)
            while not update.done():
                assert cluster.count_ready_nodes() >= 2
                time.sleep(1)
            assert "restarting" in update.result()
            assert node.read_environment()["REVISION"] == "2"
    cluster.wait_for_demo(cluster.read_key())


def replace_first_droplet(cluster: Cluster) -> None:
    key = cluster.read_key()
    old = cluster.nodes[0].guest
    (old.directory / "tags").write_text("aether-protected")
    old.shut_down()
    old.destroy()
    seed = evolve(synthesize_vms(cluster.cloud), exists=True).seed("node-1")
    cluster.nodes[0] = VmNode.launch(cluster.network, evolve(seed, address=f"{SUBNET}.20"))
    cluster.wait_for_demo(key)


def prepare_project(cluster: Cluster) -> dict[str, str]:
    """Write the configuration and the state of Droplets, and return the environment in which the CLI reaches them."""
    guests = [node.guest for node in cluster.nodes]
    droplets = [
        {
            "id": seed.name,
            "name": seed.name,
            "ipv4_address": seed.address,
            "status": "active",
            "vpc_uuid": "1",
        }
        for seed in (guest.seed for guest in guests)
    ]
    instances = [{"attributes": droplet} for droplet in droplets]
    state = {
        "outputs": {"cluster_name": {"value": CLUSTER}},
        "resources": [{"mode": "managed", "type": "digitalocean_droplet", "instances": instances}],
    }
    (cluster.network.directory / "aether.toml").write_text(describe_vms(cluster.cloud))
    (cluster.network.directory / f"terraform.{CLUSTER}-{cluster.cloud}.tfstate").write_text(json.dumps(state))
    return {
        "DROPLETS": json.dumps(droplets),
        "GUESTS": json.dumps({guest.seed.address: guest.shell_command() for guest in guests}),
        "PATH": f"{FAKES / 'guest_bin'}:{os.environ['PATH']}",
    }


def rotate_keys(cluster: Cluster) -> None:
    environment = prepare_project(cluster)
    old = cluster.run_cli("key", **environment).strip()
    cluster.run_cli("key", "rotate", **environment)
    new = cluster.run_cli("key", **environment).strip()
    assert new != old
    cluster.wait_for_demo(new)
    cluster.wait_for_demo(old)
    cluster.wait_until(f"grep -F -e '{new}' /var/lib/aether/exchange.json")


CHANGES = {"aws": [roll_update], "azure": [roll_update], "digitalocean": [replace_first_droplet, rotate_keys]}


def test_a_cluster_keeps_its_application_and_its_keys(cluster: Cluster) -> None:
    for step in (deploy_demo, reboot_all, *CHANGES.get(cluster.cloud, ())):
        print(time.strftime("%X"), cluster.cloud, step.__name__, flush=True)  # noqa: T201 - for failures
        step(cluster)


@pytest.mark.parametrize("cluster", ["digitalocean"], indirect=True)
def test_the_client_key_cannot_call_the_routes_of_an_admin(cluster: Cluster) -> None:
    """Without the repairs, Aether lets the client key call an admin's route that shares its prefix with others."""
    slices = ("shop-items", "shop-users")
    blueprint = cluster.network.directory / "blueprint.toml"
    entries = [f'[[slices]]\nartifact = "com.example:{name}:1.0.0"\ninstances = 3\n' for name in slices]
    blueprint.write_text("".join(['id = "com.example:shop:1.0.0"\n', *entries]), "utf-8")
    jars = [JARS / f"{name}-1.0.0.jar" for name in slices]
    cluster.wait_until("curl -sSf -m 5 localhost:8071/member")
    url = f"http://{cluster.nodes[0].guest.seed.address}:8080"
    cluster.run_cli("app", "deploy", *jars, blueprint, AETHER_URL=url, AETHER_API_KEY=cluster.read_key())

    header = f"X-API-Key: {cluster.nodes[0].read_environment()['AETHER_CLIENT_KEY']}"
    for path in ("/users/me", "/items/7/reviews"):
        cluster.wait_until(f"curl -sSf -m 5 -H '{header}' localhost:8070{path}")
    rows = [
        row for row in ROLES if (row.caller, row.status) == ("client", 403) and "vault" not in row.request
    ]
    assert {"GET /users/salaries", "POST /items/purge"} <= {row.request for row in rows}
    for node, row in product(cluster.nodes, rows):
        method, path = row.request.split()
        options = (
            ["--head"] if method == "HEAD" else ["-X", method, *(["--json", row.body] if row.body else [])]
        )
        url = f"http://{node.guest.seed.address}:8070{path}"
        response = cluster.network.run(
            "curl", "-sS", "-m", "60", "-w", " %{http_code}", "-H", header, *options, url
        )
        assert response.endswith(" 403"), (node.guest.seed.name, row, response)
