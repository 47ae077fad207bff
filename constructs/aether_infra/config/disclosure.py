"""Decides which values a report may show.

`secret_detection.py` rejects what is certainly a secret. A report is pasted into pull requests and build logs, so it
also hides whatever may be one.
"""

import re
from collections.abc import Sequence
from typing import Any, Final

from aether_infra.config.secret_detection import is_secret, names_secret

CREDENTIAL_WORD: Final = r"pass|pwd|secret|token|key|cred|auth|licen[cs]e|sign|salt"
CREDENTIAL_NAME: Final = re.compile(rf"(?i){CREDENTIAL_WORD}|(?<![a-z])(?:pw|pin|otp|code)(?![a-z])")
IDENTIFIER_NAME: Final = re.compile(r"(?i).*_(?:arns?|ids?|name|type|mode|days|seconds)")
"""Matches a name such as `kms_key_arn`, whose value only describes or refers to a credential."""
CREDENTIAL_TEXT: Final = re.compile(
    rf"(?i)(?:{CREDENTIAL_WORD}|sig)\w*\"?\s*="  # a parameter of a connection string or a command
    r"|[:/][^\s@]*@(?!sha256:|[\w.-]+\.gserviceaccount\.com)"  # a password before a host
    r"|://\S*(?:\?|/[\w-]{20})"  # a URL with a query or a long path segment, such as that of a webhook
    r"|\b(?:basic|bearer) \S"
)
FREE_FORM: Final = re.compile(r"settings|java_options|\w*annotations|args|command")
"""Matches the name of a table or list that users can fill with anything."""
HARMLESS_NAME: Final = re.compile(
    r"(?i)(?:.*[._-])?(?:host(?:name)?|name(?:space)?|database|region|mode|type|level|format|class|version|gc"
    r"|time_?zone|encoding|language|country|scheme)"
)
PLAIN_WORD: Final = re.compile(r"[\w./-]{0,100}")
QUANTITY: Final = re.compile(r"(?i)true|false|\d{1,5}(?:\.\d{1,3})?(?:[kmgt]i?b?|ms|[smhd%])?")


def may_show(path: Sequence[str], value: Any) -> bool:
    """Whether a value is certainly not a credential. `path` has the names that lead to it.

    A free-form string is shown only if it is known to be harmless, and any other unless it looks like a credential.
    """
    if value is None or isinstance(value, bool):
        return True
    if isinstance(value, dict):
        return all(may_show([*path, key], item) for key, item in value.items())
    if isinstance(value, list | tuple):
        return all(may_show(path, item) for item in value)
    if path and _names_credential(path[-1]):
        return False
    return not isinstance(value, str) or _may_show_text(path, value)


def _may_show_text(path: Sequence[str], text: str) -> bool:
    if is_secret(text) or CREDENTIAL_TEXT.search(text):
        return False
    return not any(map(FREE_FORM.fullmatch, path)) or _is_harmless(path[-1], text)


def _names_credential(name: str) -> bool:
    return names_secret(name) or bool(CREDENTIAL_NAME.search(name) and not IDENTIFIER_NAME.fullmatch(name))


def _is_harmless(name: str, text: str) -> bool:
    if not text or QUANTITY.fullmatch(text):
        return True
    return bool(HARMLESS_NAME.fullmatch(name) and PLAIN_WORD.fullmatch(text))
