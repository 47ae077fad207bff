"""Lambda functions whose code is a module of this package."""

import io
import re
import zipfile
from collections.abc import Sequence

from cdktf import Fn, ITerraformDependable
from cdktf_cdktf_provider_aws.lambda_function import LambdaFunction
from constructs import Construct

from aether_infra.aws.constructs.identity import ServiceRole
from aether_infra.aws.constructs.logs import Logs
from aether_infra.cluster.scripts import read_script, strip_python_comments
from aether_infra.terraform.assets import add_asset


def add_function(
    scope: Construct,
    module: str,
    *,
    name: str,
    description: str,
    role: ServiceRole,
    logs: Logs | None = None,
    depends_on: Sequence[ITerraformDependable] | None = None,
) -> LambdaFunction:
    """Add a function that runs the `handler` of a module, such as `rollout_gate`. Without `logs`, it logs nothing."""
    code = add_asset(scope, "code", f"{module.replace('_', '-')}.zip", _pack(module))
    return LambdaFunction(
        scope,
        "Resource",
        function_name=name,
        description=description,
        role=role.arn,
        runtime="python3.13",
        handler=f"{module}.handler",
        filename=code.path,
        source_code_hash=Fn.filebase64sha256(code.path),
        timeout=900,  # seconds, the maximum
        logging_config={"log_format": "JSON", "log_group": logs.name} if logs else None,
        depends_on=depends_on,
    )


def read_sources(module: str) -> dict[str, str]:
    """A function's module, and the modules of this package that it needs, by their path in the archive."""
    sources = {f"{module}.py": read_script(f"{module}.py", "aether_infra.aws.deployed")}
    _add_imports(sources[f"{module}.py"], sources)
    return sources


def _add_imports(source: str, sources: dict[str, str]) -> None:
    """Add to `sources` the modules of this package that `source` imports, directly or indirectly."""
    for package, module in re.findall(r"(?m)^from (aether_infra[\w.]*)\.(\w+) import ", source):
        directory = ""
        for name in package.split("."):
            directory += f"{name}/"
            sources[f"{directory}__init__.py"] = ""  # The real file may import what Lambda does not have.
        path = f"{directory}{module}.py"
        if path not in sources:
            sources[path] = read_script(f"{module}.py", package)
            _add_imports(sources[path], sources)


def _pack(module: str) -> bytes:
    """A function's code as a reproducible ZIP file."""
    archive = io.BytesIO()
    with zipfile.ZipFile(archive, "w") as file:
        for path, source in read_sources(module).items():
            entry = zipfile.ZipInfo(path)  # dated 1980
            entry.create_system, entry.external_attr = 3, 0o644 << 16  # readable by Lambda's user
            file.writestr(entry, strip_python_comments(source))
    return archive.getvalue()
