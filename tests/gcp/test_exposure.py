"""No client on the internet reaches a cluster on Google Cloud in plain HTTP, unless its owner accepts that."""

from collections.abc import Callable
from typing import Any

import pytest
from cdktf import TerraformStack, TerraformVariable, Testing
from compositions.gcp import IMAGE, add_stack
from stack_json import name_of, render_app, resources

from aether_infra import gcp
from aether_infra.clouds import load_config_text
from aether_infra.cluster.networks import ANYWHERE, NOBODY
from aether_infra.errors import ConfigError
from aether_infra.gcp.config import GcpConfig
from aether_infra.review.predict import predict_plans
from aether_infra.terraform.moves import move_construct

type Synthesize = Callable[[str], dict[str, Any]]
GKE = '[cloud.gcp]\nproject = "my-project"\n'
VM = f'{GKE}compute = "vm"\n'
DOMAIN = '[cloud]\ndomain = "shop.acme.io"\n'
OFFICE = "198.51.100.0/24"


def list_admitted(stack: dict[str, Any]) -> list[str]:
    [policy] = resources(stack, "google_compute_security_policy")
    *allowed, last = policy["rule"]
    assert (last["action"], last["match"]["config"]["src_ip_ranges"]) == ("deny(403)", ["*"])
    return [cidr for rule in allowed for cidr in rule["match"]["config"]["src_ip_ranges"]]


def list_deleted(old: dict[str, Any], new: dict[str, Any]) -> list[str]:
    changes = [each for plan in predict_plans(old, new).values() for each in plan.resource_changes]
    return [each.type for each in changes if "delete" in each.change.actions]


def find_spec(workload: dict[str, Any], kind: str) -> Any:
    manifests = [each["manifest"] for each in resources(workload, "kubernetes_manifest")]
    [spec] = (each["spec"] for each in manifests if each["kind"] == kind)
    return spec


@pytest.mark.further
def test_vms_admit_nobody_until_a_domain_opens_the_same_load_balancer(synthesize: Synthesize) -> None:
    closed, opened = synthesize(VM), synthesize(VM + DOMAIN)
    assert not resources(closed["gcp"], "google_compute_global_forwarding_rule")
    for each in (closed, opened):
        assert not resources(each["gcp"], "google_compute_security_policy")
    assert list_deleted(closed, opened) == []

    [proxy] = resources(opened["gcp"], "google_compute_target_http_proxy")
    url_map = opened["gcp"]["resource"]["google_compute_url_map"][name_of(proxy["url_map"])]
    assert proxy["url_map"] == f"${{google_compute_url_map.{name_of(proxy['url_map'])}.id}}"
    assert url_map["default_url_redirect"]["https_redirect"]
    assert "default_service" not in url_map
    assert any("port-443" in each for each in proxy["depends_on"])


@pytest.mark.further
def test_gke_admits_nobody_until_its_workload_redirects(synthesize: Synthesize) -> None:
    closed, opened = synthesize(GKE), synthesize(GKE + DOMAIN)
    assert not resources(closed["gcp-workload"], "kubernetes_ingress_v1")
    assert resources(opened["gcp-workload"], "kubernetes_ingress_v1")
    assert list_deleted(closed, opened) == []
    for each in (closed, opened):
        # The stack `gcp` is deployed first, while GKE may still use a policy, which Google then cannot delete.
        [policy] = resources(each["gcp"], "google_compute_security_policy")
        assert policy["count"].endswith(".input.was_created ? 1 : 0}")
        assert policy["lifecycle"]["ignore_changes"] == ["rule"]
    assert find_spec(opened["gcp-workload"], "BackendConfig")["securityPolicy"] == {"name": ""}
    assert find_spec(opened["gcp-workload"], "FrontendConfig")["redirectToHttps"] == {"enabled": True}


@pytest.mark.parametrize(
    ("keys", "advice", "remedy"),
    [
        ("", "set domain in [cloud]", DOMAIN),
        ("", "certificate in [cloud.gcp]", 'certificate = "bought"'),
        ("", "set plain_http = true", "plain_http = true"),
        ('cloud.domain = "shop.acme.io"\n', "(set certificate in [cloud.gcp]", 'certificate = "bought"'),
    ],
)
def test_a_public_range_needs_https(keys: str, advice: str, remedy: str) -> None:
    text = f'{keys}{VM}allowed_cidrs = ["{OFFICE}"]\n' + ("manage_dns = false\n" if keys else "")
    with pytest.raises(ConfigError, match="over plain HTTP") as error:
        load_config_text(text)
    assert advice in str(error.value)
    assert load_config_text(text + remedy).section(GcpConfig).exposure.is_public


