"""Detects secrets, which must not be stored in `aether.toml` or printed in messages."""

import re
from typing import Final

SECRET_KEY: Final = re.compile(
    r"(?!kms_encryption_key$|.*kms_key$|.*public_key$)(?:.*[^a-z])?(?:"
    r"access_?key(?:_id)?|account_?key|api_?keys?|api_?token|auth(?:orization)?|client_?secret|conn_?str|"
    r"connection_?string|credentials?|customer_?key|encryption_?key|fingerprint|http_?auth|pass_?phrase|passwd|"
    r"password|private_?key(?:_\w+)?|secrets?|secret_?id|secret_?(?:access_?)?key|service_?account_?key|"
    r"session_?token|tokens?|user_?ocid)",
    re.IGNORECASE,
)
"""Matches the names of keys that contain credentials."""
SECRET_VALUE: Final = re.compile(
    r"(?:A3T[A-Z0-9]|AKIA|ASIA)[A-Z0-9]{16}"  # AWS access key IDs
    r"|-----BEGIN [A-Z ]*PRIVATE KEY"
    r"|do[opr]_v1_[0-9a-f]{16,}"  # DigitalOcean tokens
    r"|gh[pousr]_[A-Za-z0-9]{20,}"  # GitHub tokens
    r"|\"private_key\"\s*:"  # Google service account keys
    r"|(?:^|[;\s])(?:AccountKey|SharedAccessKey|password)\s*="  # connection strings
    r"|(?<![a-z0-9+.-])[a-z][a-z0-9+.-]*://[^/\s:@]+:[^/\s@]+@"  # URLs with a password
)
"""Matches values that have the format of a secret."""
SECRET_OPTION: Final = re.compile(
    r"-D\S*(?:password|passwd|passphrase|secret|token|api[._-]?key)=\S", re.IGNORECASE
)
"""Matches Java options that set a secret."""


def names_secret(key: str) -> bool:
    """Whether a key's name implies that its value is a credential."""
    return SECRET_KEY.fullmatch(key.replace("-", "_")) is not None


def is_secret(text: str) -> bool:
    """Whether a string has the format of a secret."""
    return SECRET_VALUE.search(text) is not None
