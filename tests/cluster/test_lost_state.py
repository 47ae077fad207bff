"""A core node finds out that it lacks the cluster's state."""

import pytest

CLUSTER = r"""
clock=1000
create connected
keys_own='epoch origin.1 origin.2' keys_a=$keys_own keys_c=$keys_own
get() { look_up keys "$1" && printf '{%s"note":"aether-infra.origin.9"}' "$(printf '"aether-infra.%s":"2",' $found)"; }
write_override() { echo "writes ${1#*.}" && keys_own="$keys_own ${1#*.}"; }
lose() { keys_own='epoch origin.2'; }
look() {
    compare_state
    list_problems
    echo "${problems:-ok}"
    clock=$((clock + PROBE_INTERVAL))
}
"""
CASES = {
    "equal states": ("look; look", "ok ok"),
    "a loss": ("look; lose; look; look", "ok ok lost-state"),
    "a loss that most nodes share": ("lose; keys_a=$keys_own; look; look", "ok lost-state"),
    "a test write is due at once": ("probed_at=$clock; lose; look; echo $probed_at", "ok 0"),
    "a peer's loss": ("keys_a='epoch origin.2'; look; look", "ok ok"),
    "a late write": ("lose; look; keys_own=$keys_a; look", "ok ok"),
    "a missed write": ("keys_own='epoch origin.1'; look; look", "writes origin.2 ok ok"),
    "a new cluster": ("keys_own=epoch keys_a=epoch keys_c=epoch; look; look", "writes origin.2 ok ok"),
    "no write while a peer starts": ("keys_own=epoch flags_a=quiet; look", "ok"),
    "a survivor of an earlier cluster": ("keys_a=origin.0 flags_a=live; look; look", "ok ok"),
    "peers that cannot be read": ("lose; look; look; keys_a='' keys_c=''; look", "ok lost-state lost-state"),
    "own keys that cannot be read": ("keys_own=''; look; look", "ok ok"),
    "the same after a loss": ("lose; look; look; keys_own=''; look", "ok lost-state lost-state"),
    "a restart": ("lose; look; look; rm $TMP/connected; look", "ok lost-state ok"),
}


@pytest.mark.parametrize(("commands", "expected"), CASES.values(), ids=CASES)
def test_a_node_reports_only_a_state_that_stays_incomplete(supervisor, commands, expected):
    assert supervisor(CLUSTER + commands) == expected
