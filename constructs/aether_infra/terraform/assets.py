"""Files that a stack writes beside its JSON."""

import atexit
from pathlib import Path
from shutil import rmtree
from tempfile import mkdtemp

from cdktf import AssetType, TerraformAsset
from constructs import Construct


def add_asset(scope: Construct, id_: str, file_name: str, content: bytes) -> TerraformAsset:
    """Add a file with some content. cdktf only copies files, and only at synthesis, so this writes a temporary one."""
    directory = mkdtemp(prefix="aether-")
    atexit.register(rmtree, directory, ignore_errors=True)
    path = Path(directory, file_name)
    path.write_bytes(content)
    return TerraformAsset(scope, id_, path=str(path), type=AssetType.FILE)
