"""Real Terraform evaluates the guards of a Droplet cluster. Built-in blocks replace those of the provider."""

import json
import re
from pathlib import Path
from typing import Any

import pytest
from real_terraform import assert_unchanged, terraform

pytestmark = pytest.mark.timeout(600)

CONFIG = """\
[cloud.digitalocean]
compute = "vm"
min_nodes = 4
ssh_key_ids = ["512189"]
management_cidrs = ["198.51.100.0/24"]
"""
GUARDS = r"node-\d-revision|previous-workers|outdated-|has-replaced|nodes-current|management-closed"


class Account:
    """A stack's guards, with a `terraform_data` for each core Droplet, and constants for the lookups."""

    def __init__(self, stack: dict[str, Any], directory: Path) -> None:
        self.stack = stack
        self.directory = directory
        self.revision = "first"
        self.workers: list[dict[str, Any]] = []
        self.tags: list[str] = []
        self.droplets = list(stack["resource"]["digitalocean_droplet"])

    def run(self, *arguments: str) -> str:
        """Run Terraform with the Droplets that exist now."""
        stack = self.stack
        file = self.directory / "terraform.tfstate"
        state = json.loads(file.read_bytes())["resources"] if file.exists() else []
        ids = [each["instances"][0]["attributes"]["id"] for each in state if each["name"] in self.droplets]
        values = {name: self.revision for name in stack["locals"] if "revision" in name}
        values |= {name: each for name, each in stack["locals"].items() if re.search(GUARDS, name)}
        guards = {
            name: each
            for name, each in stack["resource"]["terraform_data"].items()
            if re.search(GUARDS, name)
        }
        others = {name: {} for name in self.droplets} | {"other": {"input": self.revision}}
        document = {
            "locals": values
            | {"core": [{"id": id_, "tags": self.tags} for id_ in ids], "workers": self.workers},
            "resource": {"terraform_data": guards | others},
            "check": stack["check"],
        }
        text = re.sub(
            r"data\.\w+\.nodes_existing-workers_\w+\.droplets",
            "local.workers",
            json.dumps(document, indent=2),
        )
        text = re.sub(r"data\.\w+\.nodes_existing_\w+\.droplets", "local.core", text)
        text = text.replace("digitalocean_droplet.", "terraform_data.")
        (self.directory / "main.tf.json").write_text(text, "utf-8")
        return terraform(self.directory, *arguments)

    def apply(self, *options: str) -> None:
        """Assert that an apply succeeds."""
        self.run("apply", "-auto-approve", *options)

    def list_outdated(self) -> list[str]:
        """Assert that an apply ends with the error, and return the commands in it."""
        with pytest.raises(AssertionError, match="Nodes still run their previous image") as failure:
            self.apply()
        error = str(failure.value).partition("Error: Resource postcondition failed")[2]
        return re.findall(r"(?m)^ +((?:terraform apply|doctl) .*)$", error)


@pytest.fixture
def account(synthesize: Any, tmp_path: Path) -> Account:
    account = Account(synthesize(CONFIG)["digitalocean"], tmp_path)
    account.apply()
    return account


def test_an_apply_fails_until_all_droplets_are_replaced(account: Account) -> None:
    account.workers = [{"id": 1, "name": "old-worker"}]
    account.revision = "second"
    *replace, delete = account.list_outdated()
    assert [re.findall(r"node-\d", each)[-1] for each in replace] == ["node-1", "node-2", "node-3"]
    assert delete == "doctl compute droplet delete old-worker"
    resources = json.loads((account.directory / "terraform.tfstate").read_bytes())["resources"]
    (other,) = (each for each in resources if each["name"] == "other")
    assert other["instances"][0]["attributes"]["output"]["value"] == "second", "the rest was applied"
    assert "1 to change" in account.run("plan")
    assert "to destroy" in account.run("plan", "-destroy")

    account.apply(*replace[0].split()[2:])
    account.apply(replace[1].split()[-1])  # without -target
    account.workers.append({"id": 2, "name": "new-worker"})
    assert account.list_outdated() == [replace[2], delete]
    account.apply(*replace[2].split()[2:])
    del account.workers[0]
    account.apply()
    assert_unchanged(account.directory)

    account.revision = "third"
    assert account.list_outdated()
    account.run("destroy", "-auto-approve")


def test_a_management_load_balancer_stops_the_plan_until_its_tag_is_deleted(account: Account) -> None:
    account.tags = ["aether-management:aether"]
    with pytest.raises(AssertionError, match=r"key\s+rotate") as failure:
        account.run("plan")
    assert "to destroy" in account.run("plan", "-destroy")
    account.tags.remove(re.findall(r"tag\s+delete\s+([\w:-]+)", str(failure.value))[0])
    assert "No changes" in account.run("plan")
