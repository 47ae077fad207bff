"""Kubernetes as a platform for `update_sequences.py`: simulated, or with Terraform and a real control plane."""

import json
import re
import shlex
import signal
import subprocess
from collections.abc import Callable, Sequence
from functools import cache
from hashlib import sha256
from http import HTTPStatus
from pathlib import Path
from typing import Any

from attrs import define, evolve, field
from bundle_asset import write_bundle
from cdktf import App, TerraformStack, TerraformVariable, Testing
from control_plane import TOKEN, check_executables, wait_until
from core_pods import BAD_OPTION, CorePods, Pod, Template
from real_terraform import TIMEOUT_SECONDS, terraform, terraform_environment
from stateful_set_controller import old_controller
from terraform_console import Render
from update_sequences import Config

from aether_infra.cluster.quorum import DOWN, UP, blocking_nodes
from aether_infra.kubernetes import AetherWorkload, KubernetesProvider
from aether_infra.kubernetes.shared_names import REVISION_ANNOTATION, SERVING_LABEL
from aether_infra.provisioning.state_copy import keep_copy
from kubernetes import client

OPTIONS = "JAVA_TOOL_OPTIONS"
TIMED_OUT = "StatefulSet aether/aether-node is not finished rolling out"
WAITING = re.compile(r"kubernetes_stateful_set_v1\.\S+: Still modifying")
ONLY_METADATA = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1"
LOCAL = re.compile(r"\blocal\.([\w-]+)")


@cache
def synthesize(size: int, *, has_override: bool) -> str:
    """The JSON of a team's stack with the variables `image` and `options`."""
    stack = TerraformStack(App(), "team")
    KubernetesProvider(stack, "kubernetes")
    image, options = (TerraformVariable(stack, name).string_value for name in ("image", "options"))
    pod = {
        "node_name": "host",
        "termination_grace_period_seconds": 0,
    }  # needs neither a scheduler nor a kubelet
    workload = AetherWorkload(
        stack, "shop", image=image, core_nodes=size, environment={OPTIONS: options}, pod=pod
    )
    if has_override:
        workload.stateful_set.add_override("spec.template.metadata.labels.override", "yes")
    return Testing.synth(stack)


def choose_variables(config: Config) -> dict[str, str]:
    """A broken update has a bad JVM option if its version is odd, and otherwise an image that does not exist."""
    if config.is_broken and config.version % 2:
        return {"image": evolve(config, is_broken=False).image, "options": BAD_OPTION}
    return {"image": config.image, "options": "-Dgood"}


