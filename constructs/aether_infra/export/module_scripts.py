"""Renders a module's shell scripts and README from the templates here, whose placeholders are uppercase words."""

import re
from pathlib import Path
from typing import Final

from aether_infra.config.section import CloudSection

SCRIPTS: Final = ("apply.sh", "destroy.sh", "push-image.sh")
TEMPLATES: Final = ("README.md", "functions.sh", *SCRIPTS)


def create_scripts(
    section: CloudSection, cloud_title: str, directory_name: str, registry: str
) -> dict[str, bytes]:
    """Render the files, by name. `registry` is the address of the registry resource, or empty if there is none."""
    words = {
        "CLUSTER": section.config.cluster.name,
        "CLOUD": cloud_title,
        "CREDENTIALS": f"{section.credentials[0].upper()}{section.credentials[1:]}",
        "DIRECTORY": directory_name,
        "LOGIN": section.registry_login.script if section.registry_login else "",
        "PROTECT": "true" if section.config.cloud.protect else "false",
        "REGISTRY": registry,
    }
    texts = {name: Path(__file__).with_name(name).read_text("utf-8") for name in TEMPLATES}
    if not registry:
        del texts["push-image.sh"]
        texts["README.md"] = re.sub(r"(?s)## Use your own image.*?(?=## )", "", texts["README.md"])
    return {
        name: re.sub(r"\b[A-Z]+\b", lambda word: words.get(word[0], word[0]), text).encode()
        for name, text in texts.items()
    }
