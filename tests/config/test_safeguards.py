"""Unsafe settings stop a synthesis, each error's remedy works, and a deployed cluster can still be operated."""

from pathlib import Path

import pytest
from cdktf import App
from team_stacks import TeamStack

from aether_infra.cli.main import run
from aether_infra.clouds import load_config_text
from aether_infra.cluster.aether_versions import DEFAULT_IMAGE
from aether_infra.cluster.networks import ANYWHERE, NOBODY
from aether_infra.errors import ConfigError

DOMAIN = 'cloud.domain = "shop.acme.io"'
PUBLIC = 'cloud.aws.allowed_cidrs = ["8.8.8.0/24"]'
MANAGEMENT = 'cloud.aws.management_cidrs = ["8.8.8.8/32"]'
PLAIN_HTTP = "cloud.aws.plain_http = true"
RC4 = f'cloud.image = "{DEFAULT_IMAGE.replace("alpha", "rc4")}"'
OWN_IMAGE = 'cloud.image = "210987654321.dkr.ecr.us-west-2.amazonaws.com/node:1.0.0-alpha"'
TOKENS = {
    "security_mode": "jwt",
    "jwks_url": "https://login.acme.io/keys",
    "issuer": "https://login.acme.io",
    "audience": "shop",
}


def tokens(**changes: str | None) -> str:
    return "\n".join(
        f'app-http.{key} = "{value}"' for key, value in (TOKENS | changes).items() if value is not None
    )


def load(*lines: str, **options: bool):
    return load_config_text("\n".join([*lines, 'cloud.aws.region = "us-west-2"']), **options)


def list_errors(*lines: str) -> dict[str, str]:
    with pytest.raises(ConfigError) as caught:
        load(*lines)
    return {each.path: str(each) for each in caught.value.problems}


@pytest.mark.parametrize(
    ("unsafe", "path", "remedies"),
    [
        (
            PUBLIC,
            "cloud.aws.allowed_cidrs",
            {
                "domain": f"{PUBLIC}\n{DOMAIN}",
                "private ranges": 'cloud.aws.allowed_cidrs = ["10.0.0.0/8"]',
                "plain_http = true": f"{PUBLIC}\n{PLAIN_HTTP}",
            },
        ),
        (
            f"{MANAGEMENT}\n{PLAIN_HTTP}",
            "cloud.aws.management_cidrs",
            {"remove it": PLAIN_HTTP, "domain": f"{MANAGEMENT}\n{DOMAIN}", "key rotate": ""},
        ),
        (
            f'{MANAGEMENT}\ncloud.aws.allowed_cidrs = ["10.0.0.0/8"]',
            "cloud.aws.management_cidrs",
            {NOBODY: f'cloud.aws.management_cidrs = ["{NOBODY}"]\ncloud.aws.allowed_cidrs = ["10.0.0.0/8"]'},
        ),
        (
            tokens(jwks_url=None),
            "app-http.jwks_url",
            {"signing keys": tokens(), "public_routes": 'cloud.public_routes = ["/shop/*"]'},
        ),
        (tokens(jwks_url="http://login.acme.io/keys"), "app-http.jwks_url", {"https://": tokens()}),
        (tokens(jwks_url="login.acme.io/keys"), "app-http.jwks_url", {"https://": tokens()}),
        (tokens(jwks_url="http://localhost.acme.io/keys"), "app-http.jwks_url", {"https://": tokens()}),
        (tokens(issuer=None), "app-http.issuer", {'"iss"': tokens()}),
        (tokens(issuer=" "), "app-http.issuer", {'"iss"': tokens()}),
        (
            tokens(audience=None),
            "app-http.audience",
            {'"aud"': tokens(), 'audience_claim = "client_id"': tokens(audience_claim="client_id")},
        ),
        (
            tokens(audience_claim=""),
            "app-http.audience_claim",
            {"client_id": tokens(audience_claim="client_id")},
        ),
        (
            f"{tokens(audience_claim='client_id')}\ncloud.repairs = false",
            "app-http.audience_claim",
            {"remove one of the two": tokens(audience_claim="client_id")},
        ),
        (tokens(roles_claim="groups"), "app-http.roles_claim", {'"role_claim"': tokens(role_claim="groups")}),
        ("app-http.x = 1", "app-http.x", {"valid keys": 'app-http.protocol = "h1"'}),
        ('app-http.security_mode = "oauth"', "app-http.security_mode", {'"jwt"': tokens()}),
        (
            'app-http.security_mode = "${env:MODE}"\ncloud.environment.MODE = "none"',
            "app-http.security_mode",
            {'"api-key"': 'app-http.security_mode = "api-key"'},
        ),
        (
            'app-http.security_mode = "none"',
            "app-http.security_mode",
            {"public_routes": 'cloud.public_routes = ["/shop/*"]'},
        ),
        (
            RC4.replace("rc4", "rc5"),
            "cloud.image",
            {"1.0.0-rc4": RC4, "repairs = false": f"{RC4.replace('rc4', 'rc5')}\ncloud.repairs = false"},
        ),
        (f"{RC4}\nbackup.enabled = true", "backup", {"remove it": RC4}),
        (
            'cloud.state = { backend = "azurerm", container_name = "a" }',
            "cloud.state.storage_account_name",
            {
                "required": 'cloud.state = { backend = "azurerm", container_name = "a", storage_account_name = "b" }'
            },
        ),
        ('cloud.aws.nat = "none"', "cloud.image", {"registry": f'cloud.aws.nat = "none"\n{OWN_IMAGE}'}),
        (
            'cluster.version = "1.0.0-rc4"',
            "cloud.image",
            {"that version": f'cluster.version = "1.0.0-rc4"\n{RC4}'},
        ),
        (
            "cloud.max_concurrent_requests = 8\ncloud.repairs = false",
            "cloud.max_concurrent_requests",
            {"remove one": "cloud.max_concurrent_requests = 8", "of the two": "cloud.repairs = false"},
        ),
        (
            'cloud.environment.AETHER_INFRA_PROXY_TIMEOUT_SECONDS = "0125"',
            "cloud.environment.AETHER_INFRA_PROXY_TIMEOUT_SECONDS",
            {'"125"': 'cloud.environment.AETHER_INFRA_PROXY_TIMEOUT_SECONDS = "125"'},
        ),
    ],
)
def test_an_unsafe_file_is_rejected_until_a_remedy_is_followed(unsafe, path, remedies) -> None:
    [(found, message)] = list_errors(unsafe).items()
    assert found == path
    assert load(unsafe, safeguards=False).clouds == ("aws",)
    for words, corrected in remedies.items():
        assert words in message
        assert load(corrected).clouds == ("aws",)


