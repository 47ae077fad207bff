"""The repository's files that are installed with the package: the manual, examples, policies, recipes and the demo.

The wheel has them below `aether_infra/bundled/`, under the same paths as in the repository (see `pyproject.toml`).
"""

import shlex
from pathlib import Path
from typing import Final

from aether_infra.cluster.aether_versions import RC4_RELEASE, Release

_PACKAGE: Final = Path(__file__).resolve().parents[1]
ROOT: Final = _PACKAGE / "bundled" if (_PACKAGE / "bundled").is_dir() else _PACKAGE.parents[1]
"""An editable installation reads the files from its checkout."""
REFERENCE_FILES: Final = (
    "CHANGELOG.md",
    "docs/**/*.md",
    "apps/*_stack.py",
    "apps/examples/*.toml",
    "policies/*",
    "images/node-image/*",
)
NODE_IMAGE: Final = ROOT / "images/node-image"
"""The build context of the patched image."""
DEMO: Final = ROOT / "apps/demo"
RC4_DEMO: Final = ROOT / "apps/demo-rc4"
DEMO_APPLICATION: Final = ("demo-hello-1.0.0.jar", "blueprint.toml")
"""The demo's built files, which can be deployed without Java or Maven."""


def list_reference_files() -> list[str]:
    """The paths, relative to `ROOT`, of the files that messages and pages refer to."""
    found = [path for pattern in REFERENCE_FILES for path in ROOT.glob(pattern)]
    return sorted(path.relative_to(ROOT).as_posix() for path in found if not _is_for_sphinx(path))


def _is_for_sphinx(path: Path) -> bool:
    """Whether a file is output of Sphinx, or a page that only includes another file."""
    is_output = any(part.startswith("_") for part in path.relative_to(ROOT).parts)
    return is_output or path.read_bytes().startswith(b"```{include}")


def find_demo(release: Release) -> Path:
    """The directory of the demo that a release's nodes can load."""
    return RC4_DEMO if release.name == RC4_RELEASE.name else DEMO


def read_demo(demo: Path = DEMO) -> dict[Path, bytes]:
    """The demo's built files, sources and `pom.xml`, by relative path."""
    built = [demo / name for name in DEMO_APPLICATION]
    sources = sorted(path for path in (demo / "src").rglob("*") if path.is_file())
    return {path.relative_to(demo): path.read_bytes() for path in [*built, demo / "pom.xml", *sources]}


def suggest_application(directory: Path) -> str:
    """The FILES of `app deploy` for a hint: the demo if `init --demo` has written it to a directory."""
    if any((directory / "demo/target").glob("*.jar")):  # The user's own build can have migrations.
        return f"{shlex.quote(str(directory / 'demo/target'))}/*.jar"
    paths = [directory / "demo" / name for name in DEMO_APPLICATION]
    return shlex.join(map(str, paths)) if all(map(Path.is_file, paths)) else "target/*.jar"
