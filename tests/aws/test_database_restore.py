"""The changes to a database that cannot be undone. `test_database_changes.py` makes them with the real provider."""

from collections.abc import Callable, Iterator
from typing import Any
from unittest.mock import Mock

import boto3
import pytest
from botocore.exceptions import ClientError
from cdktf import App, TerraformStack
from moto import mock_aws
from synthesis import synthesized_stacks

from aether_infra import aws
from aether_infra.aws.database_settings import name_restored_prefix
from aether_infra.aws.deployed import database_retirement
from aether_infra.clouds import load_config_text
from aether_infra.cluster.aether_versions import DEFAULT_IMAGE
from aether_infra.errors import ConfigError
from aether_infra.provisioning.deploy_stacks import _keep_interrupted_databases
from aether_infra.review.changes import review_change
from aether_infra.review.plan import Change, Plan, ResourceChange

WITHOUT = f'cloud.image = "{DEFAULT_IMAGE}"\ncluster.name = "my-shop"\ncloud.aws.plain_http = false\n'
CONFIG = f"{WITHOUT}[cloud.aws.database]\n"
DISPOSABLE = f"cloud.protect = false\ncloud.aws.backups = false\n{CONFIG}"
SNAPSHOT = f'{CONFIG}restore_from = "monday"'
TIME = f'{CONFIG}restore_from = "2027-01-09T09:30:00Z"'
VERSION_18 = f"{CONFIG}version = 18"


def review(old: str, new: str) -> list[str]:
    [found] = review_change(synthesized_stacks(old), synthesized_stacks(new)).values()
    return [f"{each.kind}: {each.message}" for each in found.findings if "aws_db_instance" in each.message]


@pytest.mark.parametrize(
    ("old", "new", "kind", "words"),
    [
        (CONFIG, VERSION_18, "data", "upgraded from version 17 to 18, which cannot be undone"),
        (VERSION_18, f"{CONFIG}version = 17", "refused", "cannot be downgraded from version 18 to 17"),
        (CONFIG, SNAPSHOT, "data", "is restored from monday"),
        (SNAPSHOT, TIME, "data", "is restored from 2027-01-09T09:30:00Z"),
    ],
    ids=["upgrade", "downgrade", "snapshot", "time"],
)
def test_the_review_blocks_it_with_one_finding(old: str, new: str, kind: str, words: str) -> None:
    [finding] = review(old, new)
    assert finding.startswith(f"{kind}: ")
    assert words in finding


@pytest.mark.further
def test_the_review_reports_lost_backups() -> None:
    assert any(
        each.startswith("data: ") and "all its automated backups" in each
        for each in review(CONFIG, DISPOSABLE)
    )
    [finding] = review(CONFIG, f"{CONFIG}backup_days = 1")
    assert finding.startswith("note: ")


@pytest.mark.parametrize("old", [VERSION_18, SNAPSHOT, TIME], ids=["version", "snapshot", "time"])
def test_removing_the_key_keeps_the_database(old: str) -> None:
    assert review(old, CONFIG) == []


def test_the_old_instance_is_deleted_only_after_all_nodes_have_moved(
    synthesize: Callable[[str], Any],
) -> None:
    stack = synthesize(SNAPSHOT)
    assert stack.only("db_instance")["lifecycle"]["create_before_destroy"]
    invocations = stack.resources("lambda_invocation")
    [retirement] = (each for name, each in invocations.items() if "retirement" in name)
    assert any("node-3" in each for each in retirement["depends_on"])


@pytest.mark.parametrize(
    ("text", "hint"),
    [
        (f"{CONFIG}restore_from = 2027-01-09T10:30:00+01:00", 'write "2027-01-09T09:30:00Z"'),
        (f'{CONFIG}restore_from = "2027-01-09 09:30"', ""),
        (f'{DISPOSABLE}restore_from = "2027-01-09T09:30:00Z"', "name a snapshot"),
        (f"{DISPOSABLE}backup_days = 3", "remove one of them"),
        (f'{CONFIG}instance_class = "db.t4g.meduim"', ""),
    ],
    ids=["zone", "no-zone", "time-without-backups", "days-without-backups", "class"],
)
def test_an_impossible_setting_is_an_error(text: str, hint: str) -> None:
    with pytest.raises(ConfigError) as caught:
        load_config_text(text)
    [problem] = caught.value.problems
    assert (problem.path.startswith("cloud.aws.database."), problem.hint) == (True, hint)