@define(kw_only=True)
class KubernetesPlatform:
    """The nodes and the operator. A subclass supplies Terraform and the control plane."""

    controller: Callable[[Sequence[Pod], str], list[Pod]]
    size: int = 3
    synthesize: Callable[..., str] = synthesize
    kubelets: CorePods = field(factory=CorePods)
    _described: object = None

    faults = ("crash", "crash-loop", "cut-off", "delete", "restart", "check-fails", "drift", "lags")

    @property
    def nodes(self) -> list[str]:
        return [f"aether-node-{number}" for number in range(self.size)]

    @property
    def pods(self) -> list[Pod]:
        return self.kubelets.pods

    def apply(self, config: Config, *, interrupt_at: str = "", accept_outage: bool = False) -> str:
        """After an interruption, the next step takes place while that node's new pod is starting."""
        self.kubelets.slow = interrupt_at or self.kubelets.slow
        self._described = self.kubelets.summarize()
        variables = choose_variables(config)
        self.kubelets.options = variables["options"]
        error = self._run_terraform(config, {**variables, "aether_allow_destructive": accept_outage})
        if not interrupt_at:
            self._wait()
        if error == TIMED_OUT and not (config.is_broken or interrupt_at or self._has_faults()):
            outdated = self.find_outdated(config)
            assert not outdated or self._must_pause(outdated), "a working update hangs"
        return error

    def fail(self, node: str, fault: str) -> None:
        pod = self.pods[self.nodes.index(node)]
        match fault:
            case "crash-loop":
                self.kubelets.crash_loops.add((node, pod.template.image))
            case "cut-off":
                self.kubelets.cut_off.add(node)
            case "delete":
                self._delete(f"kubectl --namespace aether delete pod {node}", is_accident=True)
            case "restart":
                pod.is_live = pod.has_joined = pod.is_ready = pod.votes = False
                pod.faults -= {"crash", "lags"}
            case "drift":
                if all(each.votes for each in self.pods):  # Otherwise the user's own edit would stop a voter.
                    self._edit_template()
            case _:
                pod.faults.add(fault)
        self._wait()

    def follow(self, message: str, _: Config) -> None:
        """A message describes one moment. If the pods have changed since then, the operator only applies again."""
        self._wait()
        if self._described != self.kubelets.summarize():
            return
        if command := re.search(r"run `(.*?)`", message):
            self._delete(command[1])
        elif "look for the cause" in message:
            self.repair()
            for name in [pod.name for pod in self.pods if not pod.is_live]:
                self._delete(f"kubectl --namespace aether delete pod {name}")
        self._wait()

    def repair(self) -> None:
        self.kubelets.cut_off.clear()
        self.kubelets.crash_loops.clear()
        for pod in self.pods:
            pod.faults.clear()
        self._wait()

    def find_voters(self) -> set[str]:
        return {pod.name for pod in self.pods if pod.votes}

    def find_outdated(self, config: Config) -> set[str]:
        wanted = (choose_variables(config)["image"], config.has_override)
        return {pod.name for pod in self.pods if (pod.template.image, pod.template.has_override) != wanted}

    def find_losses(self) -> list[str]:
        return self.kubelets.losses

    def _has_faults(self) -> bool:
        return bool(
            self.kubelets.cut_off or self.kubelets.crash_loops or any(pod.faults for pod in self.pods)
        )

    def _must_pause(self, outdated: set[str]) -> bool:
        """Whether the next pod may not stop, because an earlier one was deleted and got a broken update."""
        states = {pod.name: DOWN if pod.name in outdated and not pod.is_live else UP for pod in self.pods}
        return self.controller is old_controller and bool(blocking_nodes(max(outdated), states))

    def _wait(self) -> None:
        self.kubelets.slow = ""
        self._settle()

    def _settle(self) -> None:
        for _ in range(100):
            has_changed = self.kubelets.run_round()
            self._report()
            if not (self._run_controller() or has_changed or self.kubelets.pass_minute()):
                assert all(pod.votes for pod in self.pods if pod.is_ready), (
                    "a pod without a leader gets traffic"
                )
                return
        raise AssertionError("the pods never settle")

    def _run_controller(self) -> bool:
        update_hash = self._read_rollout()
        deleted = self.controller(self.pods, update_hash) if update_hash else []
        for pod in deleted:
            self.kubelets.replace(pod, self._await_pod(pod.ordinal, pod.uid))
        return bool(deleted)

    def _roll_out(self) -> bool:
        """Run a changed StatefulSet, and return whether Terraform stops waiting for it."""
        self.pods.extend(self._await_pod(number, "") for number in range(len(self.pods), self.size))
        self._run_controller()
        self._settle()
        return not self._read_rollout() or all(pod.is_ready for pod in self.pods)

    def _delete(self, command: str, *, is_accident: bool = False) -> None:
        self._kubectl(command)
        for pod in [each for each in self.pods if each.name in command]:
            self.kubelets.replace(pod, self._await_pod(pod.ordinal, pod.uid), is_accident=is_accident)

    def _kubectl(self, command: str) -> None:
        """Run a command against the control plane, if there is one."""

    def _report(self) -> None:
        """Send the pods' status to the control plane, if there is one."""

    def _run_terraform(self, config: Config, variables: dict[str, Any]) -> str:
        raise NotImplementedError

    def _read_rollout(self) -> str:
        """The hash of the template that the controller rolls out; empty with the strategy `OnDelete`."""
        raise NotImplementedError

    def _await_pod(self, ordinal: int, old_uid: str) -> Pod:
        raise NotImplementedError

    def _edit_template(self) -> None:
        raise NotImplementedError


