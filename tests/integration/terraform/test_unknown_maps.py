"""Terraform map variables work as `environment=`, `secrets=` and tags. Real Terraform evaluates the result."""

import json
import re
import subprocess
from importlib import import_module
from pathlib import Path
from typing import Any

import pytest
from cdktf import Testing, Token
from real_terraform import find_mirror, terraform
from team_stacks import TeamStack

AWKWARD = 'it\'s "${x}" $(HOME) \\n é'
ENVIRONMENT = {"GREETING": AWKWARD, "REGION": "overridden"}
SECRET = "arn:aws:secretsmanager:eu-west-1:123456789012:secret:database"  # noqa: S105 - only a reference
PARAMETER = "arn:aws:ssm:eu-west-1:123456789012:parameter/token"
PREFIXES = "aws|azurerm|digitalocean|google|kubernetes|oci|terraform"
REFERENCE = rf"(?<![\w.:/-])(?:data\.)?(?:{PREFIXES})_\w+\.[\w-]+(?:\[\d+]|\.\w+)*"


def map_variable(stack: TeamStack, name: str) -> dict[str, str]:
    """A sensitive variable, because Terraform restricts where those can be used."""
    variable = stack.add_variable(name, "map(string)")
    variable.add_override("sensitive", value=True)
    return dict(Token.as_string_map(variable.value))


def create_cluster(cloud: str, class_name: str, *arguments: str) -> tuple[TeamStack, Any]:
    """A cluster with a map variable for each argument, and one ordinary environment variable."""
    stack = TeamStack(Testing.app(), "shop", cloud, class_name)
    maps = {
        name: map_variable(stack, name)
        for name in ("environment", "secrets", *arguments)
        if name in stack.parameters
    }
    maps["environment"]["REGION"] = "eu"
    return stack, stack.add_cluster("orders", **maps, **stack.add_parts())


def plan(
    directory: Path, document: dict[str, Any], blocks: dict[str, Any], *options: str, **values: Any
) -> Any:
    """Plan some blocks of a stack. References to its other resources become the string `reference`."""
    text = re.sub(rf"{REFERENCE}|\blocal\.[\w-]+", r'\\"reference\\"', json.dumps(blocks))
    module = json.loads(text) | {"variable": document["variable"]}
    (directory / "main.tf.json").write_text(json.dumps(module), "utf-8")
    values = {name: values.get(name, each.get("default", {})) for name, each in document["variable"].items()}
    (directory / "terraform.tfvars.json").write_text(json.dumps(values), "utf-8")
    terraform(directory, "init", *options)
    terraform(directory, "plan", "-out=plan")
    return json.loads(terraform(directory, "show", "-json", "plan"))["planned_values"]


def evaluate(directory: Path, document: dict[str, Any], value: Any, **values: Any) -> Any:
    output = {"output": {"result": {"value": value, "sensitive": True}}}
    return plan(directory, document, output, **values)["outputs"]["result"]["value"]


def only(document: dict[str, Any], type_: str, part: str = "", mode: str = "resource") -> dict[str, Any]:
    """The first block of a type whose name contains `part`."""
    return next(block for name, block in document[mode][type_].items() if part in name)


@pytest.mark.parametrize(
    ("secrets", "readable"),
    [
        (
            {"DB_PASSWORD": f"{SECRET}:password::", "TOKEN": PARAMETER},
            [SECRET, f"{SECRET}-??????", PARAMETER],
        ),
        ({"DB_PASSWORD": f"{SECRET}-a1B2c3"}, [f"{SECRET}-a1B2c3"]),
        ({}, ["arn:*:ssm:*:*:parameter/aether-infra/none"]),
    ],
    ids=["both_stores", "complete_arn", "empty"],
)
def test_fargate_tasks_get_the_entries_and_may_read_the_secrets(
    secrets: dict[str, str], readable: list[str], tmp_path: Path
) -> None:
    stack, cluster = create_cluster("aws", "FargateCluster")
    cluster.add_sidecar("otel", image="otel:1", environment=map_variable(stack, "sidecar"))
    document = json.loads(Testing.synth(stack))
    statements = only(document, "aws_iam_policy_document", "start-tasks", "data")["statement"]
    [statement] = [each for each in statements if each["sid"] == "ReadSecretsOfMap"]
    expressions = [only(document, "aws_ecs_task_definition")["container_definitions"], statement["resources"]]
    containers, resources = evaluate(
        tmp_path, document, expressions, environment=ENVIRONMENT, secrets=secrets, sidecar={"A": "1"}
    )
    node, sidecar = json.loads(containers)
    assert [each["value"] for each in node["environment"] if each["name"] in ENVIRONMENT] == ["eu", AWKWARD]
    references = {each["name"]: each["valueFrom"] for each in node["secrets"]}
    assert references.items() >= secrets.items()
    assert "AETHER_API_KEYS" in references
    assert sidecar["environment"] == [{"name": "A", "value": "1"}]
    assert resources == readable


