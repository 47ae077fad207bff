"""The output of a team's own stack names a release that this version may not know."""

import json
from pathlib import Path

import pytest

from aether_infra.cluster.aether_versions import RELEASES
from aether_infra.provisioning import team_stacks


@pytest.mark.parametrize(("stored", "index"), [("0.8", 0), ("1.0-alpha", 0), ("2.0", -1)])
def test_the_nearest_release_is_assumed(
    stored: str, index: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = {"aether_infra": 1, "name": "shop", "cloud": "aws", "compute": "fargate", "release": stored}
    cluster |= {"core_nodes": 3, "ports": {"management": 8080}, "resources": []}
    outputs = {"aether_cluster_shop": {"value": cluster}}
    (tmp_path / ".terraform").mkdir()
    (tmp_path / "cdk.tf.json").write_text(json.dumps({"terraform": {}, "output": outputs}), "utf-8")
    monkeypatch.setattr(
        team_stacks, "pull_state", lambda _: json.dumps({"outputs": outputs, "resources": []})
    )
    assert team_stacks.read_team_cluster(str(tmp_path), None).release == RELEASES[index]
