"""`aether-infra init`: create the files of a new project."""

import json
import os
import re
import sys
import tomllib
from codecs import BOM_UTF8
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import date
from difflib import get_close_matches
from functools import partial
from pathlib import Path
from typing import Any, Final
from uuid import uuid4

import click
import tomli_w

from aether_infra.cli.bundled import ROOT, find_demo, read_demo
from aether_infra.cli.options import CLOUD_NAME, FILE, load_preflight, output_option
from aether_infra.clouds import CLOUDS, SECTIONS, load_config_text
from aether_infra.cluster.aether_versions import DEFAULT_IMAGE
from aether_infra.cluster.names import explain_cluster_name
from aether_infra.cluster.networks import is_private
from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.checks import Check, network
from aether_infra.config.cloud import CloudConfig
from aether_infra.config.keys import REQUIRED, Key, docs_of, keys_of, set_value, tables_of
from aether_infra.config.node_tables import ClusterConfig, NodeConfig
from aether_infra.config.problems import split_path
from aether_infra.config.section import CloudSection
from aether_infra.config.starter import staging_settings, starter_file, trial_settings
from aether_infra.config.syntax import TOO_DEEP
from aether_infra.errors import ConfigError
from aether_infra.messages.progress import report
from aether_infra.output.directory import LOCK_FILE
from aether_infra.remote.preflight import Preflight

APP: Final = "aether-infra synth"
IGNORED: Final = (
    "cdktf.out/**",
    "!cdktf.out/**/",
    f"!cdktf.out/stacks/*/{LOCK_FILE}",
    "cdktf.log",
    ".terraform/",
    "*.tfstate",
    "*.tfstate.*",
)
"""Entries for `.gitignore`: generated files, except for provider lock files, and states, which can have secrets."""
DEMO_BUILD: Final = "demo/target/"
STAGING_EXAMPLE: Final = ROOT / "apps/examples/aws-staging.toml"
AWS_COMPUTE: Final = "cloud.aws.compute"
AWS_DATABASE: Final = "cloud.aws.database"
STAGING_DATABASE: Final = {"instance_class": "db.t4g.micro", "standby": False, "backup_days": 1}
"""The settings that AWS's Free plan allows."""
FARGATE_COSTS: Final = (
    "Without further settings, a cluster on Fargate costs about 370 USD a month, or 120 with --staging: "
    "see `aether-infra docs clouds/aws`"
)
DATABASE_COSTS: Final = (
    "Without further settings, the database adds about 100 USD a month, or 15 with --staging"
)


