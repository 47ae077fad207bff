"""Support windows and retirements on Azure."""

from datetime import date
from typing import Final

from aether_infra.config.lifecycle import Expiry, kubernetes_versions

PROVIDER_VERSION: Final = "4.81.0"
"""Version of hashicorp/azurerm to use instead of 4.55, which CDKTF's last bindings pin. 4.55 manages Key Vaults with
an API version that Azure retires on 2027-02-27. Sources: https://github.com/Azure/azure-cli/issues/34020 and
https://github.com/hashicorp/terraform-provider-azurerm/blob/v4.81.0/CHANGELOG.md."""
DEFAULT_VM_SIZE: Final = "Standard_D4s_v5"
"""A size that new subscriptions can deploy, with the 4 vCPUs that an AKS system node pool requires."""

LIFECYCLE: Final = (
    # Microsoft names only the month.
    *kubernetes_versions(
        [
            ("1.31", date(2025, 11, 1)),
            ("1.32", date(2026, 3, 31)),
            ("1.33", date(2026, 7, 31)),
            ("1.34", date(2026, 11, 30)),
            ("1.35", date(2027, 3, 31)),
            ("1.36", date(2027, 6, 30)),
            ("1.37", date(2027, 10, 31)),
        ],
        source="https://learn.microsoft.com/en-us/azure/aks/supported-kubernetes-versions",
    ),
    *(
        Expiry(
            key=key,
            # Av2, B, D to Dv3, Ev3, F to Fv2, G, L and Lv2
            pattern=r"Standard_(?:A\d+m?_v2|B\d+[lms]*|DS?[\d-]+s?(?:_v[23])?|E[\d-]+i?s?_v3|[FL]\d+s?(?:_v2)?"
            r"|GS?[\d-]+)(?:_Promo)?",
            on=date(2026, 7, 31),
            event="end of availability for new subscriptions and quota increases",
            advice=f"use a size of version 5 or later for a new cluster, such as {DEFAULT_VM_SIZE}",
            source="https://learn.microsoft.com/en-us/azure/virtual-machines/sizes/lifecycle/"
            "retirements-and-capacity-restrictions",
        )
        for key in ("vm_size", "system_vm_size")
    ),
)
