"""Probes a Terraform provider for the arguments that force replacement, and writes the cloud's `replacement.json`.

The script starts the provider as a plugin and has it plan sample resources, changing, adding or removing one
argument at a time. It sends nothing to a cloud. `replacement_facts.toml` overrides the results where sample values
are not enough.

Run it with `make facts PROVIDER=digitalocean`. It probes the version in `replacement.json` or `probed_versions`, and
the resource types that are already in the file or are passed with `--type`. It needs `grpcio-tools`, `msgpack` and
Terraform, which installs the provider (from `TF_PLUGIN_MIRROR` if it is there).

It implements version 5 of the plugin protocol:
https://developer.hashicorp.com/terraform/plugin/terraform-plugin-protocol (as of 2026-11).
"""
# ruff: noqa: INP001 - a script, not a package

import argparse
import copy
import json
import os
import subprocess
import sys
import tempfile
import tomllib
from collections.abc import Iterator, Mapping
from http.server import BaseHTTPRequestHandler, HTTPServer
from importlib import import_module
from pathlib import Path
from threading import Thread
from typing import Any

HERE = Path(__file__).parent
FACTS = sorted(HERE.parent.glob("constructs/aether_infra/*/replacement.json"))
COOKIE = "d602bf8f470bc67ca7faa0386276bbdd4330efaf76d1a219cb4d6991ca9872b2"
"""The handshake value that tells a provider that it is running as a plugin. All providers use the same one."""
PROTOCOL = """
syntax = "proto3";
package tfplugin5;
message DynamicValue { bytes msgpack = 1; bytes json = 2; }
message AttributePath {
  message Step {
    oneof selector { string attribute_name = 1; string element_key_string = 2; int64 element_key_int = 3; }
  }
  repeated Step steps = 1;
}
message Diagnostic { int32 severity = 1; string summary = 2; string detail = 3; AttributePath attribute = 4; }
message Configure {
  message Request { string terraform_version = 1; DynamicValue config = 2; }
  message Response { repeated Diagnostic diagnostics = 1; }
}
message PlanResourceChange {
  message Request {
    string type_name = 1; DynamicValue prior_state = 2; DynamicValue proposed_new_state = 3;
    DynamicValue config = 4; bytes prior_private = 5; DynamicValue provider_meta = 6;
  }
  message Response {
    DynamicValue planned_state = 1; repeated AttributePath requires_replace = 2; bytes planned_private = 3;
    repeated Diagnostic diagnostics = 4;
  }
}
service Provider {
  rpc Configure(Configure.Request) returns (Configure.Response);
  rpc PlanResourceChange(PlanResourceChange.Request) returns (PlanResourceChange.Response);
}
"""
"""The subset of the protocol that this script uses."""
ERROR = 1
MAX_MESSAGE_BYTES = 256 * 2**20
MAX_DEPTH = 3
"""How many levels of nested blocks are probed."""
SAMPLE_STRINGS = (
    ("a", "b"),
    ('{"a":"b"}', '{"a":"c"}'),
    ("arn:aws:iam::123456789012:role/a", "arn:aws:iam::123456789012:role/b"),
    ("10.0.0.0/16", "10.1.0.0/16"),
    ("1", "2"),
    ("1.28", "1.29"),
    ("[]", '[{"name":"a"}]'),
)
"""Pairs of sample strings, for arguments that accept only one of these formats."""
REQUIRED_ARGUMENTS: Mapping[str, Mapping[str, Any]] = {
    "aws_lambda_function": {"handler": "h", "runtime": "python3.13", "package_type": "Zip", "filename": "f"},
    "aws_lb_target_group": {"port": 80, "protocol": "HTTP", "vpc_id": "vpc-1", "target_type": "instance"},
    "google_compute_instance_from_template": {"project": "none", "zone": "us-central1-a"},
}
"""Arguments without which a provider does not plan a type."""
MODES = ("change", "add", "remove")
type Block = Mapping[str, Any]
type ArgumentPath = tuple[str, ...]


