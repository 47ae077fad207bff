"""The node's image as an archive that containerd imports.

Source: https://github.com/opencontainers/image-spec/blob/v1.1.0/image-layout.md
"""

import io
import json
import subprocess
import tarfile
from collections.abc import Mapping
from hashlib import sha256
from pathlib import Path
from typing import Any

from attrs import define, field
from guests.guest import IMAGES
from guests.network import MEDIA_TYPE


@define
class ImageArchive:
    """Takes the place of the registry for `push_node_image`."""

    path: Path
    digest: str = ""
    _files: dict[str, bytes] = field(factory=dict)

    def push(self, image: str, layers: list[bytes], settings: Mapping[str, Any]) -> None:
        """Write the image under its tag and its digest. Its entry point also makes it the pods' sandbox."""
        stored = [self._store("layer.v1.tar", layer) for layer in (*layers, _pack_getent())]
        config = {
            "architecture": subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip(),
            "os": "linux",
            "config": {**settings, "Entrypoint": ["sleep", "infinity"]},
            "rootfs": {"type": "layers", "diff_ids": [each["digest"] for each in stored]},
        }
        manifest = {
            "schemaVersion": 2,
            "config": self._store("config.v1+json", _encode(config)),
            "layers": stored,
        }
        descriptor = self._store("manifest.v1+json", _encode(manifest))
        self.digest = descriptor["digest"]
        names = (image, f"{image.rpartition(':')[0]}@{self.digest}")
        manifests = [descriptor | {"annotations": {"io.containerd.image.name": name}} for name in names]
        self._files["index.json"] = _encode({"schemaVersion": 2, "manifests": manifests})
        self._files["oci-layout"] = _encode({"imageLayoutVersion": "1.0.0"})
        with tarfile.open(self.path, "w") as archive:
            while self._files:
                name, content = self._files.popitem()
                entry = tarfile.TarInfo(name)
                entry.size = len(content)
                archive.addfile(entry, io.BytesIO(content))

    def _store(self, kind: str, content: bytes) -> dict[str, Any]:
        digest = sha256(content).hexdigest()
        self._files[f"blobs/sha256/{digest}"] = content
        return {"mediaType": f"{MEDIA_TYPE}.{kind}", "digest": f"sha256:{digest}", "size": len(content)}


def _encode(document: object) -> bytes:
    return json.dumps(document).encode()


def _pack_getent() -> bytes:
    """The supervisor checks DNS with it. Aether's image has it, but the base of the boot tests does not."""
    return subprocess.check_output(["tar", "-cC", IMAGES / "vm", "usr/bin/getent"], timeout=60)
