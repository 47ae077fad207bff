"""A team changes the log driver, the dependencies and the volumes of Fargate's containers."""

from typing import Any

import pytest
from botocore.session import Session
from botocore.validate import validate_parameters
from snapshot_format import decode
from team_stacks import IMAGE

from aether_infra import aws
from aether_infra.aws.constructs.task_containers import LogSettings, Sidecar, TaskContainers

KEY = "arn:aws:secretsmanager:eu-west-1:123456789012:secret:datadog-AbCdEf"
FIRELENS = LogSettings("awsfirelens")


@pytest.fixture
def task() -> TaskContainers:
    containers = TaskContainers()
    containers.sidecars["router"] = Sidecar(name="router", image="router:1", firelens="fluentbit")
    containers.sidecars["prepare"] = Sidecar(name="prepare", image="busybox:1")
    containers.configure_logging("aether", FIRELENS)
    containers.add_dependency("router", "prepare", "SUCCESS")
    containers.add_volume("config", {"prepare": "/config"})
    return containers


@pytest.mark.further
def test_every_task_gets_the_changes(build: Any) -> None:
    def add(stack: Any) -> None:
        nodes = aws.FargateCluster(stack, "orders", image=IMAGE, max_nodes=4)
        nodes.add_sidecar("router", image="router:1", firelens="fluentbit", health_check=["CMD", "true"])
        assert "no container uses the log router" in str(nodes.node.validate())
        nodes.configure_logging("awsfirelens", options={"Name": "datadog"}, secrets={"apikey": KEY})
        nodes.add_sidecar("prepare", image="busybox:1")
        nodes.add_shared_volume("agent", mounts={"aether": "/agent", "prepare": "/out"})
        nodes.add_container_dependency("aether", on="prepare", condition="SUCCESS")
        nodes.add_container_dependency("aether", on="router", condition="HEALTHY")

    stack = build(add)
    shape = Session().get_service_model("ecs").shape_for("ContainerDefinitions")
    assert len(stack.resources("ecs_task_definition")) == 4
    for definition in stack.resources("ecs_task_definition").values():
        node, router, prepare = containers = decode(definition["container_definitions"])
        validate_parameters(containers, shape)
        assert node["logConfiguration"] == {
            "logDriver": "awsfirelens",
            "options": {"Name": "datadog"},
            "secretOptions": [{"name": "apikey", "valueFrom": KEY}],
        }
        awaited = {each["containerName"]: each["condition"] for each in node["dependsOn"]}
        assert awaited == {"router": "HEALTHY", "prepare": "SUCCESS"}
        name = definition["family"].removeprefix("orders-")
        volumes = ["agent"] if name == "workers" else [name, "agent"]
        assert [each["name"] for each in definition["volume"]] == volumes
        assert [each["sourceVolume"] for each in node["mountPoints"]] == volumes
        assert prepare["mountPoints"] == [{"sourceVolume": "agent", "containerPath": "/out"}]
        assert "restartPolicy" not in prepare
        assert router["restartPolicy"]["enabled"]
        assert router["firelensConfiguration"] == {"type": "fluentbit"}
        assert router["logConfiguration"]["options"]["awslogs-stream-prefix"] == name
    policies = stack.resources("iam_role_policy").items()
    [policy] = [name for name, each in policies if each["name"] == "logging-aether"]
    assert "execution-role" in policy
    assert policy in str(stack.resources("ecs_service"))
    assert [KEY] in [each.get("resources") for each in stack.statements]


def test_options_are_merged_with_the_defaults_of_the_driver() -> None:
    ours = {"awslogs-group": "a", "mode": "non-blocking", "max-buffer-size": "10m"}
    blocking = LogSettings("awslogs", {"mode": "blocking"}).render(ours)
    assert blocking["options"] == {"awslogs-group": "a", "mode": "blocking"}
    splunk = LogSettings("splunk", {"max-buffer-size": "1m"}).render(ours)
    assert splunk["options"] == {"mode": "non-blocking", "max-buffer-size": "1m"}
    assert FIRELENS.render(ours) == {"logDriver": "awsfirelens"}


def test_only_the_log_router_runs_as_the_user_that_ecs_would_add(task: TaskContainers) -> None:
    """With any other value, every plan would replace the task definition."""
    users = {each["name"]: each.get("user") for each in task.render({"name": "aether"}, {})}
    assert users == {"aether": None, "router": "0", "prepare": None}


def test_firelens_needs_a_router() -> None:
    with pytest.raises(ValueError, match="needs a log router"):
        TaskContainers().configure_logging("aether", FIRELENS)


@pytest.mark.parametrize(
    ("method", "arguments", "message"),
    [
        ("check_sidecar", [Sidecar(name="b", image="b", firelens="fluentd")], "already have the log router"),
        (
            "check_sidecar",
            [Sidecar(name="aether", image="b", health_check=["true"])],
            "CMD.*\n.*another name",
        ),
        (
            "check_sidecar",
            [Sidecar(name="b", image="b", firelens_options={"config-file-type": "s3"})],
            "no effect.*\n.*from S3",
        ),
        ("configure_logging", ["node", FIRELENS], "no container 'node'"),
        ("configure_logging", ["aether", FIRELENS], "already configured"),
        ("configure_logging", ["router", FIRELENS], "starts before the log router"),
        ("configure_logging", ["prepare", FIRELENS], "starts before the log router"),
        ("configure_logging", ["prepare", LogSettings(options={"awslogs-group": "a"})], "pass logs="),
        ("configure_logging", ["prepare", LogSettings(secrets={"token": "plain"})], "must be the ARN"),
        ("add_dependency", ["prepare", "aether", "HEALTHY"], "wait for each other.*\n.*never start"),
        ("add_dependency", ["aether", "router", "SUCCESS"], "must keep running"),
        ("add_dependency", ["aether", "router", "HEALTHY"], "pass health_check="),
        ("add_volume", ["node-1", {}], "another name\n.*at least one"),
        ("add_volume", ["a", {"aether": "/data/", "prepare": "/config"}], "uses /data.*\n.*uses /config"),
        ("add_volume", ["a", {"aether": "/a/../data"}], "absolute path"),
    ],
)
def test_a_rejected_change_has_no_effect(
    task: TaskContainers, method: str, arguments: Any, message: str
) -> None:
    before = task.render({"name": "aether"}, {})
    with pytest.raises(ValueError, match=message):
        getattr(task, method)(*arguments)
    assert task.render({"name": "aether"}, {}) == before
