"""Answers the direct read of a listed resource for `cloud_cli`. The listing can be stale, but the read never is.

Sources: https://github.com/Azure/azure-rest-api-specs/issues/21221, https://github.com/oracle/oci-cli/issues/371 and
https://github.com/digitalocean/terraform-provider-digitalocean/issues/1605 (as of 2026-12).
"""

import sys

TYPE_CHECKING = False  # as in `cloud_cli`
if TYPE_CHECKING:
    from typing import Any

NOT_FOUND = {
    "az": "ERROR: (ResourceNotFound) The Resource '{}' was not found.",
    "doctl": 'Error: GET https://api.digitalocean.com/v2/{}: 404 (request "1") The resource could not be found.',
    "oci": 'ServiceError: {{"code": "NotAuthorizedOrNotFound", "status": 404, "request_endpoint": "GET {}"}}',
}
ORACLE_TYPES = {
    "oci bv volume get": "Volume",
    "oci ce cluster get": "ClustersCluster",
    "oci compute instance get": "Instance",
    "oci lb load-balancer get": "LoadBalancer",
    "oci network vcn get": "Vcn",
}


def answer(answers: dict[str, Any], call: dict[str, Any]) -> Any:
    """Return the output of a direct read; None if the call is something else."""
    command, options = call["command"], call["options"]
    if command == "az resource show":
        listed = {each["id"]: each for each in answers.get("az resource list", ())}
        return _read("az", options["--ids"], listed, answers)
    if command.startswith("doctl ") and command.endswith(" get") and call["words"]:
        items = answers.get(f"{command.removesuffix('get')}list", ())
        return [_read("doctl", call["words"][0], {str(each["id"]): each for each in items}, answers)]
    if command in ORACLE_TYPES and (search := answers.get("oci search resource structured-search")):
        items = [each for each in search["data"]["items"] if each["resource-type"] == ORACLE_TYPES[command]]
        [id_] = (value for name, value in options.items() if name.endswith("-id"))
        return {"data": _read("oci", id_, {each["identifier"]: each for each in items}, answers)}
    return None


def _read(cli: str, id_: str, listed: dict[str, Any], answers: dict[str, Any]) -> Any:
    found = (listed | answers.get("direct", {})).get(id_)
    if found is None:
        sys.exit(NOT_FOUND[cli].format(id_))
    return found
