"""Real Docker builds both Dockerfiles, and runs the images as Fargate and the manager's VMs do."""

import json
import re
import shutil
import subprocess
import sys
import tomllib
from collections.abc import Callable
from functools import cache

import empty_clouds
import pytest
from guests.builder import CLI, RELEASED_IMAGE, Builder
from guests.fargate import Task
from guests.guest import NEEDS_GUESTS, Guest
from guests.node_image import NODE_JAR, push_node_image
from guests.nodes import GRACEFUL_STOP, SECTIONS
from guests.seeds import CLUSTER, VmStack
from servers import TIMEOUT_SECONDS, wait_for
from vm_services import KEYS, REGISTRIES

from aether_infra.cli.bundled import DEMO, DEMO_APPLICATION
from aether_infra.digitalocean.constructs.manager import TOKEN as TOKEN_FILE

pytestmark = [pytest.mark.emulated, pytest.mark.real, NEEDS_GUESTS, pytest.mark.timeout(3600)]

PUBLIC = REGISTRIES["digitalocean"]
REPOSITORY = f"{REGISTRIES['aws']}/shop-node"
ADMIN_KEY = KEYS["AETHER_API_KEYS"].partition(":")[0]
CONFIG = f"""
cluster.name = "{CLUSTER}"
node.heap = "512m"
[cloud]
image = "{{image}}"
health = {{{{ interval_seconds = 5, timeout_seconds = 4, start_seconds = 300 }}}}
manager = {{{{ enabled = true, image = "{{registry}}/aether/manager:{{cloud}}" }}}}
[cloud.{{cloud}}]
"""


def synthesize(
    cloud: str, section: str = "", image: str = f"{PUBLIC}/aether/node:1", limit: int = 0
) -> VmStack:
    registry = PUBLIC if cloud == "aws" else REGISTRIES[cloud]  # Fargate logs in by itself
    config = CONFIG.format(cloud=cloud, image=image, registry=registry) + section
    if limit:
        config = config.replace("[cloud]\n", f"[cloud]\nmax_concurrent_requests = {limit}\n")
    return VmStack.synthesize(cloud, config)


@cache
def start_clouds(guest: Guest) -> None:
    (guest.share / "clouds").mkdir()
    shutil.copy(empty_clouds.__file__, guest.share / "clouds")
    guest.run("systemd-run --unit=clouds --working-directory=/share/clouds python3 empty_clouds.py")
    guest.wait_until(f"curl -sSf http://127.0.0.1:{empty_clouds.PORT}")


def build_manager(builder: Builder, cloud: str) -> str:
    """Build the manager's image, and add a layer that points its SDK at the fake clouds."""
    guest = builder.guest
    image = f"{PUBLIC}/aether/manager:{cloud}"
    builder.build_manager(f"runtime-{cloud}", "manager")
    start_clouds(guest)
    variables = empty_clouds.sdk_environment(guest.seed.address, "/certificate.pem")
    lines = [
        "FROM manager",
        "COPY certificate.pem /",
        *(f"ENV {name}={text}" for name, text in variables.items()),
    ]
    (guest.share / "clouds/Dockerfile").write_text("\n".join(lines), "utf-8")
    guest.run(f"docker build --tag {image} /share/clouds")
    return image


def check_manager(client: Guest, address: str, key: str, restart: Callable[[], None]) -> None:
    """The manager reaches its cloud, serves the dashboard, checks keys, and keeps its journal."""
    url = f"http://{address}:8081"
    curl = "curl -sSf -m 60"
    scale = f"{curl} -H 'X-API-Key: {key}' {url}/api/cloud/scale"
    client.wait_until(f"{curl} {url}/health/ready")
    assert "<html" in client.run(f"{curl} {url}")
    assert "401" in client.attempt(f"{curl} {url}/api/cloud/scale").stderr
    assert json.loads(client.run(scale)).get("automatic", True)
    client.run(f"""{scale} -X PUT --json '{{"workers": 0}}'""")
    restart()
    assert json.loads(client.wait_until(scale))["automatic"] is False


