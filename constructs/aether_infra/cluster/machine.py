"""The cloud-init user data of a VM that runs one container, for any cloud.

It works on Container-Optimized OS (no package manager, and `/etc` is reset at each boot), Ubuntu, Amazon Linux and
Oracle Linux. cloud-init writes the files and a systemd service. The service performs every step that can fail
temporarily (disk, packages, registry, secrets), so that systemd retries it.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from hashlib import sha256
from shlex import join, quote
from typing import Any, Final, Literal

from attrs import evolve, field, frozen

from aether_infra.cluster.cluster import DATA_PATH, STOP_TIMEOUT_SECONDS, AetherCluster
from aether_infra.cluster.scripts import read_script, strip_comments, strip_python_comments
from aether_infra.cluster.secrets_script import PRINT_VARIABLE
from aether_infra.cluster.supervisor import compress_word

CONFIG_DIRECTORY: Final = "/etc/aether"
"""The directory for all files except the systemd units."""
SERVICE: Final = "aether.service"
UNIT_DIRECTORY: Final = "/etc/systemd/system"
_CONTAINER_OPTIONS: Final = (
    "--network=host",
    "--user=1000:1000",
    "--read-only",
    "--tmpfs=/tmp:exec",  # Netty unpacks its QUIC library there, and Docker's default is `noexec`
    "--cap-drop=ALL",
    "--security-opt=no-new-privileges",
    "--ulimit=nofile=65536:65536",
)
_VARIABLE_ARGUMENTS: Final = """\
    load_environment
    for _option in {options}; do
        _name=${{_option#*=}}
        eval "_value=\\$$_name"
        unset "$_name"
        set -- "$@" "$_option=$_value"
    done
"""
"""Turns the container's variables into arguments, so that the engine's client does not have them in its environment."""
_EXPORT_VARIABLES: Final = """\
    for _file in /run/aether/variable-*; do
        [ -f "$_file" ] || continue
        _value=$(cat "$_file"; echo .)
        export "${_value%.}"
        set -- "$@" "--env=${_file#*/variable-}"
    done
"""


@frozen(kw_only=True)
class Machine:
    """The container and setup scripts of a VM. Strings may contain Terraform references whose values have no quotes."""

    image: str
    """Image of the container."""
    environment: Mapping[str, str]
    """Its environment variables. `HEAP_PLACEHOLDER` in `JAVA_OPTS` becomes three quarters of the VM's memory."""
    command: Sequence[str] = ()
    """Command of the container; default: that of the image."""
    compresses_script: bool = False
    """Whether `machine.sh` and the script of a command `sh -c SCRIPT …` are compressed, to make room."""
    tcp_ports: Sequence[int] = ()
    """TCP ports to open in the host firewall, if the VM has one."""
    udp_ports: Sequence[int] = ()
    """UDP ports to open in the host firewall, if the VM has one."""
    stop_timeout_seconds: int = STOP_TIMEOUT_SECONDS
    """Time between SIGTERM and SIGKILL."""
    data_device: str = ""
    """Block device for `/data`, such as `/dev/disk/by-id/google-data`. The VM waits ten minutes for it, and
    formats it if it is empty. Default: a directory on the boot disk."""
    engine: Literal["docker", "podman"] = "docker"
    """Container engine: Podman on Oracle Linux."""
    packages: Sequence[str] = ("docker.io",)
    """Packages to install with apt-get or dnf; empty if the VM image contains the engine."""
    login_script: str = ""
    """Shell script that logs in to the registry before each pull. If a pull fails, the VM uses its cached image."""
    secrets_script: str = ""
    """Shell script that prints secret environment variables, one `NAME=value` per line. The container starts only if it
    succeeds. The engine stores the values with the container, on the boot disk, where only root can read them."""
    host_script: str = ""
    """Shell script that prints the environment variables that are specific to this VM, in the same format."""
    log_driver: str = "journald"
    """The engine's logging driver. All but journald drop lines instead of blocking the container."""
    log_options: Sequence[str] = ()
    """Options of the logging driver, as `name=value` without spaces."""
    engine_options: Sequence[str] = ()
    """Additional options for the engine's `run` command."""
    files: Mapping[str, str] = field(factory=dict)
    """Additional files by absolute path, readable by root only."""
    units: Sequence[str] = ()
    """Additional systemd units to start. Define them in `files`."""


def node_machine(
    cluster: AetherCluster,
    *,
    environment: Mapping[str, str],
    stop_timeout_seconds: int = STOP_TIMEOUT_SECONDS,
    **settings: Any,
) -> Machine:
    """Describe a VM that runs an Aether node. On shutdown, it drains from the load balancer before the node stops.

    `stop_timeout_seconds` does not include the drain. `settings` are other fields of `Machine`.
    """
    ports = cluster.ports
    drain_seconds = cluster.health.drain_seconds
    return Machine(
        environment={**environment, "DRAIN_SECONDS": str(drain_seconds)},
        command=cluster.start_command,
        stop_timeout_seconds=stop_timeout_seconds + drain_seconds,
        tcp_ports=(ports.management, ports.application, ports.health, ports.cluster),
        udp_ports=(ports.cluster, ports.failure_detection),
        **settings,
    )


def fetch_supervisor(machine: Machine, read: str) -> Machine:
    """Take the supervisor out of a node's user data, to make room for its settings.

    `read` is a command of the secrets script that prints the supervisor, gzipped and base64-encoded. The VM keeps the
    result, because its user data may outlive that version.
    """
    shell, option, script, *arguments = machine.command
    file = f"{CONFIG_DIRECTORY}/supervisor-{sha256(script.encode()).hexdigest()[:12]}.sh"
    lines = [
        machine.secrets_script,
        PRINT_VARIABLE,
        f"if [ ! -s {file} ]; then",
        f"{read} | base64 -d | gzip -d >{file}.part",
        f"mv {file}.part {file}",
        "fi",
        f'print_variable "AETHER_SUPERVISOR=$(cat {file})"',
    ]
    start = 'eval "unset AETHER_SUPERVISOR; $AETHER_SUPERVISOR"'
    return evolve(machine, command=[shell, option, start, *arguments], secrets_script="\n".join(lines))


def manager_environment(port: int) -> dict[str, str]:
    """Environment variables of the runtime manager in any container."""
    return {
        "AETHER_HOST": "0.0.0.0",  # noqa: S104 - firewall rules restrict access
        "AETHER_JOURNAL": f"{DATA_PATH}/journal.db",
        "AETHER_PORT": str(port),
    }


def manager_machine(
    *,
    port: int,
    runtime_output: str,
    environment: Mapping[str, str] | None = None,
    host_script: str = "",
    **settings: Any,
) -> Machine:
    """Describe a VM that runs the runtime manager. `settings` are other fields of `Machine`.

    `runtime_output` is the Terraform output `runtime` as base64-encoded JSON, which avoids quoting problems.
    """
    return Machine(
        # `JAVA_OPTS` is read on every VM.
        environment={**manager_environment(port), "JAVA_OPTS": "", **(environment or {})},
        tcp_ports=[port],
        host_script=f'{host_script}echo "AETHER_RUNTIME=$(base64 -d {CONFIG_DIRECTORY}/runtime)"',
        files={f"{CONFIG_DIRECTORY}/runtime": runtime_output},
        **settings,
    )


def cloud_config(machine: Machine) -> str:
    """Render the user data of a VM: `#cloud-config` followed by JSON, which is valid YAML."""
    document = cloud_config_document(machine)
    return f"#cloud-config\n{json.dumps(document, sort_keys=True, ensure_ascii=False)}\n"


def cloud_config_document(machine: Machine) -> dict[str, Any]:
    """Build the cloud-config document: the files to write and the units to start."""
    ports = [*(f"{port}/tcp" for port in machine.tcp_ports), *(f"{port}/udp" for port in machine.udp_ports)]
    settings = {
        "DEVICE": machine.data_device,
        "ENGINE": machine.engine,
        "IMAGE": machine.image,
        "LOG_OPTIONS": _log_options(machine),
        "PACKAGES": " ".join(machine.packages),
        "PORTS": " ".join(ports),
        "STOP_TIMEOUT_SECONDS": machine.stop_timeout_seconds,
        # Oracle Linux enforces SELinux: the volume needs a private label.
        "VOLUME_OPTIONS": ":Z" if machine.engine == "podman" else "",
    }
    contents = {
        f"{CONFIG_DIRECTORY}/settings.sh": "".join(
            f"{name}={quote(str(value))}\n" for name, value in settings.items()
        ),
        f"{CONFIG_DIRECTORY}/container.sh": _container_script(machine),
        f"{CONFIG_DIRECTORY}/login.sh": f"{machine.login_script}\n",
        f"{CONFIG_DIRECTORY}/secrets.sh": f"{machine.secrets_script}\n",
        f"{CONFIG_DIRECTORY}/host.sh": f"{machine.host_script}\n",
        f"{CONFIG_DIRECTORY}/machine.sh": _host_program(machine),
        **machine.files,
    }
    # An environment file has one line for each variable, so the shell sets multiline values.
    exports = "".join(
        f"export {name}={quote(value)}\n" for name, value in sorted(machine.environment.items())
    )
    units = [SERVICE, *machine.units]
    return {
        "write_files": [
            *(_file(path, content, "0600") for path, content in sorted(contents.items())),
            _file(f"{UNIT_DIRECTORY}/{SERVICE}", _unit(machine), "0644"),
            # Large values between the scripts would keep gzip from finding what those have in common.
            _file(f"{CONFIG_DIRECTORY}/environment.sh", exports, "0600"),
        ],
        "runcmd": [
            ["systemctl", "daemon-reload"],
            ["systemctl", "enable", *units],
            ["systemctl", "start", "--no-block", *units],
        ],
    }


def update_script(cluster: AetherCluster, cloud_config: str, guard: Mapping[str, Any] | None = None) -> str:
    """Build a shell script that applies new settings to a VM, and fails unless its node rejoins the cluster.

    `cloud_config` is the VM's new user data, gzipped and base64-encoded. For `guard`, see `update_guard.py`.
    """
    script = strip_python_comments(read_script("update_machine.py"))
    joined = cluster.joined_command
    if not guard:  # in an SSM document, the code shares its room with the settings
        program = f"{compress_word(script)}\nupdate('$config', {joined!r})"
        return f"config='{cloud_config}'\npython3 - <<END\n{program}\nEND\n"
    rule = "from aether_infra.cluster.quorum import blocking_nodes"
    script += strip_python_comments(read_script("update_guard.py").replace(rule, read_script("quorum.py")))
    call = f"update({cloud_config!r}, {joined!r}, lambda: must_wait({guard!r}))"
    return f"python3 - <<'END'\n{script}{call}\nEND\n"


def quorum_check_command() -> list[str]:
    """The command that prints, on a core node's VM, the state of each core node."""
    return ["sh", "-c", strip_comments(read_script("check-quorum.sh"))]


def _host_program(machine: Machine) -> str:
    script = strip_comments(read_script("machine.sh"))
    return f'eval "{compress_word(script)}"\n' if machine.compresses_script else script


def _log_options(machine: Machine) -> str:
    options = list(machine.log_options)
    if machine.log_driver != "journald":
        options += ["mode=non-blocking", "max-buffer-size=10m"]
    return " ".join([f"--log-driver={machine.log_driver}", *(f"--log-opt={each}" for each in options)])


def _container_script(machine: Machine) -> str:
    """The command that starts the container. While `docker run` waits for its logging driver, it ignores SIGTERM."""
    variables = join(f"--env={name}" for name in sorted(machine.environment))
    executable, *arguments = machine.command or ("",)
    entry_point = f"--entrypoint {quote(executable)} " if executable else ""
    words = [quote(each) for each in arguments]
    if machine.compresses_script:
        words[1] = f'"{compress_word(arguments[1])}"'
    options = [*_CONTAINER_OPTIONS, *machine.engine_options]
    if machine.engine == "podman":
        # A shutdown stops Podman's default slice at once, which would kill the node while it drains.
        options.append("--cgroup-parent=system.slice")
    return (
        "start_container() (\n"
        f"{_VARIABLE_ARGUMENTS.format(options=variables)}"
        f"{_EXPORT_VARIABLES if PRINT_VARIABLE in machine.secrets_script else ''}"
        f'    timeout -s KILL 90 "$ENGINE" run "$@" {join(options)} {entry_point}"$IMAGE" {" ".join(words)}\n'
        ")\n"
    )


def _unit(machine: Machine) -> str:
    """The service. `After` also makes the container stop before its disk, and Java exits with 143 after SIGTERM."""
    engine = " docker.service" if machine.engine == "docker" else ""
    return f"""\
[Unit]
Description=Aether
Wants=network-online.target
After=network-online.target var-lib-aether-data.mount{engine}
StartLimitIntervalSec=0
[Service]
ExecStartPre=/bin/sh {CONFIG_DIRECTORY}/machine.sh prepare
ExecStart=/bin/sh {CONFIG_DIRECTORY}/machine.sh run
ExecStop=-/bin/sh {CONFIG_DIRECTORY}/machine.sh stop
SuccessExitStatus=143
Restart=always
RestartSec=5
TimeoutStartSec=infinity
TimeoutStopSec={machine.stop_timeout_seconds + 30}
[Install]
WantedBy=multi-user.target
"""


def _file(path: str, content: str, permissions: str) -> dict[str, str]:
    return {"path": path, "permissions": permissions, "content": content}
