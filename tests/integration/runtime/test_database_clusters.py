"""The slice of "Connect a database" on three real nodes of Aether 1.0.0-rc4, with the stack's own `Database`.

The server accepts only TLS. It needs Debian's PostgreSQL, Maven, rc4's SDK, openssl and iptables.
"""

import json
import shutil
import subprocess

import database_manual
import pytest
from bare_nodes import NEEDS_RC4, NODE_JAR
from cdktf import App, TerraformStack, Testing
from cdktf_cdktf_provider_aws.provider import AwsProvider
from cluster_scenarios import MARKS, run_steps
from database_slices import build_slices
from doc_pages import ROOT
from local_database import HOST, create_certificate

from aether_infra import AetherCluster, aws
from aether_infra.aws.database_settings import ADDRESS, read_root_certificates
from aether_infra.cluster.aether_versions import RC4_RELEASE

pytestmark = [pytest.mark.real, pytest.mark.weekly, *MARKS, NEEDS_RC4]
IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-rc4"
REGION = "us-east-2"


def write_stack(directory, **datasource):
    """The host name and the root certificate of RDS are replaced with those of the test's PostgreSQL."""
    stack = TerraformStack(App(), "test")
    AwsProvider(stack, "aws", region=REGION)
    database = aws.Database(stack, "database", name="shop", network=aws.Network(stack, "network"))
    settings = {"database": datasource} if datasource else {}
    cluster = AetherCluster(
        name="test", release=RC4_RELEASE, java_options="-XX:TieredStopAtLevel=1", settings=settings
    )
    aws.FargateCluster(stack, "cluster", image=IMAGE, cluster=cluster, database=database)
    text = Testing.synth(stack)
    roots = (read_root_certificates()[REGION], create_certificate(directory, "provider").read_text("utf-8"))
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
    path = directory / "stack.json"
    path.write_text(text, "utf-8")
    return path


@pytest.fixture(scope="module")
def release(tmp_path_factory):
    """A directory with the JARs of the manual's slice."""
    directory = tmp_path_factory.mktemp("manual")
    database_manual.write_files(directory)
    project = directory / "demo"
    for part in ("java", "resources"):
        shutil.rmtree(project / "src/main" / part / "demo")
    (project / "src/main/resources/resources.toml").write_text("[database]\n", "utf-8")
    jars = directory / "demo-1.0.0"
    jars.mkdir()
    for jar in build_slices(project, "demo"):
        jar.copy_into(jars)
    return jars


def test_the_clusters_database_survives_a_failover_an_outage_and_a_wrong_password(
    subtests, tmp_path, release
):
    steps = [f"reject_release={release}", f"release={release}", "failover", "start_without_database"]
    steps += ["update_with_wrong_password", "status", "expect_no_password"]
    run_steps(subtests, "database_cluster.py", write_stack(tmp_path), "start", *steps, jar=NODE_JAR)


def test_jdbc_survives_a_failover_and_an_outage(subtests, tmp_path, release):
    jar = shutil.copy(NODE_JAR, tmp_path)
    subprocess.run(["sh", ROOT / "images/node-image/add-jdbc-driver.sh", jar], check=True, timeout=500)
    url = f"jdbc:postgresql://{ADDRESS}?sslmode=verify-full&socketTimeout=15&connectTimeout=3"
    steps = ["start", f"release={release}", "failover", "start_without_database", "expect_no_password"]
    run_steps(subtests, "database_cluster.py", write_stack(tmp_path, jdbc_url=url), *steps, jar=str(jar))
