"""How much of its heap of 512 MiB a node reports as used: `measure-heap.sh`."""

import pytest

MEASURE = """
measure() { # time, live MiB, stored MiB
    clock=$1 node_metrics="jvm_gc_live_data_size_bytes $(($2 * 1048576))
jvm_gc_max_data_size_bytes 5.36870912E8
aether_infra_stored_bytes $(($3 * 1048576))"
    measure_heap
    read_used_heap
    if [ -e "$TMP/health/heap" ]; then echo "$used_heap_mib!"; else echo "$used_heap_mib"; fi
}
"""
CASES = {
    "uploads count before any collection": ("0 0 0, 15 0 100, 30 0 350", "64 168 416!"),
    "the applications count beside the JARs": ("0 0 100, 120 300 100, 135 300 132", "168 304 336"),
    "the buffers of a restore do not count": ("0 208 68, 200 208 68", "136 136"),
    "the buffers of an upload do not count": ("0 100 0, 15 420 32, 200 420 32", "104 136 136"),
    "a rise counts at once": ("0 100 0, 15 420 0", "104 424!"),
    "a fall counts only once it has lasted": ("0 420 0, 1 300 0, 299 300 0, 300 300 0", "424! 424! 424! 304"),
    "an alternating figure stays high": ("0 420 0, 200 300 0, 290 420 0, 400 300 0", "424! 424! 424! 424!"),
}


@pytest.mark.parametrize(("samples", "estimates"), CASES.values(), ids=CASES)
def test_the_estimate_follows_the_uploads_and_does_not_flap(supervisor, samples, estimates):
    assert supervisor(MEASURE + "".join(f"measure {each}\n" for each in samples.split(","))) == estimates


def test_a_new_process_starts_with_a_new_estimate(supervisor):
    assert supervisor(f'{MEASURE}measure 0 420 0; rm "$TMP/heap-used"; measure 15 0 0') == "424! 64"
