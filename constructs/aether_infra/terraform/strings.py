"""Escapes strings for Terraform, which interpolates `${…}` and `%{…}` in every string argument.

Startup scripts, node settings and values from `aether.toml` contain these sequences. The functions here escape them, so
that Terraform evaluates to exactly the original string. cdktf tokens, such as `bucket.arn`, are still interpolated.
"""

import json
import re
from collections.abc import Callable, Mapping
from functools import cache
from typing import Any

import jsii
from cdktf import (
    DefaultTokenResolver,
    IAnyProducer,
    IResolvable,
    IResolveContext,
    Lazy,
    StringConcat,
    Token,
    Tokenization,
)
from constructs import Construct

from aether_infra.cluster.tokens import (
    LIST_TOKEN,
    MAP_TOKEN,
    NO_TOKEN_AHEAD,
    NUMBER_TOKEN,
    TOKEN,
    as_reference,
    is_unknown_number,
)
from aether_infra.output.template import jsonencode, quote_literal


def interpolate(expression: str) -> str:
    """Enclose an expression in `${…}`. Its tokens must be inside quotes, as `to_expression` writes them.

    After a `${`, cdktf renders a token without its own `${…}`, which it needs inside quotes. So the opening is a token
    too, which cdktf does not inspect. cdktf resolves numbers after strings, so each number becomes a string token.
    """
    expression = NUMBER_TOKEN.sub(_as_string_token, expression)
    opening = _opening_token() if TOKEN.search(expression) else "${"
    return f"{opening}{expression}}}"


def _as_string_token(number: re.Match[str]) -> str:
    value = float(number[0])
    return Token.as_string(value) if Token.is_unresolved(value) else number[0]


@cache
def _opening_token() -> str:
    return Token.as_string(Token.as_any("${"))


def escape_template(text: str) -> str:
    """Escape a string, which may contain tokens, for use as a resource argument."""
    if TOKEN.search(text) and "${" in TOKEN.sub("{", text):
        return interpolate(_quote(text))
    return re.sub(rf"{NO_TOKEN_AHEAD}\$\{{", "$${", text).replace("%{", "%%{")


def encode_json(value: Any) -> str:
    """Encode a value, which may contain tokens of any type, exactly as Terraform's `jsonencode` does."""
    expression = to_expression(value)
    if TOKEN.search(expression):
        return interpolate(f"jsonencode({expression})")
    return escape_template(jsonencode(value))


def encode_base64(text: str, *, gzip: bool = False) -> str:
    """Encode a string, which may contain tokens, as base64. `gzip` compresses it first."""
    return interpolate(f"{'base64gzip' if gzip else 'base64encode'}({_quote(text)})")


def resolve(scope: Construct, value: Any) -> Any:
    """A value as it appears in the Terraform JSON of a construct's stack."""
    resolver = DefaultTokenResolver(StringConcat())
    return Tokenization.resolve(value, scope=scope, resolver=resolver, preparing=False)


def resolve_tokens(scope: Construct, value: str | float) -> str:
    """Replace tokens with their expressions. Unlike tokens, these are the same for every reference to an attribute."""
    if Token.is_unresolved(value) or Token.is_unresolved([value]):
        if isinstance(value, str) and value.startswith("#"):  # a whole list
            value = as_reference([value])
        value = resolve(scope, value)
    return str(value)


def to_token(expression: str) -> str:
    """Wrap a Terraform expression in a token. Tokens within the expression must come from `to_expression`."""
    return Token.as_string(Token.as_any(interpolate(expression)))


def detect_unknown(condition: str) -> str:
    """Return an expression that tells whether a Boolean is unknown, for which Terraform has no function.

    With a known value, one of the two indexes is out of range. With an unknown value, neither is an error, and the
    length of the list is still known.
    """
    return f"can(length([[0][{condition} ? 0 : 1], [0][{condition} ? 1 : 0]]))"


def defer(compute: Callable[[], object]) -> IResolvable:
    """A token for a value that is computed at synthesis, when the app is complete."""
    return Lazy.any_value(_Producer(compute))


@jsii.implements(IAnyProducer)
class _Producer:
    def __init__(self, compute: Callable[[], object]) -> None:
        self._compute = compute

    def produce(self, context: IResolveContext) -> Any:
        del context
        return self._compute()


def to_expression(value: Any) -> str:
    """Convert a value to a Terraform expression. A string that consists of one token keeps that token's type."""
    match value:
        case Mapping():
            maps = [_quote(as_reference([key])) for key in value if MAP_TOKEN.fullmatch(key)]
            keys = sorted(key for key in value if not MAP_TOKEN.fullmatch(key))
            known = f"{{{','.join(f'{_quote(key)}:{to_expression(value[key])}' for key in keys)}}}"
            return f"merge({', '.join(maps)}, {known})" if maps else known
        case [str() as token] if LIST_TOKEN.match(token):
            return _quote(as_reference([token]))
        case list() | tuple():
            return f"[{','.join(map(to_expression, value))}]"
        case bool() | int() | None:
            return json.dumps(value)
        case float() if not is_unknown_number(value):
            return json.dumps(value)
    return _quote(value if isinstance(value, str) else Token.as_string(value))


def _quote(text: str) -> str:
    """Convert a string to a quoted template in which only the tokens are interpolated."""
    parts = TOKEN.split(text)
    parts[::2] = map(quote_literal, parts[::2])
    return f'"{"".join(parts)}"'