def test_fargate_runs_a_node_and_the_manager(builder: Builder) -> None:
    """One test does both, because the boot is the expensive part."""
    guest = builder.guest
    stack = synthesize("aws")
    push_node_image(builder.network)
    node = Task(guest, stack, "node-1")
    node.start()
    build_manager(builder, "aws")
    node.wait_until_healthy()
    assert "UP" in guest.run(f"curl -sSf -m 60 http://{node.address}:8080/health/live")
    assert guest.run("docker exec node-1 touch /data/kept; stat -c %u /efs/node-1/kept") == "1000\n"

    manager = Task(guest, stack, "manager")
    manager.start()
    assert node.stop() in {0, 143}
    wait_for(lambda: GRACEFUL_STOP in guest.read_cloud_log(), "the node's last lines in the cloud's log")
    manager.wait_until_healthy()

    def replace_task() -> None:
        assert manager.stop() == 0
        manager.start()

    check_manager(guest, manager.address, ADMIN_KEY, replace_task)
    assert manager.read_anonymous_mib() < int(manager.definition["memory"])
    assert manager.stop() == 0


def push_image(guest: Guest, arguments: str = "") -> subprocess.CompletedProcess[str]:
    return guest.attempt(f"cd /share/project; {CLI} image push {arguments}", 10 * TIMEOUT_SECONDS)


@cache
def push_patched_image(builder: Builder) -> str:
    """Run `image push` from a wheel in the guest, for a cluster on AWS, and return what it prints."""
    builder.install_cli()
    builder.publish_node_bases(NODE_JAR)
    project = builder.guest.share / "project"
    project.mkdir()
    config = f'cluster.name = "{CLUSTER}"\ncloud.image = "{RELEASED_IMAGE}"\n[cloud.aws]\n'
    (project / "aether.toml").write_text(config, "utf-8")
    (project / "arm.toml").write_text(f'{config}architecture = "arm64"\n', "utf-8")
    state = {
        "outputs": {"registry_url": {"value": REPOSITORY}},
        "resources": [
            {
                "mode": "managed",
                "type": "aws_ecr_repository",
                "instances": [{"attributes": {"name": "shop-node"}}],
            }
        ],
    }
    (project / f"terraform.{CLUSTER}-aws.tfstate").write_text(json.dumps(state), "utf-8")
    done = push_image(builder.guest)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.weekly
@pytest.mark.skipif(not NODE_JAR, reason="AETHER_NODE_JAR is not set: no real nodes")
def test_image_push_logs_in_and_its_image_starts_a_node(builder: Builder) -> None:
    guest = builder.guest
    printed = push_patched_image(builder)
    image = tomllib.loads(printed)["cloud"]["image"]
    assert re.fullmatch(rf"{REPOSITORY}@sha256:\w{{64}}", image)

    guest.run(f"docker logout {REGISTRIES['aws']}")
    assert "no basic auth credentials" in guest.attempt(f"docker pull {image}").stderr
    assert push_image(guest, image).stdout == printed
    assert "is for linux/" in push_image(guest, f"-c arm.toml {image}").stderr
    if "linux/arm64" not in guest.run("docker buildx ls"):
        assert "no emulator for linux/arm64" in push_image(guest, "-c arm.toml").stderr

    guest.run(f"docker rmi --force $(docker images --quiet {REPOSITORY} | sort -u); docker pull {image}")
    node = Task(guest, synthesize("aws", image=image), "node-1")
    node.start()
    node.wait_until_healthy()
    assert "UP" in guest.wait_until(f"curl -sSf -m 60 http://{node.address}:8080/health/live")
    assert guest.run("docker exec node-1 jar tf /app/aether-node.jar org/postgresql/Driver.class")
    assert node.stop() in {0, 143}
    guest.run("rm -r /efs/node-1")


