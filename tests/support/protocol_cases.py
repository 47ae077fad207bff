"""The table of cases that the CLI, the keeper and the standalone worker must all pass: see `cluster/protocol.py`.

It spells out every name, because released versions use those too.
"""

from attrs import frozen

RECORD = ";".join(
    f"{state} {application} {artifact} {instances} {stage} {sha1} {artifact}"
    for state, application, artifact, instances, stage, sha1 in (
        ("current", "g:shop:2", "g:shop:2", 0, 0, "a0"),
        ("current", "g:shop:2", "g:pay:2", 3, 0, "a1"),
        ("current", "g:shop:2", "g:web:2", 3, 1, "a2"),
        ("current", "g:shop:2", "g:library:1", 0, 0, "a3"),
        ("previous", "g:shop:1", "g:web:1", 3, 0, "b2"),
    )
)
SETTLED = {"desired": f"7;{RECORD}", "applied": "7", "node.a": "7 ok 40", "node.b": "7 ok 40"}


@frozen
class Case:
    """The keys of a cluster, and what they mean."""

    keys: dict[str, str]
    slices: str = "g:pay:2 0 g:web:2 1"
    """The slices that must run, with their stages."""
    is_applied: bool = True
    lock_seconds: int = 0
    """How long a deployment keeps its lock without renewing it; 0 if there is none."""

    @property
    def overrides(self) -> dict[str, str]:
        return {f"aether-infra.{key}": value for key, value in self.keys.items()}


CASES = {
    "a new cluster": Case({"node.a": "0 ok 40", "node.b": "0 ok 40"}, slices=""),
    "a finished release": Case(SETTLED),
    "a finished deletion": Case(SETTLED | {"desired": "7"}, slices=""),
    "a restored record": Case({"desired": f"7;{RECORD}"}, is_applied=False),
    "an upload": Case(SETTLED | {"applied": "replacing -"}, is_applied=False),
    "a switch": Case(SETTLED | {"applied": "replacing g:shop:3"}, is_applied=False),
    "a commit": Case(SETTLED | {"applied": "0"}, is_applied=False),
    "an earlier generation": Case(SETTLED | {"applied": "6"}, is_applied=False),
    "a generation with the same first digit": Case(SETTLED | {"desired": f"70;{RECORD}"}, is_applied=False),
    "a lock": Case(SETTLED | {"lock.5f": "hold 17.5 30"}, lock_seconds=30),
    "a lock that drains the workers": Case(SETTLED | {"lock.5f": "drain 17.5 10"}, lock_seconds=10),
    "a lock of 0.14.0": Case(SETTLED | {"lock.5f": "hold 17.5 45 copy-0a1b2c"}, lock_seconds=45),
    "a lock of 0.6": Case(SETTLED | {"lock.5f": "hold 17"}, lock_seconds=60),
    "two locks": Case(SETTLED | {"lock.5f": "hold 17.5 10", "lock.6a": "hold 18.0 30"}, lock_seconds=30),
    "an expired lock": Case(SETTLED | {"expired": "aether-infra.lock.5f"}),
    "a key of a later version": Case(SETTLED | {"locked": "hold 17.5 30", "desired.next": "8"}),
}
