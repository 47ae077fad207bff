"""The container image of a node: with the real JAR if `AETHER_NODE_JAR` names one, and otherwise with the fake."""

import io
import os
import shutil
import tarfile
from pathlib import Path

from bare_nodes import HAS_RC4
from containers import FAKES, USER_ID

from guests.guest import IMAGES
from guests.network import Network

NODE_JAR = os.environ.get("AETHER_NODE_JAR")
COLLECTOR = "-XX:+UseG1GC" if HAS_RC4 else "-XX:-UseG1GC -XX:+UseSerialGC"
FRUGAL_JAVA = f"-XX:TieredStopAtLevel=1 -XX:-UseZGC {COLLECTOR}"
"""Several guests share the host's CPUs."""
LOG_UNTIL_EXIT = "-Dlog4j2.shutdownHookEnabled=false"
"""Log4j's shutdown hook races with Aether's, and would often drop the line that shows a graceful stop."""
FAKE_JAVA = """\
#!/usr/bin/python3
import ctypes, glob, runpy, shutil, sys, tempfile
if "-jar" in sys.argv:
    with tempfile.TemporaryDirectory() as directory:
        try:
            ctypes.CDLL(shutil.copy(glob.glob("/usr/lib/*/libz.so.1")[0], directory))
        except OSError as error:
            sys.exit(f'Exception in thread "main" java.lang.UnsatisfiedLinkError: {error}')
runpy.run_path("/app/aether-node.jar", run_name="__main__")
"""
"""Like Netty's `NativeLibraryLoader`, it unpacks a native library into the temporary directory and loads it."""


def push_node_image(network: Network, image: str = "aether/node:1") -> None:
    """Push an image with the user and the directories of `aether/docker/aether-node/Dockerfile` in Aether's source."""
    layer = io.BytesIO()
    with tarfile.open(fileobj=layer, mode="w") as archive:
        archive.add(IMAGES / "container", ".")
        _add(archive, "app")
        _add(archive, "data")
        _add(
            archive,
            "etc/passwd",
            f"root:x:0:0::/:/bin/sh\naether:x:{USER_ID}:{USER_ID}::/home/aether:/bin/sh\n",
        )
        archive.add(Path(NODE_JAR or FAKES / "container_bin/java").resolve(), "app/aether-node.jar")
        if NODE_JAR:
            archive.dereference = True
            archive.add(Path(shutil.which("java")).resolve().parents[1], "opt/java", filter=_without_sources)
        else:
            _add(archive, "opt/java/bin/java", FAKE_JAVA)
    settings = {
        "Env": ["PATH=/opt/java/bin:/usr/bin", f"_JAVA_OPTIONS={FRUGAL_JAVA} {LOG_UNTIL_EXIT}"],
        "Labels": {"name": image},
        "User": "aether",
        "WorkingDir": "/app",
    }
    network.push(image, [layer.getvalue()], settings)


def _without_sources(entry: tarfile.TarInfo) -> tarfile.TarInfo | None:
    return None if entry.name.endswith(("/jmods", "/src.zip")) else entry


def _add(archive: tarfile.TarFile, name: str, content: str = "") -> None:
    """Add a file of the image's user, or without content a directory."""
    entry = tarfile.TarInfo(name)
    entry.type = tarfile.REGTYPE if content else tarfile.DIRTYPE
    entry.uid = entry.gid = USER_ID
    entry.mode = 0o755
    entry.size = len(content)
    archive.addfile(entry, io.BytesIO(content.encode()))
