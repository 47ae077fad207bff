"""Imitates what is different on Windows. `tests/integration/toolkit/test_windows.py` runs the commands under Wine."""

import json
from pathlib import Path

import pytest

from aether_infra.cli.main import run as run_cli
from aether_infra.stacks.cdktf_app import build_app

CONFIG = "[cloud.kubernetes]\nsingle_host = true\n"
FIRST_FILE_IS_3 = """
const fs = require("node:fs");
const { openSync, closeSync } = fs;
let first; // the descriptor for which 3 stands
fs.openSync = (...rest) => {
  const file = openSync(...rest);
  if (first !== undefined) return file;
  first = file;
  return 3;
};
fs.closeSync = (file) => {
  closeSync(file === 3 ? first : file);
  if (file === 3) first = undefined;
};
"""
READ_A_FILE = """
const fs = require("node:fs");
const buffer = Buffer.alloc(4);
fs.readSync(fs.openSync("file", "r"), buffer);
fs.writeSync(3, buffer);
"""


def test_the_kernel_does_not_mistake_the_first_open_file_for_its_pipe(run, tmp_path):
    from aether_infra.toolkit.fast_cdktf import kernel, nodejs

    for name, content in {"windows.cjs": FIRST_FILE_IS_3, "jsii.cjs": READ_A_FILE, "file": "file"}.items():
        (tmp_path / name).write_text(content, "utf-8")
    script = Path(kernel.__file__).with_suffix(".cjs")
    assert (
        run(nodejs.find_node(), "--require=./windows.cjs", script, tmp_path / "jsii.cjs", text="pipe")
        == "file"
    )


@pytest.mark.further
def test_synthesis_writes_neither_backslashes_in_paths_nor_carriage_returns(tmp_path, monkeypatch):
    write_text = Path.write_text

    def write_crlf(path, text, encoding, newline="\r\n"):
        return write_text(path, text, encoding, newline=newline)

    class AppOnWindows:
        def __init__(self, *arguments, **options):
            self._app = build_app(*arguments, **options)
            self.node = self._app.node
            self.outdir = self._app.outdir

        def synth(self):
            self._app.synth()
            manifest = Path(self.outdir, "manifest.json")
            manifest.write_bytes(manifest.read_bytes().replace(b"/", rb"\\"))

    monkeypatch.chdir(tmp_path)
    for name in ("a", "b"):
        Path(f"{name}.toml").write_text(
            f'cluster.name = "shop-{name}"\n{CONFIG}namespace = "{name}"', "utf-8"
        )
    monkeypatch.setattr(Path, "write_text", write_crlf)
    monkeypatch.setattr("aether_infra.stacks.cdktf_app.build_app", AppOnWindows)
    assert run_cli(["synth", "*.toml", "-o", "out"]) == 0
    assert {b"\r" in path.read_bytes() for path in Path("out").rglob("*.json")} == {False}
    stack = json.loads(Path("out/manifest.json").read_bytes())["stacks"]["shop-a-kubernetes-workload"]
    assert stack["synthesizedStackPath"] == "stacks/shop-a-kubernetes-workload/cdk.tf.json"


@pytest.mark.further
def test_standard_input_needs_no_file(run_python):
    program = f"""
import os, socket
from aether_infra.cli.main import run
sender, receiver = socket.socketpair()  # Linux cannot open this through /dev/stdin either.
sender.sendall({CONFIG.encode()!r})
sender.close()
os.dup2(receiver.fileno(), 0)
print(run(["validate", "-"]))
"""
    assert run_python(program) == "0\n"


def test_serve_recommends_wsl_and_no_extra(monkeypatch, capsys):
    from aether_infra.cli import serve

    monkeypatch.setattr(serve.sys, "platform", "win32")
    assert run_cli(["serve", "--demo"]) == 1
    assert "does not run on Windows: run this command under WSL" in capsys.readouterr().err
