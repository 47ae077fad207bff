"""Keeps the DNS records that validate certificates, because Terraform cannot keep a resource that it has created.

Any other certificate of the account may need such a record, in any region, and now or later. So nothing is looked up.
"""

from collections.abc import Mapping
from typing import Any

from aether_infra.messages.progress import report
from aether_infra.provisioning.terraform_runner import TerraformStack
from aether_infra.review.dns_changes import is_validation_record


def keep_validation_records(stack: TerraformStack, resources: Mapping[str, Any]) -> bool:
    """Remove the validation records among these resources from the state. Returns whether there were any."""
    records = {address: each for address, each in resources.items() if is_validation_record(address, each)}
    if records:
        stack.forget(*records)
    for each in records.values():
        report(f"note: kept the DNS record {each['name']}, which other certificates may need to renew")
    return bool(records)
