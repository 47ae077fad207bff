"""What `app deploy` says about schedules, topics, streams and sizes. The descriptors are those of real builds."""

import zipfile

import pytest
from runtime_jars import write_application
from runtime_supervisors import SupervisedCluster

from aether_infra.applications import session
from aether_infra.cli.main import run

STREAM_READER = "reactive.0.category=stream\nreactive.0.config=streams.clicks\n"
PUBLISHER = "publish.topic.0.config=receipts\n"
SUBSCRIBER = "reactive.0.category=subscription\nreactive.0.config=receipts\n"
SCHEDULE = "reactive.0.category=scheduled\nreactive.0.config=scheduling.cleanup\n"
DURABLE = '[receipts]\ndurability = "durable"\n'


@pytest.fixture
def cluster():
    return SupervisedCluster(3)


@pytest.fixture
def deploy(cluster, monkeypatch, tmp_path, capsys):
    monkeypatch.setenv("AETHER_API_KEY", "admin")
    monkeypatch.setattr(session, "POLL_SECONDS", 0.01)

    def deploy_(descriptor, defaults="", ballast=0):
        jars = write_application(tmp_path)
        with zipfile.ZipFile(jars[0], "a") as jar:
            jar.writestr("META-INF/slice/Features.manifest", descriptor)
            jar.writestr("META-INF/resources.toml", defaults)
            jar.writestr("ballast", bytes(ballast))
        return run(["app", "deploy", *map(str, jars), "--url", url]), capsys.readouterr().err

    with cluster.serve() as url:
        yield deploy_


@pytest.mark.parametrize(
    ("descriptor", "defaults", "subject"),
    [
        (STREAM_READER, "", "the stream [streams.clicks]"),
        ("stream.publisher.0.config=streams.clicks\n", "", "the stream [streams.clicks]"),
        (
            "resource.0.type=DurableEntity\nresource.0.config=entities.notes\n",
            "",
            "the entities [entities.notes]",
        ),
        (SUBSCRIBER, DURABLE, "the durable topic [receipts]"),
    ],
)
def test_volatile_data_needs_the_users_consent(cluster, deploy, descriptor, defaults, subject):
    code, output = deploy(descriptor, f"{defaults}[applications]\naccept_data_loss = true\n")
    assert (code, cluster.state.files) == (2, {})
    assert f"uses {subject}, whose data is lost when all core nodes restart" in output
    assert "set accept_data_loss = true in [applications] of aether.toml" in output
    cluster.settings["applications.accept_data_loss"] = "true"
    assert deploy(descriptor, defaults)[0] == 0


def test_a_jar_of_more_than_32_mib_is_not_uploaded(cluster, deploy):
    code, output = deploy("", ballast=32 * 2**20)
    assert (code, cluster.state.files) == (2, {})
    assert "which is more than 32 MiB" in output
    assert deploy("", ballast=31 * 2**20)[0] == 0


def test_the_nodes_settings_decide_whether_a_topic_is_durable(cluster, deploy):
    cluster.settings["receipts.durability"] = "DURABLE"
    assert deploy(PUBLISHER)[0] == 2
    cluster.settings["receipts.durability"] = "ephemeral"
    assert deploy(PUBLISHER, DURABLE)[0] == 0


def test_data_in_the_cluster_is_rejected_beside_workers(cluster, deploy):
    cluster.settings["applications.accept_data_loss"] = "true"
    cluster.state.overrides["aether-infra.worker.worker-1"] = "10.0.0.9 failed 0;;;"
    code, output = deploy(STREAM_READER)
    assert (code, cluster.state.files) == (2, {})
    assert "uses the stream [streams.clicks], whose data workers do not share" in output
    assert "remove the workers" in output
    del cluster.state.overrides["aether-infra.worker.worker-1"]
    assert deploy(STREAM_READER)[0] == 0


@pytest.mark.parametrize(
    ("type_", "given", "error", "remedy"),
    [
        (
            "SqlConnector",
            "database.audit.async_url",
            "the nodes have no datasource [database]",
            "database.jdbc_url",
        ),
        ("PgSqlConnector", "database.jdbc_url", "@PgSql needs async_url in [database]", "database.async_url"),
    ],
)
def test_a_datasource_must_be_in_the_nodes_settings(cluster, deploy, type_, given, error, remedy):
    descriptor = f"resource.0.type={type_}\nresource.0.config=database\n"
    defaults = '[database]\nasync_url = "postgresql://localhost/shop"\n'
    cluster.settings[given] = "a URL"
    code, output = deploy(descriptor, defaults)
    assert (code, error in output, cluster.state.files) == (2, True, {})
    cluster.settings[remedy] = "a URL"
    assert deploy(descriptor, defaults)[0] == 0


def test_a_schedule_needs_its_times(deploy):
    code, output = deploy(SCHEDULE)
    assert (code, "[scheduling.cleanup] has neither interval nor cron" in output) == (2, True)
    assert deploy(SCHEDULE, '[scheduling.cleanup]\ninterval = "5s"\n')[0] == 0


def test_a_topic_that_aether_rejects_gets_its_new_name(deploy):
    code, output = deploy("publish.topic.0.config=messaging.orders\n")
    assert (code, "rename the table to [messaging-orders]" in output) == (2, True)
    assert deploy("publish.topic.0.config=messaging-orders\n")[0] == 0


def test_defaults_that_aether_would_ignore_are_an_error(deploy):
    code, output = deploy("", "[http\n")
    assert (code, "has an invalid resources.toml" in output) == (2, True)
