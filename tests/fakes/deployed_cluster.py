"""A deployed cluster of each compute type: its configuration, its Terraform state, and the cloud CLI's responses."""

import base64
import json
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any

import application_api
import cli_locks
import cloud_cli
import pytest
from attrs import define, field
from servers import reserve_port

KEYS = "admin-key:operator:service:ADMIN;own-key:aether-infra:service:OPERATOR"
LINES = f"AETHER_API_KEY=own-key\nAETHER_API_KEYS={KEYS}\nAETHER_CLUSTER_SECRET=x"
ARN = "arn:aws:secretsmanager:us-west-2:123456789012:secret"
ECS = "arn:aws:ecs:us-west-2:123456789012:cluster/aether-shop"
SUBSCRIPTION = "00000000-0000-0000-0000-000000000001"
VM = (
    f"/subscriptions/{SUBSCRIPTION}/resourceGroups/rg/providers/Microsoft.Compute/virtualMachines/shop-node-1"
)
VNET = f"/subscriptions/{SUBSCRIPTION}/resourceGroups/rg/providers/Microsoft.Network/virtualNetworks/shop"


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def bundle(content: str) -> Any:
    return {"data": {"secret-bundle-content": {"content": content}}}


def task(node: str, number: int, **changes: Any) -> dict[str, Any]:
    """A task as DescribeTasks returns it."""
    container = {"name": "manager" if node == "manager" else "aether", "runtimeId": f"t{number}-1"}
    arn = f"arn:aws:ecs:us-west-2:123456789012:task/aether-shop/t{number}"
    return {
        "taskArn": arn,
        "clusterArn": ECS,
        "taskDefinitionArn": f"arn:aws:ecs:us-west-2:123456789012:task-definition/shop-{node}:1",
        "group": f"service:shop-{node}",
        "lastStatus": "RUNNING",
        "healthStatus": "HEALTHY",
        "enableExecuteCommand": True,
        "containers": [container],
    } | changes


