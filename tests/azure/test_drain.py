"""A standalone worker stops its node before Azure deletes its VM.

Source of the events: https://learn.microsoft.com/en-us/azure/virtual-machines/linux/scheduled-events
"""

import json
from pathlib import Path

import pytest
from vm_scripts import run_script
from vm_services import redirect_metadata

from aether_infra.azure.constructs.drain import SCRIPT, drain_files


def announce(type_: str, name: str) -> str:
    return json.dumps({"DocumentIncarnation": 1, "Events": [{"EventType": type_, "Resources": [name]}]})


@pytest.mark.further
@pytest.mark.parametrize("type_", ["Terminate", "Preempt"])
def test_only_the_deletion_of_its_own_vm_stops_the_node(tmp_path: Path, type_: str) -> None:
    ignored = ["", "<html>", '{"Events": []}', announce(type_, "workers_10"), announce("Freeze", "workers_1")]
    responses = tmp_path / "responses"
    responses.write_text("\n".join([*ignored, announce(type_, "workers_1"), "unread"]))
    curl = f"""case "$*" in
        *Metadata:true*/compute/name*) printf workers_1 ;;
        *Metadata:true*/scheduledevents*) line=$(head -n 1 {responses}); sed -i 1d {responses}; echo "$line" | grep . ;;
        *) exit 22 ;;
    esac"""
    script = redirect_metadata(drain_files()[SCRIPT])
    done = run_script(script, tmp_path, curl=curl, sleep="", systemctl='echo "$@"')
    assert (done.stdout, responses.read_text()) == ("stop aether.service\n", "unread")
