"""Platforms for `update_sequences` that run the gates' real code in virtual time.

When Terraform invokes a gate is modeled here. `tests/integration/rollout/` tests that with Terraform itself.
"""

import re
from types import SimpleNamespace
from typing import Any
from unittest.mock import patch

from core_nodes import START_SECONDS, CoreNodes, Ec2Api, EcsApi, Node
from update_sequences import Config, Fault

from aether_infra.aws.deployed import instance_gate
from aether_infra.aws.deployed.fargate.recovery import resume_service
from aether_infra.aws.deployed.fargate.services import Services
from aether_infra.aws.deployed.fargate.update import wait_until_may_stop, wait_until_rejoined
from aether_infra.aws.deployed.fargate.waiting import RolloutError
from aether_infra.cluster import update_guard

TIMEOUT_SECONDS = 400


class SimulatedPlatform:
    """A platform without nodes. The first apply creates them."""

    faults: tuple[Fault, ...] = ("crash", "crash-loop", "cut-off", "delete", "restart", "check-fails", "stop")

    def __init__(self, size: int) -> None:
        self.cluster = CoreNodes(size)
        self.finished: dict[str, object] = {}
        """The triggers of the steps that Terraform does not run again."""
        self.accepts_outage = False

    @property
    def nodes(self) -> list[str]:
        return [f"node-{number + 1}" for number in range(self.cluster.size)]

    def apply(self, config: Config, *, interrupt_at: str = "") -> str:
        try:
            self._apply(config, interrupt_at)
        except (RolloutError, RuntimeError, TimeoutError, SystemExit) as error:
            return str(error)
        finally:
            self.cluster.sleep(START_SECONDS)
            if self.accepts_outage:
                self.cluster.losses.clear()
            self.accepts_outage = False
        return ""

    def _apply(self, config: Config, interrupt_at: str) -> None:
        raise NotImplementedError

    def _create(self, name: str, config: Config) -> None:
        if not self.cluster.exists(name):
            self.cluster.nodes[name] = Node(
                config.image, self.cluster.size, _extra(config), started_at=self.cluster.now
            )

    def fail(self, node: str, fault: Fault) -> None:
        found = self.cluster.nodes[node]
        if fault == "drift":
            found.extra = "changed by hand"
        elif fault == "restart":
            found.started_at = self.cluster.now
            found.has_joined = False
        else:
            found.has_joined = self.cluster.has_joined(node)
            found.faults.add(fault)

    def follow(self, message: str, config: Config) -> None:
        self.accepts_outage = "the override" in message and not config.is_broken
        for name in set(re.findall(r"node-\d", message)):
            faults = self.cluster.nodes[name].faults
            if "create-tags" in message:
                del self.finished[name]
            if re.search("(?i)fix the cause|make sure that|reboot-instances", message):
                faults -= {"crash", "crash-loop", "cut-off", "check-fails", "zone-outage"}
            if re.search("start-instances|is running|Start that VM", message):
                faults.discard("stop")

    def repair(self) -> None:
        for node in self.cluster.nodes.values():
            node.faults &= {"abandoned", "delete"}
        self.cluster.sleep(START_SECONDS)

    def find_voters(self) -> set[str]:
        return self.cluster.find_voters()

    def find_outdated(self, config: Config) -> set[str]:
        return {name for name in self.nodes if not self._has(name, config)}

    def _has(self, name: str, config: Config) -> bool:
        node = self.cluster.nodes.get(name)
        wanted = (config.image, self.cluster.size, _extra(config))
        return self.cluster.exists(name) and (node.image, node.size, node.extra) == wanted

    def find_losses(self) -> list[str]:
        return self.cluster.losses


def _extra(config: Config) -> str:
    return "override" if config.has_override else ""


class SimulatedAws(SimulatedPlatform):
    """The order of `aws/constructs/rollout_order.py`."""

    faults = (*SimulatedPlatform.faults, "drift")

    def plan_checks(self, config: Config) -> set[str]:
        """The nodes whose check runs in this apply."""
        checked = {name for name in self.nodes if self.finished.get(name) != (config, self.cluster.size)}
        drifted = sorted(filter(self.cluster.exists, self.find_outdated(config) - checked))
        if drifted and not self.accepts_outage:
            raise RuntimeError(f"{drifted} changed outside Terraform: create-tags")
        return checked

    def _apply(self, config: Config, interrupt_at: str) -> None:
        checked = self.plan_checks(config)
        changed = checked | self.find_outdated(config)
        for name in checked:
            self.finished.pop(name, None)
        for name in sorted(changed):
            if name in checked:
                self._check(name, config)
            if name == interrupt_at:
                raise RuntimeError("interrupted")
            self._create(name, config)
            self._update_and_wait(name, config)
            self.finished[name] = (config, self.cluster.size)

    def _check(self, name: str, config: Config) -> None:
        raise NotImplementedError

    def _update_and_wait(self, name: str, config: Config) -> None:
        raise NotImplementedError


