"""`aether-infra install-cdktf`: install the CLI of CDKTF from this project's lock file.

`npm install --global cdktf-cli` cannot replace this. It ignores the override in our `package.json`, so it needs a C++
compiler after Node.js 22. In a virtual environment, npm's global directory is not on the PATH either.
Our launcher also keeps cdktf from losing a state, as `provisioning/cdktf_launcher.py` explains.
"""

import os
import shlex
import shutil
import subprocess
import sys
import sysconfig
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import click

from aether_infra.cli.bundled import ROOT
from aether_infra.errors import CommandError, UsageError
from aether_infra.messages.progress import report
from aether_infra.remote.executables import Executable
from aether_infra.toolkit.fast_cdktf.nodejs import advise_on_node, find_node, find_npm

NPM_FILES: Final = ("package.json", "package-lock.json")
NPM_OPTIONS: Final = (
    "--include=dev",  # even with NODE_ENV=production
    "--include=optional",  # the terminal module's binary for this platform
    "--ignore-scripts",
    "--loglevel=error",
    "--no-audit",
    "--no-fund",
    "--no-update-notifier",
    "--prefer-offline",
)
SCRIPT: Final = "node_modules/cdktf-cli/bundle/bin/cdktf"
MARKER: Final = "Written by aether-infra install-cdktf."
# cdktf also looks for `node` and `python` on the PATH. Ours come last, so that the user's app keeps its own.
POSIX_LAUNCHER: Final = """\
#!/bin/sh
# {marker}
node={node}
script={script}
python={python}
wrapper={wrapper}
if [ ! -x "$node" ] || [ ! -f "$script" ] || [ ! -x "$python" ] || [ ! -x "$wrapper" ]; then
    echo "error: cdktf, its Node.js or its Python has moved. Run: aether-infra install-cdktf" >&2
    exit 1
fi
# cdktf crashes if it cannot create its plugin cache or the id for its telemetry, as in many CI containers.
if [ ! -d "$HOME" ] || [ ! -w "$HOME" ]; then
    export CHECKPOINT_DISABLE=1
    [ -n "$TF_PLUGIN_CACHE_DIR" ] || export CDKTF_DISABLE_PLUGIN_CACHE_ENV=true
fi
export PATH="$PATH":{scripts}
case $1 in
synth | --version) exec "$node" "$script" "$@" ;; # These use no state.
esac
exec "$python" -P -m {module} "$wrapper" "$node" "$script" "$@"
"""
LAUNCHER_MODULE: Final = "aether_infra.provisioning.cdktf_launcher"
WRAPPER: Final = "node_modules/.bin/terraform-for-cdktf"
TERRAFORM_WRAPPER: Final = """\
#!/bin/sh
# {marker}
export TERRAFORM_BINARY_NAME="$AETHER_INFRA_TERRAFORM"
case $1 in
init | plan | apply | destroy) exec {python} -P -m aether_infra.provisioning.cdktf_terraform "$@" ;;
esac
exec "$TERRAFORM_BINARY_NAME" "$@"
"""
WINDOWS_LAUNCHER: Final = """\
@echo off
rem {marker}
setlocal
set "PATH=%PATH%;{scripts}"
"{node}" "{script}" %*
"""


@click.command("install-cdktf")
@click.option(
    "--bin-dir",
    type=click.Path(file_okay=False, resolve_path=True, path_type=Path),
    help="Directory for the cdktf executable. Default: that of aether-infra.",
)
def command(bin_dir: Path | None) -> None:
    r"""Install the cdktf executable next to aether-infra.

    \b
    aether-infra install-cdktf
    aether-infra install-cdktf --bin-dir ~/.local/bin

    It downloads the tested version from your npm registry to ../share/aether-infra/cdktf, relative to the executable.
    It needs no compiler, and uses the Node.js that comes with this package unless $JSII_NODE names another.
    """
    bin_dir = bin_dir or find_bin_directory()
    launcher = bin_dir / ("cdktf.cmd" if os.name == "nt" else "cdktf")
    packages = bin_dir.parent / "share/aether-infra/cdktf"
    npm = find_npm()
    node = Path(Executable(find_node(), advise_on_node()).find()).absolute()
    check_destination(launcher, packages)
    download(packages, node=node, npm=npm)
    write_launcher(launcher, node=node, packages=packages)
    report(f"Installed {launcher}")
    found = shutil.which("cdktf")
    if not found or not launcher.samefile(found):
        report(f"warning: your shell finds {found or 'no cdktf'}. Put {bin_dir} first on your PATH")


