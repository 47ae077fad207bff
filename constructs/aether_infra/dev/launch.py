"""The files, command and environment of a local node. Everything that it reads or writes is in one directory."""

import os
import shlex
import shutil
from collections.abc import Mapping, Sequence
from importlib.resources import files
from pathlib import Path
from typing import Any, ClassVar, Final

from attrs import frozen

from aether_infra.cluster.aether_versions import RC4_RELEASE, RC4_VERSION, Release
from aether_infra.cluster.api_keys import API_KEYS
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.dialects import Dialect
from aether_infra.cluster.ports import Ports
from aether_infra.dev.downloads import NODE_JAR_VARIABLE
from aether_infra.dev.jdk import JAVA_VARIABLES
from aether_infra.dev.local_settings import LocalSettings
from aether_infra.dev.node_keys import ADMIN_VARIABLE, CLIENT_VARIABLE, LocalKeys
from aether_infra.remote.local_ports import LOOPBACK
from aether_infra.runtime.bundle import NODE_JAR
from aether_infra.runtime.features import ACCEPTANCE
from aether_infra.runtime.launch import render_environment
from aether_infra.runtime.routes import DIALECT

NODE_ID: Final = "node-1"
HEAP_MIB: Final = 1536
DEV_JAR: Final = Path(__file__).with_name("dev-agent.jar")
DEV_AGENT: Final = "dev"
DEV_AGENT_OPTION: Final = f"-javaagent:{DEV_JAR.name}={DEV_AGENT}.txt"
MAIN_CLASS: Final = "aetherinfra.lone.LoneNode"
NODE_OPTIONS: Final = (
    f"-javaagent:{NODE_JAR.name}=on",  # The repairs must load before any class of Aether.
    DEV_AGENT_OPTION,
    "-Daether-infra.single-copy=true",  # A stream would wait for a second node.
)
SETTINGS_FILE: Final = "aether.toml"
LOG_SETTINGS_FILE: Final = "log4j2.properties"
INHERITED_VARIABLES: Final = ("SYSTEMROOT",)
"""All that the node gets of the user's environment. Sockets need it on Windows."""
LOCALE: Final = {"LANG": "C.UTF-8"}
"""Java decodes the variables and the names of files with the encoding of the locale."""
OWN_VARIABLES: Final = {
    "CORE_MAX": "1",
    "SYNC_RETRY_INTERVAL_MS": "250",  # The node waits this long for its peers (ProtocolConfig.java).
}
JAVA_OPTIONS: Final = (
    "-XX:TieredStopAtLevel=1",  # A quick start matters more than throughput.
    "-XX:-UsePerfData",  # It would leave a file in /tmp.
    "--enable-native-access=ALL-UNNAMED",  # Java would warn of Netty's libraries,
    "--sun-misc-unsafe-memory-access=allow",  # and of its buffers.
    "-Dstdout.encoding=UTF-8",
    "-Dstderr.encoding=UTF-8",
    f"-Dlog4j2.configurationFile={LOG_SETTINGS_FILE}",
)
DEBUG_OPTIONS: Final = (
    "-Daether.infra.transaction.idle.seconds=86400",  # A transaction looks abandoned at a breakpoint.
)
DIRECTORY_PROPERTIES: Final = (
    "aether-infra.drain",
    "aether.state.dir",
    "aether.storage.defaultRoot",
    "java.io.tmpdir",
    "maven.repo.local",
    "user.home",
)
"""With its own home, the node finds neither the user's Maven settings nor the credentials of a cloud."""


@frozen(kw_only=True, repr=False)
class Launch:
    """How to start a node."""

    version: ClassVar[str] = RC4_VERSION
    dialect: ClassVar[Dialect] = DIALECT
    _release: ClassVar[Release] = RC4_RELEASE
    _main_class: ClassVar[str] = MAIN_CLASS
    _node_options: ClassVar[Sequence[str]] = NODE_OPTIONS

    java: Path
    class_path: Sequence[Path]
    ports: Ports
    settings: LocalSettings
    databases: Mapping[str, Any]
    """The table `[database]`."""
    keys: LocalKeys
    variables: Mapping[str, str]
    """The user's variables for the applications."""
    debug_port: int | None

    def write_files(self, directory: Path) -> None:
        """Write the agents and the settings."""
        for jar in (NODE_JAR, DEV_JAR):
            shutil.copyfile(jar, directory / jar.name)
        (directory / SETTINGS_FILE).write_text(self._node_variables["NODE_SETTINGS"], "utf-8")
        (directory / LOG_SETTINGS_FILE).write_bytes(
            files(__package__).joinpath(LOG_SETTINGS_FILE).read_bytes()
        )

    def build_command(self, directory: Path) -> list[str]:
        """The command, which must run in the directory. Later options override those of a cluster's node."""
        return [
            str(self.java),
            *shlex.split(self._node_variables["JAVA_OPTS"]),
            *JAVA_OPTIONS,
            *(f"-D{name}={directory}" for name in DIRECTORY_PROPERTIES),
            *self._debug_options,
            *self._node_options,
            "--class-path",
            os.pathsep.join(map(str, self.class_path)),
            self._main_class,
            f"--config={SETTINGS_FILE}",
        ]

    @property
    def environment(self) -> dict[str, str]:
        """All variables of the process."""
        inherited = {name: os.environ[name] for name in INHERITED_VARIABLES if name in os.environ}
        own = {**self._node_variables, **OWN_VARIABLES, API_KEYS: self.keys.format_list()}
        # The node gets UTF-8, whatever the encoding of the user's locale.
        given = {
            name: os.fsdecode(each.encode(errors="surrogateescape")) for name, each in self.variables.items()
        }
        variables = {**inherited, **LOCALE, **given, **own}
        del variables["NODE_SETTINGS"]  # It can contain a password.
        return variables

    @property
    def _debug_options(self) -> list[str]:
        """The protocol has no authentication, so the port must not be reachable from another computer."""
        if not self.debug_port:
            return []
        address = f"{LOOPBACK}:{self.debug_port}"
        return [
            f"-agentlib:jdwp=transport=dt_socket,server=y,suspend=n,quiet=y,address={address}",
            *DEBUG_OPTIONS,
        ]

    @property
    def _node_variables(self) -> dict[str, str]:
        """Those of a core node with the same settings, so that the defaults are those of a cluster."""
        return render_environment(self._cluster, "", NODE_ID)

    @property
    def _cluster(self) -> AetherCluster:
        table, key = ACCEPTANCE
        tables = {**self.settings.tables, "cluster": {"environment": "local"}, table: {key: True}}
        if self.databases:
            tables["database"] = self.databases
        return AetherCluster(
            name="dev",
            release=self._release,
            ports=self.ports,
            heap_mib=HEAP_MIB,
            garbage_collector="g1",
            settings=tables,
            public_routes=self.settings.public_routes,
            cors_origins=self.settings.cors_origins,
        )


def list_ignored_variables() -> list[str]:
    """The user's variables that would configure a node if it got them."""
    used = {NODE_JAR_VARIABLE, "AETHER_CONFIG", ADMIN_VARIABLE, CLIENT_VARIABLE}
    names = (name for name in os.environ if name.startswith(("AETHER_", "OTEL_")) or name in JAVA_VARIABLES)
    return sorted({*names} - used)