def test_one_error_lists_the_unsafe_and_the_invalid_settings() -> None:
    errors = list_errors(
        PUBLIC, tokens(jwks_url=None, jwks_uri="https://acme.io"), 'cloud.aws.vpc_cidr = "x"'
    )
    assert errors.keys() == {
        "app-http.jwks_uri",
        "app-http.jwks_url",
        "cloud.aws.allowed_cidrs",
        "cloud.aws.vpc_cidr",
    }


@pytest.mark.parametrize("url", ["http://localhost:8443/keys", "http://127.0.0.1/keys", "http://[::1]:80"])
def test_signing_keys_on_loopback_need_no_tls(url: str) -> None:
    assert not load(tokens(jwks_url=url)).warnings


@pytest.mark.parametrize(
    ("line", "clients"),
    [("", NOBODY), ("cloud.aws.plain_http = false", NOBODY), (PLAIN_HTTP, ANYWHERE), (DOMAIN, ANYWHERE)],
)
def test_the_applications_are_public_only_with_https_or_consent(line: str, clients: str) -> None:
    config = load(line)
    assert config.section("aws").allowed_cidrs == (clients,)
    assert not config.warnings


@pytest.mark.parametrize(
    ("lines", "path"),
    [
        ((PLAIN_HTTP, DOMAIN), "cloud.aws.plain_http"),
        ((PLAIN_HTTP, 'cloud.aws.allowed_cidrs = ["10.0.0.0/8"]'), "cloud.aws.plain_http"),
        (('app-http.issuer = "https://login.acme.io"',), "app-http.issuer"),
    ],
)
def test_a_setting_without_effect_gets_a_warning(lines: tuple[str, ...], path: str) -> None:
    [warning] = load(*lines).warnings
    assert (warning.path, warning.message[:13]) == (path, "has no effect")


def test_a_construct_has_the_same_errors_in_the_terms_of_its_arguments() -> None:
    stack = TeamStack(App(), "shop", "aws", "FargateCluster")
    with pytest.raises(ValueError, match="plain_http=True") as caught:
        stack.add_cluster(
            "unsafe",
            public=True,
            management_cidrs=["8.8.8.8/32"],
            environment={"DB_PASSWORD": "hunter2"},
            settings={"app-http": TOKENS | {"issuer": ""}},
        )
    names = {line.partition(":")[0] for line in str(caught.value).splitlines()}
    assert names == {
        "allowed_cidrs",
        "management_cidrs",
        "environment.DB_PASSWORD",
        "settings.app-http.issuer",
    }
    assert "hunter2" not in str(caught.value)
    cluster = stack.add_cluster("accepted", public=True, plain_http=True, settings={"app-http": TOKENS})
    assert cluster.application_url.startswith("http://")


@pytest.mark.parametrize("command", ["validate", "synth", "deploy --yes", "export"])
def test_a_command_that_deploys_writes_nothing(command, tmp_path: Path, monkeypatch, capsys) -> None:
    monkeypatch.chdir(tmp_path)
    Path("aether.toml").write_text(PUBLIC, "utf-8")
    assert run(command.split()) == 2
    assert "over plain HTTP" in capsys.readouterr().err
    assert [each.name for each in tmp_path.iterdir()] == ["aether.toml"]


@pytest.mark.parametrize(
    "command", ["status", "logs", "key", "key rotate", "app backup backup.zip", "tunnel"]
)
def test_a_command_that_operates_gets_as_far_as_the_state(
    command, tmp_path: Path, monkeypatch, capsys
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("aether.toml").write_text(f"{PUBLIC}\n{MANAGEMENT}\n{tokens(issuer=None, typo='x')}", "utf-8")
    assert run(command.split()) == 1
    assert "was not deployed" in capsys.readouterr().err