def find_bin_directory() -> Path:
    """The directory in which the shell has found `aether-infra`. With pipx and uv, it is outside the environment."""
    executable = Path(sys.argv[0])
    if executable.stem == "aether-infra":
        return executable.parent.resolve()
    return Path(sysconfig.get_path("scripts"))


def check_destination(launcher: Path, packages: Path) -> None:
    """Reject a destination that is read-only, or that has somebody else's `cdktf`."""
    remedy = "choose another directory with --bin-dir"
    is_ours = launcher.is_file() and MARKER.encode() in launcher.read_bytes()
    if os.path.lexists(launcher) and not is_ours:
        raise UsageError(f"{launcher} is from another installation: keep using it, remove it, or {remedy}")
    for path in (launcher, packages):
        existing = next(filter(Path.exists, path.parents))
        if not existing.is_dir() or not os.access(existing, os.W_OK):
            raise UsageError(f"{existing} is not a writable directory: {remedy}")


def download(packages: Path, *, node: Path, npm: Path) -> None:
    """Install the locked packages into a directory. A failed download leaves an earlier installation intact."""
    report(f"Downloading cdktf to {packages}")
    packages.parent.mkdir(parents=True, exist_ok=True)
    with TemporaryDirectory(dir=packages.parent) as temporary:
        new = Path(temporary, "new").resolve()
        new.mkdir()
        for name in NPM_FILES:
            shutil.copyfile(ROOT / name, new / name)
        if settings := find_project_settings():
            shutil.copyfile(settings, new / ".npmrc")
        # npm prints its own errors, and has a timeout for each request.
        done = subprocess.run([node, npm, "ci", f"--prefix={new}", *NPM_OPTIONS], check=False)  # noqa: S603 - our npm
        if done.returncode:
            raise CommandError(
                "npm did not install cdktf. If you need a proxy or another registry, set it in ~/.npmrc. "
                "Then run this command again"
            )
        (new / ".npmrc").unlink(missing_ok=True)  # It can contain a token.
        if packages.exists():
            packages.rename(Path(temporary, "old"))
        new.rename(packages)


def find_project_settings() -> Path | None:
    """The `.npmrc` of the current directory's project, which npm ignores when it installs elsewhere.

    The project is found as `npm prefix` finds it.
    """
    current = Path.cwd()
    projects = (
        each
        for each in (current, *current.parents)
        if (each / "package.json").is_file() or (each / "node_modules").is_dir()
    )
    settings = next(projects, current) / ".npmrc"
    return settings if settings.is_file() else None


def write_launcher(launcher: Path, *, node: Path, packages: Path) -> None:
    """Write the executable that runs the cdktf in the directory `packages` with a specific Node.js."""
    paths = {
        "node": str(node),
        "script": str(packages / SCRIPT),
        "scripts": sysconfig.get_path("scripts"),
        "python": sys.executable,
        "wrapper": str(packages / WRAPPER),
    }
    if os.name == "nt":
        text = WINDOWS_LAUNCHER.format(marker=MARKER, **paths)
        _write_executable(launcher, text.replace("\n", "\r\n").encode("oem"))
        return
    quoted = {name: shlex.quote(path) for name, path in paths.items()}
    for path, template in ((packages / WRAPPER, TERRAFORM_WRAPPER), (launcher, POSIX_LAUNCHER)):
        _write_executable(path, os.fsencode(template.format(marker=MARKER, module=LAUNCHER_MODULE, **quoted)))


def _write_executable(path: Path, content: bytes) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.unlink(missing_ok=True)  # In a checkout, npm has created a link to the script of cdktf.
    path.write_bytes(content)
    path.chmod(0o755)


def protects_states(executable: Path) -> bool:
    """Check whether a CLI is a launcher of ours that waits for Terraform."""
    with suppress(OSError), executable.open("rb") as file:
        return LAUNCHER_MODULE.encode() in file.read(65536)
    return False
