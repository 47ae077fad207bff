"""A datasource that would connect in another way than it says stops a synthesis, and each error's remedy works."""

import json
import tomllib
from base64 import b64encode
from operator import attrgetter
from random import Random

import pytest
import tomli_w
from hypothesis import given, settings
from hypothesis import strategies as st

from aether_infra.clouds import load_config_text
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.config.datasources import Datasource
from aether_infra.errors import ConfigError
from aether_infra.runtime.launch import render_settings
from configs import BASIC_EXAMPLES, CONFIGS

CA = """\
-----BEGIN CERTIFICATE-----
MIIBdTCCARugAwIBAgIUBDsSgCq7ZtwAxGFjbPWHhMdwBFUwCgYIKoZIzj0EAwIw
DzENMAsGA1UEAwwEdGVzdDAgFw0yNzAxMDUxNjIxMzVaGA8yMTI2MTIxMjE2MjEz
NVowDzENMAsGA1UEAwwEdGVzdDBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABFVh
oaO+r2RhIERDPV1CURjBBbqp2dn6fBc/2s9mN9FBev9Bz81+NBUvcwjEK+u95EOF
xAwTlR2E035uL94IQCejUzBRMB0GA1UdDgQWBBR6SCkltuSpqfT2IFXxhHnxQgDO
mTAfBgNVHSMEGDAWgBR6SCkltuSpqfT2IFXxhHnxQgDOmTAPBgNVHRMBAf8EBTAD
AQH/MAoGCCqGSM49BAMCA0gAMEUCIQC3ojpgS++ro4abNhL8Lvrt30s05oZvWGZF
XGNnT3ag2wIgQvMQTryK15/oixaU4qi96Xbo/OaYUqxsI/aaMN6sat4=
-----END CERTIFICATE-----
"""
RC4_IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-rc4"
URL = "postgresql://db/shop"
VERIFIED = {"async_url": f"{URL}?sslmode=verify-full", "ca_certificates": CA}
REQUIRED = {"async_url": f"{URL}?sslmode=require"}
PLAIN = {"async_url": f"{URL}?sslmode=disable"}
JDBC = {"jdbc_url": f"jdbc:{URL}?sslmode=verify-full"}
CLOUD = {
    "aws": {"region": "us-west-2"},
    "environment": {"URL": URL},
    "secrets": {"SECRET": "arn:aws:ssm:us-west-2:123456789012:parameter/db"},
}


def list_errors(database, **cloud):
    try:
        load_config_text(tomli_w.dumps({"cloud": CLOUD | cloud, "database": database}))
    except ConfigError as error:
        return list(map(str, error.problems))
    return []


@pytest.mark.parametrize(
    ("unsafe", "error", "remedy"),
    [
        ({"async_url": URL}, "?sslmode=verify-full and the key ca_certificates", VERIFIED),
        (
            {"async_url": "${env:URL}"},
            "?sslmode=require to only encrypt",
            {"async_url": "${env:URL}?sslmode=require"},
        ),
        ({"async_url": "postgresql://${env:SECRET}:5432/shop"}, "?sslmode=disable for plain text", PLAIN),
        (
            {"audit": {"async_url": "postgresql://localhost.acme.io/a"}},
            "database.audit.async_url: has no sslmode",
            {"audit": PLAIN},
        ),
        ({"async_url": f"{URL}?sslmode=Require"}, 'unknown sslmode, "Require"', REQUIRED),
        ({"async_url": f"{URL}?sslmode=require&currentSchema=a"}, 'has "currentSchema"', REQUIRED),
        (
            {"async_url": f"{URL}?sslmode=verify-ca"},
            "set ca_certificates",
            VERIFIED | {"async_url": f"{URL}?sslmode=verify-ca"},
        ),
        (VERIFIED | REQUIRED, "ignores the CA", VERIFIED),
        (
            {"async_url": f"{URL}?sslmode=require&sslrootcert=/ca"},
            "ignores the CA",
            {"async_url": f"{URL}?sslmode=verify-ca&sslrootcert=/ca"},
        ),
        (
            {"jdbc_url": f"jdbc:{URL}?sslmode=prefer", "ca_certificates": CA},
            "ignores the CA",
            JDBC | {"ca_certificates": CA},
        ),
        (
            {"jdbc_url": f"jdbc:{URL}?sslrootcert=/ca", "ca_certificates": CA},
            "keep only one",
            {"jdbc_url": f"jdbc:{URL}", "ca_certificates": CA},
        ),
        (VERIFIED | {"ca_certificates": "database-ca.pem"}, "PEM format", VERIFIED),
        (
            VERIFIED | {"ca_certificates": CA[:200]},
            "PEM format",
            VERIFIED | {"ca_certificates": f"# Zürich\n{CA}{CA}"},
        ),
        ({"ca_certificates": CA, "audit": REQUIRED}, "in the same table", {"audit": VERIFIED}),
        (JDBC | {"properties": {"ssl": "true"}}, "parameters of the URL", JDBC),
        (REQUIRED | JDBC, "keep only one URL", JDBC),
        ({"r2dbc_url": f"r2dbc:{URL}"}, "use async_url or jdbc_url", REQUIRED),
        (REQUIRED | {"port": 6432}, "database.port: differs", REQUIRED | {"port": 5432}),
        (JDBC | {"database": "staging"}, "database.database: differs", JDBC),
    ],
)
def test_an_unsafe_datasource_is_rejected_until_it_follows_the_remedy(unsafe, error, remedy):
    [found] = list_errors(unsafe)
    assert error in found
    assert list_errors(remedy) == []