def test_a_domain_gives_an_internal_load_balancer_no_tls() -> None:
    section = load_config_text(f'{VM}allowed_cidrs = ["10.0.0.0/8"]\n{DOMAIN}').section(GcpConfig)
    assert (section.terminates_tls, section.exposure.is_public, section.load_balancer_port) == (
        False,
        False,
        8070,
    )


@pytest.mark.parametrize(("text", "tunnel"), [(VM, "Identity-Aware Proxy"), (GKE, "port forwarding")])
def test_the_management_api_takes_only_private_ranges(text: str, tunnel: str) -> None:
    text += f'plain_http = true\nmanagement_cidrs = ["{OFFICE}"]\n{DOMAIN}'
    with pytest.raises(ConfigError, match=f"management_cidrs.*{tunnel}.*private ranges.*key rotate"):
        load_config_text(text)
    load_config_text(text.replace(OFFICE, "10.0.0.0/8"))


@pytest.mark.further
def test_a_closed_load_balancer_in_your_own_stack_has_a_policy_for_your_ingress() -> None:
    app = Testing.app()
    add_front(add_stack(app, "shop"), allowed_cidrs=[NOBODY])
    assert list_admitted(render_app(app)["shop"]) == [NOBODY]


def add_front(stack: TerraformStack, **arguments: Any) -> gcp.LoadBalancer:
    return gcp.LoadBalancer(stack, "front", name="shop", **arguments)


@pytest.mark.further
@pytest.mark.parametrize("class_name", ["VmCluster", "GkeCluster"])
def test_a_given_load_balancer_counts_with_its_ranges_and_certificate(class_name: str) -> None:
    def create(front: dict[str, Any], **arguments: Any) -> Any:
        stack = add_stack(Testing.app(), "shop")
        load_balancer = add_front(stack, **front)
        return getattr(gcp, class_name)(stack, "shop", image=IMAGE, load_balancer=load_balancer, **arguments)

    with pytest.raises(ValueError, match=f"admits {ANYWHERE} over plain HTTP.*pass load_balancer="):
        create({})
    with pytest.raises(ValueError, match=f"admits {OFFICE} over plain HTTP"):
        create({"allowed_cidrs": [OFFICE], "host_name": "shop.acme.io"}, public=True)
    assert create({"certificate": "bought"}).application_url.startswith("https:")
    assert "plain_http" not in str([each.data for each in create({}, plain_http=True).node.metadata])


@pytest.mark.further
def test_a_deployed_construct_keeps_its_address_when_it_gets_a_certificate() -> None:
    old, new = Testing.app(), Testing.app()
    gcp.VmCluster(add_stack(old, "shop"), "shop", image=IMAGE, public=True, plain_http=True)
    stack = add_stack(new, "shop")
    move_construct(stack, "shop/access/public", to="front")
    gcp.VmCluster(stack, "shop", image=IMAGE, load_balancer=add_front(stack, certificate="bought"))
    assert [each for each in list_deleted(render_app(old), render_app(new)) if "google" in each] == []


@pytest.mark.further
def test_unknown_ranges_are_checked_by_terraform_and_never_publish_the_management_api() -> None:
    app = Testing.app()
    stack = add_stack(app, "shop")
    clients, operators = (TerraformVariable(stack, each).list_value for each in ("clients", "operators"))
    front = add_front(stack, allowed_cidrs=clients)
    gcp.VmCluster(stack, "shop", image=IMAGE, load_balancer=front, management_cidrs=operators)
    document = render_app(app)["shop"]
    lifecycles = [each.get("lifecycle", {}) for each in resources(document, "terraform_data")]
    conditions = str([each.get("precondition") for each in lifecycles])
    assert "var.clients" in conditions
    assert "var.operators" in conditions
    [rule] = resources(document, "google_compute_forwarding_rule")
    assert rule["load_balancing_scheme"] == "INTERNAL"


@pytest.mark.further
def test_no_firewall_rule_lacks_a_source() -> None:
    """Google reads that as every address."""
    app = Testing.app()
    stack = add_stack(app, "shop")
    network = gcp.Network(stack, "network")
    front = gcp.PassthroughLoadBalancer(stack, "front", name="shop", network=network, port=8070, public=True)
    gcp.VmCluster(stack, "shop", image=IMAGE, network=network, load_balancer=front, allowed_cidrs=[])
    for rule in resources(render_app(app)["shop"], "google_compute_firewall"):
        assert rule.get("source_ranges") or rule.get("source_service_accounts")
