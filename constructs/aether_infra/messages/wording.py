"""The text of a problem, with the keys that it names as data, so that it can be rendered for a file or a construct."""

from collections.abc import Callable
from typing import Self

from attrs import frozen


@frozen
class KeyName:
    """A key that a message names. A file's message omits the key's table."""

    path: str

    def __str__(self) -> str:
        return self.path.rpartition(".")[2]


@frozen(kw_only=True)
class Phrase:
    """Words that differ in more than the name of a key."""

    file: str
    construct: str

    def __str__(self) -> str:
        return self.file


class Text(str):  # noqa: SLOT000 - it has an attribute
    """A message or a hint. As a string, which is what `Problem` promises its readers, it speaks of a file.

    An f-string would lose the parts, so nest one `Text` in another instead.
    """

    parts: tuple[str | KeyName | Phrase, ...]

    def __new__(cls, *parts: str | KeyName | Phrase) -> Self:
        """Join the parts."""
        text = super().__new__(cls, "".join(map(str, parts)))
        text.parts = parts
        return text


def render_for_construct(text: str | KeyName | Phrase, name_argument: Callable[[str], str]) -> str:
    """Render a text in the terms of a construct, given the argument for each key's path."""
    match text:
        case Text():
            return "".join(render_for_construct(part, name_argument) for part in text.parts)
        case KeyName():
            return name_argument(text.path)
        case Phrase():
            return text.construct
        case _:
            return text
