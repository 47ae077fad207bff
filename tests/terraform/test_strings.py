"""Escaped strings stay readable."""

from aether_infra.terraform.strings import encode_base64, encode_json, escape_template


def test_escapes_stay_readable() -> None:
    assert escape_template("${HOME} %{x} $HOME") == "$${HOME} %%{x} $HOME"
    assert encode_json({"a": "${HOME}"}) == '{"a":"$${HOME}"}'
    assert "printf %s $HOME;" in encode_base64("printf %s $HOME;")
