"""Builds `tests/integration/runtime/shop/`, a web API for Aether 1.0.0-rc4. That needs Maven and the SDK."""

import os
import shutil
import subprocess
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from hashlib import sha256
from pathlib import Path
from zipfile import ZipFile

from bare_nodes import APPLICATION
from lone_node import CLIENT_KEY, KEYS, LoneNode, run_lone_node
from shop_requests import ORIGIN, PUBLIC_ROUTES

from aether_infra.applications.error_patterns import add_error_patterns
from aether_infra.applications.jars import read_files
from aether_infra.cluster.request_limit import LIMIT_VARIABLE

SHOP = APPLICATION.with_name("shop")
ROUTERS = "META-INF/services/org.pragmatica.aether.http.adapter.SliceRouterFactory"
TEAMS = APPLICATION.parents[2] / "runtime/teams"
"""A smaller project. Its slice's JAR is committed beside the sources, so that fast tests need no SDK."""
HAND_WRITTEN = ("legacy", "raw")
BACKOFFICE_KEY = "backoffice-0123456789"
CALLERS = {
    "client": {"X-API-Key": CLIENT_KEY},
    "admin": {"X-API-Key": BACKOFFICE_KEY},
    "stranger": {"X-API-Key": "unknown-key"},
}


def build_project(directory: Path, name: str, files: Mapping[str, str]) -> list[Path]:
    """Build some sources, and return the JARs of the blueprint and of the slices."""
    # With BUILD_CACHE, repeated runs of a test skip Maven.
    project = Path(
        os.environ.get("BUILD_CACHE", directory), sha256(repr(sorted(files.items())).encode()).hexdigest()
    )
    if not (project / f"target/{name}-1.0.0-blueprint.jar").exists():
        run_maven(project, name, files)
    shutil.copytree(project / "target", directory / "target")
    return sorted(jar for jar in directory.glob("target/*.jar") if jar.name != f"{name}-1.0.0.jar")


def run_maven(directory: Path, name: str, files: Mapping[str, str]) -> None:
    for path, text in files.items():
        (directory / path).parent.mkdir(parents=True, exist_ok=True)
        (directory / path).write_text(text, "utf-8")
    shutil.copy(APPLICATION / "pom.xml", directory)
    command = ["mvn", "--batch-mode", "--quiet", "package", f"-Dapplication={name}"]
    environment = os.environ | {"MAVEN_OPTS": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"}
    subprocess.run(command, cwd=directory, env=environment, check=True, timeout=600)


def read_sources(project: Path) -> dict[str, str]:
    sources = filter(Path.is_file, project.glob("src/**/*"))
    return {str(path.relative_to(project)): path.read_text("utf-8") for path in sources}


def build_shop(directory: Path) -> list[Path]:
    """Aether's build packs only generated routers, so this adds the others, as the manual does."""
    jars = build_project(directory, "shop", read_sources(SHOP))
    for name in HAND_WRITTEN:
        add_router(directory / f"target/shop-{name}-1.0.0.jar", f"shop.{name}.{name.title()}Routes")
    return jars


def add_router(path: Path, router: str) -> None:
    classes = path.with_name("classes")
    with ZipFile(path, "a") as jar:
        jar.writestr(ROUTERS, f"{router}\n")
        for each in classes.glob(f"{router.replace('.', '/')}*.class"):
            jar.write(each, each.relative_to(classes))


def add_patterns(jars: list[Path]) -> list[Path]:
    """Change the JARs as `app deploy` would, which a lone node cannot use."""
    for each in read_files(jars)[1]:
        each.path.write_bytes(add_error_patterns(each).content)
    return jars


@contextmanager
def run_shop(
    home: Path, jars: list[Path], public_routes=PUBLIC_ROUTES, origin=ORIGIN, limit=0, **arguments
) -> Iterator[LoneNode]:
    """Run a build on a lone node that has `public_routes` and `cors_origins`."""
    variables = {
        "AETHER_API_KEYS": f"{KEYS};{BACKOFFICE_KEY}:backoffice:admin:VIEWER",
        "AETHER_INFRA_PUBLIC_ROUTES": ",".join(public_routes),
        "AETHER_INFRA_CORS_ORIGINS": origin,
    }
    if limit:
        variables[LIMIT_VARIABLE] = str(limit)
    with run_lone_node(home, variables=variables, **arguments) as node:
        node.deploy(jars)
        yield node
