"""The generator's CLI: `python -m aether_infra.bindgen --help`."""

import re
import sys
from argparse import ArgumentParser, Namespace, RawDescriptionHelpFormatter
from collections.abc import Sequence
from pathlib import Path

from aether_infra.bindgen.provider_package import differences, generate, write
from aether_infra.bindgen.provider_schema import Provider, SchemaError, read, select_entities

DESCRIPTION = """\
Generate typed CDKTF classes for a Terraform provider from its schema.

In a directory whose Terraform configuration requires the provider:

  terraform init && terraform providers schema -json > aws-5.100.0.json
  python -m aether_infra.bindgen aws-5.100.0.json --provider hashicorp/aws --out aws --only aws_vpc 'aws_lb*'
"""


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the generator. Returns 0 on success, 1 if `--check` finds an outdated file, and 2 for invalid input."""
    options = _options(arguments)
    try:
        text, *more = (path.read_bytes() for path in options.schemas)  # PowerShell's > writes UTF-16
        provider = read(text, options.provider, *more)
        version = _version(options.schemas[0]) if options.version is None else options.version
        files = generate(provider, select_entities(provider, options.only), version)
        changed = differences(options.out, files) if options.check else write(options.out, files)
    except (OSError, SchemaError, UnicodeDecodeError) as error:
        sys.stderr.write(f"{error}\n")
        return 2
    _report(provider, len(files), changed, options)
    return 1 if options.check and changed else 0


def _options(arguments: Sequence[str] | None) -> Namespace:
    parser = ArgumentParser(
        "python -m aether_infra.bindgen", description=DESCRIPTION, formatter_class=RawDescriptionHelpFormatter
    )
    parser.add_argument(
        "schemas",
        nargs="+",
        type=Path,
        metavar="SCHEMA.json",
        help="output of `terraform providers schema -json`; additional files are merged into the first",
    )
    parser.add_argument(
        "--provider",
        metavar="SOURCE",
        help="such as oracle/oci; required if the schema has several providers",
    )
    parser.add_argument(
        "--out", required=True, type=Path, metavar="DIR", help="directory of the Python package"
    )
    parser.add_argument(
        "--only",
        nargs="+",
        default=[],
        metavar="TYPE",
        help="resource types, or data.TYPE for data sources; * is a wildcard",
    )
    parser.add_argument(
        "--version", help="version or constraint of the provider (default: from the file name)"
    )
    parser.add_argument("--check", action="store_true", help="list outdated files without writing anything")
    return parser.parse_args(arguments)


def _version(path: Path) -> str:
    """The version at the end of a file name, as in `oci-8.28.0.json`, or an empty string."""
    found = re.search(r"[-_v](\d+(?:\.\d+)+(?:-[0-9a-z.]+)?)\.json$", path.name)
    return found[1] if found else ""


def _report(provider: Provider, count: int, changed: Sequence[str], options: Namespace) -> None:
    verb = "would change" if options.check else "changed"
    sys.stdout.write(f"{options.out}: {count} files, {len(changed)} {verb}\n")
    sys.stdout.writelines(f"  {name}\n" for name in changed if options.check)
    for kind, number in provider.ignored.items():
        sys.stdout.write(f"skipped {kind.replace('_', ' ')} ({number}): not supported by CDKTF\n")


if __name__ == "__main__":
    sys.exit(main())