class Provider:
    """A running provider plugin.

    Args:
        executable: the provider's binary.
        schema: its part of Terraform's schema document.
        settings: the provider configuration. If it is empty, the provider is left unconfigured.
    """

    def __init__(self, executable: Path, schema: Mapping[str, Any], settings: Mapping[str, Any]) -> None:
        self._executable, self._schema, self._settings = executable, schema, settings
        self._messages, self._stubs = _protocol()
        self._grpc = import_module("grpc")
        self._msgpack = import_module("msgpack")
        self.crashes = 0
        self.types: Mapping[str, Any] = schema["resource_schemas"]
        # The Google provider looks up the caller. This proxy implements no method, so it rejects every request.
        self._proxy = HTTPServer(("127.0.0.1", 0), BaseHTTPRequestHandler)
        Thread(target=self._proxy.serve_forever, daemon=True).start()
        self._start()

    def _start(self) -> None:
        executable = self._executable
        environment = os.environ | {"TF_PLUGIN_MAGIC_COOKIE": COOKIE, "PLUGIN_PROTOCOL_VERSIONS": "5"}
        environment["HTTPS_PROXY"] = f"http://127.0.0.1:{self._proxy.server_port}"
        self._process = subprocess.Popen(  # noqa: S603 - the provider that Terraform installed
            [executable], env=environment, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True
        )
        greeting = self._process.stdout.readline().strip() if self._process.stdout else ""
        if greeting.count("|") < 4:  # noqa: PLR2004 - core|protocol|network|address|grpc
            raise SystemExit(f"{executable} is not a protocol 5 provider: {greeting!r}")
        _, _, network, address, *_ = greeting.split("|")
        target = f"unix:{address}" if network == "unix" else address
        limits = [("grpc.max_receive_message_length", MAX_MESSAGE_BYTES)]
        self._stub = self._stubs.ProviderStub(self._grpc.insecure_channel(target, options=limits))
        if self._settings:  # Other providers would log in to their cloud.
            self._configure(self._schema["provider"]["block"], self._settings)

    def _configure(self, block: Block, settings: Mapping[str, Any]) -> None:
        configure = self._messages.Configure.Request(
            terraform_version="1.11.0", config=self._value(empty_block(block) | dict(settings))
        )
        for each in self._stub.Configure(configure).diagnostics:
            print(f"note: {each.summary} {each.detail}", file=sys.stderr)  # noqa: T201 - a script

    def stop(self) -> None:
        """Stop the provider and its proxy."""
        self._stop_process()
        self._proxy.shutdown()
        self._proxy.server_close()

    def _stop_process(self) -> None:
        self._process.terminate()
        self._process.communicate()

    def plan(
        self, type_: str, prior: Any, proposed: Any, config: Any
    ) -> tuple[bool, set[str], dict[str, Any]]:
        """Plan a change.

        Returns:
            Whether the provider rejects it, the paths that require replacement, and the planned state.
        """
        request = self._messages.PlanResourceChange.Request(
            type_name=type_,
            prior_state=self._value(prior),
            proposed_new_state=self._value(proposed),
            config=self._value(config),
        )
        try:
            answer = self._stub.PlanResourceChange(request, timeout=60)
        except self._grpc.RpcError:  # A sample value crashed the provider.
            self.crashes += 1
            self._stop_process()
            self._start()
            return True, set(), {}
        failed = any(each.severity == ERROR for each in answer.diagnostics)
        paths = {
            ".".join(step.attribute_name for step in each.steps if step.attribute_name)
            for each in answer.requires_replace
        }
        packed = answer.planned_state.msgpack
        planned = (
            self._msgpack.unpackb(packed, strict_map_key=False, ext_hook=lambda *_: "?") if packed else None
        )
        return failed, paths, planned or {}

    def _value(self, value: Any) -> Any:
        return self._messages.DynamicValue(msgpack=self._msgpack.packb(value, use_bin_type=True))


def _protocol() -> tuple[Any, Any]:
    """Compile the protocol's messages and client."""
    compiler = import_module("grpc_tools.protoc")
    with tempfile.TemporaryDirectory() as directory:
        (Path(directory) / "tfplugin5.proto").write_text(PROTOCOL, encoding="utf-8")
        options = [
            f"-I{directory}",
            f"--python_out={directory}",
            f"--grpc_python_out={directory}",
            "tfplugin5.proto",
        ]
        if compiler.main(["protoc", *options]):
            raise SystemExit("the protocol does not compile")
        sys.path.insert(0, directory)
        return import_module("tfplugin5_pb2"), import_module("tfplugin5_pb2_grpc")


def empty_block(block: Block) -> dict[str, Any]:
    """A block with no values."""
    attributes = dict.fromkeys(block.get("attributes", {}))
    return attributes | {
        name: ([] if nested["nesting_mode"] in {"list", "set"} else None)
        for name, nested in block.get("block_types", {}).items()
    }


