"""What each cloud gives a new VM, as Terraform renders it from a synthesized stack."""

from __future__ import annotations

import gzip
import json
import re
import resource
import subprocess
from base64 import b64decode
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import vm_services
from aether_infra.compat.frozen_scripts.archive import pack, unpack_script
from aether_infra.compat.frozen_scripts.unpack import unpack
from attrs import field, frozen
from real_terraform import terraform_environment
from servers import TIMEOUT_SECONDS

CLUSTER = "shop"
SUBNET = "10.0.128"
ADDRESSES = {
    name: f"{SUBNET}.{number}"
    for number, name in enumerate(("node-1", "node-2", "node-3", "worker", "manager"), 10)
}
"""The core nodes have the addresses that a stack assigns on Oracle Cloud."""
HOSTS = {f"{name}.{CLUSTER}.internal": address for name, address in ADDRESSES.items()}
"""The private DNS zone on AWS."""
ATTRIBUTE = re.compile(
    r"(?<![\w.])(?:data\.)?(?:aws|azurerm|digitalocean|google|oci|terraform)_\w+\.([\w-]+)(?:\.\w+|\[\d+])+"
)
SECRET_VERSIONS = re.compile(r"(?<=keys\()aws_secretsmanager_secret_version\.[\w-]+")
"""The instances of a stored program, by their labels."""
ATTRIBUTE_VALUES = {
    r"data\.aws_region\.": vm_services.AWS_REGION,
    "aws_secretsmanager_": f"arn:aws:secretsmanager:{vm_services.AWS_REGION}:123456789012:secret:{{}}",
    "azurerm_key_vault_secret": "https://shop.vault.azure.net/secrets/{}",
    r"terraform_data\..*\.output\.url": "https://shop.vault.azure.net/secrets/{}",
    "google_secret_manager_": "projects/shop/secrets/{}",
    "oci_core_subnet.*cidr_block": f"{SUBNET}.0/24",
    **{rf".*_{name}[-_].*\.\w*address": address for name, address in ADDRESSES.items()},
    "": "{}",
}
"""Values that are unknown until apply, by a pattern of their reference. `{}` is the name of the resource."""


@frozen(kw_only=True)
class Seed:
    """The properties of a guest."""

    name: str = "guest"
    address: str = f"{SUBNET}.100"
    user_data: str = ""
    update_script: str = ""
    """What the cloud's agent runs at each deployment."""
    documents: dict[str, str] = field(factory=dict)
    """The SSM documents, secrets or metadata values from which it installs itself, by a part of their name."""
    device: str = "/dev/data"
    """Path of the data disk."""
    shell: str = "dash"
    """What `sh` is in the cloud's own VM image."""
    packages: tuple[str, ...] = ()
    """What that image contains, and Debian's does not."""


def localize(text: str) -> str:
    """Point scripts at the fake metadata service, and lower a limit that a guest cannot raise above the host's."""
    limit = min(65536, resource.getrlimit(resource.RLIMIT_NOFILE)[1])
    text = text.replace("nofile=65536:65536", f"nofile={limit}:{limit}")
    return vm_services.redirect_metadata(text)


@cache
def localize_archive(archive: str) -> str:
    """Localize the files in a Droplet's archive."""
    return pack({path: localize(text) for path, text in unpack(archive, unpack_script().encode()).items()})


