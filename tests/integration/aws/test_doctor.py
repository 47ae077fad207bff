"""The lookups of `doctor --account` work with the real AWS CLI."""

import os
import re
from pathlib import Path

import boto3
import pytest
from emulators import run_emulator
from fake_aws.account import create_prerequisites

from aether_infra.cli.main import run

EMULATOR = Path(__file__).parents[2] / "fakes/fake_aws/emulator.py"
PLACE = "us-west-2:123456789012"
CONFIG = f"""
[cloud]
state = {{ backend = "s3", bucket = "states", dynamodb_table = "locks" }}
secrets.LICENSE = "arn:aws:ssm:{PLACE}:parameter/shop/license"
secrets.PASSWORD = "arn:aws:secretsmanager:{PLACE}:secret:shop-AbCdEf:password::"
[cloud.aws]
region = "us-west-2"
vpc_id = "vpc-0a1b2c3d4e5f60718"
public_subnet_ids = ["subnet-0a1b2c3d4e5f60001", "subnet-0a1b2c3d4e5f60002", "subnet-0a1b2c3d4e5f60003"]
private_subnet_ids = ["subnet-0a1b2c3d4e5f60011", "subnet-0a1b2c3d4e5f60012", "subnet-0a1b2c3d4e5f60013"]
security_group = "sg-0a1b2c3d"
alarm_topic_arn = "arn:aws:sns:{PLACE}:oncall"
bundle_bucket = "artifacts"
certificate_arn = "arn:aws:acm:{PLACE}:certificate/a"
ecr_repository_arn = "arn:aws:ecr:{PLACE}:repository/team/shop"
kms_key_arn = "arn:aws:kms:{PLACE}:key/00000000-0000-0000-0000-000000000001"
permissions_boundary_arn = "arn:aws:iam::123456789012:policy/platform-boundary"
task_role = "arn:aws:iam::123456789012:role/teams/shop"
waf_acl_arn = "arn:aws:wafv2:{PLACE}:regional/webacl/shop/00000000-0000-0000-0000-000000000001"
"""


def create_resources(url: str) -> str:
    """Create everything that the configuration names, and return it with the generated IDs."""
    config = create_prerequisites(CONFIG, url)
    session = boto3.Session("test", "test", region_name="us-west-2")
    s3, ssm, secrets, sns, ecr, iam, kms, ec2, dynamodb = (
        session.client(name, endpoint_url=url)
        for name in ("s3", "ssm", "secretsmanager", "sns", "ecr", "iam", "kms", "ec2", "dynamodb")
    )
    for name in ("states", "artifacts"):
        s3.create_bucket(Bucket=name, CreateBucketConfiguration={"LocationConstraint": "us-west-2"})
    dynamodb.create_table(
        TableName="locks",
        KeySchema=[{"AttributeName": "LockID", "KeyType": "HASH"}],
        AttributeDefinitions=[{"AttributeName": "LockID", "AttributeType": "S"}],
        BillingMode="PAY_PER_REQUEST",
    )
    ssm.put_parameter(Name="/shop/license", Value="any", Type="SecureString")
    sns.create_topic(Name="oncall")
    ecr.create_repository(repositoryName="team/shop")
    iam.create_role(RoleName="shop", Path="/teams/", AssumeRolePolicyDocument="{}")
    config = config.replace("shop-AbCdEf", secrets.create_secret(Name="shop")["ARN"].rpartition(":")[2])
    config = re.sub(r"arn:aws:kms:[^\"]+", kms.create_key()["KeyMetadata"]["Arn"], config)
    return config.replace(
        "sg-0a1b2c3d", ec2.create_security_group(GroupName="shop", Description="any")["GroupId"]
    )


@pytest.mark.weekly
@pytest.mark.needs("aws")
@pytest.mark.timeout(1800)
def test_resources_are_missing_until_they_are_created(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def check(config: str) -> list[str]:
        Path("aether.toml").write_text(config, "utf-8")
        run(["doctor", "--account"])
        return re.findall(r"(?m)^\w+ +cloud\..*", capsys.readouterr().out)

    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("MOTO_ACM_VALIDATION_WAIT", "0")
    with run_emulator(EMULATOR, tmp_path / "emulator.log") as url:
        variables = {
            "AWS_ACCESS_KEY_ID": "test",
            "AWS_SECRET_ACCESS_KEY": "test",
            "AWS_CONFIG_FILE": os.devnull,
        }
        for name, value in (
            variables | {"AWS_ENDPOINT_URL": url, "AWS_EC2_METADATA_DISABLED": "true"}
        ).items():
            monkeypatch.setenv(name, value)
        before = check(CONFIG)
        after = check(create_resources(url))
    assert len(before) == len(after) == 20
    assert [each for each in before if not each.startswith("MISSING")] == []
    assert [each for each in after if not each.startswith("ok")] == []
