"""A service on real nodes: the manual's database, the API keys, and each row of the table of Aether's features.

It needs Debian's PostgreSQL, Maven, openssl and iptables.
"""

import shutil
import tomllib
from functools import partial
from pathlib import Path

import database_manual
import pytest
from cluster_scenarios import MARKS, NEEDS_REAL_NODES, run_steps, write_stack
from doc_pages import ROOT, blocks
from local_database import create_certificate
from service_steps import list_steps
from steps import Step, Stress

from aether_infra.aws.constructs.fargate import FargateCluster

pytestmark = [pytest.mark.real, *MARKS, NEEDS_REAL_NODES]
HERE = Path(__file__).parent
TABLES = tomllib.loads((HERE / "tables.toml").read_text("utf-8"))


def write_manual_stack(directory: Path, url_key: str, tables=TABLES, limit=None, **datasources) -> Path:
    """The manual's settings. Each of `datasources` is a named one, with the keys in which it differs."""
    settings = database_manual.read_settings(url_key)
    cloud, database = settings.pop("cloud"), settings["database"]
    if url_key == "async_url":
        bundle = [create_certificate(directory, name) for name in ("retired", "provider")]
        database["ca_certificates"] = "".join(path.read_text("utf-8") for path in bundle)
    database |= {name: database | changes for name, changes in datasources.items()}
    return write_stack(
        partial(FargateCluster, secrets=cloud["secrets"]),
        directory / f"{url_key}.json",
        max_concurrent_requests=limit,
        settings=settings | tables,
        java_options="-XX:TieredStopAtLevel=1",
        garbage_collector="g1",
    )


@pytest.fixture
def scenario(subtests, image_jar):
    return partial(run_steps, subtests, str(HERE / "run_service.py"), jar=str(image_jar))


def test_the_manuals_settings_migrate_over_tls_and_survive_a_failover(subtests, tmp_path):
    """The nodes run the unpatched JAR."""
    database_manual.write_files(tmp_path / "manual")
    stack = write_manual_stack(
        tmp_path,
        "async_url",
        stranger={"ca_certificates": create_certificate(tmp_path, "stranger").read_text("utf-8")},
        # The address of the standby, which serves after the failover.
        alias={"async_url": "postgresql://10.77.254.2:5432/shop?sslmode=verify-full"},
    )
    steps = map(Stress, ["deploy_without_sdk", "failover", "reject_servers"])
    run_steps(subtests, str(HERE / "run_service.py"), stack, Step.START, *steps)


def test_jdbc_migrates_over_tls_and_survives_a_failover(scenario, tmp_path):
    jdbc = write_manual_stack(tmp_path, "jdbc_url")
    scenario(jdbc, Stress("trust_database"), Step.START, Stress("deploy_without_sdk"), Stress("failover"))


def test_a_restore_migrates_an_empty_database_and_takes_another_tools_blueprint(scenario, tmp_path):
    jdbc = write_manual_stack(tmp_path, "jdbc_url")
    steps = map(Stress, ["deploy_without_sdk", "restore_empty_database", "restore_tutorial"])
    scenario(jdbc, Stress("trust_database"), Step.START, *steps)


def test_a_service_works_as_documented(scenario, tmp_path):
    """This one also needs Aether's SDK 1.0.0-alpha in Maven's local repository."""
    database_manual.write_files(tmp_path / "features")
    shutil.copytree(HERE / "slices", tmp_path / "features/demo/src", dirs_exist_ok=True)
    database_manual.build(tmp_path / "manual")
    database_manual.build(tmp_path / "features")
    [jwt] = [each for each in blocks(ROOT / "docs/how-to/authentication.md", "toml") if "jwks_url" in each]
    authentication = {"app-http": tomllib.loads(jwt)["app-http"] | {"jwks_url": "${env:JWKS_URL}"}}
    jdbc = write_manual_stack(tmp_path, "jdbc_url")
    own_driver = write_manual_stack(tmp_path, "async_url", TABLES | authentication, limit=32)
    scenario(jdbc, *list_steps(jdbc, own_driver))
