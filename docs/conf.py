"""The documentation website. `make docs` builds it; warnings are errors."""

import re
from typing import Any

from aether_infra import __version__

project = "Aether Infra"
version = release = __version__
extensions = ["myst_parser", "sphinx_click", "sphinx_copybutton"]
exclude_patterns = ["_build"]
nitpicky = True
smartquotes = False  # Smart quotes would turn `--option` into a dash.

myst_heading_anchors = 3
default_role = "code"  # for the backticks in the commands' help

html_theme = "furo"
html_title = f"Aether Infra {version}"
html_static_path = ["_static"]
html_css_files = ["site.css"]
html_copy_source = html_show_sourcelink = False
copybutton_prompt_text = "$ "


def setup(app: Any) -> None:
    """Register the event handlers."""
    app.connect("sphinx-click-process-description", format_help)


def format_help(_: Any, __: Any, lines: list[str]) -> None:
    """Render the examples in a command's help as code, and escape `*` elsewhere."""
    blocks = "\n".join(lines).split("\n\n")
    lines[:] = "\n\n".join(
        "::\n\n" + re.sub(r"(?m)^\| ?", "   ", block) if block.startswith("|") else block.replace("*", r"\*")
        for block in blocks
    ).split("\n")