@click.command("init", context_settings={"ignore_unknown_options": True})
@click.option("--cloud", type=CLOUD_NAME, help="Cloud to deploy to.")
@click.option("--compute", help="Compute type, such as fargate, eks or ec2.")
@click.option("--name", help="Name of the cluster.")
@click.option("--region", help="Region or location.")
@click.option(
    "--set", "settings", multiple=True, metavar="KEY=VALUE", help="Set any other key, such as cloud.domain."
)
@click.option("--admin-cidr", metavar="CIDR", help="CIDR range from which you will manage the cluster.")
@click.option(
    "--staging", is_flag=True, help="Size the cluster for light load at a low price, on AWS Fargate."
)
@click.option("--database", is_flag=True, help="Also create a PostgreSQL database, on AWS Fargate or EC2.")
@click.option("--demo", is_flag=True, help="Also write a demo application to demo/, built and as source.")
@output_option(type=FILE, default="aether.toml", help="File to create.")
@click.option("--force", is_flag=True, help="Overwrite an existing file.")
@click.option("-y", "--yes", "--no-input", is_flag=True, help="Use defaults instead of prompting.")
@click.argument("others", nargs=-1, type=click.UNPROCESSED, metavar="[--KEY VALUE]...")
def command(
    cloud: str | None,
    settings: tuple[str, ...],
    output: Path,
    others: tuple[str, ...],
    *,
    admin_cidr: str | None,
    staging: bool,
    database: bool,
    demo: bool,
    force: bool,
    yes: bool,
    **answers: Any,
) -> None:
    r"""Create aether.toml, cdktf.json and .gitignore. Prompts for missing values.

    \b
    aether-infra init
    aether-infra init --cloud kubernetes --single-host --demo --yes
    aether-infra init --cloud aws --name orders --region eu-west-1 --yes
    aether-infra init --staging --database --yes
    aether-infra init --cloud gcp --project orders-prod --set cloud.domain=orders.example.com --yes

    Each key of the cloud's table and of [cloud], [cluster] and [node] is also available as an option, such as
    `--project` or `--domain`. With --set, you can omit the table name for these keys. `--single-host` sizes the cluster
    for a laptop.
    """
    if output.exists() and not force:
        raise click.UsageError(f"{output} exists: choose another file with -o, or overwrite it with --force")
    ask = sys.stdin.isatty() and not yes
    cloud = choose_cloud(cloud, staging=staging, database=database, ask=ask)
    class_ = SECTIONS[cloud]()
    preflight = CLOUDS[cloud].load_class("preflight")
    settings += tuple(read_options(others, cloud))
    given = dict(parse_setting(setting, cloud) for setting in settings)
    paths = short_names(cloud) | {"region": f"cloud.{cloud}.{preflight.region_key}"}
    given |= {paths[name]: value for name, value in answers.items() if value is not None}
    preset = read_staging(given) if staging else {}
    if staging:
        given[AWS_COMPUTE] = preset[AWS_COMPUTE]
    if database:
        preset |= describe_database(staging=staging)
    given = preset | given | ask_questions(class_, preflight, given, preset, ask=ask)
    given.setdefault("cloud.image", DEFAULT_IMAGE)  # so that a later default does not upgrade Aether
    given = name_registry(cloud, given) | given
    compute = given.get(f"cloud.{cloud}.compute", keys_of(class_)["compute"].default)
    if ask and "cloud.domain" not in given and gets_https_from_domain(cloud, given):
        given |= ask_for_domain()
    access = choose_access(class_, preflight, str(compute), given, admin_cidr, ask=ask)
    config = build_config(cloud, keep_management_private(cloud, access, given) | given)
    demo_files = plan_demo(find_demo(config.release), output.parent / "demo", force=force) if demo else {}
    write_files(output, config, demo_files)
    print_next_steps(output, config, cloud)


def describe_database(*, staging: bool) -> dict[str, Any]:
    """The keys of a new database. With its version in the file, an upgrade is a change that somebody reviews."""
    from aether_infra.aws.database_settings import DEFAULT_VERSION  # noqa: PLC0415 - only AWS needs it

    keys = {"version": DEFAULT_VERSION, **(STAGING_DATABASE if staging else {})}
    return {f"{AWS_DATABASE}.{name}": value for name, value in keys.items()}


def choose_cloud(cloud: str | None, *, staging: bool, database: bool, ask: bool) -> str:
    """Return the cloud that the options name or imply, or prompt for it."""
    if options := " and ".join(
        name for name, given in (("--staging", staging), ("--database", database)) if given
    ):
        if cloud not in {None, "aws"}:
            verb = "exist" if staging and database else "exists"
            raise click.UsageError(
                f"{options} {verb} only for AWS, not for {cloud}: omit {options} or --cloud"
            )
        return "aws"
    if not cloud and not ask:
        raise click.UsageError(f"--cloud is missing: {', '.join(CLOUDS)}")
    return cloud or str(click.prompt("Cloud", type=CLOUD_NAME, default="aws"))


def name_registry(cloud: str, given: Mapping[str, Any]) -> dict[str, str]:
    """Return a name for a new registry on DigitalOcean, where all accounts share one namespace."""
    if cloud != "digitalocean" or given.get("cloud.digitalocean.create_registry") is False:
        return {}
    cluster = str(given.get("cluster.name", keys_of(ClusterConfig)["name"].default))
    prefix = (
        "aether" if explain_cluster_name(cluster) else cluster
    )  # An invalid name gets only its own error.
    return {"cloud.digitalocean.registry_name": f"{prefix}-{uuid4().hex[:8]}"}


