"""Shortening and compressing a script changes nothing that it does."""

from __future__ import annotations

import subprocess

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from aether_infra.cluster.supervisor import compress_supervisor
from aether_infra.cluster.supervisor.minify import minify_shell

SCRIPT = """LONG_TIMEOUT=30
API_PATH=/api/size
size=3 rest=''
print_size() {
for host in a b; do echo "the host $host has size $((((size + 1)) * size + LONG_TIMEOUT))" --size=1; done
}
echo 1 2 | { read -r first rest; awk -v size="$rest" 'BEGIN{print size}'; echo "${first}st"; }
own_size=4; awk -v own_size="$own_size" 'BEGIN{print own_size}'
if [ -n "$rest" ]; then echo no; elif false; then echo no; else print_size && echo "$LONG_TIMEOUT" "$size$API_PATH"; fi
"""


def test_a_minified_script_prints_the_same():
    minified = minify_shell(SCRIPT, frozenset())
    before, after = (subprocess.check_output(["sh", "-c", each], timeout=60) for each in (SCRIPT, minified))
    assert before == after
    assert not [name for name in ("LONG_TIMEOUT", "print_size", "$size", "first") if name in minified]


@pytest.mark.slow
@given(content=st.binary(min_size=1, max_size=300))
@settings(max_examples=15)
def test_a_compressed_script_is_unpacked_unchanged(shell, content):
    assert shell('eval "$(cat)"', compress_supervisor(f"echo {content.hex()}")) == f"{content.hex()}\n"


WORDS = [
    "size=",
    "$size",
    "${size}",
    "print_size",
    "LONG_TIMEOUT",
    "$LONG_TIMEOUT ",
    "; then",
    "|",
    "&&",
    "[ -n",
    "() {",
    ")",
    '\\"',
]
WORDS += ["read -r size", "for size in", '$(echo "size=$size")', "$((size + 1))"]


@given(messages=st.lists(st.lists(st.sampled_from(WORDS)).map(" ".join), min_size=10, max_size=10))
@settings(max_examples=10)
def test_no_message_changes(messages):
    script = SCRIPT + "".join(f"""echo "it's {text}" '{text}'\n""" for text in messages)
    before, after = (
        subprocess.check_output(["sh", "-c", each], timeout=60)
        for each in (script, minify_shell(script, frozenset()))
    )
    assert before == after
