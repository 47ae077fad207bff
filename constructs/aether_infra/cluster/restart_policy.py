"""How the core nodes restart."""

import re
from typing import ClassVar, Final

REPAIR_COMMAND: Final = "aether-infra restart --all"
"""The only way for a core node in a slot to rejoin."""
_SLOT_SUFFIX: Final = re.compile(r"-r[0-9a-f]{8}(?:[0-9a-f]{4})?$")
"""The suffix that a slot appends to its name to make a fresh id."""


class RestartPolicy:
    """A core node rejoins after a restart, so updates and repairs change one node at a time."""

    is_rolling: ClassVar[bool] = True
    repair_advice: ClassVar[str] = ""

    def stable_name(self, node_id: str) -> str:
        """The name of a core node, such as `node-1`, from the id that Aether reports."""
        return _SLOT_SUFFIX.sub("", node_id)
