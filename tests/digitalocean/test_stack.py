"""The DigitalOcean stacks: the infrastructure, and the DOKS-specific parts of the workload."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from stack_json import name_of, resources

from aether_infra.clouds import load_config_text
from aether_infra.config.fleet import check_fleet
from aether_infra.review.predict import predict_plans
from configs import ROOT, with_workers

type Synthesize = Callable[[str | Path], dict[str, Any]]
IMAGE = 'cloud.image = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"'
DOKS = f"{IMAGE}\n[cloud.digitalocean]\n"
VM = f'{DOKS}compute = "vm"\n'


@pytest.mark.further
def test_firewalls_allow_only_nodes_load_balancers_and_operators(synthesize: Synthesize) -> None:
    keys = 'management_cidrs = ["198.51.100.0/24", "0.0.0.0/0"]\nssh_key_ids = ["512189"]'
    stack = synthesize(f"{VM}{keys}")["digitalocean"]
    names = {
        f"${{digitalocean_{type_}.{name}.{attribute}}}": each["name"].partition("${")[0]  # without the guard
        for type_, attribute in (("tag", "name"), ("loadbalancer", "id"))
        for name, each in stack["resource"][f"digitalocean_{type_}"].items()
    }
    first, firewall = sorted(resources(stack, "firewall"), key=lambda each: len(each["inbound_rule"]))
    rules = {
        (rule["protocol"], rule["port_range"], names.get(source, source))
        for rule in firewall["inbound_rule"]
        for sources in rule.values()
        if isinstance(sources, list)
        for source in sources
    }
    assert rules == {
        ("tcp", "1-65535", "aether-cluster:aether"),
        ("udp", "1-65535", "aether-cluster:aether"),
        ("tcp", "8070", "aether-application"),
        ("tcp", "8071", "aether-application"),  # the health check
        ("tcp", "8071", "10.100.0.0/20"),  # metrics
        ("tcp", "22", "198.51.100.0/24"),  # never the whole internet
    }
    assert [each["name"] for each in resources(stack, "loadbalancer")] == ["aether-application"]
    assert all(rule in firewall["inbound_rule"] for rule in first["inbound_rule"])
    assert [names[tag] for tag in firewall["tags"] + first["tags"]] == ["aether-cluster:aether"] * 2
    for droplet in resources(stack, "droplet"):
        assert "aether-cluster:aether" in droplet["tags"]
        (before,) = droplet["depends_on"]  # Droplets have public addresses
        assert stack["resource"]["digitalocean_firewall"][name_of(before)] == first


@pytest.mark.further
def test_a_load_balancer_for_private_ranges_has_no_public_address(synthesize: Synthesize) -> None:
    keys = 'management_cidrs = ["10.0.0.0/8"]'
    stack = synthesize(f"{VM}{keys}")["digitalocean"]
    networks = {each["name"]: each["network"] for each in resources(stack, "loadbalancer")}
    assert networks == {"aether-application": "EXTERNAL", "aether-management": "INTERNAL"}
    assert [each["firewall"]["allow"] for each in resources(stack, "loadbalancer")] == [
        ["cidr:192.0.2.0/32"],  # nobody
        ["cidr:10.0.0.0/8"],
    ]
    assert "8080" in {
        rule["port_range"] for each in resources(stack, "firewall") for rule in each["inbound_rule"]
    }


@pytest.mark.further
def test_a_domain_opens_the_same_load_balancer_with_https(synthesize: Synthesize) -> None:
    new = synthesize(f'cloud.domain = "a.example.com"\n{VM}')
    (load_balancer,) = resources(new["digitalocean"], "loadbalancer")
    assert load_balancer["firewall"]["allow"] == ["cidr:0.0.0.0/0"]
    assert load_balancer["redirect_http_to_https"]
    changes = predict_plans(synthesize(VM), new)["digitalocean"].resource_changes
    assert not [each.address for each in changes if each.deletes]


@pytest.mark.further
def test_changing_the_compute_type_keeps_the_load_balancer(synthesize: Synthesize) -> None:
    doks, vm = (synthesize(config)["digitalocean"]["resource"] for config in (DOKS, VM))
    assert doks["digitalocean_loadbalancer"].keys() == vm["digitalocean_loadbalancer"].keys()


def test_no_apply_stops_two_core_nodes_at_once(synthesize: Synthesize) -> None:
    for droplet in resources(synthesize(VM)["digitalocean"], "droplet"):
        # Changing any of these would replace or stop all Droplets in one apply.
        assert droplet["lifecycle"]["ignore_changes"] == [
            "image",
            "resize_disk",
            "size",
            "ssh_keys",
            "user_data",
        ]
        # With `-replace`, Terraform must outlast the Droplet's wait for the other core nodes.
        assert "aether-protected" in droplet["tags"]
        assert (droplet["graceful_shutdown"], droplet["timeouts"]["delete"]) == (True, "30m")
    for droplet in resources(
        synthesize(ROOT / "tests/configs/digitalocean-vm-closed.toml")["digitalocean"], "droplet"
    ):
        assert "aether-protected" not in droplet["tags"]


@pytest.mark.further
def test_droplets_get_no_credentials_for_public_images(synthesize: Synthesize) -> None:
    assert not resources(synthesize(VM)["digitalocean"], "container_registry_docker_credentials")
    own_image = VM.replace("ghcr.io/pragmaticalabs", "registry.digitalocean.com/aether")
    (credentials,) = resources(synthesize(own_image)["digitalocean"], "container_registry_docker_credentials")
    assert credentials["write"] is False


def test_droplets_always_have_an_ssh_key(synthesize: Synthesize) -> None:
    stack = synthesize(VM)["digitalocean"]
    (key,) = resources(stack, "ssh_key")
    assert key["public_key"].startswith("ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI")
    assert "22" not in {rule["port_range"] for rule in resources(stack, "firewall")[0]["inbound_rule"]}


@pytest.mark.further
def test_the_manager_is_not_tagged_as_a_node(synthesize: Synthesize) -> None:
    config = ROOT / "tests/configs/digitalocean-vm-manager.toml"
    stack = synthesize(config)["digitalocean"]
    (manager,) = (each for each in resources(stack, "droplet") if each["name"] == "shop-manager")
    assert manager["tags"] == ["aether-manager:shop", "managed-by:aether-infra"]
    assert not resources(stack, "droplet_autoscale")  # the manager creates the workers
    assert stack["output"]["runtime"]["sensitive"] is True


@pytest.mark.further
def test_retiring_nodes_are_not_protected(synthesize: Synthesize) -> None:
    five, three = (
        synthesize(text)["digitalocean"]
        for text in (f"cluster.nodes = 5\ncloud.retiring_nodes = 2\n{VM}", VM)
    )
    assert five["resource"]["terraform_data"]["protected"] == three["resource"]["terraform_data"]["protected"]
    assert sum("aether-protected" in droplet["tags"] for droplet in resources(five, "droplet")) == 3


@pytest.mark.further
def test_requests_use_the_configured_idle_timeout(synthesize: Synthesize) -> None:
    (balancer,) = resources(synthesize(f"{VM}idle_timeout_seconds = 600")["digitalocean"], "loadbalancer")
    assert balancer["http_idle_timeout_seconds"] == 600


@pytest.mark.further
def test_authorizing_all_addresses_disables_the_control_plane_firewall(synthesize: Synthesize) -> None:
    (cluster,) = resources(
        synthesize(f'{DOKS}authorized_cidrs = ["0.0.0.0/0"]')["digitalocean"], "kubernetes_cluster"
    )
    assert cluster["control_plane_firewall"] == {"enabled": False, "allowed_addresses": []}


def test_doks_clusters_of_one_account_need_their_own_pod_ranges() -> None:
    other = 'vpc_cidr = "10.110.0.0/20"\ncreate_registry = false\nregistry_name = "aether"'
    (error,) = check_fleet(
        [load_config_text(DOKS), load_config_text(f'cluster.name = "shop"\n{DOKS}{other}')]
    )
    assert [problem.path.rpartition(".")[2] for problem in error.problems] == ["pod_cidr", "service_cidr"]


@pytest.mark.parametrize(
    ("text", "key"),
    [
        (f"cloud.log_retention_days = 90\n{VM}", "log_retention_days"),
        (f"{DOKS}max_nodes = 3\nmetrics_server = true", "metrics_server"),
        (f'{VM}ssh_key_ids = ["512189"]', "ssh_key_ids"),
        (f'{VM}management_cidrs = ["8.8.8.0/24"]', "management_cidrs"),
    ],
)
def test_warns_of_keys_without_effect(text: str, key: str) -> None:
    assert key in {each.path.rpartition(".")[2] for each in load_config_text(text).warnings}


@pytest.mark.further
def test_a_new_image_and_its_revert_delete_nothing(synthesize: Synthesize) -> None:
    config = with_workers(VM)
    stacks = synthesize(config), synthesize(config.replace("aether-node", "other-node"))
    for old, new in (stacks, stacks[::-1]):
        changes = predict_plans(old, new)["digitalocean"].resource_changes
        changed = [(each.type, each.change.actions) for each in changes if each.change.actions != ("no-op",)]
        assert [each for each in changed if each[0] != "terraform_data"] == [
            ("digitalocean_droplet_autoscale", ("update",))
        ]
