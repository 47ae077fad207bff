"""Terraform judges a range that is a reference as Python judges one that is known."""

import json
import random
from ipaddress import IPv4Network
from pathlib import Path

from cdktf import App
from stack_json import render_app
from team_stacks import TeamStack
from terraform_console import terraform_console

from aether_infra.cluster.networks import NOBODY, PRIVATE_NETWORKS, is_private
from aether_infra.terraform.private_ranges import are_private


def test_terraform_and_python_agree_on_private_ranges(tmp_path: Path) -> None:
    generator = random.Random(8)  # noqa: S311 - not a secret
    starts = [int(IPv4Network(each).network_address) for each in PRIVATE_NETWORKS]
    cidrs = ["0.0.0.0/0", "10.0.0.0/7", "172.32.0.0/16", *PRIVATE_NETWORKS]
    for _ in range(60):
        address = generator.choice(starts) + generator.randint(-1, 2 ** generator.randint(8, 25))
        cidrs.append(str(IPv4Network((address, generator.randint(6, 32)), strict=False)))
    with terraform_console(tmp_path) as render:
        template = f"${{jsonencode([for each in lists : {are_private('each')}])}}"
        lists = [[], [NOBODY], ["10.0.0.0/8", "8.8.8.8/32"], *([each] for each in cidrs)]
        assert json.loads(render(template, {"lists": lists})) == [True, True, False, *map(is_private, cidrs)]


def test_a_reference_gets_a_precondition_unless_plain_http_is_accepted(tmp_path: Path) -> None:
    stack = TeamStack(app := App(outdir=str(tmp_path)), "shop", "aws", "FargateCluster")
    clients = stack.add_variable("clients")
    stack.add_cluster("checked", public=True, allowed_cidrs=[clients.string_value])
    stack.add_cluster("accepted", public=True, allowed_cidrs=[clients.string_value], plain_http=True)
    stack.add_cluster("internal", allowed_cidrs=[clients.string_value])
    helpers = render_app(app)["shop"]["resource"]["terraform_data"].values()
    checks = [check for each in helpers for check in each.get("lifecycle", {}).get("precondition", ())]
    [check] = (each for each in checks if "plain_http" in each["error_message"])
    assert check["error_message"].startswith("shop/checked: allowed_cidrs has a public range")
    assert "var.clients" in check["condition"]
