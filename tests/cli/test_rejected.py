"""Invalid command lines give the right exit code and one message, and write nothing."""

import shlex
import socket
from pathlib import Path

import pytest
from prerequisites import require_linux

from aether_infra.cli.main import run

FILES = {
    "aether.toml": '[cloud]\nprovider = "aws"\n[cloud.aws]\n[cloud.digitalocean]\n',
    "cut/stacks/aws/cdk.tf.json": '{"resource": {',
    "empty/stacks/aws/cdk.tf.json": "{}",
    "empty.json": "{}",
    "module/main.tf": "# somebody's module",
    "one/1.toml": '[cluster]\nname = "one"\n[cloud.aws]\n',
    "one/2.toml": '[cluster]\nname = "two"\n[cloud.aws]\n',
    "terraform.two-aws.tfstate": '{"resources": [',
    "unknown.json": '{"runtime": {"value": {"cluster_name": "one"}}}',
    "wrong.toml": '[cluster]\nnodes = 4\n[cloud.aws]\nregoin = "x"\n',
}
REJECTED = [
    ("validat", 2, 'unknown command validat: did you mean "validate"?'),
    ("apply", 2, "unknown command apply: run aether-infra deploy"),
    ("plan", 2, "unknown command plan: run aether-infra deploy --plan-only"),
    ("synth --json", 2, "No such option"),
    ("synth --clod aws", 2, "--cloud"),
    ("validate none.toml", 2, "error: none.toml: 1 problem\n  cannot be read: no such file or directory"),
    ("validate -c wrong.toml none.toml", 2, "none.toml: 1 problem"),
    ("validate wrong.toml none.toml", 2, "wrong.toml: 2 problems\n  cloud.aws.regoin: unknown key"),
    ("synth none/*.toml", 2, "no file matches this pattern"),
    ("synth --cloud oracle", 2, "there is no [cloud.oracle], only aws, digitalocean"),
    ("synth --cloud mars", 2, "'mars' is not one of"),
    ("export one/*.toml", 2, "this command takes one file, not 2"),
    ("export -o module", 1, "module contains other files"),
    ("diagram", 2, "Missing option '-o'"),
    ("diagram -o a.png", 2, "a.png must end in .svg, .d2, .md"),
    ("diagram -o a.svg wrong.toml", 2, "wrong.toml: 2 problems"),
    ("diff", 2, "pass either the old configuration or --plan FILE"),
    ("diff aether.toml --plan empty.json", 2, "pass either the old configuration or --plan FILE"),
    ("diff --plan empty.json", 2, "empty.json: 1 problem\n  is not a Terraform plan"),
    ("diff module", 2, "module has no stacks"),
    ("diff cut", 1, "cut/stacks/aws/cdk.tf.json is damaged"),
    ("diff empty", 1, "empty/stacks/aws/cdk.tf.json is damaged"),
    ("diff --plan module", 2, "is a directory"),
    (
        "init -o a.toml --cloud kubernetes --region x",
        2,
        "region: unknown key (the Kubernetes cluster already",
    ),
    ("init --cloud aws", 2, "aether.toml exists"),
    ("init -o a.toml", 2, "--cloud is missing: aws, gcp"),
    ("init -o a.toml --cloud azure", 2, "--set subscription_id=…"),
    ("init -o a.toml --cloud aws --set region", 2, "must be KEY=VALUE, got region"),
    ("init -o a.toml --cloud aws --set .=x", 2, "must be KEY=VALUE, got .=x"),
    (f"init -o a.toml --cloud aws --set a.b={'[' * 2000}", 2, "nested more than 30 levels"),
    ("init -o a.toml --cloud AWS --compute ecs", 2, 'did you mean "fargate"?'),
    ("schema -o module", 2, "is a directory"),
    ("completion tcsh", 2, "'tcsh' is not one of"),
    ("serve", 2, "no cluster is specified. Pass --outputs FILE"),
    ("serve --outputs empty.json", 2, "the outputs do not include"),
    ("serve --outputs unknown.json", 2, "the outputs do not include"),
    ("serve --demo --port 99999", 2, "99999 is not in the range"),
    ("serve --demo --tls-cert empty.json", 1, "HTTPS needs both --tls-cert and --tls-key"),
    ("serve --demo --tls-cert empty.json --tls-key empty.json", 1, "not a PEM certificate"),
    ("serve --demo --host 0.0.0.0", 1, "set AETHER_API_KEYS to listen on 0.0.0.0"),
    ("node --url http://127.0.0.1:CLOSED list", 1, "no manager is responding"),
    ("node list --url http://127.0.0.1:abc", 2, "must be like http://HOST:PORT"),
    ("status --url http://127.0.0.1:CLOSED", 1, "does not respond"),
    ("status --url localhost:8080", 2, "must be like http://HOST:PORT"),
    ("status --url 'http://[::1'", 2, "must be like http://HOST:PORT"),
    ("status --stack aws", 1, "aws was not deployed from here"),
    ("status one/1.toml", 1, "the cluster one was not deployed on aws yet"),
    ("status one/2.toml", 1, "Terraform's state of aws is damaged"),
    ("schema -o /dev/full", 1, "error: No space left on device"),
    ("key one/1.toml one/2.toml", 2, "this command takes one file, not 2"),
]


@pytest.mark.parametrize(("line", "code", "message"), REJECTED, ids=[line[:80] for line, *_ in REJECTED])
def test_invalid_command_line_is_rejected(
    line: str,
    code: int,
    message: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    if "/dev/full" in line:
        require_linux()
    for name, text in FILES.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text, "utf-8")
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("AETHER_CONFIG", raising=False)
    with socket.socket() as closed:  # bound but not listening, so connections are refused
        closed.bind(("127.0.0.1", 0))
        assert run(shlex.split(line.replace("CLOSED", str(closed.getsockname()[1])))) == code
    output = capsys.readouterr()
    assert message in output.err
    assert output.out == ""
    files = {str(path.relative_to(tmp_path)) for path in tmp_path.rglob("*") if path.is_file()}
    assert files == FILES.keys()
