"""Each cluster has its own record of the backend. `test_state_locations.py` shows the effect on real Terraform."""

from pathlib import Path

from aether_infra.output.stages import OWNER, RECORD, switch_stage


def test_a_stage_finds_only_its_own_backend_and_workspace(tmp_path: Path) -> None:
    record, workspace = tmp_path / RECORD, tmp_path / "environment"
    record.write_text('{"backend": "prod"}', "utf-8")
    workspace.write_text("blue", "utf-8")
    switch_stage(tmp_path, "staging", previous="prod")
    assert not record.exists()
    assert not workspace.exists()
    record.write_text('{"backend": "staging"}', "utf-8")
    for _ in range(2):
        switch_stage(tmp_path, "prod", previous="a stack that was never initialized")
        assert (record.read_text("utf-8"), workspace.read_text("utf-8")) == ('{"backend": "prod"}', "blue")
    switch_stage(tmp_path, "staging")
    assert record.read_text("utf-8") == '{"backend": "staging"}'


def test_a_state_in_the_place_of_the_record_stays(tmp_path: Path) -> None:
    (tmp_path / RECORD).write_text('{"resources": []}', "utf-8")
    (tmp_path / OWNER).write_text("prod", "utf-8")
    switch_stage(tmp_path, "staging")
    assert (tmp_path / RECORD).exists()