@pytest.mark.weekly
@pytest.mark.skipif(not NODE_JAR, reason="AETHER_NODE_JAR is not set: no real nodes")
def test_the_patched_image_serves_the_demo_on_fargate_also_with_new_tasks(builder: Builder) -> None:
    guest = builder.guest
    image = tomllib.loads(push_patched_image(builder))["cloud"]["image"]
    stack = synthesize("aws", "cpu = 512\nmemory_mib = 1024", image=image, limit=32)
    tasks = [Task(guest, stack, f"node-{number}") for number in (1, 2, 3)]

    def start_cluster(*, in_order: bool) -> None:
        """A first deployment waits for each service. ECS replaces stopped tasks without waiting for other services."""
        for task in tasks:
            task.start()
            if in_order:
                task.wait_until_healthy()
        for task in tasks:
            task.wait_until_healthy()
            guest.wait_until(f"curl -sSf -m 60 http://{task.address}:8080/health/ready")

    def check_and_stop_cluster() -> None:
        for task in tasks:
            header = f"X-API-Key: {KEYS['AETHER_CLIENT_KEY']}"
            response = guest.wait_until(f"curl -sSf -m 60 -H '{header}' http://{task.address}:8070/hello/you")
            assert json.loads(response) == {"message": "Hello, you!"}
            metrics = f"curl -sSf -m 60 http://{task.address}:8071/metrics.txt"
            guest.wait_until(f"{metrics} | grep '^aether_infra_requests_total [1-9]'")
            assert 512 + task.read_anonymous_mib() < int(task.definition["memory"]), "a full heap must fit"
        guest.run("docker stop node-1 node-2 node-3")
        assert {task.stop() for task in tasks} <= {0, 143}

    start_cluster(in_order=True)
    in_network = ["nsenter", "--net", f"--target={guest.process.pid}", "env", f"AETHER_API_KEY={ADMIN_KEY}"]
    deploy = ["app", "deploy", *DEMO_APPLICATION, "--url", f"http://{tasks[0].address}:8080"]
    command = [*in_network, sys.executable, "-m", "aether_infra.cli", *deploy]
    subprocess.run(command, cwd=DEMO, check=True, timeout=3 * TIMEOUT_SECONDS)
    check_and_stop_cluster()
    start_cluster(in_order=False)
    check_and_stop_cluster()


@pytest.mark.weekly
@pytest.mark.parametrize("cloud", ["azure", "digitalocean", "gcp", "oracle"])
def test_the_manager_runs_on_its_vm(builder: Builder, cloud: str) -> None:
    builder.guest.run(f"docker push {build_manager(builder, cloud)}")
    ssh = '\nssh_key_ids = ["512189"]\nmanagement_cidrs = ["198.51.100.0/24"]'  # to store the token
    stack = synthesize(cloud, SECTIONS[cloud] + (ssh if cloud == "digitalocean" else ""))
    vm = builder.network.add_guest(stack.seed("manager"))
    vm.boot()
    if cloud == "digitalocean":  # the first node generates the keys, and the operator stores a token
        builder.network.add_guest(stack.seed("node-1")).boot()
        vm.wait_until(f"mountpoint $(dirname {TOKEN_FILE}); echo {empty_clouds.TOKEN} >{TOKEN_FILE}")
    keys = vm.wait_until('. /etc/aether/settings.sh; "$ENGINE" exec aether printenv AETHER_API_KEYS')

    def reboot() -> None:
        vm.shut_down()
        vm.boot()

    check_manager(builder.guest, vm.seed.address, keys.partition(":")[0], reboot)
    assert not re.search("Traceback|Read-only|status 137", vm.read_journal() + vm.read_cloud_log())
    vm.run("ip link delete eth0")  # the next manager has the same address
    builder.guest.run("ip neighbour flush all")
    vm.shut_down()


@pytest.mark.weekly
@pytest.mark.parametrize("extra", ["", "aws", "runtime-k8s"])
def test_a_wrong_extra_fails_the_build_of_the_manager(builder: Builder, extra: str) -> None:
    builder.build_manager("runtime-kubernetes", "manager")
    builder.guest.run(
        "docker run --rm --network=none --entrypoint=python manager -c 'import aether_infra.kubernetes.nodes'"
    )
    failed = builder.guest.attempt(builder.manager_command(extra, "wrong"))
    assert failed.returncode
    assert re.search("one of these: runtime-aws .*runtime-kubernetes", failed.stderr)