def read_staging(given: Mapping[str, Any]) -> dict[str, Any]:
    """Return the settings of the staging example, by path."""
    preset = staging_settings(tomllib.loads(STAGING_EXAMPLE.read_text("utf-8")), given)
    if (compute := given.get(AWS_COMPUTE, preset[AWS_COMPUTE])) != preset[AWS_COMPUTE]:
        raise click.UsageError(
            f"--staging exists only for Fargate, not for {compute}: omit --staging or --compute"
        )
    return preset


def build_config(cloud: str, given: Mapping[str, Any], *, safeguards: bool = True) -> AetherConfig:
    """Validate the answers, which are keyed by path."""
    tables: dict[str, Any] = {"cloud": {cloud: {}}}
    defaults = {path: value for path, value in trial_settings(given).items() if path not in given}
    try:
        for path, value in {**given, **defaults}.items():
            set_value(tables, path, value)
    except TypeError as error:
        raise click.BadParameter(str(error), param_hint="--set") from None
    return load_config_text(tomli_w.dumps(tables), source="your answers", safeguards=safeguards)


def write_files(output: Path, config: AetherConfig, demo_files: Mapping[Path, bytes]) -> None:
    """Write the configuration, and the project's other files beside it."""
    output.write_text(starter_file(config), "utf-8")
    write_project(output.parent / "cdktf.json")
    write_gitignore(output.parent / ".gitignore", [*IGNORED, DEMO_BUILD] if demo_files else IGNORED)
    for demo_file, content in demo_files.items():
        demo_file.parent.mkdir(parents=True, exist_ok=True)
        demo_file.write_bytes(content)


def print_next_steps(output: Path, config: AetherConfig, cloud: str) -> None:
    """Print the new configuration's warnings and costs, and the commands that follow."""
    section = config.section(cloud)
    for warning in config.warnings:
        report(f"warning: {warning}")
    if fix := load_preflight(section).check_route().fix:
        report(f"warning: {fix}")
    if section.is_closed_by_default:
        report(
            f"note: only `aether-infra tunnel` will reach the applications. To serve HTTPS, {section.https_advice}"
        )
    if section.compute == "fargate":
        report(FARGATE_COSTS)
    if config.has_key(AWS_DATABASE):
        report(DATABASE_COSTS)
    file = "" if output == Path("aether.toml") else f" {output}"
    report(f"Created {output}. Next: aether-infra validate{file}, aether-infra deploy{file}")


def choose_access(
    class_: type[CloudSection],
    preflight: type[Preflight[Any]],
    compute: str,
    given: Mapping[str, Any],
    cidr: str | None,
    *,
    ask: bool,
) -> dict[str, Any]:
    """Return the settings that give the CLI a route to the new cluster."""
    table = f"cloud.{class_.cloud}"
    required = preflight.access_keys.get(compute, ())
    keys = {name for name, key in keys_of(class_).items() if key.applies_to(compute)}
    settings: dict[str, Any] = {}
    name = "authorized_cidrs" if "authorized_cidrs" in keys else "management_cidrs"
    if ask and not cidr and name in required and f"{table}.{name}" not in given:
        question = (
            "CIDR range from which you will manage the cluster, such as your public IP address with /32"
        )
        cidr = click.prompt(question, default="", show_default=False)
    if cidr:
        for problem in network().problems(cidr, ""):
            raise click.BadParameter(str(problem), param_hint="--admin-cidr")
        settings[name] = [cidr]
        if "endpoint_public" in keys and not is_private(cidr):
            settings["endpoint_public"] = True
    return {f"{table}.{key}": value for key, value in settings.items()}


def keep_management_private(
    cloud: str, access: Mapping[str, Any], given: Mapping[str, Any]
) -> dict[str, Any]:
    """Return the settings for access, without a range that would reach the management API unencrypted."""
    path = f"cloud.{cloud}.management_cidrs"
    if path in access and path not in given:
        with suppress(ConfigError):  # The caller reports all problems at once.
            section = build_config(cloud, {**access, **given}, safeguards=False).section(cloud)
            if section.exposure.list_unencrypted_clients("management_cidrs"):
                report(f"note: --admin-cidr is not used without HTTPS. The CLI uses {section.tunnel}")
                return {name: value for name, value in access.items() if name != path}
    return dict(access)


