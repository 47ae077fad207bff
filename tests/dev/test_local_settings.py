"""What a local node takes from `aether.toml`."""

import pytest
from doc_pages import ROOT

from aether_infra.dev.local_settings import TABLES, read_settings
from aether_infra.errors import ConfigError


@pytest.fixture
def read(tmp_path):
    def read(text, encoding="utf-8", **given):
        (tmp_path / "aether.toml").write_text(text, encoding)
        return read_settings(tmp_path / "aether.toml", given)

    return read


@pytest.mark.parametrize(
    "path", sorted(ROOT.glob("apps/examples/*-production.toml")), ids=lambda path: path.stem
)
def test_nothing_of_a_production_cluster_passes(path):
    settings = read_settings(path, {})
    assert settings.tables.keys() <= {*TABLES}
    assert {"cluster", "cloud.image"} <= {*settings.ignored}


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_only_the_settings_of_the_applications_pass(encoding, read):
    settings = read(
        """
        cluster.ports.management = 9000
        database.jdbc_url = "jdbc:postgresql://production/shop"
        unknown.url = "https://production"
        messaging.placed.topic_name = "placed"
        [app-http]
        port = 8080
        enabled = false
        api_keys = ["production"]
        security_mode = "jwt"
        jwks_url = "https://${env:LOGIN}/keys"
        issuer = "login"
        audience = "shop"
        [cloud]
        image = "${env:SET_ONLY_IN_THE_PIPELINE}"
        public_routes = ["GET /items/{id}"]
        cors_origins = ["http://localhost:3000"]
        environment = { LOGIN = "login.example.com", OTEL_EXPORTER_OTLP_ENDPOINT = "https://production" }
        """,
        encoding,
    )
    assert settings.tables == {
        "app-http": {
            "port": 8080,
            "security_mode": "jwt",
            "jwks_url": "https://login.example.com/keys",
            "issuer": "login",
            "audience": "shop",
        },
        "messaging": {"placed": {"topic_name": "placed"}},
    }
    assert (settings.port, settings.uses_tokens) == (8080, True)
    assert [*settings.public_routes, *settings.cors_origins] == ["GET /items/{id}", "http://localhost:3000"]
    assert settings.ignored == [
        "app-http.api_keys",
        "app-http.enabled",
        "cloud.environment.OTEL_EXPORTER_OTLP_ENDPOINT",
        "cloud.image",
        "cluster",
        "database",
        "unknown",
    ]


def test_the_warnings_about_the_used_keys_pass(read):
    assert [each.path for each in read('app-http.issuer = "login"').warnings] == ["app-http.issuer"]


def test_every_problem_of_the_used_keys_is_listed(read):
    with pytest.raises(ConfigError) as error:
        read('app-http.port = "x"\ncluster.nodes = 4\n[cloud]\npublic_routes = ["items"]\n')
    assert [each.path for each in error.value.problems] == ["app-http.port", "cloud.public_routes[0]"]
    assert error.value.source.endswith("aether.toml")


def test_a_syntax_error_is_not_corrected_in_silence(read):
    with pytest.raises(ConfigError, match="line 2"):
        read("[app-http]\nissuer = login\n")


def test_a_secret_is_taken_neither_from_the_cloud_nor_from_the_environment(read, monkeypatch):
    monkeypatch.setenv("ISSUER", "production")
    text = 'app-http.issuer = "${env:ISSUER}"\ncloud.secrets.ISSUER = "kubernetes:a/b"\n'
    with pytest.raises(ConfigError, match="dev reads no secrets: pass the variable with --env"):
        read(text)
    assert read(text, ISSUER="own").tables["app-http"] == {"issuer": "own"}
    assert read(text.replace("secrets", "environment"), ISSUER="own").tables["app-http"] == {"issuer": "own"}
    assert read(text.replace("secrets", "environment")).tables["app-http"] == {"issuer": "kubernetes:a/b"}


def test_the_value_of_a_variable_follows_the_same_rules(read):
    text = """
        app-http = { security_mode = "jwt", jwks_url = "${env:KEYS}", issuer = "login", audience = "shop" }
        cloud.environment.KEYS = "http://login.example.com/keys"
    """
    with pytest.raises(ConfigError, match="jwks_url: must start with https://"):
        read(text)
    assert read(text.replace("http://", "https://")).uses_tokens


@pytest.mark.parametrize("key", ["app-http.security_mode", "app-http.port"])
def test_no_message_quotes_a_given_variable(key, read):
    with pytest.raises(ConfigError, match=key) as error:
        read(f'{key} = "${{env:VALUE}}"', VALUE="private")
    assert "private" not in str(error.value)
