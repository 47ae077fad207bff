"""Builds our Dockerfiles, unchanged, with the real Docker of a guest.

The base images are assembled from Debian 13, which `python:3.14-slim` is also based on. Their package managers use a
file server on the guest.
"""

import shutil
import subprocess
from functools import cached_property
from pathlib import Path

from servers import TIMEOUT_SECONDS
from vm_services import REGISTRIES

from aether_infra.cluster.aether_versions import DEFAULT_IMAGE
from configs import ROOT
from guests.downloads import download_libraries, download_python, download_wheels
from guests.guest import IMAGES
from guests.network import Network
from guests.seeds import Seed

PYTHON_VERSION = (ROOT / ".python-version").read_text("utf-8").strip()
FILES = f"http://{Seed().address}:8000"
MIRROR = REGISTRIES["digitalocean"]
"""The registry that needs no login. It stands for Docker Hub and for GitHub's registry."""
RELEASED_IMAGE = DEFAULT_IMAGE.replace("ghcr.io", MIRROR)
CLI = "/opt/aether-infra/bin/aether-infra"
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
COPY python /opt/python
ENV PATH=/opt/python/bin:$PATH
ENV PIP_COMPILE=0 PIP_NO_INDEX=1 PIP_TRUSTED_HOST={Seed().address} PIP_FIND_LINKS={FILES}/share/wheels/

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
        self.guest.run(f"systemd-run python3 -m http.server --bind {self.guest.seed.address} --directory /")
        self.guest.wait_until(f"test -e /run/cloud-init/result.json; docker version; curl -sSf {FILES}")

    def build_manager(self, extra: str, image: str) -> None:
        """Build the manager's image, as the manual describes."""
        self._share_python(extra)
        self._build_base("python", f"python:{PYTHON_VERSION}-slim")
        self.guest.run(self.manager_command(extra, image))

    def manager_command(self, extra: str, image: str) -> str:
        options = f"--file images/manager/Dockerfile --build-arg EXTRA={extra} --tag {image}"
        return f"cd {self._checkout}; {BUILD} {options} ."

    def install_cli(self) -> None:
        """Build a wheel of this package, and install it as `CLI`."""
        self._share_python("runtime-aws")  # These include the CLI's own dependencies.
        self.guest.run(f"""
            /share/bases/python/bin/python -m venv /opt/aether-infra
            export PIP_COMPILE=0 PIP_NO_INDEX=1 PIP_FIND_LINKS=/share/wheels
            /opt/aether-infra/bin/pip wheel --no-deps --wheel-dir /root/wheel {self._checkout}
            /opt/aether-infra/bin/pip install /root/wheel/*.whl
        """)

    def publish_node_bases(self, node_jar: str) -> None:
        """Let Docker pull what the patched image is built from. The base images have the host's JDK and Maven."""
        shutil.copytree(download_libraries(node_jar), self.guest.share / "maven")
        shutil.copy(node_jar, self._bases / "aether-node.jar")
        for name, executable in {"java": "java", "maven": "mvn"}.items():
            home = Path(shutil.which(executable)).resolve().parents[1]
            shutil.copytree(
                home, self._bases / name, ignore=shutil.ignore_patterns("src.zip", "settings.xml")
            )
        images = {
            "temurin": f"{MIRROR}/library/eclipse-temurin:25-noble",
            "maven": f"{MIRROR}/library/maven:3-eclipse-temurin-25",
            "aether": RELEASED_IMAGE,
        }
        self.guest.run(f"""
            echo '{{"registry-mirrors": ["https://{MIRROR}"]}}' >/etc/docker/daemon.json
            systemctl restart docker
        """)
        for stage, image in images.items():
            self._build_base(stage, image)
            self.guest.run(f"docker push {image}")

    def _share_python(self, extra: str) -> None:
        wheels = download_wheels(extra, PYTHON_VERSION)
        shutil.copytree(wheels, self.guest.share / "wheels", dirs_exist_ok=True)
        if not (self._bases / "python").exists():
            shutil.copytree(download_python(PYTHON_VERSION), self._bases / "python", symlinks=True)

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
