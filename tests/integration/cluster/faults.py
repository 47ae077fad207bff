"""Faults for the nodes of `local_cluster.py`, real or fake.

Each is a context manager, and ends with its block. It yields a check of whether the fault has run its course,
for example because a killed process has been replaced:

    with FAULTS["kill-watcher"](cluster.nodes) as is_over:
        cluster.wait_for("the watcher is back", is_over)

No fault outlives the namespaces of the cluster, even if its script is killed.
"""

import os
import shutil
import signal
import subprocess
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Literal

from local_cluster import Container, Node, containers

type IsOver = Callable[[], bool]
type Fault = Callable[[Sequence[Node]], AbstractContextManager[IsOver]]

PARTS = ("main", "health-server", "watcher", "keeper", "reporter", "relay")
"""The supervisor's processes."""
MIB = 2**20


def never() -> bool:
    return False


def find_leader(nodes: Sequence[Node]) -> Node:
    return next(node for node in nodes if node.leader() == node.id)


def find_follower(nodes: Sequence[Node]) -> Node:
    """The last node that is not the leader. The faults of a single node strike this one."""
    return next(node for node in reversed(nodes) if node.leader() != node.id)


def find_root(container: Container) -> Path | None:
    """The path of a container's file system; None unless its command runs."""
    for process in containers.processes(container.process.pid)[:1]:
        root = Path(f"/proc/{process}/root")
        with suppress(OSError):
            if root.readlink() == container.root:
                return root
    return None


def find_process(node: Node, name: str) -> int | None:
    """The id, outside the container, of `java` or one of `PARTS`; None while it does not run."""
    if name == "java":
        return node.java()
    container = node.containers[0]
    if not (root := find_root(container)):
        return None
    try:
        inner_id = (
            "1" if name == "main" else (root / f"tmp/parts/{name}.pid").read_text("utf-8").partition(" ")[0]
        )
    except OSError:
        return None
    for process in containers.processes(container.process.pid):
        with suppress(OSError):
            status = Path(f"/proc/{process}/status").read_text("utf-8")
            if f"NSpid:\t{process}\t{inner_id}\n" in status and "State:\tZ" not in status:
                return process
    return None


@contextmanager
def repeating(action: Callable[[], object], pause_seconds: float) -> Iterator[None]:
    """Run an action once, and then repeatedly in the background."""
    stopped = threading.Event()

    def repeat() -> None:
        while not stopped.wait(pause_seconds):
            action()

    action()
    thread = threading.Thread(target=repeat, daemon=True)
    thread.start()
    try:
        yield
    finally:
        stopped.set()
        thread.join()


# ---- Processes -------------------------------------------------------------------------------------------------------


def is_asleep(process: int) -> bool:
    """Whether a process waits for something. A signal wakes it before it stops."""
    with suppress(OSError):
        return "State:\tS" in Path(f"/proc/{process}/status").read_text("utf-8")
    return False


@contextmanager
def signal_process(node: Node, name: str, number: signal.Signals) -> Iterator[IsOver]:
    """Kill or freeze `java` or one of `PARTS`. The fault is over once that process is replaced or resumed."""
    process = find_process(node, name)
    assert process, f"{node.id} runs no {name}"
    try:
        os.kill(process, number)
        yield (
            lambda: (
                find_process(node, name) not in {process, None}
                or (number == signal.SIGSTOP and is_asleep(process))
            )
        )
    finally:
        if find_process(node, name) == process:  # Otherwise, another process may have its id by now.
            with suppress(ProcessLookupError):
                os.kill(process, signal.SIGCONT)


def signal_follower(name: str, number: signal.Signals) -> Fault:
    return lambda nodes: signal_process(find_follower(nodes), name, number)


# ---- The network -----------------------------------------------------------------------------------------------------


@contextmanager
def fail_dns(nodes: Sequence[Node], failure: Literal["drop", "servfail"]) -> Iterator[IsOver]:
    """Fail every DNS query of these nodes."""
    for node in nodes:
        node.dns_failure = failure
    try:
        yield never
    finally:
        for node in nodes:
            node.dns_failure = ""


@contextmanager
def drop_packets(receiver: Node, senders: Sequence[Node], protocol: str = "all") -> Iterator[IsOver]:
    """Drop what other nodes send to a node. The load balancer and the name server still reach it."""
    receiver.block([node.number for node in senders if node is not receiver], protocol)
    try:
        yield never
    finally:
        receiver.block(())


