"""`aether-infra alerts`: print the Prometheus alert rules."""

from importlib.resources import files
from textwrap import indent
from typing import Final

import click

PROMETHEUS_RULE: Final = """\
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: aether
spec:
"""


@click.command("alerts")
@click.option("--operator", is_flag=True, help="Print a PrometheusRule for the Prometheus Operator instead.")
def command(*, operator: bool) -> None:
    r"""Print a Prometheus rule file with alerts for the quorum, the applications and the storage of all clusters.

    \b
    aether-infra alerts > aether-rules.yml
    aether-infra alerts --operator | kubectl apply -n monitoring -f -
    """
    rules = files("aether_infra.cluster").joinpath("alerts.yml").read_text("utf-8")
    click.echo(PROMETHEUS_RULE + indent(rules, "  ") if operator else rules, nl=False)
