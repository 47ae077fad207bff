"""Finds conflicts between configurations that are deployed side by side."""

from collections.abc import Iterator, Sequence

from attrs import evolve

from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.problems import show
from aether_infra.config.stack_state import state_locations
from aether_infra.errors import ConfigError, Problem


def check_fleet(configs: Sequence[AetherConfig], *, safeguards: bool = True) -> list[ConfigError]:
    """Return an error for each file that shares a state, a name or a unique resource with an earlier one.

    With `safeguards`, it is also an error to share permissions or DNS records.
    """
    errors = []
    for index, config in enumerate(configs):
        problems = [problem for other in configs[:index] for problem in _conflicts(config, other)]
        if safeguards:
            reported = {each.path for each in problems}
            problems += (
                each for each in _find_shared_access(config, configs[:index]) if each.path not in reported
            )
        if problems:
            errors.append(ConfigError(problems, config.source))
    return errors


def _find_shared_access(config: AetherConfig, others: Sequence[AetherConfig]) -> list[Problem]:
    """Each problem names only the first of the other files."""
    sources: dict[Problem, str] = {}
    for other in others:
        for name in sorted(set(config.clouds) & set(other.clouds)):
            for problem in config.section(name).find_shared_access(other.section(name)):
                sources.setdefault(problem, other.source)
    return [evolve(each, message=f"{each.message} ({source})") for each, source in sources.items()]


def _conflicts(config: AetherConfig, other: AetherConfig) -> Iterator[Problem]:
    clouds = set(config.clouds) & set(other.clouds)
    same_name = config.cluster.name == other.cluster.name
    if not (clouds and same_name) and state_locations(config) & state_locations(other):
        message = f"is shared with {other.source}, so deploying one file would destroy the other's cluster"
        yield Problem("cloud.state", message, "use a different key, path, prefix or workspace")
    for name in clouds:
        if same_name:
            message = f"{show(config.cluster.name)} is already used by {other.source} on {name}"
            yield Problem("cluster.name", message, "use a different name")
        else:
            for problem in config.section(name).conflicts(other.section(name)):
                yield evolve(problem, message=f"{problem.message} ({other.source})")
