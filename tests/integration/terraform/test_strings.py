"""Terraform evaluates an escaped string to exactly the original, whatever it contains."""

import base64
import gzip
import json
from pathlib import Path
from typing import Any

import pytest

from aether_infra.export.hcl import Writer
from aether_infra.terraform.strings import encode_json

NAME = 'a}b$ "quoted" ${'
"""The value of the token, which the strings below write as TOKEN."""
TEXTS = {
    "plain": "a text",
    "shell": '#!/bin/sh\necho "${HOME:-/root}" \'$HOME\' $$ $${x} a\\b \\"\tc \r\n',
    "templates": "%{ if x } ${ x } }} {{ %%{x} $",
    "unicode": "ü 😀 \u2028 \x08\x0c\x1f\x7f",
    "token": "<TOKEN>",
    "token in a shell variable": "${HOST:-TOKEN}TOKEN} ${x} %{y}",
    "token after a dollar": "$TOKEN %TOKEN",
}
TEXTS["script"] = "".join(TEXTS.values())
TEXTS["cloud-config"] = "#cloud-config\n" + json.dumps({"files": [*TEXTS.values(), "printf '%s\\n' a\n"]})
VALUE = {"z": [1, 1.5, True, None, {"of": "TOKEN"}], "TOKEN <&>": TEXTS, "a": {}}
PROGRAM = """
import json, sys
from aether_infra.terraform.strings import encode_base64, encode_json, escape_template
from cdktf import App, Fn, TerraformLocal, TerraformStack

def replace(value):
    match value:
        case str(): return value.replace("TOKEN", token)
        case dict(): return {replace(key): replace(item) for key, item in value.items()}
        case list(): return [replace(item) for item in value]
    return value

stack = TerraformStack(App(outdir="."), "stack")
given = json.loads(sys.stdin.read())
token = TerraformLocal(stack, "name", escape_template(given["name"])).as_string
texts, value = replace(given["texts"]), replace(given["value"])
TerraformLocal(stack, "texts", {key: escape_template(text) for key, text in texts.items()})
TerraformLocal(stack, "base64", {key: encode_base64(text) for key, text in texts.items()})
TerraformLocal(stack, "gzip", {key: encode_base64(text, gzip=True) for key, text in texts.items()})
TerraformLocal(stack, "json", encode_json(value))
numbers = TerraformLocal(stack, "numbers", [1, 2])
port = TerraformLocal(stack, "port", 80)
typed = {"list": numbers.as_list, "number": port.as_number, "any": Fn.merge([{"a": numbers.as_list}])}
TerraformLocal(stack, "typed", encode_json(typed))
TerraformLocal(stack, "number", encode_base64(f"port {port.as_number} of {token}"))
stack.node.root.synth()
"""


def with_name(value: Any) -> Any:
    """Replace TOKEN with its value."""
    return json.loads(json.dumps(value).replace("TOKEN", json.dumps(NAME)[1:-1]))


@pytest.mark.parametrize("syntax", ["JSON", "HCL"])
def test_terraform_evaluates_to_the_original(
    syntax: str, run_python: Any, run_terraform: Any, tmp_path: Path
) -> None:
    given = json.dumps({"name": NAME, "texts": TEXTS, "value": VALUE})
    run_python(PROGRAM, text=given)
    file = tmp_path / "stacks/stack/cdk.tf.json"
    if syntax == "HCL":  # as `export` writes it
        writer = Writer(frozenset(), lambda _: pytest.fail("no string is long enough for a file"))
        text = writer.block("locals", ("locals", ""), json.loads(file.read_text("utf-8"))["locals"])
        file.with_name("main.tf").write_text(text, "utf-8")
        file.unlink()
    stack = f"-chdir={file.parent}"
    run_terraform(stack, "init")
    names = ("texts", "base64", "gzip", "json", "typed", "number")
    expression = f"base64encode(jsonencode([{', '.join(f'local.{name}' for name in names)}]))"
    printed = run_terraform(stack, "console", text=expression)
    results = json.loads(base64.b64decode(printed.strip('"\n')))
    texts, encoded, compressed, value, typed, number = results
    expected = with_name(TEXTS)
    assert texts == expected
    assert {key: base64.b64decode(text).decode() for key, text in encoded.items()} == expected
    assert {
        key: gzip.decompress(base64.b64decode(text)).decode() for key, text in compressed.items()
    } == expected
    assert base64.b64decode(number).decode() == f"port 80 of {NAME}"
    assert json.loads(value) == with_name(VALUE)
    assert json.loads(typed) == {"list": [1, 2], "number": 80, "any": {"a": [1, 2]}}


def test_encode_json_matches_jsonencode(run_terraform: Any, tmp_path: Path) -> None:
    value = {"b": [1, True, None, "<a> & \u2028 ü\t"], "a": {"c": 'a "b" \\'}}
    (tmp_path / "main.tf.json").write_text(json.dumps({"locals": {"value": value}}), "utf-8")
    printed = run_terraform("console", text="base64encode(jsonencode(local.value))")
    assert encode_json(value) == base64.b64decode(printed.strip('"\n')).decode()