def test_the_construct_rejects_the_same() -> None:
    stack = TerraformStack(App(), "shop")
    network = aws.ExistingNetwork(
        stack, "network", vpc_id="vpc-0123abcd", private_subnet_ids=["subnet-0123abcd"]
    )
    time = "2027-01-09T09:30:00Z"
    with pytest.raises(ValueError, match=r"(?s)backup_days has no effect.*cannot be a time"):
        aws.Database(
            stack, "database", name="shop", network=network, backups=False, backup_days=3, restore_from=time
        )


@pytest.mark.parametrize("name", ["a" * 63, f"{'a' * 26}-b"])
def test_the_identifier_of_a_restored_instance_is_valid(name: str) -> None:
    identifier = name_restored_prefix(name) + "0" * 26
    assert len(identifier) <= 63
    assert "--" not in identifier


@pytest.fixture
def rds(monkeypatch: pytest.MonkeyPatch) -> Iterator[Any]:
    monkeypatch.setenv("AWS_DEFAULT_REGION", "us-west-2")
    with mock_aws():
        ec2, client = boto3.client("ec2"), boto3.client("rds")
        subnets = [each["SubnetId"] for each in ec2.describe_subnets()["Subnets"]]
        for name in ("own", "other"):
            client.create_db_subnet_group(
                DBSubnetGroupName=name, DBSubnetGroupDescription=name, SubnetIds=subnets
            )
        yield client


@pytest.mark.emulated
def test_the_function_deletes_only_earlier_instances_and_keeps_their_data(rds: Any) -> None:
    kept = {"shop-restored-2": "own", "shop-by-hand": "own", "shop-restored-9": "other"}
    for identifier, group in {"shop": "own", "shop-restored-1": "own", **kept}.items():
        rds.create_db_instance(
            DBInstanceIdentifier=identifier,
            DBInstanceClass="db.t4g.micro",
            Engine="postgres",
            DBSubnetGroupName=group,
            DeletionProtection=identifier == "shop",
        )
    event: Any = {
        "current": "shop-restored-2",
        "name": "shop",
        "prefix": "shop-restored-",
        "subnet_group": "own",
    }
    for _ in range(2):
        database_retirement.handler(event, None)
    assert {
        each["DBInstanceIdentifier"] for each in rds.describe_db_instances()["DBInstances"]
    } == kept.keys()
    snapshots = rds.describe_db_snapshots(SnapshotType="manual")["DBSnapshots"]
    assert sorted(each["DBInstanceIdentifier"] for each in snapshots) == ["shop", "shop-restored-1"]


def test_the_function_waits_only_for_what_can_pass(monkeypatch: pytest.MonkeyPatch) -> None:
    codes = ("AccessDenied", "InvalidDBInstanceState", "SnapshotQuotaExceeded")
    client = Mock()
    client.get_paginator.side_effect = [ClientError({"Error": {"Code": each}}, "any") for each in codes]
    monkeypatch.setattr(database_retirement.boto3, "client", lambda _: client)
    monkeypatch.setattr(database_retirement, "PAUSE_SECONDS", 0)
    with pytest.raises(ClientError, match="SnapshotQuotaExceeded"):
        database_retirement.handler(Mock(), None)


@pytest.mark.parametrize(("before", "is_kept"), [({}, True), ({"snapshot_identifier": "monday"}, False)])
def test_an_interrupted_creation_is_kept_unless_it_is_a_restore(
    before: dict[str, str], *, is_kept: bool
) -> None:
    """A restored instance still has the password of its snapshot."""
    tainted = ResourceChange(
        address="aws_db_instance.shop",
        type="aws_db_instance",
        change=Change(actions=("create", "delete"), before=before),
        action_reason="replace_because_tainted",
    )
    stack = Mock()
    assert _keep_interrupted_databases(stack, Plan([tainted])) == stack.untaint.called == is_kept
