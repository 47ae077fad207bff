"""What each cloud gives a new VM, as Terraform renders it from a synthesized stack."""

import gzip
import json
import re
import resource
import subprocess
from base64 import b64decode
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import vm_services
from attrs import field, frozen
from real_terraform import terraform_environment
from servers import TIMEOUT_SECONDS
from synthesis import synthesized_directories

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
    r"(?<![\w.])(?:data\.)?(?:aws|azurerm|digitalocean|google|oci|terraform)_\w+\.([\w-]+)"
    r'(?:\.\w+|\[\d+]|\[\\"\w+\\"])+'
)
KEY = "bundle.tar"
VERSION = "3HL4kqtJ"
NAMESPACE = "acme"
ATTRIBUTE_VALUES = {
    r"data\.aws_region\.": vm_services.AWS_REGION,
    r".*\.dns_suffix$": "amazonaws.com",
    r".*_bundle_.*\.bucket_domain_name$": vm_services.SPACES_HOST,
    r".*_bundle_.*\.namespace$": NAMESPACE,
    r".*_bundle_.*\.version_id$": VERSION,
    r".*_bundle_object_.*\.(key|name)$": KEY,
    r".*_bundle_.*\.(bucket|name)$": vm_services.BUCKET,
    "aws_secretsmanager_": f"arn:aws:secretsmanager:{vm_services.AWS_REGION}:123456789012:secret:{{}}",
    "azurerm_key_vault_secret": "https://shop.vault.azure.net/secrets/{}",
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
    """The SSM documents from which it installs itself, by a part of their name."""
    objects: dict[str, str] = field(factory=dict)
    """What the stack has uploaded to the bundle's store, in base64, by the path and query of its URL."""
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


@frozen
class VmStack:
    """The Terraform JSON of a cluster that is named `CLUSTER`."""

    cloud: str
    document: dict[str, Any]
    directory: Path
    """The stack's directory, which has its assets."""
    exists: bool = False
    """Whether data sources find the core nodes, as in every deployment but the first."""

    @classmethod
    def synthesize(cls, cloud: str, config: str) -> VmStack:
        directory = synthesized_directories(config)[cloud]
        return cls(cloud, json.loads((directory / "cdk.tf.json").read_bytes()), directory)

    def seed(self, name: str) -> Seed:
        """Describe one of the VMs in `ADDRESSES`."""
        properties = getattr(self, f"_describe_{self.cloud}")(name)
        devices = re.findall(r"DEVICE=(/dev/[\w/-]+)", json.dumps(self.document))
        device = next((each for each in devices if name in each), devices[0])
        objects = self.list_objects()
        return Seed(
            name=f"{CLUSTER}-{name}", address=ADDRESSES[name], device=device, objects=objects, **properties
        )

    def list_objects(self) -> dict[str, str]:
        """Evaluate the resources that upload the bundle: see `Seed.objects`."""
        bucket = vm_services.BUCKET
        match self.cloud:
            case "aws" | "digitalocean":
                type_ = "aws_s3_object" if self.cloud == "aws" else "digitalocean_spaces_bucket_object"
                content = self.find(type_, "bundle_object")["content_base64"]
                return self.evaluate({f"/{bucket}/{KEY}?versionId={VERSION}": content})
            case "azure":
                secrets = self.document["resource"]["azurerm_key_vault_secret"]
                texts = {f"/secrets/{key}": each["value"] for key, each in secrets.items() if "bundle" in key}
            case "gcp":
                texts = {
                    f"/{bucket}/{KEY}": self.find("google_storage_bucket_object", "bundle_object")["content"]
                }
            case _:
                upload = self.find("oci_objectstorage_object", "bundle_object")
                path = f"/oci/n/{NAMESPACE}/b/{bucket}/o/{upload['object']}?versionId={VERSION}"
                texts = {path: upload["content"]}
        return {path: vm_services.encode(text) for path, text in self.evaluate(texts).items()}

    def _describe_aws(self, name: str) -> dict[str, Any]:
        if name == "worker":
            documents = {
                key: self.evaluate(each["content"])
                for key, each in self.document["resource"]["aws_ssm_document"].items()
                if name in key
            }
            user_data = self.evaluate(self.find("aws_launch_template", "")["user_data"])
            return {"shell": "bash", "user_data": b64decode(user_data).decode(), "documents": documents}
        (step,) = json.loads(self.evaluate(self.find("aws_ssm_document", "update")["content"]))["mainSteps"]
        return {"shell": "bash", "update_script": "\n".join(step["inputs"]["runCommand"])}

    def _describe_azure(self, name: str) -> dict[str, Any]:
        type_ = (
            "azurerm_linux_virtual_machine_scale_set" if name == "worker" else "azurerm_linux_virtual_machine"
        )
        user_data = self._decompress(self.find(type_, name)["custom_data"])
        if name in {"manager", "worker"}:
            return {"user_data": user_data}
        command = self.find("azurerm_virtual_machine_run_command", f"{name}_joined")
        return {"user_data": user_data, "update_script": self.evaluate(command["source"]["script"])}

    def _describe_digitalocean(self, name: str) -> dict[str, Any]:
        return {"user_data": self.evaluate(self.find("digitalocean_droplet", name)["user_data"])}

    def _describe_gcp(self, name: str) -> dict[str, Any]:
        template = self.find("google_compute_instance_template", re.sub(r"node-\d", "core", name))
        user_data = self.evaluate(template["metadata"]["user-data"])
        return {"shell": "bash", "packages": ("docker",), "user_data": user_data}

    def _describe_oracle(self, name: str) -> dict[str, Any]:
        user_data = self._decompress(self.find("oci_core_instance", name)["metadata"]["user_data"])
        return {"shell": "bash", "packages": ("firewalld",), "user_data": user_data}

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
        text = ATTRIBUTE.sub(self._replace_attribute, localize(json.dumps({"locals": values})))
        with TemporaryDirectory() as directory:
            Path(directory, "main.tf.json").write_text(text, "utf-8")
            Path(directory, "assets").symlink_to(self.directory / "assets")
            printed = subprocess.check_output(
                ["terraform", "console"],
                cwd=directory,
                env=terraform_environment(),
                input=b"nonsensitive(sensitive(base64encode(jsonencode(local.result))))",
                timeout=TIMEOUT_SECONDS,
            )
        return json.loads(b64decode(printed.split(b'"')[1]))

    def _decompress(self, expression: str) -> str:
        return gzip.decompress(b64decode(self.evaluate(expression))).decode()

    def _replace_attribute(self, reference: re.Match[str]) -> str:
        if reference[0].endswith(".droplets"):
            names = [name for name in ADDRESSES if self.exists and name.startswith("node")]
            value = [{"name": f"{CLUSTER}-{name}", "ipv4_address_private": ADDRESSES[name]} for name in names]
        elif reference[0].endswith(".output.urls"):
            urls = self.document["resource"]["terraform_data"][reference[1]]["input"]["urls"]
            template = ATTRIBUTE_VALUES["azurerm_key_vault_secret"]
            value = " ".join(map(template.format, ATTRIBUTE.findall(urls)))
        else:
            pattern = next(each for each in ATTRIBUTE_VALUES if re.match(each, reference[0]))
            value = ATTRIBUTE_VALUES[pattern].format(reference[1])
        return json.dumps(json.dumps(value))[1:-1]
