"""The CLI, the keeper and the standalone worker follow one protocol of releases."""

import json
import re
from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from attrs import evolve
from protocol_cases import CASES
from supervisor_files import read_sources

from aether_infra.applications.desired import NodeReport, SharedState, Updates, Version
from aether_infra.applications.lock import lifetime_of
from aether_infra.applications.strategies import InPlace, choose_strategy
from aether_infra.bundle.variables import describe_api
from aether_infra.cluster.aether_versions import RELEASES, explain_no_workers
from aether_infra.cluster.dialects import ALPHA, RC4, Bug
from aether_infra.cluster.protocol import updates_in_place
from aether_infra.cluster.scripts import strip_comments

NODE = """get() { printf %s "$given_keys"; }
    now() { echo "${clock:-0}"; }
    answer() { if "$@" >/dev/null; then echo True; else echo False; fi; }
"""
for_each_case = pytest.mark.parametrize("case", CASES.values(), ids=CASES)


@for_each_case
def test_the_cli(case):
    api = SimpleNamespace(routes=ALPHA.routes, expecting=nullcontext, fetch=lambda _: case.overrides)
    state = SharedState.read(api)
    version = state.record.current.get("g:shop", Version("", ()))

    assert " ".join(f"{name} {each.stage}" for name, each in version.slices.items()) == case.slices
    assert str(state.record) == case.keys.get("desired", "0")
    assert state.is_applied == case.is_applied
    assert max(map(lifetime_of, state.locks.values()), default=0) == case.lock_seconds


@for_each_case
def test_the_keeper(shell, case):
    commands = f"""read_overrides; record=$(newest_record '')
        echo $(wanted_slices "$record" | grep ^want | cut -d ' ' -f 3,5)
        answer [ "$(check_applied "$record")" = yes ]
        for clock in {case.lock_seconds - 1} {case.lock_seconds}; do read_overrides; answer [ -n "$locks" ]; done"""
    printed = shell(NODE + commands, given_keys=json.dumps(case.overrides))
    expected = (case.slices, case.is_applied, case.lock_seconds > 0, False)
    assert printed.splitlines() == list(map(str, expected))


@for_each_case
def test_the_worker(shell, case):
    """A new worker takes any record, and later only applied ones. It leaves the expiry of a lock to the keeper."""
    commands = """mkdir "$WORKER"; are_core_nodes_steady() { true; }
        update_record
        echo $(cut -d ' ' -f 2,3 "$WORKER/g:shop/wanted" 2>/dev/null | grep -v ' -$')
        answer print_agreed_record
        answer may_write_to_core"""
    printed = shell(NODE + commands, variant="worker", given_keys=json.dumps(case.overrides))
    expected = (case.slices, case.is_applied, case.lock_seconds == 0)
    assert printed.splitlines() == list(map(str, expected))


@pytest.mark.parametrize(
    ("dialect", "is_in_place"),
    [
        (ALPHA, False),
        (RC4, True),
        (evolve(ALPHA, bugs=frozenset({Bug.RESTORES_REPLACED_VERSIONS})), False),
        (evolve(ALPHA, bugs=frozenset({Bug.DROPS_ROUTES})), True),
    ],
)
def test_the_cli_and_the_keeper_choose_the_same_strategy(shell, dialect, is_in_place):
    session = SimpleNamespace(api=SimpleNamespace(dialect=dialect))
    state = SimpleNamespace(reports={"a": NodeReport(1, "ok", Updates.SIDE_BY_SIDE)})
    ledger = SimpleNamespace(state=state, nodes=SimpleNamespace(core=["a"]))
    strategy, _ = choose_strategy(session, ledger, None, None, 20, stop_first=False)
    assert isinstance(strategy, InPlace) == is_in_place
    commands = """start_application() { echo start; }; delete_blueprint() { echo stop; }
        act_on_application delete g:shop:1 g:shop:2"""
    assert shell(commands, **describe_api(dialect)).split() == (
        ["start", "stop"] if is_in_place else ["stop"]
    )


@pytest.mark.parametrize(("repairs", "updates"), [("on", Updates.SIDE_BY_SIDE), ("off", Updates.STOP_FIRST)])
def test_the_keeper_reports_how_it_can_update(shell, repairs, updates):
    commands = f"""REPAIRS={repairs}; set_override() {{ echo "$2"; }}; report_storage '7;' ok"""
    assert shell(commands).split() == ["7", "ok", updates.value]


def test_standalone_workers_exist_only_for_the_strategy_that_they_implement():
    supported = [each for each in RELEASES if not explain_no_workers(each)]
    assert {updates_in_place(each.dialect) for each in supported} == {False}


def test_no_script_spells_out_a_name():
    """A Java property has the same prefix as the keys, but is none."""
    spelled_out = r'(?<!-D)aether-infra\\?\.|infra\\?\.aether|(?:override|core_key|core_row) "?[a-z]'
    written = {path: text for path, text in read_sources().items() if not path.startswith("generated/")}
    assert not [path for path, text in written.items() if re.search(spelled_out, strip_comments(text))]