@frozen
class VmStack:
    """The Terraform JSON of a cluster that is named `CLUSTER`."""

    cloud: str
    document: dict[str, Any]
    exists: bool = False
    """Whether data sources find the core nodes, as in every deployment but the first."""

    def seed(self, name: str) -> Seed:
        """Describe one of the VMs in `ADDRESSES`."""
        properties = getattr(self, f"_describe_{self.cloud}")(name)
        devices = re.findall(r"DEVICE=(/dev/[\w/-]+)", json.dumps(self.document))
        device = next((each for each in devices if name in each), devices[0])
        return Seed(name=f"{CLUSTER}-{name}", address=ADDRESSES[name], device=device, **properties)

    def _describe_aws(self, name: str) -> dict[str, Any]:
        documents = {
            key: self.evaluate(each["content"])
            for key, each in self.document["resource"]["aws_ssm_document"].items()
            if "programs" in key or (name == "worker" and name in key)
        }
        if name == "worker":
            user_data = self.evaluate(self.find("aws_launch_template", "")["user_data"])
            return {"shell": "bash", "user_data": b64decode(user_data).decode(), "documents": documents}
        (step,) = json.loads(self.evaluate(self.find("aws_ssm_document", "update")["content"]))["mainSteps"]
        return {
            "shell": "bash",
            "update_script": "\n".join(step["inputs"]["runCommand"]),
            "documents": documents,
        }

    def _describe_azure(self, name: str) -> dict[str, Any]:
        type_ = (
            "azurerm_linux_virtual_machine_scale_set" if name == "worker" else "azurerm_linux_virtual_machine"
        )
        user_data = self._decompress(self.find(type_, name)["custom_data"])
        if name == "manager":
            return {"user_data": user_data}
        resources = self.document["resource"]
        versions = {
            version: secret["value"]
            for key, secret in resources["azurerm_key_vault_secret"].items()
            for version, record in resources["terraform_data"].items()
            if "value" in secret and f".{key}.id" in str(record.get("input"))
        }
        if name == "worker":
            return {"user_data": user_data, "documents": self.evaluate(versions)}
        command = self.find("azurerm_virtual_machine_run_command", f"{name}_joined")
        return {
            "user_data": user_data,
            **self.evaluate({"update_script": command["source"]["script"], "documents": versions}),
        }

    def _describe_digitalocean(self, name: str) -> dict[str, Any]:
        user_data = self.evaluate(self.find("digitalocean_droplet", name)["user_data"])
        return {
            "user_data": re.sub(r"(?<=/unpack\.py\n).+", lambda found: localize_archive(found[0]), user_data)
        }

    def _describe_gcp(self, name: str) -> dict[str, Any]:
        template = self.find("google_compute_instance_template", re.sub(r"node-\d", "core", name))
        user_data = self.evaluate(template["metadata"]["user-data"])
        documents = self.evaluate(
            {key: each for key, each in template["metadata"].items() if "aether" in key}
        )
        return {"shell": "bash", "packages": ("docker",), "user_data": user_data, "documents": documents}

    def _describe_oracle(self, name: str) -> dict[str, Any]:
        user_data = self._decompress(self.find("oci_core_instance", name)["metadata"]["user_data"])
        secrets = self.document["resource"]["oci_vault_secret"]
        documents = self.evaluate(
            {
                f"{key}/{each['secret_content']['name']}": each["secret_content"]["content"]
                for key, each in secrets.items()
                if "secret_content" in each
            }
        )
        return {"shell": "bash", "packages": ("firewalld",), "user_data": user_data, "documents": documents}

    def find(self, type_: str, part: str) -> dict[str, Any]:
        """The first resource of a type whose name contains `part`."""
        return next(each for name, each in self.document["resource"][type_].items() if part in name)

    def evaluate(self, expression: Any) -> Any:
        """Evaluate an argument of a resource with Terraform."""
        values = {"result": expression}
        known = self.document.get("locals", {})
        while missing := (known.keys() - values.keys()) & set(
            re.findall(r"\blocal\.([\w-]+)", json.dumps(values))
        ):
            values |= {name: known[name] for name in missing}
        text = SECRET_VERSIONS.sub("{ label = null }", localize(json.dumps({"locals": values})))
        text = ATTRIBUTE.sub(self._replace_attribute, text)
        with TemporaryDirectory() as directory:
            Path(directory, "main.tf.json").write_text(text, "utf-8")
            printed = subprocess.check_output(
                ["terraform", "console"],
                cwd=directory,
                env=terraform_environment(),
                input=b"base64encode(jsonencode(local.result))",
                timeout=TIMEOUT_SECONDS,
            )
        return json.loads(b64decode(printed.split(b'"')[1]))

    def _decompress(self, expression: str) -> str:
        return gzip.decompress(b64decode(self.evaluate(expression))).decode()

    def _replace_attribute(self, reference: re.Match[str]) -> str:
        if reference[0].endswith(".droplets"):
            names = [name for name in ADDRESSES if self.exists and name.startswith("node")]
            value = [{"name": f"{CLUSTER}-{name}", "ipv4_address_private": ADDRESSES[name]} for name in names]
        else:
            pattern = next(each for each in ATTRIBUTE_VALUES if re.match(each, reference[0]))
            value = ATTRIBUTE_VALUES[pattern].format(reference[1])
        return json.dumps(json.dumps(value))[1:-1]