def sample_values(kind: Any, form: int) -> tuple[Any, Any]:
    """Two different values of a Terraform type."""
    if kind == "string":
        return SAMPLE_STRINGS[form]
    if kind == "number":
        return 1 + 99 * form, 2 + 99 * form
    if kind == "bool":
        return (True, False) if form % 2 == 0 else (False, True)
    if kind == "dynamic":
        return None, None
    if kind[0] == "object":
        both = {name: sample_values(each, form) for name, each in kind[1].items()}
        return tuple({name: pair[which] for name, pair in both.items()} for which in (0, 1))  # type: ignore[return-value]
    first, second = sample_values(kind[1], form)
    return ({"k": first}, {"k": second}) if kind[0] == "map" else ([first], [second])


def minimal_block(block: Block, form: int) -> dict[str, Any]:
    """A block with its required arguments."""
    made = empty_block(block)
    for name, attribute in block.get("attributes", {}).items():
        if attribute.get("required"):
            made[name] = sample_values(attribute["type"], form)[0]
    for name, nested in block.get("block_types", {}).items():
        if nested.get("min_items"):
            one = minimal_block(nested["block"], form)
            made[name] = [one] if nested["nesting_mode"] in {"list", "set"} else one
    return made


def list_arguments(
    block: Block, above: ArgumentPath = ()
) -> Iterator[tuple[ArgumentPath, Mapping[str, Any], bool]]:
    """List the configurable arguments and blocks as (path, schema, is_block)."""
    for name, attribute in block.get("attributes", {}).items():
        if (attribute.get("optional") or attribute.get("required")) and (*above, name) != ("id",):
            yield (*above, name), attribute, False
    for name, nested in block.get("block_types", {}).items():
        if name != "timeouts":
            yield (*above, name), nested, True
            if len(above) < MAX_DEPTH:
                yield from list_arguments(nested["block"], (*above, name))


def find_parent(
    block: Block, root: dict[str, Any], path: ArgumentPath, form: int
) -> tuple[dict[str, Any], Block]:
    """The block that contains an argument, and its schema. Missing blocks are added."""
    for name in path[:-1]:
        nested = block["block_types"][name]
        many = nested["nesting_mode"] in {"list", "set"}
        if not root[name]:
            one = minimal_block(nested["block"], form)
            root[name] = [one] if many else one
        root, block = (root[name][0] if many else root[name]), nested["block"]
    return root, block


def to_configuration(block: Block, value: dict[str, Any], *, is_root: bool = True) -> dict[str, Any]:
    """Remove the computed attributes from a resource."""
    kept = copy.deepcopy(value)
    for name, attribute in block.get("attributes", {}).items():
        if not (attribute.get("optional") or attribute.get("required")) or (is_root and name == "id"):
            kept[name] = None
    for name, nested in block.get("block_types", {}).items():
        inner = kept[name]
        if isinstance(inner, list):
            kept[name] = [to_configuration(nested["block"], each, is_root=False) for each in inner]
        elif isinstance(inner, dict) and nested["nesting_mode"] != "map":
            kept[name] = to_configuration(nested["block"], inner, is_root=False)
    return kept


def sample_change(
    schema: Mapping[str, Any], parent: Block, name: str, mode: str, form: int, *, is_block: bool
) -> tuple[Any, Any] | None:
    """The old and new value of one argument; None if it cannot be changed in this way."""
    if not is_block:
        if mode != "change" and schema.get("required"):
            return None
        first, second = sample_values(schema["type"], form)
        if schema["type"] == "bool" and mode != "change":
            first = True
        return {"change": (first, second), "add": (None, first), "remove": (first, None)}[mode]
    many = schema["nesting_mode"] in {"list", "set"}
    inner = parent["block_types"][name]["block"]
    one: Any = [minimal_block(inner, form)] if many else minimal_block(inner, form)
    none: Any = [] if many else None
    if mode == "change":
        if not many or schema.get("max_items") == 1:
            return None
        other = minimal_block(inner, form)
        for attribute, each in inner.get("attributes", {}).items():
            if each.get("optional") or each.get("required"):
                other[attribute] = sample_values(each["type"], form)[1]
                break
        return one, [*one, other]
    if schema.get("min_items"):
        return None
    return (none, one) if mode == "add" else (one, none)


