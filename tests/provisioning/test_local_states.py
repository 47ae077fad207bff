"""With `output` in `cdktf.json`, `cdktf` and `aether-infra` use the same local state."""

import json
import os
from pathlib import Path
from typing import Any

import pytest
from deployed_cluster import Deployment

from aether_infra.cli.export import use_absolute_paths
from aether_infra.cli.main import run
from aether_infra.output.local_states import TwoStatesError, find_state, redirect_states, restore_paths

NAME = "terraform.shop-aws.tfstate"
PATH = f"../../../{NAME}"
OUTPUTS = (Path("cdktf.out"), Path("dist/infra"))
USED = '{"resources": [{}]}'
DESTROYED = '{"resources": []}'


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("CDKTF_OUTDIR", raising=False)
    set_output()


def set_output() -> None:
    Path("cdktf.json").write_text('{"output": "dist/infra"}\r\n', "utf-8-sig")
    Path("dist").mkdir()


def workload(path: str = PATH) -> dict[str, Any]:
    return {
        "terraform": {"backend": {"local": {"path": "../../../pods.tfstate"}}},
        "provider": {},
        "data": {"terraform_remote_state": {"aws": {"backend": "local", "config": {"path": path}}}},
    }


@pytest.mark.usefixtures("project")
@pytest.mark.parametrize(
    ("files", "expected"),
    [
        ({".": USED}, "."),
        ({"dist": USED}, "dist"),
        ({".": DESTROYED}, "."),
        ({".": USED, "dist": DESTROYED}, "."),
        ({".": DESTROYED, "dist": USED}, "dist"),
        ({".": "", "dist": DESTROYED}, "."),  # Terraform was killed while it wrote the file.
    ],
)
def test_both_tools_use_the_state_where_it_is(files: dict[str, str], expected: str) -> None:
    for directory, content in files.items():
        Path(directory, NAME).write_text(content, "utf-8")
    for output in OUTPUTS:
        assert find_state(output / "stacks/aws", PATH) == Path(expected, NAME)
        document = workload()
        stack = output / "stacks/aws-workload"
        redirect_states(document, stack)
        read = document["data"]["terraform_remote_state"]["aws"]["config"]["path"]
        assert Path(os.path.normpath(stack / read)) == Path(expected, NAME)
        assert restore_paths(document) | {"//": {}} == workload() | {"//": {}}
    exported = workload()
    use_absolute_paths(exported)
    assert exported["data"]["terraform_remote_state"]["aws"]["config"]["path"] == str(
        Path(expected, NAME).absolute()
    )


@pytest.mark.usefixtures("project")
def test_each_tool_creates_a_state_next_to_its_own_output() -> None:
    assert [find_state(each / "stacks/aws", PATH) for each in OUTPUTS] == [Path(NAME), Path("dist", NAME)]


@pytest.mark.usefixtures("project")
@pytest.mark.parametrize("other", [USED, "", '{"encrypted_data": "x"}'])
def test_two_states_stop_both_tools(other: str) -> None:
    Path(NAME).write_text(USED, "utf-8")
    Path("dist", NAME).write_text(other, "utf-8")
    for output in OUTPUTS:
        with pytest.raises(TwoStatesError) as raised:
            find_state(output / "stacks/aws", PATH)
        assert raised.value.message == f"the cluster has two states: {Path('dist', NAME)} and {NAME}"


@pytest.mark.usefixtures("project")
def test_a_link_is_not_a_second_state() -> None:
    Path(NAME).write_text(USED, "utf-8")
    Path("dist", NAME).symlink_to(f"../{NAME}")
    assert find_state(Path("dist/infra/stacks/aws"), PATH).resolve() == Path(NAME).resolve()


@pytest.mark.usefixtures("project")
def test_a_directory_that_only_an_option_names_keeps_its_own_state() -> None:
    Path(NAME).write_text(USED, "utf-8")
    assert find_state(Path("staging/out/stacks/aws"), PATH) == Path("staging", NAME)


@pytest.mark.usefixtures("project")
@pytest.mark.parametrize(
    "settings", ["{}", "[]", "{", '{"output": 1}', '{"output": "./cdktf.out/"}', '{"output": "out"}']
)
def test_a_stack_is_unchanged_if_both_tools_agree(settings: str) -> None:
    Path("cdktf.json").write_text(settings, "utf-8")
    assert not redirect_states(workload(), Path("cdktf.out/stacks/aws-workload"))


def test_a_workload_finds_a_state_inside_the_directory_of_its_infrastructure(tmp_path: Path) -> None:
    document = workload("shop.tfstate")
    redirect_states(document, tmp_path / "out/stacks/aws-workload")
    assert document["data"]["terraform_remote_state"]["aws"]["config"] == {"path": "../aws/shop.tfstate"}


@pytest.mark.parametrize("current", [".", "dist"])
def test_a_command_reads_the_state_that_cdktf_wrote(
    current: str, deployed: Deployment, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create("aws")
    set_output()
    content = Path(NAME).read_bytes()
    Path(NAME).rename(f"dist/{NAME}")
    state = Path(NAME).absolute()
    monkeypatch.chdir(current)
    assert run(["key"]) == 0
    assert capsys.readouterr().out == "client-key\n"
    state.write_bytes(content)
    assert run(["key"]) == 2
    assert "two states" in capsys.readouterr().err


@pytest.mark.further
@pytest.mark.usefixtures("project")
def test_diff_sees_no_change_between_the_tools() -> None:
    Path("aether.toml").write_text(
        'cluster.name = "shop"\ncloud.image = "a.test/node:1"\n[cloud.kubernetes]', "utf-8"
    )
    Path("dist/terraform.shop-kubernetes-workload.tfstate").write_text(USED, "utf-8")
    assert run(["synth"]) == 0
    stack = json.loads(Path("cdktf.out/stacks/kubernetes-workload/cdk.tf.json").read_bytes())
    assert stack["terraform"]["backend"]["local"]["path"].startswith("../../../dist/")
    assert run(["diff", "cdktf.out", "--check"]) == 0