NODES = ("node-1", "node-2", "node-3")
TASKS = [task("node-3", 3), task("node-2", 2), task("node-1", 1)]
INSTANCE = {
    "InstanceId": "i-1",
    "PrivateDnsName": "ip-10-0-1-5.us-west-2.compute.internal",
    "State": {"Name": "running"},
    "SecurityGroups": [{"GroupId": "sg-1"}],
    "Tags": [
        {"Key": "aether-cluster", "Value": "shop"},
        {"Key": "aether-role", "Value": "core"},
        {"Key": "aether-node-id", "Value": "node-1"},
    ],
}
DROPLET = {
    "id": 1,
    "name": "shop-node-1",
    "status": "active",
    "vpc_uuid": "v1",
    "networks": {},
    "tags": ["aether-cluster:shop"],
}
AWS_SECRETS = [
    # This one belongs to another cluster whose name has the same prefix.
    ("aws_secretsmanager_secret", {"name_prefix": "aether-shop-eu-", "arn": f"{ARN}:other"}),
    ("aws_secretsmanager_secret", {"name_prefix": "aether-shop-", "arn": f"{ARN}:keys"}),
    ("aws_secretsmanager_secret", {"name_prefix": "client-key-shop-", "arn": f"{ARN}:client"}),
]
AWS_ANSWERS = {
    "aws sts get-caller-identity": {"Account": "123456789012"},
    f"aws secretsmanager get-secret-value {ARN}:keys": {
        "SecretString": json.dumps({"AETHER_API_KEYS": KEYS})
    },
    f"aws secretsmanager get-secret-value {ARN}:client": {"SecretString": "client-key"},
}
LABELS = {"app.kubernetes.io/instance": "shop", "aether-cluster": "shop", "aether-role": "core"}
READY = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
SERVICE = (
    "kubernetes_service_v1",
    {"metadata": [{"name": "aether-headless", "namespace": "aether", "uid": "u1"}]},
)
KUBERNETES_ANSWERS = {
    "kubectl config view": {
        "contexts": [{"name": "prod"}],
        "clusters": [{"cluster": {"server": "https://prod"}}],
    },
    "kubectl get service aether-headless": {"metadata": {"uid": "u1", "labels": LABELS}},
    "kubectl get pods": {"items": [{"metadata": {"name": "aether-node-1", "uid": "p1", "labels": LABELS}}]},
    "kubectl get secret aether-keys": {"data": {"AETHER_API_KEYS": encode(KEYS)}},
    "kubectl get secret aether-client-key": {"data": {"AETHER_CLIENT_KEY": encode("client-key")}},
}
ORACLE = (
    '[cloud.oracle]\ncompartment_id = "ocid1.compartment.oc1..a"\ntenancy_id = "ocid1.tenancy.oc1..a"\n'
    'region = "eu-frankfurt-1"'
)
AZURE = f'[cloud.azure]\nsubscription_id = "{SUBSCRIPTION}"\nresource_group = "rg"\nlocation = "westeurope"'
CASES: dict[str, tuple[str, dict[str, Any], list[tuple[str, dict[str, Any]]], dict[str, Any]]] = {
    "aws": (
        '[cloud.aws]\nregion = "us-west-2"\nexecute_command = true',
        {"runtime": {"ecs_cluster_arn": ECS}},
        [*AWS_SECRETS, *(("aws_ecs_service", {"name": f"shop-{node}", "cluster": ECS}) for node in NODES)],
        AWS_ANSWERS
        | {
            "aws ecs describe-tasks": {"tasks": TASKS},
        },
    ),
    "aws-ec2": (
        '[cloud.aws]\nregion = "us-west-2"\ncompute = "ec2"',
        {"runtime": {}},
        [*AWS_SECRETS, ("aws_instance", {"id": "i-1"}), ("aws_security_group", {"id": "sg-1"})],
        AWS_ANSWERS | {"aws ec2 describe-instances": {"Reservations": [{"Instances": [INSTANCE]}]}},
    ),
    "aws-eks": (
        '[cloud.aws]\nregion = "us-west-2"\ncompute = "eks"',
        {},
        AWS_SECRETS,
        AWS_ANSWERS | KUBERNETES_ANSWERS,
    ),
    "azure-vm": (
        f'{AZURE}\ncompute = "vm"',
        {"network_id": VNET},
        [
            (
                "azurerm_key_vault",
                {"id": "vault", "name": "shop", "vault_uri": "https://shop.vault.azure.net/"},
            ),
            ("azurerm_network_interface", {"ip_configuration": [{"subnet_id": f"{VNET}/subnets/nodes"}]}),
            ("azurerm_linux_virtual_machine", {"id": "manager", "name": "shop-manager"}),
            ("azurerm_linux_virtual_machine", {"id": VM, "name": "shop-node-1"}),
        ],
        {
            "az keyvault secret show https://shop.vault.azure.net/secrets/keys": {"value": LINES},
            "az keyvault secret show https://shop.vault.azure.net/secrets/client-key": {
                "value": "client-key"
            },
            "az network bastion list": [
                {
                    "name": "b",
                    "resourceGroup": "rg",
                    "ipConfigurations": [{"subnet": {"id": f"{VNET}/subnets/b"}}],
                }
            ],
        },
    ),
    "gcp-vm": (
        '[cloud.gcp]\nproject = "shop-prod"\nregion = "europe-west4"\ncompute = "vm"',
        {},
        [
            ("google_compute_disk", {"id": "projects/shop-prod/zones/europe-west4-a/disks/shop-node-1"}),
            ("google_compute_instance_template", {"id": "projects/shop-prod/global/instanceTemplates/shop"}),
        ],
        {
            "gcloud compute instances list": [
                {"name": name, "zone": "zones/europe-west4-a", "status": "RUNNING"}
                for name in ("shop-eu-node-1", "shop-node-1")
            ],
            "gcloud secrets versions access shop-keys latest": LINES,
            "gcloud secrets versions access shop-client-key latest": "client-key",
        },
    ),
    "gke": (
        '[cloud.gcp]\nproject = "shop-prod"\nregion = "europe-west4"',
        {},
        [
            (
                "google_container_cluster",
                {
                    "id": "projects/shop-prod/locations/europe-west4-b/clusters/shop",
                    "name": "shop",
                    "location": "europe-west4-b",
                },
            )
        ],
        KUBERNETES_ANSWERS,
    ),
    "droplets": (
        '[cloud.digitalocean]\nregion = "ams3"\ncompute = "vm"',
        {},
        [
            (
                "digitalocean_droplet",
                {"id": "1", "name": "shop-node-1", "ipv4_address": "192.0.2.1", "vpc_uuid": "v1"},
            )
        ],
        {
            "ssh root@192.0.2.1": f"{LINES}\nAETHER_CLIENT_KEY=client-key",
            "doctl compute droplet list": [DROPLET],
        },
    ),
    "oracle-vm": (
        f'{ORACLE}\ncompute = "vm"',
        {"runtime": {"management_url": "http://127.0.0.1:PORT"}},
        [
            ("oci_vault_secret", {"secret_name": "operator-key", "id": "o"}),
            ("oci_vault_secret", {"secret_name": "own-key", "id": "s"}),
            ("oci_vault_secret", {"secret_name": "client-key", "id": "c"}),
            ("oci_core_instance", {"display_name": "shop-node-1", "id": "i1", "compartment_id": "c1"}),
            ("oci_core_network_security_group", {"id": "nsg1", "compartment_id": "c1"}),
            ("oci_load_balancer_backend_set", {"load_balancer_id": "lb", "name": "application"}),
        ],
        {
            "oci secrets secret-bundle get o": bundle("admin-key"),
            "oci secrets secret-bundle get s": bundle("own-key"),
            "oci secrets secret-bundle get c": bundle("client-key"),
            "oci compute instance list": "",
            "oci compute instance list-vnics": {"data": [{"private-ip": "10.0.1.10", "subnet-id": "nodes"}]},
            "oci bastion bastion list": {
                "data": [
                    {"id": "old", "target-subnet-id": "nodes", "lifecycle-state": "DELETED"},
                    {"id": "b1", "target-subnet-id": "nodes", "lifecycle-state": "ACTIVE"},
                ]
            },
            "oci bastion session create-port-forwarding": {"data": {"resources": [{"identifier": "s1"}]}},
            "oci bastion session get": {
                "data": {
                    "ssh-metadata": {
                        "command": "ssh -i <privateKey> -N -L <localPort>:10.0.1.10:8080 -p 22 s1@bastion.test"
                    }
                }
            },
            "oci bastion session delete": "",
        },
    ),
    "aks": (
        AZURE,
        {},
        [("azurerm_kubernetes_cluster", {"name": "shop", "resource_group_name": "rg"})],
        KUBERNETES_ANSWERS,
    ),
    "doks": (
        '[cloud.digitalocean]\nregion = "ams3"',
        {},
        [("digitalocean_kubernetes_cluster", {"id": "k1"})],
        KUBERNETES_ANSWERS | {"doctl kubernetes cluster kubeconfig show k1": "kind: Config"},
    ),
    "oke": (ORACLE, {}, [("oci_containerengine_cluster", {"id": "k1"})], KUBERNETES_ANSWERS),
    "kubernetes": ('[cloud.kubernetes]\ncontext = "prod"', {}, [SERVICE], KUBERNETES_ANSWERS),
}
"""By compute type: the cloud's table, the outputs, the resources, and the answers of `cloud_cli`."""
SCOPES = {
    "azure": {"--subscription": SUBSCRIPTION},
    "gcp": {"--project": "shop-prod"},
    "oracle": {"--region": "eu-frankfurt-1"},
}
"""By cloud, the only place in which the cases' resources exist."""