def probe_argument(
    provider: Provider,
    type_: str,
    path: ArgumentPath,
    schema: Mapping[str, Any],
    mode: str,
    *,
    is_block: bool,
) -> str:
    """Classify the effect of changing one argument: `replace`, `change`, `nothing` or `unknown`."""
    block = provider.types[type_]["block"]
    answer = "unknown"
    for form in range(len(SAMPLE_STRINGS)):
        prior = minimal_block(block, form) | ({"id": "id-1"} if "id" in block["attributes"] else {})
        prior |= REQUIRED_ARGUMENTS.get(type_, {})
        proposed = copy.deepcopy(prior)
        here, parent = find_parent(block, prior, path, form)
        there, _ = find_parent(block, proposed, path, form)
        pair = sample_change(schema, parent, path[-1], mode, form, is_block=is_block)
        if pair is None:
            return answer
        here[path[-1]], there[path[-1]] = pair
        is_invalid, settled, _ = provider.plan(type_, prior, prior, to_configuration(block, prior))
        if is_invalid:
            continue
        config = to_configuration(block, proposed)
        if not is_block and mode == "remove" and schema.get("computed"):
            there[path[-1]] = here[path[-1]]  # Terraform proposes the new state like this.
        failed, replaced, planned = provider.plan(type_, prior, proposed, config)
        if failed:
            continue
        if replaced - settled:
            return "replace"
        same = _get_attribute(planned, path) == here[path[-1]]
        answer = "nothing" if same else "change"
        if not same:
            break
    return answer


def _get_attribute(value: Any, path: ArgumentPath) -> Any:
    for name in path:
        if isinstance(value, list):
            value = value[0] if value else None
        value = value.get(name) if isinstance(value, dict) else None
    return value


def probe_type(provider: Provider, type_: str, known: Mapping[str, Any]) -> dict[str, Any]:
    """Probe a resource type. Known facts are kept where the provider rejects every sample value."""
    print(type_, file=sys.stderr)  # noqa: T201 - progress
    block = provider.types[type_]["block"]
    found: dict[str, Any] = {"replace": [], "when": {}, "computed": [], "unordered": []}
    crashes, defaults = provider.crashes, probe_defaults(provider, type_)
    if provider.crashes - crashes == len(SAMPLE_STRINGS):
        print(f"note: {type_} is unchanged: it cannot be planned without an account", file=sys.stderr)  # noqa: T201
        return found | dict(known)
    every = list(list_arguments(block))
    for path, schema, is_block in every:
        name = ".".join(path)
        answers = {
            mode: probe_argument(provider, type_, path, schema, mode, is_block=is_block) for mode in MODES
        }
        label = f"{name}#" if is_block else name
        if answers["change"] == "unknown" and label in known.get("replace", ()):
            found["replace"].append(label)
        elif "replace" in answers.values():
            if (
                not is_block
                and answers["change"] == "change"
                and {answers["add"], answers["remove"]} == {"replace"}
            ):
                found["when"][name] = "added or removed"
            else:
                found["replace"].append(label)
        if is_block or answers["remove"] == "unknown":  # The schema does not say whether a block is computed.
            is_computed = name in known.get("computed", ())
        else:
            is_computed = schema.get("computed") and answers["remove"] == "nothing" and name != "tags_all"
        if is_computed:
            found["computed"].append(name)
        kind = schema.get("nesting_mode") if is_block else schema.get("type")
        if kind == "set" or (isinstance(kind, list) and kind[0] == "set"):
            found["unordered"].append(name)
    found["replace"] = collapse_blocks(found["replace"], every)
    found["default"] = known.get("default", {}) | defaults
    return found | {name: sorted(found[name]) for name in ("computed", "unordered")}


def collapse_blocks(
    replace: list[str], every: list[tuple[ArgumentPath, Mapping[str, Any], bool]]
) -> list[str]:
    """Replace a block's arguments with the block itself if all of them force replacement."""
    kept = set(replace)
    names = {".".join(path): is_block for path, _, is_block in every}
    for block in sorted(
        (name for name, is_block in names.items() if is_block), key=lambda name: -name.count(".")
    ):
        below = [name for name, is_block in names.items() if not is_block and name.startswith(f"{block}.")]
        covered = all(
            name in kept or any(name.startswith(f"{each}.") for each in kept if not each.endswith("#"))
            for name in below
        )
        if below and covered and f"{block}#" in kept:
            kept = {name for name in kept if not name.startswith((f"{block}.", f"{block}#"))} | {block}
    return sorted(kept)


