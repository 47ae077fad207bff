"""`[cloud.kubernetes]`: the target cluster, and keys that have no effect."""

import os
from pathlib import Path

import pytest

from aether_infra.clouds import load_config_text
from aether_infra.kubernetes.config import KubernetesConfig


def test_the_kubeconfig_key_overrides_the_environment_variable(monkeypatch: pytest.MonkeyPatch) -> None:
    def paths(keys: str) -> tuple[str, ...]:
        return load_config_text(f"[cloud.kubernetes]\n{keys}").section(KubernetesConfig).kubeconfig_paths

    assert paths("") == ("~/.kube/config",)
    monkeypatch.setenv("KUBECONFIG", os.pathsep.join(["staging", "/etc/users"]))
    assert paths("") == (str(Path.cwd() / "staging"), "/etc/users")
    assert paths('kubeconfig = "~/.kube/config"') == ("~/.kube/config",)


@pytest.mark.parametrize(
    ("path", "value"),
    [
        ("cloud.domain", '"shop.acme.io"'),
        ("cloud.log_retention_days", "7"),
        ("cloud.tags.owner", '"Jane Doe"'),
        ("cloud.kubernetes.service_annotations", '{ a = "b" }'),
    ],
)
def test_a_key_without_effect_is_reported(path: str, value: str) -> None:
    config = load_config_text(f'cloud.kubernetes.namespace = "shop"\n{path} = {value}')
    assert [each.path for each in config.warnings].count(path) == 1
