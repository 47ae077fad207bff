"""The CLI, the keeper and the standalone worker follow one protocol of releases."""

import json
import re
from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from protocol_cases import CASES
from supervisor_files import read_sources

from aether_infra.applications.desired import SharedState, Updates, Version
from aether_infra.applications.lock import lifetime_of
from aether_infra.cluster.dialects import ALPHA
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


@pytest.mark.parametrize(("repairs", "updates"), [("on", Updates.SIDE_BY_SIDE), ("off", Updates.STOP_FIRST)])
def test_the_keeper_reports_how_it_can_update(shell, repairs, updates):
    commands = f"""REPAIRS={repairs}; set_override() {{ echo "$2"; }}; report_storage '7;' ok"""
    assert shell(commands).split() == ["7", "ok", updates.value]


def test_no_script_spells_out_a_name():
    """A Java property has the same prefix as the keys, but is none."""
    spelled_out = r'(?<!-D)aether-infra\\?\.|infra\\?\.aether|(?:override|core_key|core_row) "?[a-z]'
    written = {path: text for path, text in read_sources().items() if not path.startswith("generated/")}
    assert not [path for path, text in written.items() if re.search(spelled_out, strip_comments(text))]
