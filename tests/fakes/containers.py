"""Containers made of Linux namespaces: each has its own process tree and the directories of Aether's image."""

import os
import signal
import subprocess
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

FAKES = Path(__file__).parent
USER_ID = 1000


def start(
    command: Sequence[str],
    environment: Mapping[str, str],
    *,
    root: Path,
    log: Path,
    network: str = "",
    user_id: int = USER_ID,
    volumes: Sequence[str] = (),
    read_only: bool = False,
    wrapper: Sequence[str] = (),
) -> subprocess.Popen[bytes]:
    """Start a container.

    Args:
        command: the command. It is process 1 of the container.
        environment: its environment variables.
        root: an empty directory on which to mount the container's private file system.
        log: the file for its output.
        network: name of its network namespace; default: that of this process.
        user_id: the user that runs the command.
        volumes: additional directories and files, as `SOURCE:TARGET`.
        read_only: whether the root file system is read-only.
        wrapper: a command that executes its arguments, for example in a cgroup.

    Returns:
        A process that exits when the container does, with the same status.
    """
    enter = ["nsenter", f"--net=/run/netns/{network}"] if network else []
    isolate = ["unshare", "--mount", "--pid", "--fork", "--kill-child"]
    launcher = [str(FAKES / "container_bin/container"), str(root), str(user_id)]
    options = {"VOLUMES": " ".join(volumes), "READ_ONLY": "yes" if read_only else ""}
    with log.open("ab") as output:
        return subprocess.Popen(
            [*wrapper, *enter, *isolate, *launcher, *command],
            env={**environment, **options},
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
        )


def processes(container: int) -> list[int]:
    """Ids of all processes in a container, process 1 first.

    Args:
        container: id of the process that `start` returned.
    """
    found = [container]
    for process in found:
        try:
            threads = list(Path(f"/proc/{process}/task").iterdir())
        except FileNotFoundError, ProcessLookupError:
            continue
        for thread in threads:  # Linux lists a child under the thread that has started it
            with suppress(FileNotFoundError, ProcessLookupError):
                found += map(int, (thread / "children").read_text(encoding="utf-8").split())
    return found[1:]


def first_process(container: int) -> int:
    """The id of a container's process 1, outside the container.

    Raises:
        ProcessLookupError: the container has not started yet, or has exited.
    """
    if found := processes(container):
        return found[0]
    raise ProcessLookupError(container)


def inside(container: int, command: Sequence[str], user_id: int = USER_ID) -> list[str]:
    """Wrap a command so that it runs in a container. Run the result with the container's environment variables."""
    target = f"--target={first_process(container)}"
    return [
        "nsenter", target, "--mount", "--net", "--pid", "--root", "--wd",
        f"--setuid={user_id}", f"--setgid={user_id}", *command,
    ]  # fmt: skip


def stop(container: int, timeout_seconds: float) -> None:
    """Stop a container: SIGTERM to process 1, and SIGKILL after the timeout."""
    deadline = time.monotonic() + timeout_seconds
    for number in (signal.SIGTERM, signal.SIGKILL):
        with suppress(ProcessLookupError):
            os.kill(first_process(container), number)
        while processes(container) and time.monotonic() < deadline:
            time.sleep(0.1)
