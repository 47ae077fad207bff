"""`aether-infra logs`, against the fake cloud CLIs."""

import json
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from deployed_cluster import LABELS, Deployment

from aether_infra.cli.main import run
from aether_infra.operations.merged_logs import Level, LevelFilter, LogReader
from aether_infra.remote.node_logs import LogEntry

NOW = datetime.now(UTC) + timedelta(days=1)
LINE = "\x1b[31mstarted\x1b[0m \x1b]0;title\x07"
RULE = {"destinations": [{"log_analytics": [{"workspace_resource_id": "w"}]}]}
LOGS: dict[str, dict[str, Any]] = {
    "aws": {
        "aws logs filter-log-events": {
            "events": [
                {"logStreamName": "node-1/aether/t1", "timestamp": NOW.timestamp() * 1000, "message": LINE}
            ]
        }
    },
    "aws-ec2": {
        "aws logs filter-log-events": {
            "events": [
                {
                    "logStreamName": "ip-10-0-1-5.ec2.internal/0a1b",
                    "timestamp": NOW.timestamp() * 1000,
                    "message": LINE,
                }
            ]
        }
    },
    "azure-vm": {
        "az monitor log-analytics workspace show": {"customerId": "c"},
        "az monitor log-analytics query": [
            {"Computer": "shop-node-1", "TimeGenerated": NOW.isoformat(), "SyslogMessage": LINE}
        ],
    },
    "gcp-vm": {
        "gcloud logging read *": [
            {
                "timestamp": NOW.isoformat(),
                "jsonPayload": {"instance": {"name": "shop-node-1"}, "message": LINE},
            }
        ]
    },
    "droplets": {
        "ssh root@192.0.2.1": json.dumps(
            {"__REALTIME_TIMESTAMP": int(NOW.timestamp() * 1e6), "MESSAGE": list(LINE.encode())}
        ),
    },
    "kubernetes": {
        "kubectl logs aether-node-1": f"[pod/aether-node-1/node] {NOW:%Y-%m-%dT%H:%M:%S}.123456789Z {LINE}"
    },
}

TIME = f"{NOW:%Y-%m-%dT%H:%M:%SZ}"


