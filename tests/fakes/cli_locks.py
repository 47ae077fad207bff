"""The places in which the platforms store the operations lock, with each one's rule for concurrent writes."""

import os
import sys

import quick_json as json

TYPE_CHECKING = False  # as in `cloud_cli`
if TYPE_CHECKING:
    from typing import Any

NAME = "aether-infra-lock"
TAG_VALUE = r"[\w .:/=+@-]{0,256}"
"""What every cloud accepts: https://docs.aws.amazon.com/tag-editor/latest/userguide/tagging.html"""


def read(directory: str | os.PathLike[str]) -> tuple[str, int]:
    """Return the record and its version, which is 0 if there is none."""
    if not os.path.exists(f"{directory}/lock"):
        return "", 0
    with open(f"{directory}/lock", encoding="utf-8") as file:
        record, version = json.loads(file.read())
    return record, version


def write(directory: str | os.PathLike[str], record: str, version: int) -> None:
    import re

    assert re.fullmatch(TAG_VALUE, record), record
    temporary = f"{directory}/lock.{os.getpid()}"
    with open(temporary, "w", encoding="utf-8") as file:
        file.write(json.dumps([record, version]))
    os.replace(temporary, f"{directory}/lock")


def read_cooldown(directory: str | os.PathLike[str]) -> float:
    """Return how long Parameter Store cannot create the parameter again."""
    if not os.path.exists(f"{directory}/cooldown"):
        return 0
    with open(f"{directory}/cooldown", encoding="utf-8") as file:
        return float(file.read())


def write_cooldown(directory: str | os.PathLike[str], seconds: float) -> None:
    with open(f"{directory}/cooldown", "w", encoding="utf-8") as file:
        file.write(str(seconds))


def pass_time(directory: str | os.PathLike[str], seconds: float) -> None:
    """Replace `time.sleep`: no other time passes for Parameter Store."""
    write_cooldown(directory, read_cooldown(directory) - seconds)


def _check_cooldown(directory: str, command: str) -> None:
    """Source: https://docs.aws.amazon.com/systems-manager/latest/APIReference/API_DeleteParameter.html"""
    if command == "aws ssm delete-parameter":
        write_cooldown(directory, 30)
    elif command == "aws ssm put-parameter" and read_cooldown(directory) > 0:
        sys.exit(
            "After deleting a parameter, wait for at least 30 seconds to create a parameter with the same name"
        )


def answer(directory: str, call: dict[str, Any]) -> str | None:
    """Return the output of a call; None if it does not concern the lock."""
    command, options, line = call["command"], call["options"], " ".join([*call["arguments"], call["stdin"]])
    record, version = read(directory)
    outputs = {
        "az tag list": {"properties": {"tags": {NAME: record} if record else None}},
        "gcloud secrets describe": {"etag": f'"{version}"'}
        | ({"annotations": {NAME: record}} if record else {}),
        "oci network nsg get": {
            "data": {"id": "nsg1", "freeform-tags": {"team": "a"} | ({NAME: record} if record else {})},
            "etag": str(version),
        },
    }
    if NAME in line:
        lease = {"metadata": {"resourceVersion": str(version)}, "spec": {"holderIdentity": record}}
        outputs["kubectl get"] = lease if version else {}
        outputs["aws ssm get-parameter"] = {"Parameter": {"Value": record, "Version": version}}
        if command in {"aws ssm get-parameter", "aws ssm delete-parameter"} and not version:
            sys.exit("An error occurred (ParameterNotFound)")
        if command == "ssh" and call["stdin"].startswith("cat "):
            return record
    if command in outputs:
        return json.dumps(outputs[command])
    if NAME not in line and command != "oci network nsg update":
        return None
    _check_cooldown(directory, command)
    new, expected = _read_change(command, options, call["stdin"])
    if expected not in {None, version}:
        sys.exit(f"{command}: the version is {version}, not {expected}")
    write(directory, new, 0 if command == "aws ssm delete-parameter" else version + 1)
    return json.dumps({"Version": version + 1})


def _read_change(command: str, options: dict[str, str], stdin: str) -> tuple[str, int | None]:
    """Return the new record, and the version that the write depends on."""
    record, expected = "", None
    match command:
        case "aws ssm put-parameter":
            record, expected = options["--value"], None if "--overwrite" in options else 0
        case "az tag update" if options["--operation"] == "Merge":
            record = options["--tags"].partition("=")[2]
        case "gcloud secrets update":
            record, expected = (
                options.get("--update-annotations", "").partition("=")[2],
                int(options["--etag"][1:-1]),
            )
        case "kubectl create":
            record, expected = json.loads(stdin)["spec"]["holderIdentity"], 0
        case "kubectl patch":
            patch = json.loads(options["--patch"])
            record, expected = patch["spec"]["holderIdentity"], int(patch["metadata"]["resourceVersion"])
        case "oci network nsg update":
            tags = json.loads(options["--freeform-tags"])
            assert tags["team"] == "a", "the update replaces all tags"
            record, expected = tags.get(NAME, ""), int(options["--if-match"])
        case "ssh":
            record = stdin.split()[1].strip("'")
    return record, expected
