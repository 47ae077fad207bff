"""A node says why it cannot start, and how much of its CPU limit it uses."""

import os
import re
import subprocess

import pytest
from supervisor_files import RUN_MAIN_PROGRAM, confine, load_functions, read_source

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.operations.causes import CAUSES
from aether_infra.operations.merged_logs import SERVING, STARTING
from aether_infra.operations.restart_history import parse_restarts

LINK_ERROR = """WARNING: A restricted method in java.lang.System has been called
Exception in thread "main" java.lang.UnsatisfiedLinkError: failed to load the required native library
Caused by: java.lang.UnsatisfiedLinkError: libnetty_quiche.so: failed to map segment from shared object
\t... 12 more"""
"""Shortened from Aether 1.0.0-alpha with a `noexec` temporary directory. Its JVM then keeps running."""
BAD_OPTION = "Unrecognized VM option 'Nope'\nError: Could not create the Java Virtual Machine."
WITHOUT_PEERS = """
    prepare_node() { mkdir /tmp/health /tmp/parts; }
    request() { false; }
"""


@pytest.mark.emulated
@pytest.mark.parametrize(
    ("errors", "ending", "cause"),
    [
        (
            LINK_ERROR,
            "exec sleep 100",
            "Exception in .* Caused by: .* failed to map segment",
        ),
        (BAD_OPTION, "exit 1", "Unrecognized VM option 'Nope'"),
        ("100%s \\n $HOME", "exit 65", "it exited with status 65"),
    ],
    ids=["main thread dies", "bad option", "other exit"],
)
def test_a_node_that_cannot_start_ends_its_container_with_the_cause(tmp_path, errors, ending, cause):
    program = tmp_path / "start-node"
    program.write_text(load_functions(tmp_path) + confine(WITHOUT_PEERS) + RUN_MAIN_PROGRAM, "utf-8")
    environment = AetherCluster(name="test").environment("a:a:1,b:b:1,c:c:1", "a")
    result = subprocess.run(
        ["sh", program, "sh", "-c", f"printenv ERRORS >&2; {ending}"],
        env={**environment, "PATH": os.environ["PATH"], "ERRORS": errors},
        capture_output=True,
        text=True,
        timeout=90,
        check=False,
    )
    lines = result.stderr.splitlines()
    assert result.returncode != 0
    assert set(errors.splitlines()) <= set(lines)
    assert re.match(f"aether-infra: the node cannot start: {cause}", lines[-1])


@pytest.mark.parametrize(
    ("units", "cgroup_v2", "cgroup_v1", "percent"),
    [
        ("", "max 100000", "", 10),
        ("", "", "-1", 10),
        ("", "50000 100000", "", 80),
        ("", "", "200000", 20),
        ("1024", "", "", 40),
    ],
    ids=["VM", "VM with cgroup v1", "pod", "pod with cgroup v1", "Fargate"],
)
def test_cpu_use_is_relative_to_the_lowest_limit(shell, units, cgroup_v2, cgroup_v1, percent):
    """The processes use 24 s in a minute, on a host with four vCPUs."""
    commands = f"""
        now() {{ echo "$clock"; }}
        grep() {{ if [ "$3" = /proc/cpuinfo ]; then echo 4; else command grep "$@"; fi; }}
        cat() {{
            case $1 in
            /proc/*) echo "7 (a) b) S 1 7 7 0 -1 4194304 90 0 0 0 $((3000000000 + used)) $used $used $used 20 0" ;;
            */cpu.max) echo '{cgroup_v2}' ;;
            *quota*) echo '{cgroup_v1}' ;;
            *) echo 100000 ;;
            esac
        }}
        can_probe_writes() {{ :; }}; is_live() {{ :; }}
        write_probe() {{ echo "$1"; }}
        request() {{ false; }}
        clock=100 used=0; measure_cpu; probe_writes
        clock=160 used=600; measure_cpu; probe_writes
        is_core=no; print_metrics | grep cpu"""
    first, second, gauge = shell(commands, environment={"AETHER_INFRA_CPU_UNITS": units}).splitlines()
    assert (first, second) == ("100", f"160 {percent}")
    assert float(gauge.removeprefix("aether_infra_cpu_utilization ")) == percent / 100


