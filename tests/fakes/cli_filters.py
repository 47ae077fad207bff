"""Evaluates the selectors and filters of a cloud CLI call. Syntax that is not implemented here is an error."""

TYPE_CHECKING = False  # as in `cloud_cli`
if TYPE_CHECKING:
    from typing import Any


def apply(command: str, options: dict[str, str], found: Any) -> Any:  # noqa: PLR0911 - a case for each CLI
    """Reduce a prepared output to the items that the call selects."""
    if command == "aws ec2 describe-instances":
        instances = (each for reservation in found["Reservations"] for each in reservation["Instances"])
        return {"Reservations": [{"Instances": [each]} for each in instances if _ec2(each, options)]}
    if options.get("--filters", "").startswith("Name=vpc-id,Values="):
        vpc_id = options["--filters"].split()[0].rpartition("=")[2]
        return {name: [each for each in found[name] if each.get("VpcId", vpc_id) == vpc_id] for name in found}
    if command == "aws ecs describe-tasks":
        return {"tasks": [each for each in found["tasks"] if each["taskArn"] in options["--tasks"].split()]}
    if command.startswith("kubectl get") and "items" in found:
        return {"items": [each for each in found["items"] if _kubernetes(each, options)]}
    if command == "oci search resource structured-search":
        return {"data": {"items": [each for each in found["data"]["items"] if _oracle(each, options)]}}
    if command.startswith("oci ") and "--compartment-id" in options:
        wanted = options["--compartment-id"]
        return {"data": [each for each in found["data"] if each.get("compartment-id", wanted) == wanted]}
    if isinstance(found, list):
        return [each for each in found if _listed(each, options)]
    return found


def _ec2(instance: Any, options: dict[str, str]) -> bool:
    """Source: https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_DescribeInstances.html"""
    values = {
        "instance-state-name": [instance["State"]["Name"]],
        "instance.group-id": [each["GroupId"] for each in instance.get("SecurityGroups", ())],
    } | {f"tag:{tag['Key']}": [tag["Value"]] for tag in instance["Tags"]}
    for each in options.get("--filters", "").split():
        name, _, wanted = each.removeprefix("Name=").partition(",Values=")
        assert name in values or name.startswith("tag:"), f"unknown filter {name}"
        if set(wanted.split(",")).isdisjoint(values.get(name, ())):
            return False
    return instance["InstanceId"] in options.get("--instance-ids", instance["InstanceId"]).split()


def _kubernetes(item: Any, options: dict[str, str]) -> bool:
    """Source: https://kubernetes.io/docs/concepts/overview/working-with-objects/labels/#label-selectors"""
    metadata = item.get("metadata", {})
    labels, namespace = metadata.get("labels", {}), options.get("--namespace")
    for term in filter(None, options.get("--selector", "").split(",")):
        name, equals, value = term.partition("=")
        assert _is_word(name, "_./-"), f"unknown selector {term}"
        assert _is_word(value, "_.-") or not equals, f"unknown selector {term}"
        if name not in labels or (equals and labels[name] != value):
            return False
    terms = (term.split("=") for term in options.get("--field-selector", "").split(",") if term)
    return metadata.get("namespace", namespace) == namespace and all(
        _at(item, key) == value for key, value in terms
    )


def _is_word(text: str, punctuation: str) -> bool:
    return bool(text) and all(each.isalnum() or each in punctuation for each in text)


def _oracle(item: Any, options: dict[str, str]) -> bool:
    """Source: https://docs.oracle.com/en-us/iaas/Content/Search/Concepts/querysyntax.htm"""
    pattern = r"query (.+) resources where \(freeformTags\.key = '(.+)' && freeformTags\.value = '(.+)'\)"
    import re

    query = re.fullmatch(pattern, options["--query-text"])
    assert query, f"unknown query {options['--query-text']}"
    return (
        item["resource-type"].lower() in query[1].split(", ")
        and item["freeform-tags"].get(query[2]) == query[3]
    )


def _listed(item: Any, options: dict[str, str]) -> bool:  # noqa: PLR0911 - a case for each option
    """Apply the filters of az, doctl and gcloud: https://cloud.google.com/sdk/gcloud/reference/topic/filters"""
    if "--tag-name" in options:
        return options["--tag-name"] in (item.get("tags") or ())
    if "--tag" in options:
        name, _, value = options["--tag"].partition("=")
        return (item.get("tags") or {}).get(name) == value
    if "--resource-type" in options:
        return item["type"].lower() == options["--resource-type"].lower()
    if "--resource-group" in options:
        return (
            item.get("resourceGroup", options["--resource-group"]).lower()
            == options["--resource-group"].lower()
        )
    if "--filter" in options:
        import re

        term = re.fullmatch(r"([\w.-]+)([=~:])(\S+)", options["--filter"])
        assert term, f"unknown filter {options['--filter']}"
        actual = _at(item, term[1])
        if actual is None or term[2] == "=":
            return actual == term[3]
        return bool(re.search(term[3], actual)) if term[2] == "~" else term[3] in {"*", actual}
    return True


def _at(item: Any, path: str) -> Any:
    for name in path.split("."):
        item = (item or {}).get(name)
    return item
