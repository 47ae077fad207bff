"""The bundle of Oracle Cloud's instances."""

from collections.abc import Callable
from typing import Any

from stack_json import policy_statements, resources
from stack_order import find_dependencies

type Synthesize = Callable[[str], dict[str, Any]]
VM = """
[cloud.oracle]
compartment_id = "ocid1.compartment.oc1..example"
tenancy_id = "ocid1.tenancy.oc1..example"
compute = "vm"
max_nodes = 10
"""


def test_the_instances_can_read_only_their_private_bucket(synthesize: Synthesize) -> None:
    stack = synthesize(VM)["oracle"]
    ((name, bucket),) = stack["resource"]["oci_objectstorage_bucket"].items()
    assert (bucket["access_type"], bucket["versioning"]) == ("NoPublicAccess", "Enabled")
    (policy,) = resources(stack, "identity_policy")
    (statement,) = (each for each in policy_statements(stack, policy) if " objects " in each)
    assert statement.startswith("Allow dynamic-group id ")
    assert statement.endswith(
        " to read objects in compartment id ocid1.compartment.oc1..example "
        f"where ALL {{target.bucket.name = '${{oci_objectstorage_bucket.{name}.name}}'}}"
    )


def test_only_the_object_that_is_deleted_last_deletes_earlier_bundles(synthesize: Synthesize) -> None:
    cleanup, current = sorted(
        resources(synthesize(VM)["oracle"], "objectstorage_object"), key=lambda each: each["object"]
    )
    assert current["object"].startswith(cleanup["object"])
    assert [each.get("delete_all_object_versions") for each in (cleanup, current)] == [True, None]
    assert ["cleanup" in each for each in current["depends_on"]] == [True]


def test_no_instance_starts_before_it_can_read_the_bundle(synthesize: Synthesize) -> None:
    graph = find_dependencies(synthesize(VM)["oracle"])
    store = {each for each in graph if each.startswith(("oci_objectstorage_", "oci_identity_policy."))}
    machines = [each for each in graph if each.startswith(("oci_core_instance.", "oci_core_instance_pool."))]
    assert (len(store), len(machines)) == (4, 4)
    assert all(store <= graph[each] for each in machines)
