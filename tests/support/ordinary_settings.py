"""The settings and secrets of a large but ordinary service, which every compute type must take."""

from base64 import b64encode
from hashlib import shake_128

REFERENCES = {
    "aws": "arn:aws:secretsmanager:{region}:123456789012:secret:shop/service-token-{number:02}-AbCdEf",
    "azure": "https://shop-secrets.vault.azure.net/secrets/service-token-{number:02}",
    "gcp": "projects/my-project/secrets/service-token-{number:02}/versions/latest",
    "kubernetes": "kubernetes:service-tokens/token-{number:02}",
    "oracle": "ocid1.vaultsecret.oc1.eu-frankfurt-1.amaaaaaaexamplesecret{number:02}",
}
ORDINARY_VARIABLES = {
    f"VALUE_{number}": b64encode(shake_128(bytes(number)).digest(744)).decode() for number in range(8)
}
"""8,000 bytes with their names. The values do not compress."""


def list_ordinary_secrets(store: str, region: str = "eu-west-1") -> dict[str, str]:
    """30 references to a cloud's secret store."""
    return {
        f"SERVICE_TOKEN_{number:02}": REFERENCES[store].format(region=region, number=number)
        for number in range(30)
    }