@cache
class StackExpressions:
    """The gate of a synthesized stack, as templates that Terraform can render without a provider."""

    def __init__(self, stack: str) -> None:
        document = json.loads(stack)
        self._locals = document["locals"]
        [(self.name, stateful_set)] = document["resource"]["kubernetes_stateful_set_v1"].items()
        [result] = (each for name, each in document["resource"]["terraform_data"].items() if "result" in name)
        [(self.final_name, final)] = (each for each in self._locals.items() if "_final_" in each[0])
        self.digest = _hash(final["template"])
        self.final = {**final, "template": None}
        self.sources = {type_: list(named) for type_, named in document["data"].items()}
        self.reads_config_map = bool(stateful_set["spec"]["template"]["spec"]["container"][0]["env_from"])
        self.strategy = self._bind_locals(stateful_set["spec"]["update_strategy"]["type"])
        [check] = result["lifecycle"]["postcondition"]
        fails = f'({result["input"]["attempt"][2:-1]}) != ""'
        self.error = self._bind_locals(f"%{{if {fails}}}{check['error_message']}%{{endif}}")

    def _bind_locals(self, template: str) -> str:
        names = dict.fromkeys(self._list_locals(template))
        loops = "".join(f"%{{for {name} in [{self._locals[name][2:-1]}]}}" for name in names)
        return LOCAL.sub(r"\1", loops + template + "%{endfor}" * len(names))

    def _list_locals(self, text: str) -> list[str]:
        """The local values that a text needs, each after those that it needs itself."""
        names = [name for name in dict.fromkeys(LOCAL.findall(text)) if name != self.final_name]
        return [each for name in names for each in (*self._list_locals(self._locals[name]), name)]


@define(kw_only=True)
class SimulatedKubernetes(KubernetesPlatform):
    """Terraform evaluates the stack's real expressions, but the provider and the controller are fake."""

    render: Render
    _template: Template = None
    _strategy: str = ""

    def _run_terraform(self, config: Config, variables: dict[str, Any]) -> str:
        stack = StackExpressions(self.synthesize(self.size, has_override=config.has_override))
        image, options = variables.pop("image"), variables.pop("options")
        template = Template(
            hash=_hash([image, options, config.has_override]),
            revision=_hash([image, options, stack.digest]),
            image=image,
            options=None if stack.reads_config_map else options,
            has_override=config.has_override,
        )
        before = self._read_objects(template)
        strategy = self._evaluate(stack, stack.strategy, variables, before, before)
        if (template, strategy) != (self._template, self._strategy):
            self._template, self._strategy = template, strategy
            if not self._roll_out():
                return TIMED_OUT
        return self._evaluate(stack, stack.error, variables, before, self._read_objects(template))

    def _read_objects(self, template: Template) -> dict[str, Any]:
        """What the data sources return. Hashes are normalized, so that equal situations are evaluated once."""
        pods: list[Any] = [
            {"metadata": [{"name": name}], "spec": None, "status": None} for name in self.nodes
        ]
        serving: dict[str, list[object]] = {"address": [], "not_ready_address": []}
        hashes = [pod.template.hash for pod in self.pods]
        for pod, read in zip(self.pods, pods, strict=False):
            is_current = pod.template.revision == template.revision
            read.update(spec=[{}], status="Pending" if pod.is_pending else "Running")
            read["metadata"][0].update(
                annotations={REVISION_ANNOTATION: _hash(None) if is_current else "outdated"},
                labels={"controller-revision-hash": str(hashes.index(pod.template.hash))},
            )
            if not pod.is_pending and "check-fails" not in pod.faults:
                serving["address" if pod.is_ready else "not_ready_address"].append({"ip": pod.ordinal})
        named = [{"ip": pod.ordinal, "hostname": pod.name} for pod in self.pods if not pod.is_pending]
        return {"pods": pods, "serving": {"subset": [serving]}, "named": {"subset": [{"address": named}]}}

    def _evaluate(self, stack: Any, template: str, variables: object, before: Any, after: Any) -> str:
        data = {
            type_: {
                name: (after if "_after-" in name else before)[re.split("[-_]", name)[-2]]
                for name in names
                if name in template
            }
            for type_, names in stack.sources.items()
        }
        applied = {
            "spec": [{"template": [{"metadata": [{"annotations": {REVISION_ANNOTATION: _hash(None)}}]}]}]
        }
        resources = {"kubernetes_stateful_set_v1": {stack.name: applied}}
        return self.render(
            template, {"data": data, "var": variables, stack.final_name: stack.final, **resources}
        )

    def _read_rollout(self) -> str:
        return self._template.hash if self._strategy == "RollingUpdate" else ""

    def _await_pod(self, ordinal: int, _: str) -> Pod:
        return Pod(ordinal, self._template)

    def _edit_template(self) -> None:
        self._template = evolve(self._template, hash=_hash(self._template.hash))


