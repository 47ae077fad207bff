"""Deletes the files that only the previous export in a directory needed."""

import re
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

FILE_REFERENCE: Final = re.compile(rb"\$\{path\.module}/(files/\w[\w.-]*)")


@contextmanager
def delete_stale_files(replaced: Iterable[Path]) -> Iterator[None]:
    """Afterwards, delete each file in `files/` that the replaced files have read, and that no module reads now.

    The user's own files stay, and so do ours if the user's own Terraform code refers to them.
    """
    used = _find_used_files(replaced)
    yield
    for path in used:
        module = path.parents[1]
        if path not in _find_used_files(module.iterdir()):
            path.unlink(missing_ok=True)


def _find_used_files(sources: Iterable[Path]) -> set[Path]:
    return {
        source.parent / name.decode()
        for source in sources
        if source.name.endswith((".tf", ".tf.json")) and source.is_file()
        for name in FILE_REFERENCE.findall(source.read_bytes())
    }
