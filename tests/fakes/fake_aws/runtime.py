"""Runs the code of Lambda functions, and delays the propagation of IAM roles. moto does neither.

Sources are paths under https://docs.aws.amazon.com (as of 2026-11).
"""

import io
import json
import os
import threading
import time
import zipfile
from fnmatch import fnmatch
from types import SimpleNamespace
from typing import Any

import boto3
from botocore.exceptions import ClientError
from moto.awslambda.models import LambdaFunction
from moto.iam.models import iam_backends

from fake_aws.faults import FAULTS
from fake_aws.rules import FUNCTION_HEADER, RejectedError, rule
from fake_aws.tasks import TASKS

SPEED = int(os.environ.get("FAKE_AWS_FUNCTION_SPEED", "20"))
"""The factor by which a function's sleeps are shortened."""
IAM_SECONDS = 30 / SPEED
"""Time until a new policy or service-linked role has propagated: /IAM/latest/UserGuide/troubleshoot.html."""
SESSION = boto3.Session("test", "test")
"""Shared, because a session loads each service's model again. It is not thread-safe."""
SESSION_LOCK = threading.Lock()
CREATED_AT: dict[str, float] = {}
"""When each role started to propagate."""


@rule("CreateCluster")
def create_service_linked_role(*_: Any) -> None:
    """ECS creates its service-linked role asynchronously, with an account's first cluster.

    Sources: /AmazonECS/latest/APIReference/API_CreateCluster.html, and that of the next rule.
    """
    CREATED_AT.setdefault("AWSServiceRoleForECS", time.monotonic())


@rule("PutClusterCapacityProviders")
def require_service_linked_role(*_: Any) -> None:
    """The provider retries CreateCluster and CreateService until the role has propagated, but not this request.

    Source: https://github.com/aws-cloudformation/cloudformation-coverage-roadmap/issues/818 (as of 2026-12).
    """
    if not TASKS and time.monotonic() < CREATED_AT["AWSServiceRoleForECS"] + 10 * IAM_SECONDS:
        raise RejectedError("InvalidParameterException", "Unable to assume the service linked role.")


@rule("DeleteTags")
def apply_tag_policy(*_: Any) -> None:
    """Source: /AWSEC2/latest/APIReference/errors-overview.html."""
    if FAULTS.denies_delete_tags:
        raise RejectedError("UnauthorizedOperation", "explicit deny in a service control policy")


def connect(function: Any, url: str, service: str) -> Any:
    """A client with a function's permissions. As a worst case, they start to propagate only when first used."""
    role = iam_backends[function.account_id]["aws"].get_role_by_arn(function.role)

    def authorize(model: Any, params: Any, **_: Any) -> None:
        require(f"{model.service_model.signing_name}:{model.name}", model)
        # Source: /service-authorization/latest/reference/list_amazonelasticcontainerservice.html (dependent actions).
        if model.name == "UpdateService" and "taskDefinition" in json.loads(params["body"]):
            require("iam:PassRole", model)

    def require(action: str, model: Any) -> None:
        actions = [
            each["Action"] for policy in role.policies.values() for each in json.loads(policy)["Statement"]
        ]
        allowed = [name for each in actions for name in ([each] if isinstance(each, str) else each)]
        has_propagated = time.monotonic() > CREATED_AT.setdefault(role.name, time.monotonic()) + IAM_SECONDS
        if not has_propagated or not any(fnmatch(action, each) for each in allowed):
            raise ClientError({"Error": {"Code": "AccessDeniedException", "Message": action}}, model.name)

    with SESSION_LOCK:
        client = SESSION.client(service, region_name=function.region, endpoint_url=url)
    client.meta.events.register("before-call.*.*", authorize)
    headers = {"x-moto-account-id": function.account_id, FUNCTION_HEADER: function.function_name}
    client.meta.events.register("before-call.*.*", lambda params, **_: params["headers"].update(headers))
    return client


def run_functions(url: str) -> None:
    """Run the code that Terraform has uploaded, with clients for the emulator at `url`."""

    def invoke(self: Any, event: Any) -> tuple[str, bool, str]:
        module, handler = self.handler.split(".")
        names: dict[str, Any] = {}
        exec(zipfile.ZipFile(io.BytesIO(self.code_bytes)).read(f"{module}.py"), names)  # noqa: S102 - our own code
        names["boto3"] = SimpleNamespace(client=lambda service, **_: connect(self, url, service))
        names["time"] = clock = SimpleNamespace(now=0, monotonic=lambda: clock.now)

        def sleep(seconds: float) -> None:
            clock.now += seconds
            time.sleep(seconds / SPEED)

        clock.sleep = sleep
        context = SimpleNamespace(get_remaining_time_in_millis=lambda: 1000 * self.timeout)
        try:
            return json.dumps(names[handler](event, context)), False, ""
        except Exception as error:  # noqa: BLE001 - Lambda reports every error
            return json.dumps({"errorMessage": str(error)}), True, ""

    LambdaFunction._invoke_lambda = invoke  # noqa: SLF001


def install(url: str) -> None:
    """Patch moto, which listens at `url`."""
    run_functions(url)
