"""Fake kubelets and core nodes that can fail. The real supervisor decides whether a pod is ready."""

from attrs import define, field, frozen
from pod_supervisor import REVISION, SILENT, run_supervisor

MISSING = "missing"
"""An image whose name contains this word does not exist."""
BAD_OPTION = "-XX:Unknown"


@frozen
class Template:
    """What matters of a pod template."""

    hash: str
    """The controller's hash."""
    revision: str
    """Our own hash, which does not see drift."""
    image: str
    options: str | None
    """The JVM options; None if a container reads them from the ConfigMap when it starts."""
    has_override: bool


@define(eq=False)
class Pod:
    """A core node's pod. Its node is live for one round before it can vote."""

    ordinal: int
    template: Template
    uid: str = ""
    is_pending: bool = True
    is_live: bool = False
    has_run: bool = False
    has_joined: bool = False
    votes: bool = False
    is_ready: bool = False
    has_seen_start: bool = False
    """Whether a node has started within the last minute."""
    faults: set[str] = field(factory=set)
    """Those that end with the pod: `crash`, `lags` (it lacks an application) and `check-fails`."""

    @property
    def name(self) -> str:
        return f"aether-node-{self.ordinal}"

    @property
    def flags(self) -> list[str]:
        if not self.votes:
            return []
        return ["member"] if "lags" in self.faults else ["member", "serving"]


@define
class CorePods:
    """The pods of the StatefulSet, in the order of their ordinals."""

    pods: list[Pod] = field(factory=list)
    options: str = ""
    """The JVM options in the ConfigMap."""
    cut_off: set[str] = field(factory=set)
    crash_loops: set[tuple[str, str]] = field(factory=set)
    """Nodes, each with an image that does not run there."""
    slow: str = ""
    """A node whose next pod stays pending."""
    check: str = "should_be_ready"
    """The supervisor's command that decides about readiness."""
    losses: list[str] = field(factory=list)
    _records: dict[int, str] = field(factory=dict)
    """The file `rollout` on each volume."""

    def run_round(self) -> bool:
        """Start containers, hold an election and probe the pods. Returns whether anything has changed."""
        before = self.summarize()
        were_live = [pod for pod in self.pods if pod.is_live]
        for pod in self.pods:
            self._run_container(pod)
        connected = [pod for pod in were_live if pod.is_live and pod.name not in self.cut_off]
        # Of the new processes, only that of the first core node proposes a leader (Aether's `LeaderManager`).
        keeps_leader = 2 * sum(pod.votes for pod in connected) > len(self.pods)
        elects_leader = 2 * len(connected) > len(self.pods) and self.pods[0] in connected
        has_new_process = any(pod.is_live and pod not in were_live for pod in self.pods)
        for pod in self.pods:
            pod.votes = pod in connected and (keeps_leader or elects_leader)
            pod.has_seen_start = (pod.has_seen_start or has_new_process) and not pod.votes
            pod.has_joined = pod.is_live and (pod.has_joined or pod.votes)
        for pod in self.pods:
            pod.is_ready = pod.is_live and self._should_be_ready(pod)
            if pod.is_ready and pod.votes:
                self._records.pop(pod.ordinal, None)
        return before != self.summarize()

    def pass_minute(self) -> bool:
        """End the readiness of the pods that cannot serve. Returns whether there were any."""
        passing = [pod for pod in self.pods if pod.is_ready and pod.has_seen_start]
        for pod in passing:
            pod.has_seen_start = False
        return bool(passing)

    def replace(self, old: Pod, new: Pod, *, is_accident: bool = False) -> None:
        """Stop a pod. It is a loss if its node votes while another does not, even if a quorum remains."""
        if old.votes and not all(pod.votes for pod in self.pods) and not is_accident:
            self.losses.append(old.name)
        if record := self._call(old, "record_rollout; [ -e rollout ] && cat rollout"):
            self._records[old.ordinal] = record.replace(REVISION, old.template.hash)
        self.pods[old.ordinal] = new

    def summarize(self) -> list[tuple[bool, ...]]:
        return [(pod.is_pending, pod.is_live, pod.votes, pod.is_ready) for pod in self.pods]

    def _run_container(self, pod: Pod) -> None:
        template = pod.template
        pod.is_pending &= MISSING in template.image or pod.name == self.slow
        if pod.is_pending or "crash" in pod.faults or (pod.name, template.image) in self.crash_loops:
            pod.is_live = False
        elif not pod.is_live:
            pod.is_live = (self.options if template.options is None else template.options) != BAD_OPTION
            assert pod.is_live or not pod.has_run, "a bad setting has reached a pod that was not updated"
            pod.has_run = pod.is_live

    def _should_be_ready(self, pod: Pod) -> bool:
        command = (
            f"has_joined={'yes' if pod.has_joined else 'no'} state={'connected' if pod.votes else 'alone'} "
            f"is_cut_off=no started_peers=$core passing_since={'' if pod.has_seen_start else 0}; {self.check}"
        )
        if record := self._records.get(pod.ordinal):
            revision, peers = record.split()
            command = (
                f"echo {REVISION if revision == pod.template.hash else 'other'} {peers} >rollout; {command}"
            )
        return self._call(pod, command) is not None

    def _call(self, pod: Pod, command: str) -> str | None:
        peers = tuple(self._respond(each, pod) for each in self.pods)
        files = [f"health/{name}" for name in pod.flags]
        if pod.is_ready:
            files.append("health/ready")
        return run_supervisor(command, pod.ordinal, peers, " ".join(files))

    def _respond(self, pod: Pod, caller: Pod) -> str:
        if pod is caller:
            return "live"
        if pod.name in self.cut_off or caller.name in self.cut_off:
            return SILENT
        if not pod.is_live:
            return ""
        paths = ["live", *pod.flags]
        if pod.template.hash == caller.template.hash:
            paths.append(REVISION)
        return " ".join(paths)
