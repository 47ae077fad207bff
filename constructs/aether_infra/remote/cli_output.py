"""Parses the JSON output of the cloud CLIs into attrs classes.

A field matches a key regardless of case and punctuation: `task_arn` reads `taskArn`, `TaskArn` or `task-arn`. Other
keys are ignored, and `null` selects the field's default.
"""

from collections.abc import Callable, Mapping
from typing import Any, Final, get_origin

import attrs
from cattrs import BaseValidationError, Converter, transform_error
from cattrs.gen import make_dict_structure_fn

from aether_infra.remote.executables import TIMEOUT_SECONDS, AccessError, Executable

_CONVERTER: Final = Converter()


def read[T](
    cli: Executable,
    type_: type[T],
    command: str,
    *arguments: str,
    at: str = "",
    timeout: float = TIMEOUT_SECONDS,
) -> T:
    """Run a command, and parse its output.

    Args:
        cli: the executable.
        type_: the type of the result.
        command: the command, as for `Executable.run`.
        arguments: further arguments, which are not split.
        at: the dotted path of the result in the output; default: the whole output.
        timeout: the timeout in seconds.

    Raises:
        AccessError: the command failed, or its output does not match the type.
    """
    return parse(type_, cli.query(command, *arguments, timeout=timeout), f"{cli.name} {command}", at)


def parse[T](type_: type[T], document: Any, source: str, at: str = "") -> T:
    """Parse a JSON document. An error names fields but no values, which can be secrets."""
    if not document and get_origin(type_) is list:  # For an empty list, oci prints nothing and doctl `null`.
        return _CONVERTER.structure([], type_)
    unexpected = f"unexpected response from {source}"
    missing = AccessError(f"{unexpected}: {at or 'the document'} is missing or has another type")
    try:
        for key in filter(None, at.split(".")):
            document = document[key]
        if document is None:  # which `str` would accept
            raise missing
        return _CONVERTER.structure(document, type_)
    except BaseValidationError as error:
        problems = transform_error(error, f"$.{at}" if at else "$")
        raise AccessError(f"{unexpected}: {'; '.join(problems)}") from None
    except AttributeError, LookupError, TypeError, ValueError:
        raise missing from None


def _fold(name: str) -> str:
    return name.replace("_", "").replace("-", "").lower()


def _make_parser(class_: type[Any]) -> Callable[[Mapping[str, Any], Any], Any]:
    names = {_fold(field.name): field.name for field in attrs.fields(class_)}
    structure = make_dict_structure_fn(class_, _CONVERTER)

    def parse_object(value: Mapping[str, Any], _: Any) -> Any:
        known = {names[_fold(key)]: item for key, item in value.items() if _fold(key) in names}
        return structure({name: item for name, item in known.items() if item is not None}, class_)

    return parse_object


_CONVERTER.register_structure_hook_factory(attrs.has, _make_parser)