class SimulatedFargate(SimulatedAws):
    """Runs the jobs in `aws/deployed/fargate/`."""

    faults = (*SimulatedAws.faults, "lag", "zone-outage")

    def __init__(self, size: int) -> None:
        super().__init__(size)
        self.api = EcsApi(self.cluster)

    def repair(self) -> None:
        self.api.run_circuit_breaker()
        super().repair()
        while self.api.failures:
            event = {"resources": [f"service/shop/{self.api.failures.pop()}"]}
            resume_service(event, self.nodes, Services("shop", self.api, self.api), self.cluster)
            self.cluster.sleep(START_SECONDS)

    def _invoke(self, job: Any, **event: Any) -> None:
        job(event, Services("shop", self.api, self.api), self.cluster, TIMEOUT_SECONDS)

    def _check(self, name: str, config: Config) -> None:
        self._invoke(
            wait_until_may_stop,
            next_service=name,
            core_services=self.nodes,
            task_definitions=dict.fromkeys(self.nodes, f"{config.image} {self.cluster.size}"),
            allow_destructive=self.accepts_outage,
        )

    def _update_and_wait(self, name: str, config: Config) -> None:
        if not self._has(name, config):
            self.api.update_service(name, taskDefinition=config.image, desiredCount=1)
            self.cluster.nodes[name].extra = _extra(config)
        self._invoke(wait_until_rejoined, service=name, task_definition=f"{config.image} {self.cluster.size}")


class SimulatedEc2(SimulatedAws):
    """Runs `aws/deployed/instance_gate.py`."""

    def __init__(self, size: int) -> None:
        super().__init__(size)
        self.api = Ec2Api(self.cluster)

    def _invoke(self, **event: Any) -> None:
        context = SimpleNamespace(get_remaining_time_in_millis=lambda: 1000 * TIMEOUT_SECONDS)
        with patch.multiple(
            instance_gate, time=self.cluster, boto3=SimpleNamespace(client=lambda _: self.api)
        ):
            instance_gate.handler(event, context)

    def _check(self, name: str, config: Config) -> None:
        tags = {each: {"id": each} for each in self.nodes}
        self._invoke(
            node=name, tags=tags, check="check", update=config.image, allow_destructive=self.accepts_outage
        )

    def _update_and_wait(self, name: str, config: Config) -> None:
        node = self.cluster.nodes[name]
        if node.extra != _extra(config):
            self.cluster.restart(name, node.image)
            node.extra = _extra(config)
        self.api.associations[name] = self.api.run(config.image, name)
        self._invoke(node=name, instance=name, association=name)


class SimulatedAzure(SimulatedPlatform):
    """Runs `cluster/update_guard.py` in the two rounds of `azure/constructs/vm.py`.

    An override changes only the settings here, because the stack cannot check a change to the VM itself.
    """

    def _apply(self, config: Config, interrupt_at: str) -> None:
        revision = (config, self.cluster.size)
        self.finished = {
            step: each
            for step, each in self.finished.items()
            if each == revision and self.cluster.exists(step.split()[0])
        }
        for guard in ({}, {"error": "Start that VM, or fix the cause."}):
            for name in self.nodes:
                if name == interrupt_at:
                    raise RuntimeError("interrupted")
                if f"{name} {guard}" not in self.finished:
                    self._create(name, config)
                    self._run_command(name, config, guard)
                    self.finished[f"{name} {guard}"] = revision

    def _run_command(self, name: str, config: Config, guard: dict[str, str]) -> None:
        node = self.cluster.nodes[name]
        if "stop" in node.faults:
            raise RuntimeError(f"{name} is not running. Start that VM.")
        if not self._has(name, config):
            if self._must_wait(name, guard):
                return
            self.cluster.restart(name, config.image)
            node.extra = _extra(config)
        self.cluster.sleep(START_SECONDS)
        if not self.cluster.has_joined(name):
            raise RuntimeError(f"{name} has not joined its cluster. Fix the cause.")

    def _must_wait(self, name: str, guard: dict[str, str]) -> bool:
        def run(*_: Any, **__: Any) -> Any:
            output = self.cluster.check(name)
            return SimpleNamespace(
                returncode=int(not output), stdout=output or "", stderr=f"Docker fails on {name}"
            )

        with patch.multiple(update_guard, time=self.cluster, subprocess=SimpleNamespace(run=run)):
            return update_guard.must_wait({"command": [], "node_ids": self.nodes, **guard})