@define
class Servers(application_api.Cluster):
    """The nodes' management API, and the API of a manager that carries out every request at once."""

    workers: list[str] = field(factory=list)

    def answer(self, method: str, path: str, body: bytes) -> Any:
        match [method, *path.removeprefix("/api/cloud/").split("/")]:
            case ["GET", "cluster"]:
                return {"cluster": "shop", "place": "a fake"}
            case ["GET", "nodes"]:
                nodes = [
                    {"id": id_, "node_id": id_, "role": "worker", "status": "serving"} for id_ in self.workers
                ]
                return {"nodes": nodes}
            case ["POST", "nodes", id_, "terminate"] if json.loads(body)["replace"]:
                self.workers[self.workers.index(id_)] = f"successor-of-{id_}"
                return {}
            case [_, "scale"]:
                self.workers = self.workers[: json.loads(body)["workers"]] if body else self.workers
                return {"workers": len(self.workers)}
        return super().answer(method, path, body)


@define
class Deployment:
    """The current directory, prepared as if a cluster had been deployed from it."""

    servers: Servers
    url: str
    bin: Path

    def create(
        self,
        case: str,
        answers: Mapping[str, Any] | None = None,
        *,
        settings: str = "",
        resources: Sequence[tuple[str, Mapping[str, Any]]] = (),
    ) -> None:
        """Write the files of one of the `CASES`, with additional answers, settings and resources."""
        section, outputs, usual_resources, usual_answers = CASES[case]
        image = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
        config = f'[cluster]\nname = "shop"\n[cloud]\nimage = "{image}"\n{section}\n{settings}\n'
        Path("aether.toml").write_text(config, "utf-8")
        cloud = section.removeprefix("[cloud.").partition("]")[0]
        self.write_state(
            "kubernetes-workload" if cloud == "kubernetes" else cloud, outputs, [*usual_resources, *resources]
        )
        cloud_cli.install(
            self.bin,
            {
                "port": int(self.url.rpartition(":")[2]),
                "scope": SCOPES.get(cloud, {}),
                **usual_answers,
                **(answers or {}),
            },
        )

    def write_state(
        self, stack: str, outputs: Mapping[str, Any], resources: Sequence[tuple[str, Mapping[str, Any]]]
    ) -> None:
        state = {
            "outputs": {
                name: {"value": value} for name, value in {"cluster_name": "shop", **outputs}.items()
            },
            "resources": [
                {"mode": "managed", "type": type_, "instances": [{"attributes": attributes}]}
                for type_, attributes in [*resources, ("terraform_data", {"id": "x"})]
            ],
        }
        content = json.dumps(state).replace("http://127.0.0.1:PORT", self.url)
        Path(f"terraform.shop-{stack}.tfstate").write_text(content, "utf-8")

    def calls(self, *commands: str) -> list[dict[str, Any]]:
        return cloud_cli.read_calls(self.bin, *commands)

    def values(self, command: str, option: str) -> list[str]:
        """The value of an option in each call of a command."""
        return [call["options"][option] for call in self.calls(command)]


