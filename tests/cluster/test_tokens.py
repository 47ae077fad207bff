"""The format of tokens is that of the real toolkit, and one module knows it."""

import re
from pathlib import Path

from cdktf import App, TerraformStack, TerraformVariable, Token

from aether_infra.cluster import tokens


def test_each_type_of_token_is_recognized() -> None:
    variable = TerraformVariable(TerraformStack(App(), "shop"), "value")
    text = variable.string_value
    assert tokens.TOKEN.split(f"${{HOME}}/{text}/") == ["${HOME}/", text, "/"]
    assert not re.match(tokens.NO_TOKEN_AHEAD, text)
    assert not tokens.is_unknown([text])
    for collection in (variable.list_value, Token.as_string_map(variable.value)):
        assert tokens.is_unknown(collection)
        assert tokens.TOKEN.fullmatch(tokens.as_reference(collection))
    assert tokens.is_unknown_number(variable.number_value)
    assert tokens.NUMBER_TOKEN.fullmatch(str(variable.number_value))
    assert not tokens.is_unknown_number(-1e100)


def test_no_other_module_parses_tokens() -> None:
    module = Path(tokens.__file__)
    assert [path for path in module.parents[1].rglob("*.py") if b"TfToken" in path.read_bytes()] == [module]
