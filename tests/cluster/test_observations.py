"""The facts that the supervisor collects about its own node, from which `decide-node.awk` then decides."""

import pytest

JOINED = "size=3; create joined-once health/serving; reset_observations; state=connected"


@pytest.mark.parametrize(
    ("change", "is_suspended"), [(":", "yes"), ("is_ready=no", ""), ("has_joined=no", "")]
)
def test_a_node_is_suspended_only_if_it_loses_its_readiness_after_joining(supervisor, change, is_suspended):
    commands = f'{JOINED}; get() {{ return "$HTTP_ERROR"; }}; {change}; observe_readiness; echo $is_suspended'
    assert supervisor(commands) == is_suspended


ROUTES = {
    "no node has routes": (":", "no"),
    "it keeps its route": ("routes_own=/x routes_a=/x; observe_routes", "no"),
    "a route is gone": ("routes_own=/x; observe_routes; routes_own=/y", "yes"),
    "only a peer has routes": ("routes_a=/x", "yes"),
    "the same before it is connected": ("routes_a=/x state=leaderless", "no"),
}


@pytest.mark.parametrize(("change", "has_lost"), ROUTES.values(), ids=ROUTES)
def test_whether_a_node_has_lost_routes(supervisor, change, has_lost):
    commands = f"""{JOINED}; list_routes() {{ look_up routes "$1"; echo "$found"; }}
        {change}; observe_routes; echo $lost_routes"""
    assert supervisor(commands) == has_lost


APPLICATIONS = f"""{JOINED}; can_write=yes should_serve=yes observed_at=0
    get_all() {{ echo "$documents"; }}
    read_overrides() {{ :; }}
    observe_instances() {{ is_complete=yes is_assessed=yes; }}
    observe_applications
"""
ASSESSMENTS = {
    "nothing has changed": ("observed_at=119", "no"),
    "two minutes have passed": ("observed_at=120", "yes"),
    "a response has changed": ("documents=new", "yes"),
    "an instance is missing": ("is_complete=no", "yes"),
    "a deployment runs": ("locks=held", "yes"),
    "failing writes freeze the list": ("documents=new can_write=no", "no"),
}


@pytest.mark.parametrize(("change", "is_assessed"), ASSESSMENTS.values(), ids=ASSESSMENTS)
def test_when_a_node_assesses_its_instances_again(supervisor, change, is_assessed):
    assert (
        supervisor(f"{APPLICATIONS}is_assessed=no; {change}; observe_applications; echo $is_assessed")
        == is_assessed
    )


@pytest.mark.parametrize(("change", "is_complete"), [(":", "no"), ("create kept", "yes")])
def test_a_new_core_node_waits_for_the_restore(supervisor, change, is_complete):
    commands = (
        f"{APPLICATIONS}has_joined=no should_serve=no; {change}; observe_applications; echo $is_complete"
    )
    assert supervisor(commands) == is_complete


@pytest.mark.parametrize(
    ("change", "is_sooner"),
    [(":", False), ("state=isolated", True), ("state=unknown; create unmanaged", False)],
)
def test_a_node_with_a_fault_is_observed_more_often(supervisor, change, is_sooner):
    assert bool(supervisor(f"{JOINED}; {change}; is_about_to_change && echo yes")) == is_sooner


@pytest.mark.parametrize(("loaded", "expected"), [("g:x:1", "yes g:x:2"), ("", "no g:x:2")])
def test_a_node_that_cannot_forward_serves_while_it_runs_either_version(supervisor, loaded, expected):
    commands = f"""{JOINED}; uptime=999 lost_routes=yes
        observe_slices() {{ echo run g:x:2 2 3 3 3 LOADING; echo other g:x:1 3 3 ACTIVE; }}
        get() {{ echo '{{"slices": ["{loaded}"]}}'; }}
        set_override() {{ reported=${{2#-}}; }}
        observe_instances; observe_instances; decide; echo $should_serve $reported"""
    assert supervisor(commands) == expected
