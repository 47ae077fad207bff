"""Adds to moto's RDS what the provider and the tests need, and the rules of RDS that moto lacks.

Source: https://docs.aws.amazon.com/AmazonRDS/latest/APIReference/API_CreateDBInstance.html (as of 2027-01).
"""

import re
from typing import Any
from uuid import uuid4

from moto.rds.models import DBInstance

from fake_aws.faults import FAULTS
from fake_aws.rules import RejectedError, rule


@rule("CreateDBInstance", "ModifyDBInstance")
def record_password(given: dict[str, Any], *_: str) -> None:
    """A password has 8 to 128 printable characters, but no slash, double quote, at sign or space."""
    if FAULTS.interrupt_at == "database":
        raise RejectedError("InsufficientDBInstanceCapacity", "interrupted")
    password = given.get("MasterUserPassword")
    if password is not None or "Engine" in given:
        if not re.fullmatch(r'(?:(?![/"@])[!-~]){8,128}', password or ""):
            raise RejectedError("InvalidParameterValue", "The parameter MasterUserPassword is not valid")
        FAULTS.database_passwords[given["DBInstanceIdentifier"]] = password


def install() -> None:
    """moto gives all instances one resource id, by which the provider finds them, and drops their CA."""
    create = DBInstance.__init__

    def create_instance(self: Any, *arguments: Any, **settings: Any) -> None:
        create(self, *arguments, **settings)
        self.dbi_resource_id = f"db-{uuid4().hex[:26].upper()}"
        self.ca_certificate_identifier = "rds-ca-rsa2048-g1"

    DBInstance.__init__ = create_instance
