"""The commands and settings of the page "Go to production"."""

import json
import re
import tomllib
from pathlib import Path
from typing import Any

from cdktf import App, TerraformStack, Testing
from cdktf_cdktf_provider_aws.provider import AwsProvider
from doc_pages import ROOT, blocks
from local_database import HOST, create_certificate

from aether_infra import AetherCluster, aws
from aether_infra.aws.database_settings import read_root_certificates
from aether_infra.cluster.aether_versions import DEFAULT_IMAGE

PAGE = ROOT / "docs/how-to/production.md"
REGION = "us-east-2"
COMMANDS = [
    " ".join(command.split())
    for block in blocks(PAGE, "console")
    for command in re.findall(r"(?m)^\$ (.*)", block.replace("\\\n", ""))
]
[SCALING] = map(tomllib.loads, blocks(PAGE, "toml"))


def write_guide_stack(path: Path, **settings: Any) -> Path:
    """Write the Terraform JSON of the guide's cluster, with its workers.

    The host name and the root certificate of RDS are replaced with those of the tests' PostgreSQL.
    """
    stack = TerraformStack(App(), "test")
    AwsProvider(stack, "aws", region=REGION)
    database = aws.Database(stack, "database", name="shop", network=aws.Network(stack, "network"))
    workers = {"worker_mode": SCALING["cloud"]["worker_mode"], **SCALING["cloud"]["aws"]}
    cluster = AetherCluster(name="test", **workers | settings)
    aws.FargateCluster(stack, "cluster", image=DEFAULT_IMAGE, cluster=cluster, database=database)
    text = Testing.synth(stack)
    roots = (read_root_certificates()[REGION], create_certificate(path.parent, "provider").read_text("utf-8"))
    # The certificate is a TOML string, in the JSON of the containers, in the JSON of the stack.
    escaped = [json.dumps(json.dumps(json.dumps(each)[1:-1])[1:-1])[1:-1] for each in roots]
    instance = f"aws_db_instance.{database.instance.friendly_unique_id}"
    attributes = {
        f"${{{instance}.address}}": HOST,
        f"${{{instance}.db_name}}": "shop",
        f"${{tostring({instance}.password_wo_version)}}": "1",
    }
    for old, new in (escaped, *attributes.items()):
        assert old in text
        text = text.replace(old, new)
    path.write_text(text, "utf-8")
    return path
