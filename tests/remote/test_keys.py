"""The cloud CLI calls that store new keys."""

import pytest
from deployed_cluster import ARN, Deployment

from aether_infra.cli.target_options import Target
from aether_infra.operations.connection import open_access


@pytest.mark.parametrize(
    ("case", "command", "option"),
    [
        ("aws", "aws secretsmanager put-secret-value", "--secret-string"),
        ("azure-vm", "az keyvault secret set", "--value"),
        ("gcp-vm", "gcloud secrets versions add", None),
        ("kubernetes", "kubectl patch", "--patch-file"),
    ],
)
def test_new_keys_reach_the_store_without_appearing_in_arguments(
    case: str, command: str, option: str | None, deployed: Deployment
) -> None:
    secret = {"SecretString": '{"AETHER_CLUSTER_SECRET": "x"}', "VersionId": "v1", "VersionStages": []}
    answers = {
        f"{command} *": {},
        f"aws secretsmanager get-secret-value {ARN}:keys": secret,
        f"aws secretsmanager get-secret-value {ARN}:client": secret
        | {"SecretString": "old", "VersionId": "v2"},
        "aws secretsmanager update-secret-version-stage *": {},
    }
    deployed.create(case, answers, resources=[("aws_secretsmanager_secret_version", {"version_id": "v1"})])
    with open_access(Target().find()) as access:
        access.keys.write({"AETHER_API_KEY": "new-key"})
        access.keys.write({"AETHER_CLIENT_KEY": "new-viewer"})
    calls = deployed.calls(command)
    keys, client = (call["options"][option] if option else call["stdin"] for call in calls)
    assert ("new-key" in keys, "AETHER_API_KEY=own-key" in keys, "new-viewer" in client) == (
        True,
        False,
        True,
    )
    assert ("AETHER_CLUSTER_SECRET" in keys) == (case != "kubernetes")  # a patch keeps the other keys
    assert ["client" in " ".join(call["arguments"]) for call in calls] == [False, True]
    assert not any("new-" in argument for call in calls for argument in call["arguments"])
    assert len(deployed.calls("aws secretsmanager update-secret-version-stage")) == (case == "aws")
