"""Applications with one topic, which need no SDK. `GET /place/ID` publishes an event, and each subscriber logs it."""

import re
import subprocess
import zipfile
from collections import Counter
from collections.abc import Collection, Mapping
from pathlib import Path

from attrs import frozen

from aether_infra.applications.jars import Blueprint

TOPIC = {"messaging": {"placed": {"topic_name": "placed"}}}
SOURCES = Path(__file__).with_name("club_slices")
PACKAGE = "sample"
"""Each slice replaces it with its own name. The same length keeps a class valid."""
PUBLISHER = "orders"
PUBLISHES = """publish.topics.count=1
publish.topic.0.config=messaging.placed
routes.count=1
route.0.handler=place
route.0.method=GET
route.0.path=/place/{id}
route.0.security=public
"""
SUBSCRIBES = """topic.subscriptions.count=1
topic.subscription.0.config=messaging.placed
topic.subscription.0.method=handle
"""


@frozen
class Part:
    """A slice. Its name has six letters."""

    version: str
    descriptor: str = SUBSCRIBES
    calls: str = ""
    is_broken: bool = False


@frozen
class Builder:
    directory: Path

    @classmethod
    def compile(cls, directory: Path, javac: Path, node_jar: Path | str) -> Builder:
        command = [javac, "-proc:none", "-cp", node_jar, "-d", directory / "club-classes", *SOURCES.iterdir()]
        subprocess.run(command, check=True, timeout=300)
        return cls(directory)

    def build(
        self,
        version: str,
        parts: Mapping[str, Part],
        *,
        name: str = "club",
        build: str = "",
        group: str = "com.example",
    ) -> list[Path]:
        """Return the arguments of `app deploy`, with the blueprint first. `build` changes the content of each JAR."""
        artifacts = {each: f"{group}:club-{each}:{part.version}" for each, part in parts.items()}
        blueprint = Blueprint(f"com.example:{name}:{version}", {}, {})
        files = [self.directory / f"{name}.jar"]
        files[0].write_bytes(blueprint.with_slices(dict.fromkeys(artifacts.values(), 1)).jar)
        for each, part in parts.items():
            files.append(self.directory / f"club-{each}.jar")
            called = artifacts.get(part.calls, "")
            classes = self._copy_classes(each, part.version, called)
            if part.is_broken:
                classes[f"club/{each}/ClubFactory$Instance.class"] = b"broken"
            content = self._describe(each, part, artifacts[each], called) | classes
            with zipfile.ZipFile(files[-1], "w") as jar:
                for path, data in (content | {"build": build}).items():
                    jar.writestr(path, data)
        return files

    def gate_of(self, name: str) -> Path:
        """The file that keeps a slice from starting while it exists."""
        return self.directory / f"{name}.gate"

    def _describe(self, name: str, part: Part, artifact: str, called: str) -> dict[str, str]:
        factory = f"club.{name}.ClubFactory"
        files = {
            "META-INF/MANIFEST.MF": f"Envelope-Version: 7\nSlice-Artifact: {artifact}\nSlice-Class: {factory}\n",
            f"META-INF/dependencies/{factory}": f"[slices]\n{called}\n",
            "META-INF/slice/Club.manifest": f"envelope.version=7\nslice.name=Club\n{part.descriptor}",
        }
        if part.descriptor == PUBLISHES:
            router = "META-INF/services/org.pragmatica.aether.http.adapter.SliceRouterFactory"
            files[router] = f"club.{name}.ClubRoutes"
        return files

    def _copy_classes(self, name: str, version: str, called: str) -> dict[str, bytes]:
        assert len(name) == len(PACKAGE)
        classes = self.directory / "club-classes"
        values = {"NAME": name, "VERSION": version, "CALLED": called, "GATE": str(self.gate_of(name))}
        files = {}
        for file in classes.rglob("*.class"):
            content = file.read_bytes().replace(PACKAGE.encode(), name.encode())
            for placeholder, value in values.items():
                content = content.replace(_encode_constant(placeholder), _encode_constant(value))
            files[file.relative_to(classes).as_posix().replace(PACKAGE, name)] = content
        return files


def _encode_constant(text: str) -> bytes:
    return b"\1" + len(text).to_bytes(2) + text.encode()


def count_deliveries(log: str) -> Counter[tuple[str, str]]:
    """How often each subscriber has received each event."""
    return Counter(re.findall(r"received by (\w+) ([\w-]+)", log))


def find_faults(log: str, confirmed: Collection[str], subscribers: Collection[str]) -> tuple[list, list]:
    """The deliveries of confirmed events that are lost, and the deliveries of any event that are repeated."""
    counts = count_deliveries(log)
    lost = [(name, id_) for id_ in confirmed for name in subscribers if not counts[name, id_]]
    return lost, [each for each, count in counts.items() if count > 1]
