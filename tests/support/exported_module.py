"""Operates an exported module as its README says."""

import os
import re
import subprocess
from pathlib import Path

from attrs import frozen
from real_terraform import TIMEOUT_SECONDS, terraform_environment

USUAL_GITIGNORE = ".terraform/\n*.tfstate\n*.tfstate.*\n*.tfvars\n*.tfvars.json\noverride.tf\n*_override.tf\n"
ROOT_HCL = """
remote_state {
  backend  = "local"
  config   = { path = "${get_parent_terragrunt_dir()}/${path_relative_to_include()}.tfstate" }
  generate = { path = "backend.tf", if_exists = "overwrite_terragrunt" }
}
"""
"""A team's shared Terragrunt configuration."""


@frozen
class Module:
    """The directory of an export, or of a root module that calls one."""

    directory: Path

    @property
    def environment(self) -> dict[str, str]:
        mirror = os.environ.get("TF_PLUGIN_MIRROR") or self.directory
        return terraform_environment() | {"TF_CLI_ARGS_init": f"-plugin-dir={mirror}"}

    def run(self, command: str, *, answer: str = "yes", code: int = 0) -> str:
        """Run shell commands, and return their output on one line."""
        done = subprocess.run(
            ["sh", "-ec", command],
            cwd=self.directory,
            env=self.environment,
            input=f"{answer}\n",
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
            check=False,
            timeout=TIMEOUT_SECONDS,
        )
        output = re.sub(r"\x1b\[\d+m|│", "", done.stdout)
        assert done.returncode == code, output[-5000:]
        return " ".join(output.split())

    def read_examples(self) -> dict[str, str]:
        """The README's code blocks. A new one needs a name here, and a test that runs it."""
        names = ["apply", "push", "destroy", "remove guards", "terragrunt", "call", "rename"]
        if not (self.directory / "push-image.sh").exists():
            names.remove("push")
        blocks = re.findall(r"(?s)```\w+\n(.*?)```", (self.directory / "README.md").read_text("utf-8"))
        return dict(zip(names, blocks, strict=True))

    def follow(self, example: str) -> None:
        """Run each command of an example, and confirm its prompt."""
        for command in self.read_examples()[example].splitlines():
            self.run(command)

    def clone(self) -> Module:
        """Commit the module in its parent directory, and check it out as Git for Windows would."""
        parent = self.directory.parent
        (parent / ".gitignore").write_text(USUAL_GITIGNORE, "utf-8")
        self.run("""
            export GIT_CONFIG_GLOBAL=/dev/null
            git init ..
            git add . ../.gitignore
            git -c user.name=test -c user.email=test@example.com commit -m Export
            git clone -c core.symlinks=false -c core.autocrlf=true .. ../clone
        """)
        return Module(parent / "clone" / self.directory.name)

    def create_unit(self, name: str, more: str = "") -> Module:
        """Write the README's Terragrunt unit next to the module, with further configuration."""
        unit = self.directory.with_name(name)
        unit.mkdir()
        (unit / "terragrunt.hcl").write_text(self.read_examples()["terragrunt"] + more, "utf-8")
        unit.with_name("root.hcl").write_text(ROOT_HCL, "utf-8")
        return Module(unit)

    def set(self, name: str, line: str) -> None:
        """Replace the line of a variable in `aether.tfvars`."""
        path = self.directory / "aether.tfvars"
        others = re.sub(rf"(?m)^ *{name}\b.*\n", "", path.read_text("utf-8"))
        path.write_text(f"{others}{line}\n", "utf-8")
