"""`export` converts Terraform JSON to HCL."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from aether_infra.export.hcl import Expression, Writer
from aether_infra.export.module_files import create_module
from aether_infra.export.module_variables import Variables
from aether_infra.export.source import SourceStack
from aether_infra.output.template import quote, split_template, unquote

SCRIPT = '# start\necho "$${A}"\n\n\n\n'
VALUES = {
    "reference": ("${aws_vpc.a.id}", "aws_vpc.a.id"),
    "reference in a string": ("${aws_vpc.a.id}-x", '"${aws_vpc.a.id}-x"'),
    "escaped template": ("$${a} %%{b}", '"$${a} %%{b}"'),
    "JSON": ('{"a":[1,{"b":"${aws_vpc.a.id}"}]}', "jsonencode({ a = [1, { b = aws_vpc.a.id }] })"),
    "escaped template in JSON": ('{"a":"$${b}"}', 'jsonencode({ a = "$${b}" })'),
    "JSON that jsonencode formats differently": ('{"a": 1}', '"{\\"a\\": 1}"'),
    "fraction in JSON": ("[1.0]", '"[1.0]"'),
    "invalid JSON": ("[NaN]", '"[NaN]"'),
    "result of encode_json": (
        '${jsonencode({"a":"x\\"${b.c}","d":[]})}',
        'jsonencode({ a = "x\\"${b.c}", d = [] })',
    ),
    "condition": ('${a == "x" ? "b" : "c"}', 'a == "x" ? "b" : "c"'),
    "script": (SCRIPT, 'file("${path.module}/files/a.sh")'),
    "references as names": ({"${a.b}": 1, "${a.b}-x": 2}, '{ (a.b) = 1, "${a.b}-x" = 2 }'),
    "names": ({"a": 1, "for": None, "b.c": True}, '{ a = 1, "for" = null, "b.c" = true }'),
}


@pytest.mark.parametrize("name", VALUES)
def test_value(name: str) -> None:
    value, expected = VALUES[name]
    files: list[str] = []
    writer = Writer(frozenset(), lambda text: files.append(text) or "files/a.sh")
    assert writer.value(value) == expected
    assert files == ([SCRIPT.replace("$${", "${")] if name == "script" else [])


@given(st.text(alphabet='ab$%{}"\\\n\t\x01ü'))
def test_unquote_reverses_quote(text: str) -> None:
    template = text.replace("${", "$${").replace("%{", "%%{")
    assert split_template(template) == [template]
    assert unquote(quote(template)) == template


def test_variables_replace_only_exact_probe_values() -> None:
    variables = Variables(replacements={"700": ("10", "var.max_nodes"), "x-2": ("x", "var.image")})
    old = {"size": 10, "half": 5, "x": "x", "text": "10 of x", "other": 10, "list": ['${f({"a":10})}']}
    new = {
        "size": 700,
        "half": 350,
        "x-2": "x-2",
        "text": "700 of x-2",
        "other": 10,
        "list": ['${f({"a":700})}'],
    }
    merged = variables.merge(old, new)
    assert merged == {
        "size": "var.max_nodes",
        "half": 5,
        "x": "${var.image}",
        "text": "${var.max_nodes} of ${var.image}",
        "other": 10,
        "list": ['${f({"a":var.max_nodes})}'],
    }
    assert isinstance(merged["size"], Expression)


def test_a_check_block_is_exported_with_its_assertions() -> None:
    check = {"assert": [{"condition": "${1 < 2}", "error_message": "No."}]}
    stack = {"terraform": {"required_providers": {}}, "check": {"nodes": check}}
    source = SourceStack(stack, {}, [], frozenset())
    main = create_module(source, source.document, Variables())["main.tf"].decode()
    assert main == 'check "nodes" {\nassert {\ncondition = 1 < 2\nerror_message = "No."\n}\n}\n'


def test_a_variable_of_the_stack_is_declared_but_not_set() -> None:
    stack = {
        "terraform": {"required_providers": {}},
        "variable": {"accept": {"type": "bool", "default": False}},
    }
    source = SourceStack(stack, {}, [], frozenset())
    files = create_module(source, source.document, Variables())
    assert b'variable "accept" {\ntype = bool\ndefault = false\nnullable = false\n}' in files["variables.tf"]
    assert b"accept" not in files["aether.tfvars"]


@pytest.mark.parametrize("blocks", [frozenset(), frozenset({("resource", "a", "dynamic")})])
def test_a_dynamic_block_has_its_label(blocks: frozenset[tuple[str, ...]]) -> None:
    """A resource without generated bindings reports `dynamic` as an ordinary block."""
    arguments = {"dynamic": {"rule": {"for_each": "${var.rules}", "content": {"port": 1}}}}
    text = Writer(blocks, str).block("resource", ("resource", "a"), arguments)
    assert text == 'resource {\ndynamic "rule" {\nfor_each = var.rules\n\ncontent {\nport = 1\n}\n}\n}'