def plan_demo(source: Path, directory: Path, *, force: bool) -> dict[Path, bytes]:
    """Return the files of the demo application by their paths in a directory, if all of them can be written."""
    found = {directory / path: content for path, content in read_demo(source).items()}
    for parent in sorted({parent for path in found for parent in path.parents}):
        if parent.is_file():
            raise click.UsageError(f"{parent} is a file: move it, or omit --demo")
    for path, content in found.items():
        if path.is_dir():
            raise click.UsageError(f"{path} is a directory: move it, or omit --demo")
        if not force and path.exists() and path.read_bytes() != content:
            raise click.UsageError(f"{path} exists: omit --demo, or overwrite it with --force")
    return found


def write_project(path: Path) -> None:
    """Create `cdktf.json`. Keep an existing one, with a warning if it runs another app."""
    if not path.exists():
        settings = {"language": "python", "app": APP, "projectId": str(uuid4()), "sendCrashReports": "false"}
        path.write_text(json.dumps(settings, indent=2) + "\n", "utf-8")
        return
    try:
        app = json.loads(path.read_bytes())["app"]
    except LookupError, TypeError, ValueError:
        app = None
    if app != APP:
        report(
            f'warning: kept {path}. `aether-infra` does not need it, but `cdktf` needs "app": "{APP}" there'
        )


def write_gitignore(path: Path, entries: Sequence[str]) -> None:
    """Add the missing entries to `.gitignore`, and keep its line endings."""
    old = path.read_bytes() if path.exists() else b""
    if not (encoding := json.detect_encoding(old)).startswith("utf-8"):
        old = old.decode(encoding, "replace").encode()
        report(f"Converted {path} to UTF-8, because Git cannot read {encoding.upper()}")
    present = {line.rstrip().rstrip(b"/") for line in old.removeprefix(BOM_UTF8).splitlines()}
    newline = b"\r\n" if b"\r\n" in old else b"\n"
    missing = b"".join(
        line.encode() + newline for line in entries if line.rstrip("/").encode() not in present
    )
    new = old + (newline if missing and old and not old.endswith(b"\n") else b"") + missing
    if missing or not encoding.startswith("utf-8"):
        path.write_bytes(new)


def ask_questions(
    class_: type[CloudSection],
    preflight: type[Preflight[Any]],
    given: Mapping[str, Any],
    preset: Mapping[str, Any],
    *,
    ask: bool,
) -> dict[str, Any]:
    """Fill in the values that no option provides, from prompts, environment variables or a preset."""
    answers = {}
    missing = []
    for path, key, docs in list_questions(class_, preflight.region_key):
        variables = preflight.default_variables.get(key.name, ())
        default = next(filter(None, map(os.environ.get, variables)), preset.get(path))
        if path in given:
            continue
        if ask:
            shown = default or (None if key.default is REQUIRED else key.toml_default)
            answers[path] = click.prompt(docs, default=shown, value_proc=partial(check_answer, key=key))
        elif default:
            answers[path] = default
        elif key.default is REQUIRED:
            missing.append(f"--set {key.name}=… ({docs})")
    if missing:
        raise click.UsageError(f"these options are missing: {', '.join(missing)}")
    return answers


def gets_https_from_domain(cloud: str, given: Mapping[str, Any]) -> bool:
    """Whether a domain would give the applications a certificate."""
    try:
        config = build_config(cloud, {**given, "cloud.domain": "example.com"}, safeguards=False)
    except ConfigError:  # The command reports these problems at its end.
        return False
    return config.section(cloud).terminates_tls


def ask_for_domain() -> dict[str, str]:
    """Prompt for the applications' host name, which is optional."""
    key = keys_of(CloudConfig)["domain"]
    domain = click.prompt(
        "Domain of the applications, such as shop.example.com. Without one, only a tunnel reaches them",
        default="",
        show_default=False,
        value_proc=lambda answer: answer and check_answer(answer, key),
    )
    return {"cloud.domain": domain} if domain else {}


