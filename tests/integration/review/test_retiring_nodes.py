"""Real Terraform deletes core nodes only after they have retired."""

import json
import subprocess
from itertools import pairwise
from pathlib import Path
from typing import Any

import pytest
from edit_cost import compare
from edits import COMPUTE_TYPES, FIVE_NODES, RETIRING, THREE_NODES, Example
from stub_stack import stub_stack

from configs import weekly_except


@pytest.mark.parametrize("example", weekly_except(["aws", "aws-eks", "gcp-vm", "kubernetes"], COMPUTE_TYPES))
def test_terraform_deletes_only_retired_core_nodes(example: str, run_terraform: Any, tmp_path: Path) -> None:
    three, five, retiring = map(Example(example).render, (THREE_NODES, FIVE_NODES, RETIRING))
    for old, new in pairwise([three, five, retiring, three]):
        assert not [each for each in compare(old, new).findings if each.is_destructive]

    def deploy(stacks: dict[str, Any], name: str) -> None:
        (tmp_path / "main.tf.json").write_text(json.dumps(stub_stack(stacks[name])), "utf-8")
        run_terraform("apply", "-auto-approve", f"-state={name}.tfstate")

    for name in three:
        for stacks in (three, five, retiring, three, five):
            deploy(stacks, name)
        with pytest.raises(subprocess.CalledProcessError):
            deploy(three, name)