@define(kw_only=True)
class RealKubernetes(KubernetesPlatform):
    """Plain Terraform and a control plane without a scheduler. The real controller must do what `controller` says."""

    directory: Path
    mirror: str
    kubeconfig: Path
    api: client.ApiClient
    _has_drift: bool = False
    _reported: dict[str, object] = field(factory=dict)

    def _run_terraform(self, config: Config, variables: dict[str, Any]) -> str:
        document = json.loads(self.synthesize(self.size, has_override=config.has_override))
        document["provider"]["kubernetes"][0]["config_path"] = str(self.kubeconfig)
        write_bundle(self.directory, document)
        (self.directory / "main.tf.json").write_text(json.dumps(document, indent=1), "utf-8")
        (self.directory / "terraform.tfvars.json").write_text(json.dumps(variables), "utf-8")
        if not (self.directory / ".terraform").exists():
            terraform(self.directory, "init", "-input=false", f"-plugin-dir={self.mirror}")
        # A refresh takes much of an apply's time. Data sources are read without it.
        refresh, self._has_drift = self._has_drift, False
        return self.run("apply", "-auto-approve", f"-refresh={refresh}")

    def run(self, command: str, *arguments: str) -> str:
        """Run Terraform, and return its error. Where it would wait for its timeout, interrupt it."""
        generation = self._read_generation()
        log, output = self.directory / "errors", self.directory / "output"

        def waits_for_rollout() -> bool:
            """The provider also waits after an update that leaves the generation as it is."""
            return self._read_generation() != generation or bool(WAITING.search(output.read_text("utf-8")))

        with log.open("w") as errors, output.open("w") as progress:
            process = subprocess.Popen(
                ["terraform", command, "-input=false", "-no-color", *arguments],
                cwd=self.directory,
                env=terraform_environment(),
                stdout=progress,
                stderr=errors,
            )
        try:
            wait_until(lambda: process.poll() is not None or waits_for_rollout(), TIMEOUT_SECONDS)
            if waits_for_rollout() and not self._roll_out():
                self._interrupt(process)
                self._has_drift = True
                return TIMED_OUT
            return " ".join(log.read_text("utf-8").split()) if process.wait(TIMEOUT_SECONDS) else ""
        finally:
            process.kill()
            process.wait()

    def _interrupt(self, process: subprocess.Popen[bytes]) -> None:
        """End a wait, and leave the state as the provider's timeout would."""
        state = self.directory / "terraform.tfstate"
        # The provider ignores the first signal, and the second can leave the state half written.
        with keep_copy(state) as copy:
            wait_until(
                lambda: copy.update() or process.send_signal(signal.SIGINT) or process.poll() is not None
            )
        # A failed update saves its arguments, but an aborted one does not. A refresh restores all except this one.
        text = state.read_text("utf-8")
        state.write_text(text.replace('"wait_for_rollout": false', '"wait_for_rollout": true'), "utf-8")

    def _call(self, path: str, patch: object = None, accept: str = "application/json") -> Any:
        """Get or patch an object. Returns an empty one if it is gone."""
        group = "apis/apps/v1" if path.startswith("statefulsets") else "api/v1"
        response = self.api.rest_client.pool_manager.request(
            "PATCH" if patch else "GET",
            f"{self.api.configuration.host}/{group}/namespaces/aether/{path}",
            body=json.dumps(patch) if patch else None,
            headers={
                "Authorization": f"Bearer {TOKEN}",
                "Content-Type": "application/merge-patch+json",
                "Accept": accept,
            },
            timeout=TIMEOUT_SECONDS,
        )
        if response.status == HTTPStatus.OK:
            return json.loads(response.data)
        assert response.status == HTTPStatus.NOT_FOUND or b"uid" in response.data.lower(), response.data
        return {"metadata": {}}

    def _await(self, path: str, check: Callable[[Any], object]) -> Any:
        found = {}
        wait_until(lambda: found.update(last=self._call(path)) or check(found["last"]))
        return found["last"]

    def _read_generation(self) -> int:
        return self._call("statefulsets/aether-node", accept=ONLY_METADATA)["metadata"].get("generation", 0)

    def _read_rollout(self) -> str:
        found = self._await(
            "statefulsets/aether-node",
            lambda each: each["status"].get("observedGeneration") == each["metadata"]["generation"],
        )
        return (
            found["status"]["updateRevision"] if found["spec"]["updateStrategy"]["type"] != "OnDelete" else ""
        )

    def _await_pod(self, ordinal: int, old_uid: str) -> Pod:
        found = self._await(
            f"pods/aether-node-{ordinal}", lambda pod: pod["metadata"].get("uid", old_uid) != old_uid
        )
        metadata = found["metadata"]
        [container] = found["spec"]["containers"]
        template = Template(
            hash=metadata["labels"]["controller-revision-hash"],
            revision=metadata["annotations"].get(REVISION_ANNOTATION, ""),
            image=container["image"],
            options=next((each.get("value") for each in container["env"] if each["name"] == OPTIONS), None),
            has_override="override" in metadata["labels"],
        )
        return Pod(ordinal, template, metadata["uid"])

    def _report(self) -> None:
        for pod in sorted(self.pods, key=lambda pod: pod.is_ready):
            address = f"192.0.2.{pod.ordinal + 1}"
            labels = {SERVING_LABEL: None if "check-fails" in pod.faults else "true"}
            ready = {
                "type": "Ready",
                "status": str(pod.is_ready),
                "lastTransitionTime": "2020-01-01T00:00:00Z",
            }
            status = {
                "phase": "Running",
                "podIP": address,
                "podIPs": [{"ip": address}],
                "conditions": [ready],
            }
            patch = {"metadata": {"uid": pod.uid, "labels": labels}, "status": status}
            if not pod.is_pending and self._reported.get(pod.uid) != patch:
                self._call(f"pods/{pod.name}/status", patch, ONLY_METADATA)
                self._reported[pod.uid] = patch

    def _settle(self) -> None:
        """Also wait until the endpoints list exactly the pods that we know."""
        super()._settle()
        running = [pod for pod in self.pods if not pod.is_pending]
        serving = {pod.uid: pod.is_ready for pod in running if "check-fails" not in pod.faults}
        self._await("endpoints/aether", lambda found: _list_endpoints(found) == serving)
        named = {pod.uid: True for pod in running}
        self._await("endpoints/aether-headless", lambda found: _list_endpoints(found) == named)

    def _kubectl(self, command: str) -> None:
        executable, *arguments = shlex.split(command)
        kubectl = Path(check_executables()["etcd"]).with_name(executable)
        options = [f"--kubeconfig={self.kubeconfig}", f"--cache-dir={self.directory}/cache"]
        subprocess.run([kubectl, *options, *arguments], check=True, timeout=TIMEOUT_SECONDS)

    def _edit_template(self) -> None:
        metadata = {"labels": {"drift": str(self._read_generation())}}
        self._call("statefulsets/aether-node", {"spec": {"template": {"metadata": metadata}}})
        self._has_drift = True


def _list_endpoints(endpoints: Any) -> dict[str, bool]:
    """Whether each pod is ready, by its UID."""
    return {
        address["targetRef"]["uid"]: kind == "addresses"
        for subset in endpoints.get("subsets", ())
        for kind in ("addresses", "notReadyAddresses")
        for address in subset.get(kind, ())
    }


def _hash(value: object) -> str:
    return sha256(json.dumps(value).encode()).hexdigest()
