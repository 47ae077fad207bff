"""The `aether-infra` entry point: dispatches commands, and turns errors into messages and exit codes."""

import io
import os
import signal
import sys
from collections.abc import Sequence
from importlib import import_module

import click

from aether_infra import __version__
from aether_infra.config.problems import suggest
from aether_infra.errors import AetherInfraError
from aether_infra.messages.progress import report
from aether_infra.toolkit.garbage_collection import collect_rarely

COMMANDS = {
    "dev": "Run an application on this computer.",
    "init": "Create an aether.toml.",
    "validate": "Validate configuration files.",
    "deploy": "Create or update a cluster.",
    "destroy": "Delete a cluster.",
    "synth": "Generate Terraform JSON.",
    "diff": "Preview the effect of a configuration change.",
    "diagram": "Draw an architecture diagram.",
    "export": "Export a plain Terraform module.",
    "schema": "Print the JSON Schema of aether.toml.",
    "doctor": "Check the prerequisites for a deployment.",
    "requirements": "Print the IAM roles and security groups that Fargate needs.",
    "app": "Deploy, list, back up and delete applications.",
    "image": "Build and push container images.",
    "key": "Print or rotate the API keys of a cluster.",
    "status": "Check the health of a cluster.",
    "logs": "Print node logs and cluster events.",
    "alerts": "Print Prometheus alert rules.",
    "restart": "Restart nodes without losing the quorum.",
    "tunnel": "Open the management API and applications on localhost.",
    "serve": "Run the runtime manager.",
    "node": "List, create, drain and terminate nodes.",
    "docs": "Print the manual, examples, IAM policies and recipes.",
    "install-cdktf": "Install the cdktf executable.",
    "completion": "Print a shell completion script.",
}
FURTHER_SUBCOMMANDS = {"app": "aether_infra.cli.app_backup"}
"""The modules whose `COMMANDS` extend a group. They import the group's module, so it cannot import them."""
ALTERNATIVES = {
    "apply": "run aether-infra deploy",
    "help": "run aether-infra --help, or aether-infra docs",
    "list": "`aether-infra synth` lists the stacks, and `aether-infra node list` lists the nodes",
    "plan": "run aether-infra deploy --plan-only",
    "version": "run aether-infra --version",
}
"""Commands that users know from similar tools, and what to use instead."""
INTERRUPTED = {
    "app": "`aether-infra status` shows which versions run. To continue, run the command again",
    "deploy": "The platform may finish what has begun. To continue, run the command again",
    "destroy": "The cluster may be partly deleted. To finish, run the command again",
    "key": "The keys in use still work. To continue, run the command again",
    "node": "The manager finishes what it has accepted: `aether-infra node list` shows the progress",
    "restart": "A node that is restarting comes back by itself. To continue, run the command again",
}
"""How to continue after Ctrl-C, for the commands that change a cluster."""


class Commands(click.Group):
    """Imports each command on first use, to keep startup fast."""

    def list_commands(self, ctx: click.Context) -> list[str]:  # noqa: ARG002 - click's signature
        """Return the names of all commands."""
        return list(COMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """Import a command."""
        if cmd_name not in COMMANDS and ctx.resilient_parsing:  # for completion
            return None
        if cmd_name not in COMMANDS:
            hint = ALTERNATIVES.get(cmd_name) or suggest(cmd_name, list(COMMANDS))
            ctx.fail(f"unknown command {cmd_name}{hint and f': {hint}'}")
        command: click.Command = import_module(f"aether_infra.cli.{cmd_name.replace('-', '_')}").command
        if cmd_name in FURTHER_SUBCOMMANDS and isinstance(command, click.Group):
            for subcommand in import_module(FURTHER_SUBCOMMANDS[cmd_name]).COMMANDS:
                command.add_command(subcommand)
        # click only preserves line breaks after the control character \b, which a raw docstring cannot contain.
        for each in (command, *getattr(command, "commands", {}).values()):
            each.help = (each.help or "").replace("\\b\n", "\b\n")
        return command

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:  # noqa: ARG002 - click's signature
        """List the commands without importing them."""
        with formatter.section("Commands"):
            formatter.write_dl(list(COMMANDS.items()))


@click.command(
    cls=Commands, context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 100}
)
@click.version_option(__version__, prog_name="aether-infra")
def cli() -> None:
    """Run an Aether cluster on any cloud, from one file.

    \b
    aether-infra dev [JAR...]            try an application on this computer
    aether-infra init                    create an aether.toml
    aether-infra deploy                  create or update the cluster
    aether-infra app deploy JAR...       run an application on it
    aether-infra destroy                 delete the cluster

    Commands read the FILE argument, then $AETHER_CONFIG, then aether.toml in this directory or a parent. FILE can be
    a path, a quoted glob, or `-` for standard input.

    \b
    Exit codes:
      0  success
      1  failure
      2  invalid configuration or usage; nothing was written
      3  `deploy` or `diff --check` found a destructive change
    """  # noqa: D301 - click needs the control character


def run(arguments: Sequence[str] | None = None) -> int:
    """Run the CLI with the given arguments (default: `sys.argv`), and return its exit code."""
    color = False if os.environ.get("NO_COLOR") else None
    try:
        return cli.main(arguments, prog_name="aether-infra", standalone_mode=False, color=color) or 0
    except click.ClickException as error:
        error.show()
        return error.exit_code
    except click.Abort as error:
        report(_explain_abort(error, sys.argv[1:] if arguments is None else arguments))
        return 1
    except AetherInfraError as error:
        report(f"error: {error}")
        return error.exit_code
    except OSError as error:
        subject = f"{error.filename}: " if error.filename else ""
        report(f"error: {subject}{error.strerror or error}")
        return 1


def _explain_abort(error: click.Abort, arguments: Sequence[str]) -> str:
    if not isinstance(error.__cause__, KeyboardInterrupt):  # A prompt was declined.
        return "Canceled."
    advice = INTERRUPTED.get(next(iter(arguments), ""), "To start over, run the command again")
    return f"error: interrupted. {advice}"


def main() -> None:
    """Run the CLI and exit."""
    if isinstance(sys.stdout, io.TextIOWrapper):  # on Windows, pipes and files would get a legacy code page
        sys.stdout.reconfigure(encoding="utf-8", errors="backslashreplace")
    if sys.argv[1:2] != ["serve"]:  # The runtime manager runs for months, with a memory limit.
        collect_rarely()
    code = run()
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # A late Ctrl-C must not print a traceback.
    sys.exit(code)
