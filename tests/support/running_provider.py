"""Keeps one AWS provider running for all Terraform commands of a test.

Otherwise, each command computes the checksum of an executable of about 1 GB, and starts it up to four times. Terraform
still configures the provider anew for each plan and each apply.

Source: https://developer.hashicorp.com/terraform/plugin/debugging (as of 2026-12).
"""

import json
import shlex
import subprocess
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

SETTINGS = {
    # The handshake of every provider: `tf5server` in hashicorp/terraform-plugin-go.
    "TF_PLUGIN_MAGIC_COOKIE": "d602bf8f470bc67ca7faa0386276bbdd4330efaf76d1a219cb4d6991ca9872b2",
    "PLUGIN_PROTOCOL_VERSIONS": "5",
    # By default, the provider formats a trace log that nothing reads.
    "TF_LOG_PROVIDER_AWS": "off",
    "TF_LOG_SDK": "off",
    "GOMEMLIMIT": "1GiB",
}
WRAPPER = """\
#!/bin/sh
case " $* " in *" init "* | *" providers "*) ;; *) export TF_REATTACH_PROVIDERS={providers} ;; esac
GOMEMLIMIT=1GiB exec {terraform} "$@"
"""
"""`init` still installs the provider and writes the lock file."""


@contextmanager
def run_aws_provider(
    *, terraform: str, package: Path, stack: Path, environment: Mapping[str, str], wrapper: Path
) -> Iterator[None]:
    """Run the provider while the context is active.

    Args:
        terraform: the path of the CLI.
        package: the directory of the provider's version in a mirror.
        stack: the directory against which the provider resolves relative paths.
        environment: the provider's environment variables. It does not see those of a later command.
        wrapper: where to write an executable that runs the CLI with this provider.
    """
    (executable,) = package.glob("*/terraform-provider-aws*")
    # Version 6 reads the tags of a bucket from <account>.<endpoint>, which does not resolve.
    environment = {"HTTP_PROXY": environment.get("AWS_ENDPOINT_URL", ""), **environment}
    for directory in (stack, wrapper.parent):
        directory.mkdir(parents=True, exist_ok=True)
    with (
        wrapper.with_name("provider.log").open("wb") as log,
        subprocess.Popen(
            [executable], cwd=stack, env={**environment, **SETTINGS}, stdout=subprocess.PIPE, stderr=log
        ) as process,
    ):
        try:
            assert process.stdout
            _, version, network, address, protocol, *_ = process.stdout.readline().decode().split("|")
            provider = {
                "Protocol": protocol,
                "ProtocolVersion": int(version),
                "Pid": process.pid,
                "Test": True,  # Terraform must not stop it.
                "Addr": {"Network": network, "String": address},
            }
            providers = shlex.quote(json.dumps({"registry.terraform.io/hashicorp/aws": provider}))
            wrapper.write_text(WRAPPER.format(providers=providers, terraform=shlex.quote(terraform)), "utf-8")
            wrapper.chmod(0o755)
            yield
            Path(address).unlink(missing_ok=True)
        finally:
            process.kill()
