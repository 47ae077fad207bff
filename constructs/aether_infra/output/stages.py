"""Keeps the backends of the stages apart that take turns in one stack's directory.

`terraform init` records a stack's backend in its data directory. If the stack then names another backend, Terraform
advises a migration, which would copy one stage's state over the other's. So each cluster has its own record, and
Terraform finds only that of the current cluster. A deliberate migration still starts from that cluster's last backend.
"""

import json
from pathlib import Path
from typing import Final
from urllib.parse import quote

RECORD: Final = "terraform.tfstate"
"""Where `terraform init` records the backend. Despite its name, it is not a state."""
BACKEND_FILES: Final = (RECORD, "environment")
"""The files of the data directory that record the backend and the workspace."""
OWNER: Final = "aether-cluster"
"""The file that names the cluster to which those files belong."""
OTHER_STAGES: Final = "aether-stages"


def claim_backend(data: Path, cluster: str) -> None:
    """Record the cluster to which the backend in a data directory belongs."""
    (data / OWNER).write_text(cluster, "utf-8")


def switch_stage(data: Path, cluster: str, *, previous: str = "") -> None:
    """Give a data directory the backend and the workspace that a cluster has last used there, if any.

    Args:
        data: Terraform's data directory.
        cluster: the name of the cluster that the stack now describes.
        previous: the cluster that the stack has described so far. It counts unless the directory names its owner.
    """
    if not data.is_dir() or _is_state(data / RECORD):
        return
    owner = (data / OWNER).read_text("utf-8") if (data / OWNER).exists() else previous
    if owner and owner != cluster:
        _move_backend(data, _stage_directory(data, owner))
    # In this order, an interrupted switch never leaves one cluster with the record of another.
    if owner != cluster or not (data / OWNER).exists():
        claim_backend(data, cluster)
    _move_backend(_stage_directory(data, cluster), data)


def _stage_directory(data: Path, cluster: str) -> Path:
    return data / OTHER_STAGES / f"cluster-{quote(cluster, safe='')}"


def _move_backend(source: Path, target: Path) -> None:
    for name in BACKEND_FILES:
        if (source / name).exists():
            target.mkdir(parents=True, exist_ok=True)
            (source / name).replace(target / name)


def _is_state(file: Path) -> bool:
    """With `TF_DATA_DIR=.`, the record has the path of Terraform's default state."""
    try:
        return "resources" in json.loads(file.read_bytes())
    except FileNotFoundError, TypeError, ValueError:
        return False