def test_status_explains_every_problem_that_a_supervisor_reports(shell):
    [of_workers] = re.findall("(?m)^KNOWN_PROBLEMS=.*", read_source("report-worker.sh"))
    assert set(shell(f'{of_workers}; echo "$KNOWN_PROBLEMS"').split()) == set(CAUSES)


@pytest.mark.parametrize(
    ("status", "kills", "cause"),
    [
        (1, 0, ""),
        (3, 0, ": its heap was full"),
        (137, 0, ": it was killed by signal 9"),
        (137, 1, ": the kernel killed it, because the container was out of memory"),
    ],
)
def test_the_end_of_java_is_explained(shell, status, kills, cause):
    commands = """count_oom_kills() { echo "$total"; }
        total=2; record_start; total=$((2 + kills)); describe_exit $code"""
    assert shell(commands, code=status, kills=kills).strip() == f"Java exited with status {status}{cause}"


def test_each_restart_is_counted_once_and_status_reads_the_last_three(shell):
    commands = """
        for each in a b c d; do record_start; record_restart "cause $each [state:dead]"; record_stop; done
        touch "$TMP/connected"; read_overrides() { :; }; write_override() { echo "$2"; }
        count_restarts; write_reports; write_reports"""
    total, history = shell(commands).splitlines()
    assert total == "4"
    assert [each.reason for each in parse_restarts("a", history)] == ["cause b", "cause c", "cause d"]


def test_only_the_jars_of_slices_that_have_been_closed_for_a_while_are_removed(shell):
    commands = """
        now() { echo "$clock"; }; cd "$TMP"
        for name in open closed; do echo META-INF/slice/ >aether-$name.jar; done
        echo classes >aether-library.jar
        exec 5<aether-open.jar
        clock=100; remove_unused_jars
        cp aether-closed.jar aether-new.jar
        clock=130; remove_unused_jars; ls"""
    assert shell(commands).split() == ["aether-library.jar", "aether-new.jar", "aether-open.jar"]


def test_a_link_to_a_jar_stays_intact_while_it_is_new_or_another_link_is_open(shell):
    commands = """
        now() { echo "$clock"; }; cd "$TMP"
        for name in open closed; do echo META-INF/slice/ >aether-$name.jar; done
        ln aether-open.jar aether-link.jar; touch aether-emptied.jar
        exec 5<aether-open.jar
        clock=100; remove_unused_jars
        ln aether-closed.jar aether-new.jar
        clock=130; remove_unused_jars; grep -c . aether-*"""
    assert shell(commands).split() == ["aether-link.jar:1", "aether-new.jar:1", "aether-open.jar:1"]


CLEAN_AFTER = """
    clean_after() { seconds=$1; find . -name '*.retired' -exec touch -d @1000 {} +; cleaned_at=0; remove_unused_jars; }
    now() { echo $((1000 + seconds)); }
"""

AFTER_RELEASE = 'touch -t 200001010000 "$UNLOCKED"; observe_blueprints() { :; }; is_unchanged() { :; }'


@pytest.mark.parametrize(("seconds", "is_kept"), [(75, True), (76, False)])
@pytest.mark.parametrize(
    ("variant", "prune"),
    [
        ("core", "APPLICATIONS=$TMP/worker/jars; prune_jars 2"),
        ("worker", "prune_downloads"),
        ("core", f"{AFTER_RELEASE}; retire_failed_jars 2"),
    ],
    ids=["core node", "worker", "failed version"],
)
def test_requests_keep_their_classes_for_the_promised_time(shell, variant, prune, seconds, is_kept):
    commands = f"""{CLEAN_AFTER}
        cd "$TMP"; mkdir -p worker/jars; printf 'META-INF/slice/' | tee worker/jars/a.jar >aether-1.jar
        ln aether-1.jar aether-2.jar; exec 5<aether-1.jar
        {prune}; clean_after {seconds}; cat <&5; echo; ls | grep -c aether-"""
    content, files = shell(commands, variant=variant).splitlines()
    assert (bool(content), files) == (is_kept, "4" if is_kept else "0")


@pytest.mark.parametrize(
    ("change", "retired"),
    [
        (":", "aether-failed.jar.retired"),
        ("is_unchanged() { false; }", ""),
        ("observe_blueprints() { echo have g:app:2 g:web:2 3; }", ""),
        ("sha1=-", ""),
    ],
    ids=["after a release", "during the next", "the version still runs", "a slice without a checksum"],
)
def test_only_the_jars_of_a_failed_version_are_retired(shell, change, retired):
    commands = f"""cd "$TMP"; {AFTER_RELEASE}
        for name in earlier failed recorded; do echo "$name" >aether-$name.jar; done
        touch -t 199901010000 aether-earlier.jar
        sha1=$(compute_checksum aether-recorded.jar); {change}
        retire_failed_jars "2;current g:app:1 g:web:1 3 0 $sha1 g:web:1"; ls | grep retired"""
    assert shell(commands).strip() == retired


