"""Numbers with their nouns, for messages."""


def count(number: int, noun: str) -> str:
    """Format a number and a noun with a regular plural, as in `1 worker` and `2 workers`."""
    return f"{number} {noun}" if number == 1 else f"{number} {noun}s"