@pytest.mark.parametrize(
    "url", ["${env:SECRET}", "postgresql://${env:SECRET}", "postgresql://localhost/a", "postgresql://127.0.0.1:6432/a"]
)  # fmt: skip
def test_loopback_needs_no_sslmode_and_the_nodes_check_a_secret(url):
    assert list_errors({"async_url": url}) == []
    assert list_errors({"async_url": url, "ca_certificates": "${env:SECRET}"}) == []


@pytest.mark.parametrize("unsafe", [REQUIRED, {"async_url": "${env:SECRET}"}, JDBC | {"ca_certificates": CA}])
def test_without_the_repairs_only_jdbc_has_tls(unsafe):
    [found] = list_errors(unsafe, repairs=False)
    assert "without the repairs" in found
    assert list_errors(PLAIN, repairs=False) == list_errors(JDBC, repairs=False) == []


@pytest.mark.parametrize(
    "remedy",
    [
        JDBC,
        {"jdbc_url": f"jdbc:{URL}?sslmode=disable"},
        {"jdbc_url": f"jdbc:{URL}", "ca_certificates": CA},
        {"jdbc_url": "${env:SECRET}"},
        {"jdbc_url": "jdbc:postgresql://localhost/shop"},
        {"jdbc_url": "jdbc:mysql://db/shop"},
        VERIFIED,
    ],
)
def test_on_rc4_a_jdbc_url_needs_an_sslmode_too(remedy):
    [found] = list_errors({"jdbc_url": f"jdbc:{URL}"}, image=RC4_IMAGE)
    assert found.startswith("database.jdbc_url: has no sslmode")
    assert list_errors(remedy, image=RC4_IMAGE) == []


def test_a_deployed_cluster_with_an_old_url_can_still_be_operated():
    text = tomli_w.dumps({"cloud": CLOUD, "database": {"async_url": URL}})
    assert load_config_text(text, safeguards=False).settings["database"]["async_url"] == URL


def test_a_reference_hides_parameters_only_after_the_host():
    value = "${TfToken[TOKEN.1]}"
    for url, hides in {value: True, f"postgresql://{value}:5432/shop": False, f"{URL}?{value}": True}.items():
        assert Datasource("database", {"async_url": url}, {}).may_hide_parameters("async_url") == hides


@settings(max_examples=50, derandomize=True, deadline=None, database=None)
@given(st.text("a?&=:"), st.dictionaries(st.text("ab", min_size=1), st.text("a=/.?")))
def test_parameters_are_read_whatever_the_password(password, parameters):
    url = f"postgresql://me:{password}@db/shop?" + "&".join(
        f"{name}={value}" for name, value in parameters.items()
    )
    assert Datasource("database", {"async_url": url}, {}).read_parameters("async_url") == parameters


@pytest.mark.parametrize("render", [attrgetter("settings_file"), render_settings], ids=["alpha", "rc4"])
def test_each_datasource_passes_its_ca_to_the_repairs(render):
    tables = {"database": {**VERIFIED, "audit": JDBC | {"ca_certificates": "${env:CA}"}}}
    database = tomllib.loads(render(AetherCluster(name="shop", settings=tables)))["database"]
    assert database["properties"] == {"ca_certificates": CA}
    assert database["audit"] == JDBC | {"properties": {"ca_certificates": "${env:CA}"}}
    assert tables["database"]["ca_certificates"] == CA


@pytest.mark.further(except_first=True)
@pytest.mark.parametrize("example", BASIC_EXAMPLES.values())
def test_a_bundle_as_large_as_that_of_rds_fits_every_compute_type(synthesize, example):
    noise = b64encode(Random(1).randbytes(3600), b"ab").decode()  # noqa: S311 - test data
    tables = tomllib.loads(CONFIGS[example].read_text("utf-8"))
    tables["database"] = VERIFIED | {"ca_certificates": f"# {noise}\n{CA}"}
    assert noise in json.dumps(synthesize(tomli_w.dumps(tables)))