@pytest.mark.parametrize("case", LOGS)
def test_logs_have_one_format_and_no_escape_sequences(
    case: str, deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create(case, LOGS[case], resources=[("azurerm_monitor_data_collection_rule", RULE)])
    node = "aether-node-1" if case == "kubernetes" else "node-1"
    assert run(["logs", "--node", node]) == 0
    assert capsys.readouterr().out == f"{TIME} {node} started \\x1b]0;title\\x07\n"
    prefixes = {"aws": ["node-1/"], "aws-ec2": ["ip-10-0-1-5."]}.get(case, [])
    assert deployed.values("aws logs filter-log-events", "--log-stream-name-prefix") == prefixes


@pytest.mark.further
def test_events_are_merged_with_the_logs_in_time_order(
    deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create("aws", LOGS["aws"])
    deployed.servers.fail("com.example:hello:1.0.0", "SMTP_HOST is not set")
    assert run(["logs"]) == 0
    event, line = capsys.readouterr().out.splitlines()
    details = "artifact=com.example:hello:1.0.0 nodeId=node-1 reason=SMTP_HOST is not set"
    assert event.partition(" ")[2] == f"event DEPLOYMENT_FAILED {details}"
    assert line.startswith(f"{TIME} node-1 started")


def test_oracle_vms_print_events_and_explain_how_to_read_the_journal(
    deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create("oracle-vm", settings='management_cidrs = ["10.0.0.0/8"]')
    deployed.servers.fail("com.example:hello:1.0.0", "broken")
    assert run(["logs"]) == 1
    output = capsys.readouterr()
    assert ("DEPLOYMENT_FAILED" in output.out, "journalctl" in output.err) == (True, True)


def test_following_prints_late_and_repeated_entries_once() -> None:
    first, late = LogEntry(NOW, "node-1", "tick"), LogEntry(NOW - timedelta(seconds=1), "node-2", "late")
    polls = iter([[first], [first, first, late], [], [first, first, late]])
    reader = LogReader({"logs": lambda _: next(polls)}, NOW - timedelta(days=2), timedelta(minutes=1))
    assert [reader.read_new() for _ in range(4)] == [[first], [late, first], [], []]


NODE_LOG = {
    "bookkeeping": "10:41:44.1 [pool-1] INFO  o.p.a.a.DynamicConfigManager.applyClusterConfig() [rid=] - "
    "Config set and persisted: aether-infra.lock.7=ci",
    "setting": "10:41:44.2 [pool-1] INFO  o.p.a.a.DynamicConfigManager.applyClusterConfig() [rid=] - "
    "Config set and persisted: shop.mode=ERROR",
    "debug": "10:41:44.3 [main] DEBUG c.e.Hello.greet() [rid=] - greeting",
    "warning": "10:41:44.4 [main] \x1b[33mWARN\x1b[m  o.p.s.SwimProtocol.applySuspect() [rid=] - suspect",
    "error": "10:41:44.5 [main] ERROR c.e.Hello.greet() [rid=] - failed",
    "exception": "java.lang.IllegalStateException: no INFO",
    "frame": "\tat com.example.Hello.greet(Hello.java:7)",
    "print": "hello from System.out",
    "supervisor": "aether-infra: restarting",
}


@pytest.mark.further
@pytest.mark.parametrize(
    ("options", "hidden"),
    [
        ("", "bookkeeping"),
        ("--level debug", ""),
        ("--level warn", "bookkeeping setting debug print"),
        ("--level ERROR", "bookkeeping setting debug warning print supervisor"),
    ],
)
def test_levels_select_entries_with_their_stack_traces(
    options: str, hidden: str, deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    lines = (f"[pod/aether-node-1/node] {TIME} {line}" for line in NODE_LOG.values())
    deployed.create("kubernetes", {"kubectl logs aether-node-1": "\n".join(lines)})
    assert run(["logs", "--node", "aether-node-1", *options.split()]) == 0
    output = capsys.readouterr().out
    assert [name for name, line in NODE_LOG.items() if line[-20:] not in output] == hidden.split()


def test_the_levels_of_the_jdk_are_recognized() -> None:
    error = [
        "SEVERE: the payment failed",
        "java.lang.RuntimeException: declined",
        "\tat shop.Api.run(Api.java:24)",
    ]
    selection = LevelFilter(Level.ERROR)
    lines = ["FINE: retrying after ERROR 7", *error, "WARNING: slow"]
    assert [line for line in lines if selection.accepts(LogEntry(NOW, "node-1", line))] == error


def test_the_events_of_our_own_writes_are_hidden() -> None:
    event = LogEntry(NOW, "event", "INFO CONFIG_CHANGED Config remove: aether-infra.lock.7 (cluster) key=…")
    assert [LevelFilter(level).accepts(event) for level in (None, Level.INFO, Level.DEBUG)] == [
        False,
        False,
        True,
    ]


@pytest.mark.parametrize(
    "line",
    [
        "Terminating due to java.lang.OutOfMemoryError: Java heap space",
        "java.lang.OutOfMemoryError: Cannot reserve 4194304 bytes of direct buffer memory",
        "# A fatal error has been detected by the Java Runtime Environment:",
        "Error occurred during initialization of VM",
        "Unrecognized VM option 'UseFastGC'",
        "[0.004s][error  ][gc] Failed to commit memory (Not enough space)",
        "[9.1s][warning][os,thread] Failed to start thread",
        "OpenJDK 64-Bit Server VM warning: INFO: os::commit_memory(0x7f, 65536, 1) failed",
        "aether-infra: restarting the node: Java exited with status 3: its heap was full [state=dead]",
        "aether-infra: restarting the supervisor's watcher: it hangs",
        "aether-infra: problems: -",
    ],
)
def test_warnings_include_why_a_node_stopped(line: str) -> None:
    selection = LevelFilter(Level.WARN)
    assert not selection.accepts(LogEntry(NOW, "node-1", NODE_LOG["setting"]))
    assert selection.accepts(LogEntry(NOW, "node-1", line))


@pytest.mark.further(except_first=True)
@pytest.mark.parametrize(
    ("previous", "expected"),
    [("old", ["old", "new"]), ("new", ["new"]), (None, ["WARN", "new"])],
    ids=["restarted", "waiting to restart", "garbage collected"],
)
def test_logs_include_a_pods_previous_container(
    previous: str | None, expected: list[str], deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    container = {"name": "node", "lastState": {"terminated": {"exitCode": 3, "finishedAt": TIME}}}
    pods = [
        {
            "metadata": {"name": name, "uid": name, "labels": LABELS},
            "status": {"containerStatuses": [container]},
        }
        for name in ("aether-node-1", "aether-node-2")
    ]
    prefix = f"[pod/aether-node-1/node] {TIME}"
    then = [["kubectl logs", {"kubectl logs *": previous and f"{prefix} {previous}"}]]
    deployed.create(
        "kubernetes", {"kubectl get pods": {"items": pods}, "kubectl logs *": f"{prefix} new", "then": then}
    )
    assert run(["logs", "--node", "aether-node-1"]) == 0
    assert [line.split()[2] for line in capsys.readouterr().out.splitlines()] == expected
    _, call = deployed.calls("kubectl logs")
    assert {"aether-node-1", "--container=node", "--previous"} <= {*call["arguments"]}


@pytest.mark.further(except_first=True)
@pytest.mark.parametrize(
    ("driver", "options", "destination"),
    [
        (
            "awsfirelens",
            {"Host": "dd.example", "Name": "datadog", "apikey": "hunter2"},
            "FireLens to Name=datadog, Host=dd.example.",
        ),
        ("splunk", {"splunk-url": "https://me:hunter2@hec.example"}, "splunk-url=https://hec.example."),
        ("awslogs", {}, ""),
    ],
)
def test_logs_say_where_another_log_driver_sends_them(
    driver: str,
    options: dict[str, str],
    destination: str,
    deployed: Deployment,
    capsys: pytest.CaptureFixture[str],
) -> None:
    containers = json.dumps(
        [{"name": "aether", "logConfiguration": {"logDriver": driver, "options": options}}]
    )
    deployed.create(
        "aws", LOGS["aws"], resources=[("aws_ecs_task_definition", {"container_definitions": containers})]
    )
    assert run(["logs", "--node", "node-1"]) == 0
    printed = capsys.readouterr()
    assert destination in printed.err
    assert ("send their logs" in printed.err) == bool(destination)
    assert "hunter2" not in printed.err
    assert "started" in printed.out
