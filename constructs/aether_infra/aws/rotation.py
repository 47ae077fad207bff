"""Recognizes the master passwords that RDS manages. A node would keep using one after RDS has rotated it.

Source: https://docs.aws.amazon.com/AmazonRDS/latest/UserGuide/rds-secrets-manager.html (as of 2027-01).
"""

import re
from typing import Final

RDS_SECRET: Final = ":secret:rds!"  # noqa: S105 - a part of an ARN
ATTRIBUTE: Final = re.compile(r"aws_(?:db_instance|rds_cluster)\S+master_user_secret")
"""Matches the expression for such a secret's ARN, also in the name of another stack's output."""
USER_NAME: Final = ":username:"
"""Selects the key of such a secret that never changes."""
ROTATION_PROBLEM: Final = (
    "is a password that RDS rotates every seven days, but a node reads its secrets only when it starts"
)
ROTATION_HINT: Final = "give the nodes a password in a secret of your own: see `aether-infra docs database`"


def is_rotated_by_rds(reference: str) -> bool:
    """Whether an ARN, or the Terraform expression for one, refers to such a password."""
    return bool(RDS_SECRET in reference or ATTRIBUTE.search(reference)) and USER_NAME not in reference
