"""Builds slices that use a database with the SDK of Aether 1.0.0-rc4."""

import subprocess
from pathlib import Path

from bare_nodes import APPLICATION

MODULE = """
    <groupId>org.pragmatica-lite.aether</groupId>
    <artifactId>{}</artifactId>
    <version>${{aether.version}}</version>
"""


def build_slices(project: Path, name: str) -> list[Path]:
    """Build the sources in a directory as the application `com.example:NAME:1.0.0`, and return its JARs."""
    modules = (MODULE.format(each) for each in ("resource-api", "pg-codegen"))
    dependencies = "".join(f"<dependency>{each}<scope>provided</scope></dependency>" for each in modules)
    pom = (APPLICATION / "pom.xml").read_text("utf-8")
    pom = pom.replace("</dependencies>", f"{dependencies}</dependencies>")
    processors = "<annotationProcessorPaths>"
    pom = pom.replace(processors, f"{processors}<path>{MODULE.format('pg-codegen')}</path>")
    (project / "pom.xml").write_text(pom, "utf-8")
    # Otherwise the SDK demands migrations among the resources for each datasource.
    (project / "jbct.toml").write_text('[blueprint]\nschema = "external"\n', "utf-8")
    command = ["mvn", "--batch-mode", "--quiet", "package", f"-Dapplication={name}"]
    subprocess.run(command, cwd=project, check=True, timeout=600)
    return sorted(project.glob("target/*.jar"))
