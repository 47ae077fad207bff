"""The image recipe's script rejects bad input before it downloads or writes anything."""

import os
import subprocess
import zipfile

import pytest
from doc_pages import ROOT

from aether_infra.cluster.aether_versions import DEFAULT_IMAGE

RECIPE = ROOT / "images/node-image"


def test_the_recipe_patches_the_default_image() -> None:
    assert f"ARG AETHER_IMAGE={DEFAULT_IMAGE}\n" in (RECIPE / "Dockerfile").read_text("utf-8")


@pytest.mark.parametrize(
    ("bundled", "wanted", "message"),
    [("4.1.100.Final", "", "is not a JAR with Netty 4.2"), ("4.2.9.Final", "4.1.130.Final", "a 4.2 version")],
)
@pytest.mark.linux
@pytest.mark.needs("unzip")
def test_only_netty_4_2_is_replaced(tmp_path, bundled, wanted, message):
    released, patched = tmp_path / "released.jar", tmp_path / "patched.jar"
    with zipfile.ZipFile(released, "w") as jar:
        jar.writestr("META-INF/maven/io.netty/netty-common/pom.properties", f"version={bundled}\n")
    command = ["sh", RECIPE / "patch-netty.sh", released, patched]
    environment = os.environ | {"NETTY_VERSION": wanted}
    result = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=60, check=False)
    assert (result.returncode, patched.exists()) == (2, False)
    assert message in result.stderr