def list_questions(class_: type[CloudSection], region_key: str) -> Iterator[tuple[str, Key, str]]:
    """Yield the path, key and prompt of each question."""
    yield "cluster.name", keys_of(ClusterConfig)["name"], "Name of the cluster"
    for key in keys_of(class_).values():
        if key.name in {"compute", region_key} or key.default is REQUIRED:
            docs = docs_of(class_)[key.attribute]
            choices = f" ({', '.join(map(str, key.check.choices))})" if key.check.choices else ""
            yield f"cloud.{class_.cloud}.{key.name}", key, f"{docs.partition('. ')[0].rstrip('.')}{choices}"


def check_answer(answer: str, key: Key) -> str:
    """Validate an answer, so that click prompts again if it is invalid."""
    for problem in key.check.problems(answer, ""):
        raise click.BadParameter(str(problem))
    return answer


def read_options(words: Sequence[str], cloud: str) -> Iterator[str]:
    """Convert options that are named after keys to `KEY=VALUE`. A boolean key needs no value."""
    left = list(words)
    paths = short_names(cloud)
    context = click.get_current_context()
    while left:
        option, equals, value = left.pop(0).partition("=")
        name = option.removeprefix("--").replace("-", "_")
        if not option.startswith("-"):
            raise click.UsageError(f"Got unexpected extra argument ({option})", context)
        check = find_check(paths.get(name, name), cloud) if option.startswith("--") else None
        if check is None:
            known = [f"--{name.replace('_', '-')}" for name in paths]
            raise click.NoSuchOption(option, possibilities=get_close_matches(option, known), ctx=context)
        if not equals and (not left or left[0].startswith("--")):
            if not check.accepts(True):  # noqa: FBT003 - a TOML value
                raise click.BadOptionUsage(option, f"Option '{option}' requires an argument.", context)
            yield f"{name}=true"
        else:
            yield f"{name}={value if equals else left.pop(0)}"


def short_names(cloud: str) -> dict[str, str]:
    """Map short key names to their full paths. If several tables have the same key, the last one wins."""
    paths: dict[str, str] = {}
    for table, class_ in (("node", NodeConfig), ("cluster", ClusterConfig), ("cloud", CloudConfig)):
        paths |= {name: f"{table}.{name}" for name, key in keys_of(class_).items() if not key.table}
    return paths | {name: f"cloud.{cloud}.{name}" for name in keys_of(SECTIONS[cloud]())}


def parse_setting(setting: str, cloud: str) -> tuple[str, Any]:
    """Parse `--set KEY=VALUE` into a path and a value. The value is TOML or an unquoted string."""
    path, separator, text = setting.partition("=")
    if not separator or not all(path.split(".")):
        raise click.BadParameter(f"must be KEY=VALUE, got {setting}", param_hint="--set")
    path = path if "." in path else short_names(cloud).get(path, f"cloud.{cloud}.{path}")
    try:
        value = tomllib.loads(f"value = {text}")["value"]
    except tomllib.TOMLDecodeError:
        value = text
    except RecursionError:
        raise ConfigError([TOO_DEEP], "your answers") from None
    # Backends have no float or date settings.
    if path.startswith("cloud.state.") and isinstance(value, float | date):
        value = text
    # The key's type decides between 1.30 and "1.30". Shells strip the quotes in a list, and users omit its brackets.
    forms = [value, text] if isinstance(value, str | list | dict) else [text, value]
    forms += [re.findall(r"[^\s,\[\]]+", text)]
    if (check := find_check(path, cloud)) is None:
        return path, value
    return path, next((form for form in forms if not [*check.problems(form, "")]), value)


def find_check(path: str, cloud: str) -> Check | None:
    """Return a key's validation rule; None if the key is passed through to Terraform or the nodes."""
    tables = (*tables_of(AetherConfig, ""), *tables_of(SECTIONS[cloud](), f"cloud.{cloud}"))
    checks = {
        f"{table}.{key.name}": key.check for table, class_ in tables for key in keys_of(class_).values()
    }
    parent = checks.get(".".join(split_path(path)[:-1]))  # a table with user-defined keys
    return checks.get(path) or (parent.item if parent else None)
