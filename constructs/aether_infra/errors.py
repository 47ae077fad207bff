"""The exceptions of this package.

AetherInfraError          base class of errors from commands and configuration files
├── ConfigError           an aether.toml is invalid
├── UsageError            the arguments or the environment of a command are invalid
├── CommandError          a command failed
├── BlockedError          a plan must not be applied
├── OutputError           a result cannot be written
└── MissingExtraError     an optional dependency is not installed

Constructs raise `ValueError` for an invalid argument and `TypeError` for an unknown one.
"""

import json
from collections.abc import Iterable, Sequence
from typing import ClassVar

from attrs import frozen


@frozen(order=True)
class Problem:
    """An error or a warning about a configuration."""

    path: str
    """The key or table, such as `cloud.aws.vpc_cidr`. Empty if the problem concerns the whole file."""
    message: str
    """The description, including the actual and the allowed values."""
    hint: str = ""
    """How to fix it."""

    def __str__(self) -> str:
        text = f"{self.path}: {self.message}" if self.path else self.message
        return f"{text} ({self.hint})" if self.hint else text


def list_problems(subject: str, problems: Sequence[Problem]) -> str:
    """Format an error message: a line with the subject and the number of problems, then one line per problem."""
    count = f"{len(problems)} problem{'' if len(problems) == 1 else 's'}"
    return "\n".join([f"{subject}: {count}", *(f"  {problem}" for problem in problems)])


@frozen
class KeyEdit:
    """A change to one key of a configuration file."""

    file: str
    key: str
    """The full path, such as `cloud.protect`."""
    value: str | int | bool | list[str]

    def __str__(self) -> str:
        return f"in {self.file}, set {self.key} = {json.dumps(self.value)}"


@frozen
class Remedy:
    """One way to resolve an error, which works as it is printed."""

    purpose: str
    """When to choose it, or what it achieves, such as `To accept the data loss`."""
    steps: Sequence[str | KeyEdit]
    """Edits and shell commands, with real paths and names. Quote the arguments with `shlex`."""

    def __str__(self) -> str:
        steps = (f"  {step}" if isinstance(step, KeyEdit) else f"  $ {step}" for step in self.steps)
        return "\n".join([f"{self.purpose}:", *steps])


class AetherInfraError(Exception):
    """Base class of errors from commands and configuration files.

    Attributes:
        remedies: the alternatives that resolve the error. They are printed below its message.
    """

    exit_code: ClassVar[int] = 1
    """The exit code of the CLI."""

    def __init__(self, *args: object, remedies: Iterable[Remedy] = ()) -> None:
        super().__init__(*args)
        self.remedies = tuple(remedies)

    @property
    def message(self) -> str:
        """The message without the remedies, for an error that includes this one."""
        return super().__str__()

    def __str__(self) -> str:
        return "\n".join([self.message, *map(str, self.remedies)])


class UsageError(AetherInfraError):
    """The arguments or the environment of a command are invalid. Nothing was changed."""

    exit_code = 2


class BlockedError(AetherInfraError):
    """A plan must not be applied, because it is destructive."""

    exit_code = 3


class ConfigError(AetherInfraError):
    """A configuration is invalid.

    Attributes:
        problems: every problem that was found.
        source: name of the file.
    """

    exit_code = 2

    def __init__(self, problems: Iterable[Problem], source: str = "aether.toml") -> None:
        self.problems = tuple(problems)
        self.source = source
        super().__init__(source, self.problems)

    def __str__(self) -> str:
        return list_problems(self.source, self.problems)


class CommandError(AetherInfraError):
    """A command failed, or found the cluster unhealthy."""


class OutputError(AetherInfraError):
    """A result cannot be written. The destination is unchanged."""


class MissingExtraError(AetherInfraError):
    """An optional dependency is not installed.

    Args:
        extra: the extra of this package that installs it, such as `aws`.
        module: the module that cannot be imported.
    """

    def __init__(self, extra: str, module: str) -> None:
        from aether_infra.messages.extras import advise_installing  # noqa: PLC0415 - slow to import

        self.extra = extra
        self.module = module
        super().__init__(f"{module} is not installed. {advise_installing(extra)}")