def test_pods_get_the_entries_in_a_plan_of_the_real_provider(tmp_path: Path) -> None:
    mirror = find_mirror("hashicorp/kubernetes")
    stack, workload = create_cluster("kubernetes", "AetherWorkload", "tags", "pod_annotations")
    workload.add_sidecar("otel", image="otel:1", environment=map_variable(stack, "sidecar"))
    document = json.loads(Testing.synth(stack))
    pods = only(document, "kubernetes_stateful_set_v1")
    [settings] = (
        each for each in document["resource"]["kubernetes_config_map_v1"].values() if "data" in each
    )
    del pods["spec"]["update_strategy"]  # The rollout gate needs a cluster.
    resources = {
        "kubernetes_stateful_set_v1": {"nodes": {name: pods[name] for name in ("metadata", "spec")}},
        "kubernetes_config_map_v1": {
            "settings": {"metadata": {"name": "settings"}, "data": settings["data"]}
        },
    }
    text = json.dumps({"resource": resources})
    text = re.sub(r"kubernetes_config_map_v1\.[\w-]+\.data", "var.environment", text)
    text = re.sub(r"local\.[\w-]+\.template", "{}", text)
    text = re.sub(r"\$\{length\(kubernetes_namespace_v1[^}]*}", "orders", text)
    planned = plan(
        tmp_path, document, json.loads(text), f"-plugin-dir={mirror}",
        environment=ENVIRONMENT, secrets={"DB_PASSWORD": "database/password"}, sidecar={"A": "$(B)"},
        tags={"team": "shop", "Cost Center": "4711", "aether-role": "other"}, pod_annotations={"a/b": "c"},
    )  # fmt: skip
    settings, pods = (each["values"] for each in planned["root_module"]["resources"])
    assert (settings["data"]["GREETING"], settings["data"]["REGION"]) == (AWKWARD, "eu")
    [template] = pods["spec"][0]["template"]
    [metadata], (node, sidecar) = template["metadata"], template["spec"][0]["container"]
    [secret] = [
        each["value_from"][0]["secret_key_ref"][0] for each in node["env"] if each["name"] == "DB_PASSWORD"
    ]
    assert [each["value"] for each in node["env"] if each["name"] == "GREETING"] == [
        AWKWARD.replace("$", "$$")
    ]
    assert (secret["name"], secret["key"]) == ("database", "password")
    assert [(each["name"], each["value"]) for each in sidecar["env"]] == [("A", "$$(B)")]
    assert (metadata["labels"]["team"], metadata["labels"]["aether-role"]) == ("shop", "core")
    assert "Cost Center" not in metadata["labels"]
    assert metadata["annotations"]["a/b"] == "c"


def test_a_vm_prints_the_entries_into_its_environment_file(tmp_path: Path) -> None:
    stack, _ = create_cluster("gcp", "VmCluster")
    document = json.loads(Testing.synth(stack))
    binding = only(document, "google_secret_manager_secret_iam_member", "of-map")
    user_data, names = evaluate(
        tmp_path,
        document,
        [only(document, "google_compute_instance_template")["metadata"]["user-data"], binding["for_each"]],
        environment=ENVIRONMENT,
        secrets={"DB_PASSWORD": "projects/shop/secrets/db/versions/1"},
    )
    files = json.loads(user_data.removeprefix("#cloud-config"))["write_files"]
    [script] = [each["content"] for each in files if each["path"].endswith("/secrets.sh")]
    loops = script[script.index("print_variable() {") :]
    printed = subprocess.run(
        ["sh", "-euc", f'secret() {{ printf %s "value of $1"; }}\n{loops}'],
        capture_output=True,
        text=True,
        check=True,
        timeout=60,
    )
    assert printed.stdout.splitlines() == [
        "DB_PASSWORD=value of projects/shop/secrets/db/versions/1",
        f"GREETING={AWKWARD}",
    ]
    assert names == ["DB_PASSWORD"]


