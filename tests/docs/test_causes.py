"""The manual's table of problems follows `operations/causes.py` and the alert rules."""

import re

import yaml
from doc_pages import ROOT

from aether_infra.operations.causes import CAUSES, Severity

PAGE = (ROOT / "docs/troubleshooting.md").read_text("utf-8")
ROWS = re.findall(r"(?m)^\| `([\w-]+)`, `(Aether\w+)` \| (.+?) \|", PAGE)
GROUPS = yaml.safe_load((ROOT / "constructs/aether_infra/cluster/alerts.yml").read_text("utf-8"))["groups"]
ALERTS = {rule["alert"]: rule for group in GROUPS for rule in group["rules"] if "alert" in rule}


def test_the_table_quotes_what_status_says() -> None:
    assert {name: text for name, _, text in ROWS} == {
        name: f"warning: {cause.summary}" if cause.severity is Severity.WARNING else cause.summary
        for name, cause in CAUSES.items()
    }


def test_each_cause_fires_its_alert_after_a_minute() -> None:
    for name, alert, _ in ROWS:
        assert re.search(rf'["|]{name}["|]', ALERTS[alert]["expr"]), alert
        assert ALERTS[alert]["for"] == "1m"


def test_the_page_on_monitoring_lists_the_other_alerts() -> None:
    others = re.findall(r"(?m)^\| `(Aether\w+)`", (ROOT / "docs/how-to/monitor.md").read_text("utf-8"))
    assert {*others, *(alert for _, alert, _ in ROWS)} == ALERTS.keys()
