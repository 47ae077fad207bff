"""A fake of Terraform for tests of the order of operations. It stores each resource's arguments as its attributes.

`FAKE_TERRAFORM_ERROR` makes a command fail, as JSON: `[command, argument that avoids the failure, message, address]`.
`FAKE_TERRAFORM_DATA` has the instances of each type of data source, as JSON.
`FAKE_TERRAFORM_SIGNAL` makes `apply` send that signal to its parent, and then wait to be interrupted.

Formats: https://developer.hashicorp.com/terraform/internals/json-format and
https://developer.hashicorp.com/terraform/internals/machine-readable-ui
"""

import os
import sys

import quick_json as json

TYPE_CHECKING = False  # as in `cloud_cli`
if TYPE_CHECKING:
    from collections.abc import Mapping
    from pathlib import Path
    from typing import Any, TextIO


def _read(path: str | Path) -> str:
    with open(path, encoding="utf-8") as file:
        return file.read()


def _write(path: str | Path, document: object) -> None:
    with open(path, "w", encoding="utf-8") as file:
        file.write(json.dumps(document))


def read_state(path: str | Path) -> dict[str, Any]:
    """The attributes of each resource in a state file, by address."""
    resources = json.loads(_read(path))["resources"] if os.path.exists(path) else ()
    return {f"{each['type']}.{each['name']}": each["instances"][0]["attributes"] for each in resources}


def write_state(path: str | Path, state: dict[str, Any]) -> None:
    resources = [
        {"mode": "managed", "type": type_, "name": name, "instances": [{"attributes": attributes}]}
        for address, attributes in state.items()
        for type_, name in [address.split(".")]
        if attributes
    ]
    _write(path, {"resources": resources})


def install(directory: Path) -> None:
    """Write the executable. It records its calls in the log of `cloud_cli`."""
    from direct_cli import call_directly
    from python_executable import write_python_executable

    write_python_executable(directory / "terraform", "import terraform_cli\nterraform_cli.main()\n")
    call_directly(directory / "terraform", respond)


def _plan(directory: str, state: dict[str, Any], options: list[str]) -> dict[str, Any]:
    blocks = {} if "-destroy" in options else json.loads(_read(f"{directory}/cdk.tf.json"))["resource"]
    wanted = {f"{type_}.{name}": block for type_ in blocks for name, block in blocks[type_].items()}
    targets = [option.removeprefix("-target=") for option in options if option.startswith("-target=")]
    changes = []
    for address in targets or sorted({*state, *wanted}):
        before, after = state.get(address), wanted.get(address)
        if before and after and "lifecycle" in after:
            kept = ("id", *after["lifecycle"].get("ignore_changes", ()))
            after = after | {name: before[name] for name in kept if name in before}
        action = (
            "no-op" if before == after else "update" if before and after else "create" if after else "delete"
        )
        change = {"actions": [action], "before": before, "after": after}
        changes.append({"address": address, "type": address.partition(".")[0], "change": change})
    prior_state = {"values": {"root_module": {"resources": _read_added_data_sources(directory)}}}
    return {"resource_changes": changes, "configuration": {"root_module": {}}, "prior_state": prior_state}


def _read_added_data_sources(directory: str) -> list[Any]:
    file = f"{directory}/aether-temporary.tf.json"
    blocks = json.loads(_read(file)).get("data", {}) if os.path.exists(file) else {}
    return [
        {"mode": "data", "type": type_, "name": name, "values": values}
        for type_ in blocks
        for name in blocks[type_]
        for values in json.loads(os.environ["FAKE_TERRAFORM_DATA"])[type_]
    ]


def _apply(state: dict[str, Any], plan: dict[str, Any]) -> dict[str, Any]:
    if number := os.environ.get("FAKE_TERRAFORM_SIGNAL"):
        import signal

        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGINT])
        # Enough output to fill the pipe, so that the parent is certain to be reading.
        sys.stdout.write((json.dumps({"type": "version", "@message": ""}) + "\n") * 5000)
        sys.stdout.flush()
        os.kill(os.getppid(), int(number))
        signal.alarm(60)  # ends this process if no interrupt arrives; macOS has no `sigtimedwait`
        signal.sigwait([signal.SIGINT])
    return state | {each["address"]: each["change"]["after"] for each in plan["resource_changes"]}


def _start_deleting_pools(path: str, state: dict[str, Any], plan: dict[str, Any]) -> None:
    """Source: https://github.com/digitalocean/terraform-provider-digitalocean/issues/1605"""
    for each in plan["resource_changes"]:
        address, change = each["address"], each["change"]
        is_deleted = each["type"] == "digitalocean_droplet_autoscale" and not change["after"]
        if is_deleted and change["before"]["status"] == "active":
            write_state(path, state | {address: change["before"] | {"status": "deleting"}})
            sys.exit("Error: unexpected state 'deleting', wanted target 'Not Found'")


def _query(path: str, options: list[str]) -> None:
    known = json.loads(os.environ["FAKE_TERRAFORM_DATA"])
    resources = [
        {"type": type_, "name": name, "instances": [{"attributes": each} for each in known.get(type_, [{}])]}
        for option in options
        if option.startswith("-target=data.")
        for _, type_, name in [option.split(".")]
    ]
    _write(path, {"resources": resources})


def respond(argv: list[str], stdin: str, environment: Mapping[str, str], stdout: TextIO) -> None:
    """Run one command. A failure raises `SystemExit`."""
    del stdin
    executable, chdir, *arguments = argv
    directory = os.path.realpath(chdir.removeprefix("-chdir="), strict=True)
    name = "query" if "-refresh-only" in arguments else arguments[0]
    call = {"command": f"terraform {name}", "stack": os.path.basename(directory), "arguments": arguments}
    with open(f"{os.path.dirname(executable)}/log", "a", encoding="utf-8") as file:
        file.write(json.dumps(call) + "\n")
    command, exception, message, address = json.loads(
        environment.get("FAKE_TERRAFORM_ERROR", '["", "", "", ""]')
    )
    if command == name and exception not in arguments:
        error = {"type": "diagnostic", "@message": f"Error: {message}", "diagnostic": {"address": address}}
        print(json.dumps(error), file=stdout)
        sys.exit(1)
    backend = json.loads(_read(f"{directory}/cdk.tf.json"))["terraform"].get("backend", {})
    path = os.path.join(directory, backend.get("local", {}).get("path", "terraform.tfstate"))
    state = read_state(path)
    match arguments:
        case ["init", *_]:
            os.makedirs(f"{directory}/.terraform/providers", exist_ok=True)
        case ["state", "pull"]:
            stdout.write(_read(path) if os.path.exists(path) else "")
        case ["state", "rm", *addresses]:
            write_state(path, state | dict.fromkeys(addresses))
        case ["apply", "-input=false", "-json", "-refresh-only", *options]:
            _query(path, options)
        case ["plan", "-input=false", "-json", out, *options]:
            _write(os.path.join(directory, out.removeprefix("-out=")), _plan(directory, state, options))
        case ["show", "-json", file]:
            print(_read(os.path.join(directory, file)), file=stdout)
        case ["apply", "-input=false", "-json", file]:
            plan = json.loads(_read(os.path.join(directory, file)))
            _start_deleting_pools(path, state, plan)
            write_state(path, _apply(state, plan))
        case _:
            sys.exit(f"terraform: unknown arguments: {arguments}")


def main() -> None:
    """Run the command of this process."""
    respond(sys.argv, "", os.environ, sys.stdout)
