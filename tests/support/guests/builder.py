"""Builds our Dockerfiles, unchanged, with the real Docker of a guest.

The base images are assembled from Debian 13, which `python:3.13-slim` is also based on. Their package managers use a
file server on the guest.
"""

from __future__ import annotations

import shutil
import subprocess
from functools import cached_property
from pathlib import Path

from servers import TIMEOUT_SECONDS

from aether_infra.cluster.releases import DEFAULT_IMAGE
from configs import ROOT
from guests.downloads import download_libraries, download_wheels
from guests.guest import IMAGES
from guests.network import Network
from guests.seeds import Seed

PYTHON_VERSION = "3.13"
FILES = "http://127.0.0.1:8000"
ONLY_ON_VMS = (
    "dev/*",
    "opt/*",
    "srv/*",
    "usr/bin/curl",
    "usr/lib/python3/dist-packages/*",
    "usr/lib/systemd",
)
MAVEN_SETTINGS = (
    f"<settings><mirrors><mirror><id>guest</id><mirrorOf>*</mirrorOf><url>{FILES}/share/maven</url></mirror>"
    "</mirrors></settings>"
)
BASE_IMAGES = f"""\
FROM scratch AS debian
ADD debian.tar /
RUN echo 'deb [trusted=yes] {FILES}/srv/packages ./' >/etc/apt/sources.list

FROM debian AS python
RUN apt-get update && apt-get install --yes python3-venv && ln -s python{PYTHON_VERSION} /usr/bin/python
ENV PIP_COMPILE=0 PIP_NO_INDEX=1 PIP_FIND_LINKS={FILES}/share/wheels/

FROM debian AS temurin
COPY java /opt/java/openjdk
ENV JAVA_HOME=/opt/java/openjdk PATH=/opt/java/openjdk/bin:$PATH JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1
RUN useradd --uid 1000 --create-home ubuntu

FROM temurin AS maven
COPY maven /usr/share/maven
RUN ln -s /usr/share/maven/bin/mvn /usr/bin && echo '{MAVEN_SETTINGS}' >/usr/share/maven/conf/settings.xml

FROM scratch AS aether
COPY --chown=1000:1000 aether-node.jar /app/
"""
BUILD = "docker build --network=host --progress=plain"


class Builder:
    """A booted guest with Docker."""

    def __init__(self, network: Network) -> None:
        self.network = network
        self.guest = network.add_guest(Seed(packages=("docker", "docker-buildx")))
        self.guest.boot()
        self.guest.run("systemd-run python3 -m http.server --bind 127.0.0.1 --directory /")
        self.guest.wait_until(f"test -e /run/cloud-init/result.json; docker version; curl -sSf {FILES}")

    def build_manager(self, extra: str, image: str) -> None:
        """Build the manager's image, as the manual describes."""
        shutil.copytree(
            download_wheels(extra, PYTHON_VERSION), self.guest.share / "wheels", dirs_exist_ok=True
        )
        self._build_base("python", f"python:{PYTHON_VERSION}-slim")
        self.guest.run(self.manager_command(extra, image))

    def manager_command(self, extra: str, image: str) -> str:
        options = f"--file images/manager/Dockerfile --build-arg EXTRA={extra} --tag {image}"
        return f"cd {self._checkout}; {BUILD} {options} ."

    def build_node(self, node_jar: str, image: str) -> None:
        """Build the patched image of a node, with the host's JDK and Maven in the base images."""
        shutil.copytree(download_libraries(node_jar), self.guest.share / "maven")
        shutil.copy(node_jar, self._bases / "aether-node.jar")
        for name, executable in {"java": "java", "maven": "mvn"}.items():
            home = Path(shutil.which(executable)).resolve().parents[1]
            shutil.copytree(
                home, self._bases / name, ignore=shutil.ignore_patterns("src.zip", "settings.xml")
            )
        self._build_base("temurin", "eclipse-temurin:25-noble")
        self._build_base("maven", "maven:3-eclipse-temurin-25")
        self._build_base("aether", DEFAULT_IMAGE)
        self.guest.run(f"{BUILD} --tag {image} {self._checkout}/images/node-image")

    def _build_base(self, stage: str, image: str) -> None:
        self.guest.run(f"{BUILD} --target {stage} --tag {image} /share/{self._bases.name}")

    @cached_property
    def _bases(self) -> Path:
        """The build context of the base images."""
        directory = self.guest.share / "bases"
        directory.mkdir()
        (directory / "Dockerfile").write_text(BASE_IMAGES, "utf-8")
        excluded = [f"--exclude=./{each}" for each in ONLY_ON_VMS]
        command = [
            "tar",
            "--numeric-owner",
            "-cf",
            directory / "debian.tar",
            "-C",
            IMAGES / "vm",
            *excluded,
            ".",
        ]
        subprocess.run(command, check=True, timeout=TIMEOUT_SECONDS)
        return directory

    @cached_property
    def _checkout(self) -> str:
        """The guest's copy of the repository."""
        ignored = shutil.ignore_patterns(".*", "__pycache__", "cdktf.out", "node_modules", "tests")
        shutil.copytree(ROOT, self.guest.share / "checkout", ignore=ignored)
        return "/share/checkout"