def probe_defaults(provider: Provider, type_: str) -> dict[str, Any]:
    """The defaults that the provider plans for a new resource."""
    block = provider.types[type_]["block"]
    for form in range(len(SAMPLE_STRINGS)):
        config = minimal_block(block, form) | REQUIRED_ARGUMENTS.get(type_, {})
        failed, _, planned = provider.plan(type_, None, config, config)
        if not failed and planned:
            return {
                name: value
                for name, value in sorted(planned.items())
                if config.get(name) is None and isinstance(value, bool | int | float | str) and value != "?"
            }
    return {}


def apply_overrides(found: dict[str, Any], overrides: Mapping[str, Any]) -> dict[str, Any]:
    """Apply `replacement_facts.toml` to the facts of a type."""
    dropped = [*overrides.get("drop", []), *overrides.get("when", {})]
    kept = {
        name
        for name in found["replace"]
        if name not in dropped
        and not any(each.endswith(".*") and name.startswith(each[:-1]) for each in dropped)
    }
    merged = found | {
        "replace": sorted(kept | set(overrides.get("replace", []))),
        "when": found["when"] | overrides.get("when", {}),
    }
    return merged | {key: overrides[key] for key in ("volatile",) if key in overrides}


def render_file(name: str, version: str, resources: Mapping[str, Mapping[str, Any]]) -> str:
    """Render `replacement.json` with one line per type."""
    order = ("replace", "when", "computed", "default", "unordered", "volatile")
    lines = [
        f" {json.dumps(type_)}: {json.dumps({key: table[key] for key in order if table.get(key)})}"
        for type_, table in sorted(resources.items())
    ]
    head = f'{{"provider": {json.dumps(name)}, "version": {json.dumps(version)}, "resources": {{\n'
    return head + ",\n".join(lines) + "\n}}\n"


def install(source: str, version: str, directory: Path) -> tuple[Path, Mapping[str, Any]]:
    """Install a provider with Terraform. Returns its executable and its schema."""

    def call(*arguments: str) -> str:
        return subprocess.run(  # noqa: S603 - our own arguments
            ["terraform", *arguments],  # noqa: S607 - the one on the path
            cwd=directory,
            check=True,
            stdout=subprocess.PIPE,
            text=True,
        ).stdout

    required = {"provider": {"source": source, "version": version}}
    (directory / "main.tf.json").write_text(
        json.dumps({"terraform": {"required_providers": required}}), "utf-8"
    )
    mirror = os.environ.get("TF_PLUGIN_MIRROR")
    call("init", *([f"-plugin-dir={mirror}"] if mirror else []))
    (schema,) = json.loads(call("providers", "schema", "-json"))["provider_schemas"].values()
    (executable,) = Path(directory, ".terraform/providers").glob(f"*/{source}/*/*/terraform-provider-*")
    return executable, schema


def main() -> int:
    """Probe a provider and write its facts. With `--check`, only compare them."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("provider", help="the provider's name, such as aws")
    parser.add_argument("--version", help="provider version; default: the one in replacement.json")
    parser.add_argument("--type", action="append", default=[], help="probe only this type, which may be new")
    parser.add_argument(
        "--check", action="store_true", help="write nothing, and exit with 1 if the file is out of date"
    )
    options = parser.parse_args()
    files = {json.loads(each.read_bytes())["provider"].rpartition("/")[2]: each for each in FACTS}
    file = files[options.provider]
    old = json.loads(file.read_text(encoding="utf-8"))
    overrides = tomllib.loads((HERE / "replacement_facts.toml").read_text(encoding="utf-8"))
    version = options.version or old["version"]
    probed = options.version or overrides["probed_versions"].get(options.provider, version)
    with tempfile.TemporaryDirectory() as directory:
        executable, schema = install(old["provider"], probed, Path(directory))
        provider = Provider(executable, schema, overrides["settings"].get(options.provider, {}))
        try:
            resources = {
                type_: apply_overrides(
                    probe_type(provider, type_, old["resources"].get(type_, {})), overrides.get(type_, {})
                )
                for type_ in options.type or old["resources"]
            }
        finally:
            provider.stop()
    text = render_file(old["provider"], version, old["resources"] | resources)
    if options.check:
        return int(text != file.read_text(encoding="utf-8"))
    file.write_text(text, encoding="utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main())
