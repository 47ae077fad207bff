"""Reads the manual's pipeline that promotes one build from staging to production."""

import yaml
from branch_pipeline import PAGE
from doc_pages import blocks

JOBS = yaml.safe_load(blocks(PAGE, "yaml")[0])["jobs"]
STAGES = ("staging", "production")


def find_inputs(job: str, action: str) -> dict[str, str]:
    """The inputs of the step that uses an action."""
    [step] = (each for each in JOBS[job]["steps"] if each.get("uses", "").startswith(f"{action}@"))
    return dict(step["with"])


def list_scripts(job: str) -> list[str]:
    """The commands of a job, apart from the installation."""
    return [each["run"] for each in JOBS[job]["steps"] if not each.get("run", "pip").startswith("pip")]
