"""Everything that was observed around one fault, and the row of the table that summarizes it."""

from collections import Counter
from collections.abc import Sequence
from itertools import groupby, pairwise

from attrs import Factory, define

from rig.load import TIMEOUT_SECONDS, Request
from rig.observations import Sample, Verdict

STATUS_SECONDS = 10
"""The pause between two runs of `status`."""
SETTLE_SECONDS = TIMEOUT_SECONDS + 5
"""How long a cluster must work before it counts as recovered. By then, a request that hangs has failed."""
COLUMNS = (
    "lasted",
    "failed during",
    "failed in all",
    "clients recovered",
    "healthy",
    "quorum",
    "failed writes",
    "restarts",
    "removed",
    "`status`",
    "wrongly healthy",
    "alerts",
)


@define
class Recording:
    """The observations, oldest first. The fault lasts from `started_at` to `ended_at`."""

    started_at: float = 0
    ended_at: float = 0
    requests: list[Request] = Factory(list)
    flood: list[Request] = Factory(list)
    """The requests that cause an overload."""
    samples: list[Sample] = Factory(list)
    verdicts: list[Verdict] = Factory(list)
    writes: list[bool] = Factory(list)
    """Whether each test write was committed."""

    def served_since(self) -> float:
        """When the last failed request was sent, or else the end of the fault."""
        return max([self.ended_at, *(request.sent_at for request in self.requests if request.has_failed)])

    def healthy_since(self) -> float:
        """When the cluster last became healthy, or else the end of the fault."""
        changes = [
            after.at
            for before, after in pairwise(self.samples)
            if not (before.is_healthy and after.is_healthy)
        ]
        return max([self.ended_at, *changes])

    def has_settled(self, since: float) -> bool:
        """Whether a time is long enough ago."""
        return self.samples[-1].at - since >= SETTLE_SECONDS

    def has_recovered(self) -> bool:
        """Whether clients are served, the cluster is healthy and commits, and `status` agrees."""
        checks_pass = self.writes[-1] and not (self.verdicts and self.verdicts[-1].problems)
        return checks_pass and self.has_settled(max(self.served_since(), self.healthy_since()))

    def wrongly_healthy_seconds(self) -> float:
        """The longest series of healthy verdicts, each with a failed request in the pause before it."""
        failures = [request.sent_at for request in self.requests + self.flood if request.has_failed]

        def is_wrong(verdict: Verdict) -> bool:
            return not verdict.problems and any(0 <= verdict.at - at <= STATUS_SECONDS for at in failures)

        series = [list(verdicts) for wrong, verdicts in groupby(self.verdicts, is_wrong) if wrong]
        return max((each[-1].at - each[0].at + STATUS_SECONDS for each in series), default=0)

    def summarize(self) -> list[str]:
        """A cell for each of `COLUMNS`."""
        during = _describe_failures([each for each in self.requests if each.sent_at <= self.ended_at])
        if self.flood:
            served = sum(not each.has_failed for each in self.flood) / (self.ended_at - self.started_at)
            during += f"; flood: {_describe_failures(self.flood)}, {served:.1f}/s served"
        processes = [{node.java for node in each.nodes.values()} - {None} for each in self.samples]
        cells = [
            f"{self.ended_at - self.started_at:.0f} s",
            during,
            _describe_failures(self.requests),
            self._describe_recovery(self.served_since()),
            self._describe_recovery(self.healthy_since()),
            self._describe_quorum(),
            f"{self.writes.count(False)} of {len(self.writes)}",
            str(len(set().union(*processes) - processes[0])),
            str(len({name for each in self.samples for name in each.nodes.keys() - each.targets})),
        ]
        if not self.verdicts:
            return [*cells, "", "", ""]
        wrong = f"{self.wrongly_healthy_seconds():.0f} s"
        return [*cells, self._describe_status(), wrong, self._describe_alerts()]

    def _describe_recovery(self, since: float) -> str:
        if self.has_settled(since):
            return f"{since - self.ended_at:.0f} s"
        return f"not in {self.samples[-1].at - self.ended_at:.0f} s"

    def _describe_quorum(self) -> str:
        seconds: Counter[str] = Counter()
        for before, after in pairwise(self.samples):
            seconds[after.quorum] += after.at - before.at
        del seconds["held"]
        return ", ".join(f"{state} for {seconds[state]:.0f} s" for state in sorted(seconds)) or "held"

    def _describe_status(self) -> str:
        failed = [verdict for verdict in self.verdicts if verdict.problems]
        if not failed:
            warnings = Counter(warning for verdict in self.verdicts for warning in verdict.warnings)
            return f"passes, and warns: {max(warnings, key=warnings.get)}" if warnings else "healthy"
        [(problem, _)] = Counter(problem for verdict in failed for problem in verdict.problems).most_common(1)
        end = "the end" if self.verdicts[-1].problems else f"{failed[-1].at - self.started_at:.0f} s"
        return f"from {failed[0].at - self.started_at:.0f} s to {end}: {problem.splitlines()[0]}"

    def _describe_alerts(self) -> str:
        first = {alert: each.at - self.started_at for each in reversed(self.samples) for alert in each.alerts}
        texts = [
            f"{name} at {first[name, 'firing']:.0f} s" if (name, "firing") in first else f"({name})"
            for name in sorted({name for name, _ in first})
        ]
        return ", ".join(texts) or "none"


def _describe_failures(requests: Sequence[Request]) -> str:
    return f"{sum(request.has_failed for request in requests):,} of {len(requests):,}"
