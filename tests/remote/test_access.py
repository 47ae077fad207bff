"""Commands reach the keys and the management API of exactly the selected cluster, on every compute type."""

import json
import shutil
from pathlib import Path
from typing import Any

import pytest
from attrs import evolve
from deployed_cluster import ARN, AWS_SECRETS, CASES, KEYS, LABELS, NODES, READY, VM, Deployment, encode, task

from aether_infra.cli.main import run
from aether_infra.cli.options import load_preflight
from aether_infra.cli.target_options import Target
from aether_infra.clouds import load_config, load_config_text
from aether_infra.kubernetes.shared_names import STORED_SECRET
from aether_infra.operations.connection import open_access

EXAMPLES = Path(__file__).parents[2] / "apps/examples"
ROLE = "arn:aws:iam::123456789012:role/deploy"
TERRAFORM = """\
#!/bin/sh
case "$*" in
    *" init "*) /bin/cp "${1#-chdir=}/main.tf.json" "$0.json" ;;
    *) if [ -e "$0.denies-workload" ] && /bin/grep -q workload "$0.json"; then
            echo "Error: 403 Forbidden" >&2; exit 1
        fi
        [ -e "$0.fails" ] || exec /bin/cat "$0.state"
        printf '\\n╷\\n│ Error: No valid credentials found\\n│ \\n│   Please see the docs\\n╵\\n╷\\n│ Error: two\\n' >&2
        exit 1 ;;
esac
"""


def install_terraform(directory: Path, state: str) -> None:
    (directory / "terraform").write_text(TERRAFORM, "utf-8")
    (directory / "terraform").chmod(0o700)
    (directory / "terraform.state").write_text(state, "utf-8")