def test_a_jar_that_is_deployed_again_stays_intact(shell):
    commands = f"""{CLEAN_AFTER}
        cd "$TMP"; echo META-INF/slice/ >aether-old.jar; exec 5<aether-old.jar
        retire_jars "$(compute_checksum aether-old.jar)" ''; ln aether-old.jar aether-new.jar
        clean_after 100; clean_after 200; cat aether-new.jar"""
    assert shell(commands).split() == ["META-INF/slice/"]


@pytest.mark.parametrize(
    ("unreadable", "expected"),
    [("", "1 2 retired 1 3 5"), ("aether-1.jar", "1 2 3 retired 3 5")],
    ids=["each file once", "a link cannot be read"],
)
def test_links_to_one_jar_share_its_checksum(shell, unreadable, expected):
    commands = """
        cd "$TMP"; echo old >aether-1.jar; echo new >aether-2.jar
        ln aether-1.jar aether-3.jar; ln aether-2.jar aether-4.jar; ln aether-1.jar aether-5.jar
        compute_checksum() { echo "${1##*/}" >>reads; [ "${1##*/}" = "$unreadable" ] || cat "$1"; }
        retire_jars old new; sort reads; echo retired; ls *.retired"""
    printed = shell(commands, unreadable=unreadable).split()
    assert [name.removeprefix("aether-").partition(".")[0] for name in printed] == expected.split()


def test_the_open_copy_of_a_slice_is_emptied_when_it_leaves_the_record(shell):
    commands = f"""{CLEAN_AFTER}
        cd "$TMP"; APPLICATIONS=$TMP/saved; mkdir -p saved/g/moved/1
        for name in old moved foreign; do echo "META-INF/slice/ $name" >aether-$name.jar; done
        echo classes >aether-library.jar
        cp aether-old.jar aether-moved.jar aether-library.jar saved/
        cp aether-moved.jar saved/g/moved/1/moved-1.jar
        exec 5<aether-old.jar
        prune_jars '2;now g:app:1 g:moved:1 3 2 - g:moved:1'
        clean_after 76; wc -c <&5; grep -l . aether-*"""
    assert shell(commands).split() == ["0", "aether-foreign.jar", "aether-library.jar", "aether-moved.jar"]


def test_a_part_that_keeps_failing_ends_the_container(shell):
    commands = """
        mkdir "$TMP/parts" "$TMP/health"; log() { echo "$1"; }; pause() { wait; }
        record_start; has_health_port=yes; start_part watcher false
        for _ in $(seq 12); do supervise_for 5; done; echo survived"""
    assert shell(commands).splitlines()[-1] == "restarting the node: the supervisor's watcher keeps failing"


@pytest.mark.parametrize(
    ("change", "is_normal"),
    [("", True), ("has_joined=yes", False), ("uptime=180", False), ("restarts=1", False)],
)
def test_only_a_first_start_in_time_reads_as_normal(shell, change, is_normal):
    commands = f"""
        mkdir "$TMP/health"; exec 2>&1
        START_SECONDS=180 uptime=20 has_joined=no stuck_seconds=0 live_peers=0 {change}
        for state in isolated alone leaderless connected; do report_readiness describe_state; done
        touch "$TMP/health/serving"; report_readiness describe_state; report_readiness describe_state"""
    *steps, last = shell(commands).splitlines()
    assert [step.startswith(STARTING) for step in steps] == [is_normal] * 4
    assert last == SERVING


def test_a_node_reports_once_when_it_gets_traffic(shell):
    commands = """
        mkdir "$TMP/health"; cd "$TMP"; touch connected; INTERVAL_SECONDS=10
        read_overrides() { :; }; write_override() { echo "${1#*.} $2"; }; is_any_node_starting() { false; }
        write_reports; touch -d @1000 joined-once; write_reports
        echo serves; touch health/serving; write_reports; write_reports"""
    assert shell(commands).splitlines() == ["serves", "serving.a 1030"]