@contextmanager
def partition(nodes: Sequence[Node]) -> Iterator[IsOver]:
    """Separate a follower from its peers, in both directions."""
    follower = find_follower(nodes)
    with ExitStack() as rules:
        for node in nodes:
            rules.enter_context(drop_packets(node, nodes if node is follower else [follower]))
        yield never


def deafen_follower(nodes: Sequence[Node], protocol: str) -> AbstractContextManager[IsOver]:
    """Drop the leader's packets to one follower."""
    return drop_packets(find_follower(nodes), [find_leader(nodes)], protocol)


@contextmanager
def lose_leader(nodes: Sequence[Node]) -> Iterator[IsOver]:
    """Drop Aether's own traffic, while the management ports respond.

    The fault is over once most nodes have noticed. A real node can name its last leader for over a minute.
    """

    def is_over() -> bool:
        unaware = [node for node in nodes if node.is_ready() and node.leader() not in {"", "none"}]
        return len(unaware) <= len(nodes) // 2

    with ExitStack() as rules:
        for node in nodes:
            rules.enter_context(drop_packets(node, nodes, "udp"))
        yield is_over


# ---- Storage ---------------------------------------------------------------------------------------------------------


def change_mount(container: Container, command: str, path: str, descriptors: Sequence[int] = ()) -> None:
    """Run `mount` or `umount` on a path of a container without accessing that path, unless the container has exited."""
    if not find_root(container):
        return
    enter = ["nsenter", f"--target={container.process.pid}", "--mount"]
    options = ["--no-canonicalize", "--no-mtab", "--internal-only", f"{container.root}{path}"]
    done = subprocess.run([*enter, *command.split(), *options], pass_fds=descriptors, timeout=60, check=False)
    if find_root(container):
        done.check_returncode()


@contextmanager
def hang_data(nodes: Sequence[Node]) -> Iterator[IsOver]:
    """Cover `/data` with a FUSE file system that never responds, also in containers that start later.

    As on a hard NFS mount, every access blocks, and only a fatal signal interrupts it. Calls that still wait when
    the fault ends fail.
    """
    covered = set()

    def cover() -> None:
        for container in filter(find_root, {node.containers[0] for node in nodes} - covered):
            device = os.open("/dev/fuse", os.O_RDWR)
            mounts.callback(os.close, device)
            options = f"fd={device},rootmode=40000,user_id=0,group_id=0,allow_other"
            change_mount(container, f"mount -t fuse -o {options} hung", "/data", [device])
            mounts.callback(change_mount, container, "umount --lazy", "/data")
            covered.add(container)

    with ExitStack() as mounts, repeating(cover, 0.1):
        yield never


@contextmanager
def fill_tmp(nodes: Sequence[Node]) -> Iterator[IsOver]:
    """Shrink the file system of `/tmp`, and keep it full. As on Fargate, a new container gets an empty one."""
    running = [node.containers[0] for node in nodes]

    def fill() -> None:
        for root in filter(None, map(find_root, running)):
            with suppress(OSError), (root / "tmp/filler").open("ab", buffering=0) as filler:
                filler.write(bytes(shutil.disk_usage(root).free))

    def restore(container: Container, size: int) -> None:
        change_mount(container, f"mount -o remount,size={size}", "")
        if root := find_root(container):
            (root / "tmp/filler").unlink(missing_ok=True)

    with ExitStack() as mounts:
        for container in running:
            usage = shutil.disk_usage(find_root(container))
            change_mount(container, f"mount -o remount,size={usage.used + MIB}", "")
            mounts.callback(restore, container, usage.total)
        with repeating(fill, 0.1):
            yield never


PART_FAULTS: dict[str, Fault] = {
    f"{verb}-{name}": signal_follower(name, number)
    for name in PARTS
    for verb, number in (("kill", signal.SIGKILL), ("freeze", signal.SIGSTOP))
}
FAULTS: dict[str, Fault] = {
    "no-dns": partial(fail_dns, failure="drop"),
    "dns-servfail": partial(fail_dns, failure="servfail"),
    "hung-data": hang_data,
    "full-tmp": fill_tmp,
    **PART_FAULTS,
    "freeze-java": signal_follower("java", signal.SIGSTOP),
    "partition": partition,
    "deaf-follower": partial(deafen_follower, protocol="all"),
    "deaf-follower-udp": partial(deafen_follower, protocol="udp"),
    "lost-leader": lose_leader,
}