# The managed Kubernetes services only differ from `kubernetes` in how they get a kubeconfig.
@pytest.mark.further
@pytest.mark.parametrize(
    "case", [case for case in CASES if case not in {"aks", "aws-eks", "doks", "gke", "oke"}]
)
def test_keys_are_read_from_the_secret_store(
    case: str, deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create(case)
    for options, key in (("", "client-key"), ("--role operator", "own-key"), ("--role admin", "admin-key")):
        assert run(["key", *options.split()]) == 0, capsys.readouterr().err
        assert capsys.readouterr().out == f"{key}\n"


@pytest.mark.further(except_first=True)
@pytest.mark.parametrize("case", CASES)
def test_the_management_api_is_reached_through_a_tunnel(
    case: str, deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create(case)
    assert run(["app", "list"]) == 0, capsys.readouterr().err
    assert capsys.readouterr().out.startswith("APPLICATION")
    expected = {
        "azure-vm": ("az network bastion tunnel", "--target-resource-id", VM),
        "gcp-vm": ("gcloud compute start-iap-tunnel", "--zone", "europe-west4-a"),
        "gke": ("gcloud container clusters get-credentials", "--location", "europe-west4-b"),
        "kubernetes": ("kubectl port-forward", "--context", "prod"),
        "oracle-vm": ("oci bastion session create-port-forwarding", "--bastion-id", "b1"),
    }
    if case in expected:
        command, option, value = expected[case]
        assert deployed.values(command, option) == [value]


def test_a_url_from_the_environment_does_not_silently_replace_the_selected_cluster(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create("aws")
    monkeypatch.setenv("AETHER_URL", deployed.url)
    monkeypatch.setenv("AETHER_API_KEY", "admin-key")
    assert run(["status", "aether.toml"]) == 0
    assert f"AETHER_URL is set, so this command uses {deployed.url}" in capsys.readouterr().err


def test_management_cidrs_replace_the_tunnel(deployed: Deployment) -> None:
    deployed.create("oracle-vm", settings='management_cidrs = ["10.0.0.0/8"]')
    assert run(["app", "list"]) == 0
    assert {call["command"] for call in deployed.calls()} == {"oci secrets secret-bundle get"}


@pytest.mark.parametrize("path", sorted(EXAMPLES.glob("*.toml")), ids=lambda path: path.stem)
def test_every_example_has_a_route_to_the_management_api(path: Path) -> None:
    for section in load_config(path).sections.values():
        assert load_preflight(section).check_route().fix == ""


@pytest.mark.parametrize(
    ("case", "answers", "key"),
    [
        (
            "aws",
            {"aws ecs describe-tasks": {"tasks": [task("node-1", 1, enableExecuteCommand=False)]}},
            "execute_command",
        ),
        ("azure-vm", {"az network bastion list": []}, "management_cidrs"),
        ("droplets", {"ssh root@192.0.2.1": None}, "ssh_key_ids"),
        ("oracle-vm", {"oci bastion bastion list": ""}, "management_cidrs"),
    ],
)
def test_commands_and_the_route_check_name_the_same_missing_key(
    case: str, answers: dict[str, Any], key: str, deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create(case, answers)
    assert run(["app", "list"]) == 1
    assert key in capsys.readouterr().err
    [section] = load_config_text(
        CASES[case][0].replace("execute_command = true", "execute_command = false")
    ).sections.values()
    assert key in load_preflight(section).check_route().fix


def test_a_missing_ecs_exec_has_one_remedy_for_the_selected_file(
    deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    tasks = [task(node, number, enableExecuteCommand=False) for number, node in enumerate(NODES)]
    deployed.create("aws", {"aws ecs describe-tasks": {"tasks": tasks}})
    Path("aether.toml").rename("my shop.toml")
    assert run(["status", "my shop.toml"]) == 1
    assert capsys.readouterr().err.partition("To enable ECS Exec:\n")[2].splitlines() == [
        "  in my shop.toml, set cloud.aws.execute_command = true",
        "  $ aether-infra deploy -c 'my shop.toml'",
    ]


@pytest.mark.further
def test_a_bastion_session_is_retried_and_always_deleted(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("aether_infra.oracle.remote.access.SSH_RETRY_SECONDS", 0)
    deployed.create("oracle-vm", {"down": ["s1@bastion.test"], "then": [["ssh", {"down": []}]]})
    assert run(["app", "list"]) == 0
    assert [forward.split(":", 2)[2] for forward in deployed.values("ssh", "-L")] == ["10.0.1.10:8080"] * 2
    assert deployed.values("oci bastion session delete", "--session-id") == ["s1"]


@pytest.mark.further
@pytest.mark.parametrize("case", ["aws", "aws-eks"])
def test_the_configured_role_is_assumed_once(case: str, deployed: Deployment) -> None:
    credentials = {"AccessKeyId": "assumed", "SecretAccessKey": "s", "SessionToken": "t"}
    deployed.create(
        case, {"aws sts assume-role": {"Credentials": credentials}}, settings=f'assume_role = "{ROLE}"'
    )
    assert run(["app", "list"]) == 0
    first, *others = [call for call in deployed.calls() if call["command"].startswith("aws ")]
    assert (first["command"], first["options"]["--role-arn"]) == ("aws sts assume-role", ROLE)
    assert {call["aws_key"] for call in others} == {"assumed"}
    assert deployed.values("aws eks update-kubeconfig", "--role-arn") == [ROLE] * (case == "aws-eks")


def test_user_managed_keys_are_read_from_their_secret(
    deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    secret = {"SecretString": json.dumps({"keys": "w:ops:service:ADMIN;r:grafana:service:VIEWER"})}
    settings = f'[cloud.secrets]\nAETHER_API_KEYS = "{ARN}:mine-AbCdEf:keys::"'
    deployed.create(
        "aws", {f"aws secretsmanager get-secret-value {ARN}:mine-AbCdEf": secret}, settings=settings
    )
    assert run(["key"]) == 0, capsys.readouterr().err
    assert capsys.readouterr().out == "r\n"


@pytest.mark.parametrize(
    ("suffix", "option", "value"),
    [("::AWSPREVIOUS:", "--version-stage", "AWSPREVIOUS"), (":::v1", "--version-id", "v1")],
)
def test_keys_are_read_from_the_version_that_the_nodes_use(
    suffix: str, option: str, value: str, deployed: Deployment
) -> None:
    settings = f'[cloud.secrets]\nAETHER_API_KEYS = "{ARN}:mine-AbCdEf{suffix}"'
    deployed.create(
        "aws", {"aws secretsmanager get-secret-value *": {"SecretString": KEYS}}, settings=settings
    )
    assert run(["key", "--role", "admin"]) == 0
    assert deployed.values("aws secretsmanager get-secret-value", option) == [value]


@pytest.mark.parametrize(
    ("reference", "expected"),
    [
        ("kubernetes:mine/keys", "in Kubernetes"),
        ("mine/keys", "in Kubernetes"),
        ("projects/shop/secrets/keys/versions/1", "synced"),
    ],
)
def test_a_teams_own_stack_can_keep_its_keys_in_either_secret_store(
    reference: str, expected: str, deployed: Deployment
) -> None:
    answers = {
        "kubectl get secret mine": {"data": {"keys": encode("in Kubernetes")}},
        f"kubectl get secret {STORED_SECRET}": {"data": {"AETHER_API_KEYS": encode("synced")}},
    }
    deployed.create("gke", answers)
    cluster = evolve(Target().find(), section=None, secrets={"AETHER_API_KEYS": reference})
    with open_access(cluster) as access:
        assert access.keys.read("AETHER_API_KEYS") == expected


@pytest.mark.further
@pytest.mark.parametrize(
    ("url", "reachable"),
    [("http://shop.example.com",) * 2, ("http://aether.aether.svc:8070", "http://127.0.0.1:8070")],
)
def test_the_example_request_reads_the_key_of_the_same_cluster(
    url: str, reachable: str, deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create("aws")
    deployed.write_state("aws", {"application_url": url}, CASES["aws"][2])
    demo = EXAMPLES.parents[1] / "apps/demo"
    files = [str(demo / name) for name in ("demo-hello-1.0.0.jar", "blueprint.toml")]
    assert run(["app", "deploy", *files, "--cluster", "shop"]) == 0
    assert f'$(aether-infra key --cluster shop)" {reachable}/hello/name' in capsys.readouterr().out


@pytest.mark.further
def test_a_cluster_without_a_client_key_is_still_managed(
    deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create("aws")
    deployed.write_state("aws", {}, [each for each in CASES["aws"][2] if each != AWS_SECRETS[-1]])
    assert run(["key"]) == 1
    assert "has no aws_secretsmanager_secret. Deploy again" in capsys.readouterr().err
    assert run(["app", "list"]) == 0, capsys.readouterr().err


@pytest.mark.parametrize(
    ("case", "stack"), [("aws", "aws"), ("azure-vm", "azure"), ("aks", "azure"), ("oke", "oracle")]
)
def test_an_incomplete_deployment_is_reported(
    case: str, stack: str, deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create(case)
    deployed.write_state(stack, {}, [])
    assert run(["status"]) == 1
    assert ". Deploy again\n" in capsys.readouterr().err


@pytest.mark.parametrize("secret", [{"SecretString": KEYS}, {"SecretString": "{}"}, {"SecretBinary": ""}])
def test_a_malformed_secret_is_reported(
    secret: dict[str, str], deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create("aws", {f"aws secretsmanager get-secret-value {ARN}:keys": secret})
    assert run(["key", "--role", "admin"]) == 1
    assert f"the secret {ARN}:keys is not a JSON object with AETHER_API_KEYS" in capsys.readouterr().err


@pytest.mark.parametrize("line", ["rotate -c aether.toml", "-c aether.toml rotate", "aether.toml retire"])
def test_a_key_subcommand_can_follow_the_configuration(
    line: str, deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create("aws", settings=f'[cloud.secrets]\nAETHER_API_KEYS = "{ARN}:mine-AbCdEf"')
    assert run(["key", *line.split()]) == 1
    assert "you manage AETHER_API_KEYS yourself" in capsys.readouterr().err


def test_a_missing_kubeconfig_is_reported(deployed: Deployment, capsys: pytest.CaptureFixture[str]) -> None:
    deployed.create("kubernetes")
    script = "#!/bin/sh\necho 'error: current-context must exist in order to minify' >&2\nexit 1\n"
    (deployed.bin / "kubectl").unlink()
    (deployed.bin / "kubectl").write_text(script, "utf-8")
    (deployed.bin / "kubectl").chmod(0o700)
    assert run(["status"]) == 1
    assert capsys.readouterr().err.startswith("error: the kubeconfig is missing or has no current context")


def test_a_missing_cli_is_reported_with_its_installation_link(
    deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create("azure-vm")
    (deployed.bin / "az").unlink()
    assert run(["key"]) == 1
    assert "az is not installed: https://" in capsys.readouterr().err


@pytest.mark.usefixtures("deployed")
def test_a_missing_state_suggests_restoring_it_first(capsys: pytest.CaptureFixture[str]) -> None:
    shutil.copy(EXAMPLES / "aws.toml", "aether.toml")
    assert run(["app", "list"]) == 1
    expected = "restore its state file terraform.aether-aws.tfstate; otherwise run aether-infra deploy\n"
    assert capsys.readouterr().err.endswith(expected)


def test_the_state_is_read_from_a_remote_backend(
    deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create("aws", settings='[cloud.state]\nbackend = "s3"\nbucket = "states"')
    install_terraform(deployed.bin, Path("terraform.shop-aws.tfstate").read_text("utf-8"))
    Path("terraform.shop-aws.tfstate").unlink()
    assert run(["key"]) == 0, capsys.readouterr().err
    assert capsys.readouterr().out == "client-key\n"
    (backend,) = json.loads((deployed.bin / "terraform.json").read_bytes())["terraform"]["backend"].values()
    assert (backend["bucket"], backend["key"]) == ("states", "aether/shop/aws.tfstate")

    (deployed.bin / "terraform.fails").touch()
    assert run(["key"]) == 1
    cause = "No valid credentials found Please see the docs Error: two"
    assert capsys.readouterr().err == f"error: stack aws: cannot read Terraform's state: {cause}\n"


@pytest.mark.further(except_first=True)
@pytest.mark.parametrize(
    ("case", "command"),
    [
        ("aws-eks", "key"),
        ("aks", "key"),
        ("doks", "app list"),
        ("gke", "status"),
        ("oke", "logs --node aether-node-1"),
        ("gke", "restart aether-node-1 --force"),
    ],
)
def test_managed_kubernetes_needs_only_the_state_of_the_infrastructure(
    case: str, command: str, deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    new = {"metadata": {"name": "aether-node-1", "uid": "p2", "labels": LABELS}, "status": READY}
    then = [["kubectl delete pod", {"kubectl get pods": {"items": [new]}}]]
    answers = {"kubectl logs *": "", "kubectl delete pod *": "", "then": then}
    deployed.create(case, answers, settings='[cloud.state]\nbackend = "s3"\nbucket = "states"')
    [state] = Path().glob("*.tfstate")
    install_terraform(deployed.bin, state.read_text("utf-8"))
    (deployed.bin / "terraform.denies-workload").touch()
    assert run(command.split()) == 0, capsys.readouterr().err
    assert "-workload: cannot read Terraform's state: 403 Forbidden" in capsys.readouterr().err


@pytest.mark.further
def test_status_tries_each_node_once(deployed: Deployment) -> None:
    targets = [f"ecs:aether-shop_t{number}_t{number}-1" for number in range(1, len(NODES) + 1)]
    deployed.create("aws", {"down": targets})
    assert run(["status"]) == 1
    assert deployed.values("aws ssm start-session", "--target") == targets


@pytest.mark.further
def test_status_refuses_the_client_key_and_names_the_one_that_works(
    deployed: Deployment, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    deployed.create("aws")
    monkeypatch.setenv("AETHER_API_KEY", "client-key")
    assert run(["status"]) == 1
    assert "aether-infra key --role operator" in capsys.readouterr().err
    assert run(["key", "--role", "operator"]) == 0
    monkeypatch.setenv("AETHER_API_KEY", capsys.readouterr().out)
    assert run(["status"]) == 0


@pytest.mark.further
def test_a_tunnel_skips_nodes_that_are_down_or_do_not_respond(deployed: Deployment) -> None:
    targets = [f"ecs:aether-shop_t{number}_t{number}-1" for number in range(1, len(NODES) + 1)]
    deployed.create("aws", {"down": targets[:1], "silent": targets[1:2]})
    assert run(["app", "list"]) == 0
    assert deployed.values("aws ssm start-session", "--target") == targets


@pytest.mark.parametrize(
    ("case", "answers", "message"),
    [
        (
            "aws",
            {"aws sts get-caller-identity": {"Account": "999999999999"}},
            "credentials are for 999999999999",
        ),
        (
            "aws-eks",
            {"aws sts get-caller-identity": {"Account": "999999999999"}},
            "credentials are for 999999999999",
        ),
        (
            "kubernetes",
            {"kubectl get service aether-headless": ""},
            "it has none of the state's objects",
        ),
        (
            "gke",
            {
                "kubectl get service aether-headless": {
                    "metadata": {"labels": {"app.kubernetes.io/instance": "billing"}}
                }
            },
            "belongs to the cluster billing",
        ),
    ],
)
def test_no_key_is_read_from_another_cluster(
    case: str, answers: dict[str, Any], message: str, deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create(case, answers)
    assert run(["key", "--role", "admin"]) == 1
    assert message in capsys.readouterr().err
    assert deployed.calls("kubectl get secret", "aws secretsmanager get-secret-value") == []


def test_a_cluster_of_the_same_name_in_another_context_is_rejected(
    deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    other = {"metadata": {"uid": "staging", "labels": LABELS}}
    deployed.create("kubernetes", {"kubectl get service aether-headless": other})
    assert run(["key"]) == 1
    assert "context prod (https://prod) is not the one in the Terraform state" in capsys.readouterr().err


@pytest.mark.parametrize(("setting", "expected"), [("", "/staging"), ('kubeconfig = "/named"', "/named")])
def test_kubectl_uses_the_same_kubeconfig_as_terraform(
    setting: str, expected: str, deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("KUBECONFIG", "/staging")
    deployed.create("kubernetes", settings=setting)
    assert run(["key"]) == 0
    assert deployed.values("kubectl get secret", "--kubeconfig") == [expected]


def write_team_stack(deployed: Deployment, outputs: dict[str, Any], resources: list[Any]) -> None:
    Path("cdktf.out/stacks/team/.terraform").mkdir(parents=True)
    Path("cdktf.out/stacks/team/cdk.tf.json").write_text(
        json.dumps({"terraform": {}, "output": outputs}), "utf-8"
    )
    install_terraform(deployed.bin, json.dumps({"outputs": outputs, "resources": resources}))


def test_a_teams_workload_decides_the_namespace_and_secrets_of_a_managed_cluster(
    deployed: Deployment,
) -> None:
    deployed.create("doks")
    Path("aether.toml").unlink()
    shared = {"aether_infra": 1, "name": "shop", "release": "1.0-alpha", "core_nodes": 3, "resources": []}
    shared["ports"] = {"management": 8080, "application": 9090}
    secrets = {"AETHER_API_KEYS": "mine/keys"}
    managed = {"cloud": "digitalocean", "compute": "doks", "namespace": "aether"}
    workload = {"cloud": "kubernetes", "compute": "existing", "namespace": "shop", "secrets": secrets}
    write_team_stack(deployed, {"a": {"value": shared | managed}, "b": {"value": shared | workload}}, [])
    cluster = Target().find()
    assert (cluster.cloud, cluster.namespace, cluster.secrets) == ("digitalocean", "shop", secrets)
    assert cluster.application_port == 9090


@pytest.mark.further
def test_clusters_in_a_teams_own_stack(deployed: Deployment, capsys: pytest.CaptureFixture[str]) -> None:
    deployed.create("aws", {"aws logs filter-log-events": {"events": []}})
    Path("aether.toml").unlink()
    shared = {
        "aether_infra": 1,
        "cloud": "aws",
        "compute": "fargate",
        "release": "1.0-alpha",
        "core_nodes": 3,
    }
    resources = [(type_, f"shop_{index}", found) for index, (type_, found) in enumerate(CASES["aws"][2])]
    addresses = {"shop": [f"{type_}.{id_}" for type_, id_, _ in resources], "billing": []}
    outputs = {
        name: {"value": shared | {"name": name, "ports": {"management": 8080}, "resources": own}}
        for name, own in addresses.items()
    }
    resources.insert(
        0, ("aws_ecs_cluster", "other", {"arn": "arn:aws:ecs:eu-west-1:999999999999:cluster/other"})
    )
    state = [
        {"mode": "managed", "type": type_, "name": id_, "instances": [{"attributes": found}]}
        for type_, id_, found in resources
    ]
    write_team_stack(deployed, outputs, state)

    assert run(["key"]) == 2
    assert "--stack team --cluster shop; --stack team --cluster billing" in capsys.readouterr().err
    assert run(["key", "--cluster", "shop"]) == 0
    assert capsys.readouterr().out == "client-key\n"
    assert run(["logs", "--stack", "team", "--cluster", "shop"]) == 0
    assert set(deployed.values("aws ssm start-session", "--region")) == {"us-west-2"}


@pytest.mark.further
def test_a_node_command_names_its_cluster_once(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("aether_infra.cli.manager_api._find_local_manager", lambda _: None)
    deployed.create("aws", {"aws ecs describe-tasks": {"tasks": [task("manager", 4)]}})
    assert run(["node", "list"]) == 0
    assert capsys.readouterr().err.count("Cluster shop") == 1