def test_azure_identities_get_one_role_per_secret(tmp_path: Path) -> None:
    stack, _ = create_cluster("azure", "AksCluster")
    document = json.loads(Testing.synth(stack))
    url = "https://shop.vault.azure.net/secrets/db"
    secrets = {"A": url, "B": f"{url}/0123", "C": "kubernetes:database/password"}
    lookup = only(document, "azurerm_resources", "of-map", "data")
    (local,) = set(re.findall(r"local\.([\w-]+)", lookup["for_each"]))
    assert evaluate(tmp_path, document, document["locals"][local], secrets=secrets) == [url]


@pytest.mark.parametrize(
    ("cloud", "type_", "argument", "expected"),
    [
        ("azure", "azurerm_key_vault", "tags", {"Cost Center": "4711", "team": "shop"}),
        ("azure", "azurerm_key_vault_secret", "tags", {"team": "shop"}),
        ("oracle", "oci_kms_vault", "freeform_tags", {"Cost Center": "4711", "team": "shop"}),
        ("digitalocean", "digitalocean_volume", "tags", ["Cost Center:4711", "team:shop"]),
    ],
)
def test_add_tags_takes_a_map_variable(
    cloud: str, type_: str, argument: str, expected: Any, tmp_path: Path
) -> None:
    stack, _ = create_cluster(cloud, "VmCluster")
    import_module(f"aether_infra.{cloud}").add_tags(stack, map_variable(stack, "tags"))
    document = json.loads(Testing.synth(stack))
    tags = evaluate(
        tmp_path, document, only(document, type_)[argument], tags={"team": "shop", "Cost Center": "4711"}
    )
    if isinstance(tags, dict):
        assert tags == {"aether-cluster": "orders", **expected}
    else:
        assert tags[-2:] == expected


@pytest.mark.parametrize(
    ("values", "message"),
    [
        (
            {"environment": {"NODE_ID": "x", "A-B": "x", "FINE": "x"}},
            "environment has keys .*: A-B, NODE_ID\\. ",
        ),
        ({"environment": {"DB": "x"}, "secrets": {"DB": PARAMETER}}, "has keys .*: DB\\. "),
        ({"secrets": {"HOST": "db.example.com", "TOKEN": PARAMETER}}, "not secret references .*: HOST\\. "),
        ({"secrets": {"AETHER_API_KEYS": PARAMETER}}, "secrets has keys .*: AETHER_API_KEYS\\. "),
    ],
)
def test_terraform_rejects_invalid_entries(values: dict[str, Any], message: str, tmp_path: Path) -> None:
    stack, _ = create_cluster("aws", "FargateCluster")
    document = json.loads(Testing.synth(stack))
    guard = {"resource": {"terraform_data": {"names": only(document, "terraform_data", "variable-checks")}}}
    plan(tmp_path, document, guard, environment=ENVIRONMENT)
    with pytest.raises(AssertionError) as error:
        plan(tmp_path, document, guard, **values)
    assert re.search(message, " ".join(str(error.value).split()))


def test_terraform_rejects_one_unknown_value_that_is_not_a_secret_reference(tmp_path: Path) -> None:
    stack = TeamStack(Testing.app(), "shop", "gcp", "VmCluster")
    host = stack.add_variable("host")
    host.add_override("sensitive", value=True)
    stack.add_cluster("orders", secrets={"HOST": host.string_value})
    document = json.loads(Testing.synth(stack))
    guard = {"resource": {"terraform_data": {"checks": only(document, "terraform_data", "variable-checks")}}}
    plan(tmp_path, document, guard, host="projects/shop/secrets/host/versions/1")
    with pytest.raises(AssertionError, match=r"HOST\.\s+Use\s+environment="):
        plan(tmp_path, document, guard, host="db.example.com")
