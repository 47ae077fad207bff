"""When a local node runs Aether 1.0.0-alpha, and what differs for it. Agents turn it into a cluster of one."""

import shutil
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import ClassVar, Final, override

from aether_infra.applications.desired import write_key
from aether_infra.bundle.archive import REPAIRS_JAR
from aether_infra.cluster.aether_versions import (
    DEFAULT_RELEASE,
    DEFAULT_VERSION,
    RC4_RELEASE,
    Release,
    find_release,
    release_of_image,
)
from aether_infra.cluster.dialects import ALPHA, Dialect
from aether_infra.cluster.jvm_report import format_repaired
from aether_infra.cluster.protocol import Key
from aether_infra.config.syntax import parse, read_text
from aether_infra.dev.build_watcher import Build
from aether_infra.dev.downloads import MAIN_CLASS
from aether_infra.dev.launch import DEV_AGENT_OPTION, HEAP_MIB, NODE_ID, Launch
from aether_infra.dev.local_node import START_SECONDS, LocalNode
from aether_infra.errors import CommandError, ConfigError
from aether_infra.remote.local_ports import LOOPBACK
from aether_infra.remote.management_api import ApiError
from aether_infra.remote.member_list import read_membership
from aether_infra.runtime.builds import ENVELOPE_VERSIONS

REPAIR_AGENT: Final = "repairs"
STANDALONE_AGENT: Final = "standalone"
AGENT_OPTIONS: Final = (
    f"-javaagent:{REPAIRS_JAR.name}={REPAIR_AGENT}:{REPAIR_AGENT}.txt",
    DEV_AGENT_OPTION,
    f"-javaagent:{REPAIRS_JAR.name}={STANDALONE_AGENT}:{STANDALONE_AGENT}.txt",
    f"-javaagent:{REPAIRS_JAR.name}=metrics:metrics.txt",
)
"""Each agent reports to `NAME.txt`. The repairs must load before any class of Aether."""
OTHER_VERSION: Final = f"It must be the JAR of Aether {DEFAULT_VERSION}"


def read_release(config: Path | None) -> Release | None:
    """The release that a configuration names, if any. `read_settings` reports the file's errors."""
    if not config:
        return None
    with suppress(AttributeError, ConfigError):
        document, _ = parse(read_text(config))
        image = document.get("cloud", {}).get("image", "")
        version = document.get("cluster", {}).get("version", "")
        return release_of_image(str(image)) or find_release(str(version))
    return None


def find_sdk(builds: Sequence[Build]) -> Release:
    """The release for which the slices were built."""
    envelopes = [each.envelope or 0 for _, slices in builds for each in slices]
    return RC4_RELEASE if max(envelopes, default=0) >= ENVELOPE_VERSIONS.start else DEFAULT_RELEASE


class AlphaLaunch(Launch):
    """How to start a node of 1.0.0-alpha."""

    version: ClassVar[str] = DEFAULT_VERSION
    dialect: ClassVar[Dialect] = ALPHA
    _release: ClassVar[Release] = DEFAULT_RELEASE
    _main_class: ClassVar[str] = MAIN_CLASS
    _node_options: ClassVar[Sequence[str]] = AGENT_OPTIONS

    @override
    def write_files(self, directory: Path) -> None:
        super().write_files(directory)
        shutil.copyfile(REPAIRS_JAR, directory / REPAIRS_JAR.name)

    @property
    @override
    def _node_variables(self) -> dict[str, str]:
        cluster = self._cluster
        return cluster.environment(cluster.peers({NODE_ID: LOOPBACK}), NODE_ID)


class AlphaNode(LocalNode):
    """A running process of 1.0.0-alpha."""

    @override
    def wait_until_ready(self, seconds: float) -> None:
        """Also tell `app deploy` that the node has the repairs."""
        super().wait_until_ready(seconds)
        self._check_agents()
        lines = self._read_report(REPAIR_AGENT)
        if "applied" not in lines:
            raise CommandError(f"the node has not loaded the repairs. {OTHER_VERSION}")
        jvm = format_repaired(HEAP_MIB, lacks_carriers=any(each.startswith("carriers: ") for each in lines))
        # A supervisor writes this key: see `applications/node_jvms.py`.
        write_key(self.api, f"{Key.ARCHIVES}.{NODE_ID}", f"{self._on_duty_at} {jvm}")

    @override
    def _is_ready(self) -> bool:
        self._on_duty_at = self._find_time_on_duty()
        if not self._on_duty_at:
            try:
                self.check_alive()
            finally:
                self._check_agents()  # An agent reports before it ends the JVM, and its error explains the exit.
        return bool(self._on_duty_at)

    def _find_time_on_duty(self) -> int:
        """The time of the node's lifecycle state, once it is on duty and its own leader; until then 0."""
        api = self.api.within(START_SECONDS)
        with suppress(ApiError), api.expecting("list of lifecycle states"):
            times = [
                each["updatedAt"] for each in api.fetch(api.routes.lifecycles) if each["state"] == "ON_DUTY"
            ]
            if times and read_membership(api).leader:
                return int(times[0])
        return 0

    def _check_agents(self) -> None:
        expected = {"loaded", "applied"}
        lines = [*self._read_report(REPAIR_AGENT), *self._read_report(STANDALONE_AGENT)]
        # Without its carrier threads, a node only copes worse with overload.
        if errors := [each for each in lines if each not in expected and not each.startswith("carriers: ")]:
            raise CommandError(f"the repairs do not fit the node's JAR: {errors[0]}. {OTHER_VERSION}")
