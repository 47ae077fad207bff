"""What the scenarios with a database share."""

import subprocess
from pathlib import Path

import database_manual
import pytest
from cluster_scenarios import NODE_JAR
from doc_pages import ROOT


@pytest.fixture
def image_jar(tmp_path) -> Path:
    """The JAR of the manual's image. The manual's other files are written to `manual/` beside it."""
    jar = tmp_path / "aether-node.jar"
    for script, *arguments in (("patch-netty.sh", NODE_JAR, jar), ("add-jdbc-driver.sh", jar)):
        subprocess.run(["sh", ROOT / "images/node-image" / script, *arguments], check=True, timeout=500)
    database_manual.write_files(tmp_path / "manual")
    return jar