@pytest.fixture
def deployed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Deployment]:
    """An empty directory in which only the fake CLIs are on the PATH."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))
    # A port from the kernel could also go to a parallel test, and the command would then skip a node.
    monkeypatch.setattr("aether_infra.remote.tunnels.free_port", reserve_port)
    monkeypatch.setattr("aether_infra.remote.polling.POLL_SECONDS", 0)
    monkeypatch.setattr("aether_infra.operations.node_health.ELECTION_SECONDS", 0)
    monkeypatch.setattr(
        "aether_infra.aws.remote.access.sleep", partial(cli_locks.pass_time, tmp_path / "bin")
    )
    monkeypatch.setattr("aether_infra.azure.remote.access.VaultTagLock.settle_seconds", 0)
    monkeypatch.setattr("aether_infra.digitalocean.remote.access.FileLock.settle_seconds", 0)
    for name in ("AETHER_API_KEY", "AETHER_CONFIG", "AETHER_MANAGER_URL", "AETHER_URL", "CDKTF_OUTDIR"):
        monkeypatch.delenv(name, raising=False)
    servers = Servers({"admin-key": "ADMIN", "client-key": "VIEWER", "own-key": "OPERATOR"})
    with application_api.serve(servers) as url:
        yield Deployment(servers, url, tmp_path / "bin")
