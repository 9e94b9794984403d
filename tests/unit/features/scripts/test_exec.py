"""`finality exec` as a real process, and `finality.client.job`, against the API in this process."""

from __future__ import annotations

import asyncio
import os
import shlex
import signal
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from finality.client import job
from finality.core.error_line import error_line
from finality.core.errors import UsageError
from finality.core.event import BY_START, encode_event
from finality.core.records import EVENT
from finality.features.scripts import spool
from finality.features.scripts.arguments import Arguments, parse, seconds
from finality.features.scripts.delivery import Delivery
from support.api.intake_case import IntakeCase
from support.histories.small_partition import Partition
from support.records.folded import folded
from support.terminal import Terminal
from support.waiting import until

EXEC = [sys.executable, "-m", "finality", "exec", "--name", "backup"]
THIRD_TIME = 'echo >> tries; n=$(wc -l < tries); echo "error $n" >&2; test $n -ge 3'


@pytest.fixture(scope="module")
def served():
    case = IntakeCase()
    yield case, case.serve(), case.access.add("producer").text
    case.close()


@pytest.fixture
def case(served, tmp_path, monkeypatch):
    made, url, token = served
    made.events.clear()
    made.is_down = False
    monkeypatch.delenv("FINALITY_TENANT", raising=False)
    for name, value in {"URL": url, "TOKEN": token, "SPOOL": tmp_path / "spool"}.items():
        monkeypatch.setenv(f"FINALITY_{name}", str(value))
    return made


def run(script, *options, **more):
    words = [*EXEC, *options, "--", "sh", "-c", script]
    return subprocess.run(words, capture_output=True, check=False, timeout=60, start_new_session=True, **more)


def ending(case):
    return until(lambda: [event for event in case.events if event.end], "the ending")[-1]


def is_gone(pid):
    try:
        return b") Z " in Path(f"/proc/{int(pid)}/stat").read_bytes()
    except OSError:
        return True


def test_streams_and_the_exit_code_pass_through_and_are_reported(case):
    script = r"""cat; printf 'a\377\n\033[31mdenied: %s\033[0m\n' $FINALITY_TOKEN >&2
        printf 'rows=12\nratio = 1e-3\n' >> $FINALITY_METRICS; yes | head -1; exit 3"""
    done = run(script, input=b"\x00in\n")
    assert done.returncode == 3
    assert done.stdout == b"\x00in\ny\n"
    assert done.stderr == b"a\xff\n\x1b[31mdenied: %s\x1b[0m\n" % os.environ["FINALITY_TOKEN"].encode()
    event = ending(case)
    assert event.series == "backup"
    assert event.message == "a\ufffd\ndenied: ***"
    assert event.metrics.items() >= {"rows": "12", "ratio": "0.001", "exit_code": "3"}.items()
    assert int(event.metrics["peak_memory_bytes"]) > 10**5 > float(event.metrics["cpu_seconds"])
    assert [(key.split("/")[0], one.phase) for key, one in folded(case.events).items()] == [("acme", "FAILED")]


def run_into(destination, script, *options):
    """Both streams go to one destination, as under cron."""
    words = [*EXEC, *options, "--", "sh", "-c", script]
    return subprocess.run(words, stdout=destination, stderr=subprocess.STDOUT, check=False, timeout=60)


def test_standard_output_is_reported_in_order_if_it_shares_the_destination(case, tmp_path):
    with open(tmp_path / "log", "wb") as log:
        done = run_into(log, "for n in 1 2 3; do echo out$n; echo err$n >&2; done; exit 3")
    lines = "out1\nerr1\nout2\nerr2\nout3\nerr3"
    assert (done.returncode, (tmp_path / "log").read_text(), ending(case).message) == (3, lines + "\n", lines)


def test_standard_output_with_its_own_destination_is_not_touched(case, tmp_path):
    with open(tmp_path / "dump", "wb") as dump, open(tmp_path / "log", "wb") as log:
        words = [*EXEC, "sh", "-c", "test -f /dev/stdout && echo rows; echo broken >&2; exit 1"]
        subprocess.run(words, stdout=dump, stderr=log, check=False, timeout=60)
    assert (tmp_path / "dump").read_text() == "rows\n"
    assert ending(case).message == "broken"


def test_no_tail_reports_neither_stream(case):
    done = run_into(subprocess.PIPE, "echo rows; echo broken >&2; exit 1", "--no-tail")
    assert done.stdout == b"rows\nbroken\n"
    assert ending(case).message == "The command exited with code 1."


def test_a_command_still_ends_when_the_reader_of_both_streams_leaves(case):
    with subprocess.Popen([*EXEC, "yes"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        assert process.stdout.readline() == b"y\n"
        process.stdout.close()
        assert process.wait(60) == -signal.SIGPIPE


def test_an_error_far_above_the_end_of_the_output_is_kept(case):
    frames = "yes '\tat com.example.ledger.AccountTree.visit(AccountTree.java:41)' | head -1024"
    run(f"""(echo 'Exception in thread "main" java.lang.StackOverflowError'; {frames}; echo bye) >&2; exit 1""")
    lines = ending(case).message.splitlines()
    assert error_line(ending(case).message) == "java.lang.StackOverflowError"
    assert lines[-1] == "bye"


def test_under_cron_without_a_url_the_command_runs_in_its_own_environment(tmp_path):
    script = tmp_path / "script"
    script.write_text('echo "${LC_CTYPE-unset} $1"')
    script.chmod(0o700)
    done = subprocess.run([*EXEC, script, "--help"], env={"PATH": os.defpath}, capture_output=True, check=False)
    assert done.returncode == 0
    assert done.stdout == b"unset --help\n"
    assert b"set FINALITY_URL" in done.stderr


def test_after_a_global_option_the_command_still_gets_its_own_options(case):
    words = [*EXEC[:3], "--no-color", *EXEC[3:], "sh", "-c", "exit 4"]
    assert subprocess.run(words, check=False).returncode == 4
    assert ending(case).metrics["exit_code"] == "4"


def test_a_signal_terminates_both_the_command_and_the_wrapper(case):
    words = [*EXEC, "sh", "-c", "sleep 60 & echo $!; wait"]
    with subprocess.Popen(words, stdout=subprocess.PIPE, start_new_session=True) as process:
        sleeper = process.stdout.readline()
        until(lambda: case.events, "the start, while the command runs")
        process.terminate()
        assert process.wait(60) == -signal.SIGTERM
    until(lambda: is_gone(sleeper), "the end of the command's child")
    assert ending(case).phase == "FAILED"
    assert ending(case).metrics["signal"] == "15"


@pytest.mark.skipif(sys.platform != "linux", reason="the agent needs Linux")
@pytest.mark.parametrize(("kills", "reason"), [("0", "ERROR"), ("2", "OOM")])
def test_a_failure_is_an_oom_kill_only_if_the_agent_has_counted_one(case, tmp_path, monkeypatch, kills, reason):
    monkeypatch.setenv("FINALITY_AGENT", path := str(tmp_path / "agent"))
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as agent:
        agent.settimeout(60)
        agent.bind(path)
        agent.listen()
        with subprocess.Popen([*EXEC, "false"]):
            for reply in ("{}", f'{{"metrics": {{"usage_oom_kills": "{kills}"}}}}'):
                with agent.accept()[0] as caller:
                    caller.recv(512)
                    caller.send(reply.encode())
    assert (ending(case).reason, ending(case).metrics["usage_oom_kills"]) == (reason, kills)


def test_a_timeout_sends_sigterm_and_then_sigkill(case):
    script = "trap '' TERM; sleep 60 & echo $!; trap 'echo term' TERM; while :; do wait; done"
    done = run(script, "--timeout", "500ms", "--kill-after=300ms")
    sleeper, said = done.stdout.split()
    assert done.returncode == 124
    assert said == b"term"
    until(lambda: is_gone(sleeper), "the end of the command's child")
    assert ending(case).reason == "TIMEOUT"
    assert ending(case).metrics["signal"] == "9"


def test_on_a_terminal_the_command_reads_keys_and_gets_one_interrupt(case, tmp_path):
    script = """import os, signal, sys
signal.pthread_sigmask(signal.SIG_BLOCK, [2])
print("tty", os.isatty(0), os.isatty(1), os.get_terminal_size(2) == os.get_terminal_size(1), flush=True)
print("got", open("/dev/tty").readline(), file=sys.stderr)
signal.sigwait([2])
sys.exit(9 if signal.sigtimedwait([2], 0.3) else 7)"""
    own_terminal = ["sh", "-c", 'exec "$@" <>"$(tty)"', "sh"]
    variables = {name: value for name, value in os.environ.items() if name.startswith("FINALITY_")}
    terminal = Terminal([*own_terminal, *EXEC, "--", sys.executable, "-c", script], tmp_path, variables)
    try:
        terminal.until("tty True True True\n")
        terminal.type("yes\n")
        terminal.until("got yes\n")
        terminal.type("\x03")
        assert terminal.end() == 7
    finally:
        terminal.close()
    assert ending(case).message == "got yes"


def test_a_background_process_outlives_the_command_and_keeps_its_error_output(case):
    words = [*EXEC, "sh", "-c", "exec 3<&0; (read word <&3; echo $word >&2) &"]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stderr=subprocess.PIPE, start_new_session=True) as process:
        assert process.wait(60) == 0
        assert ending(case).phase == "SUCCEEDED"
        assert process.communicate(b"late\n", 60)[1] == b"late\n"


def test_a_missing_command_is_a_failed_run_and_nothing_heavy_is_loaded(case, tmp_path):
    words = [EXEC[0], "-X", "importtime", *EXEC[1:], "--", str(tmp_path / "absent")]
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert done.returncode == 127
    assert ending(case).reason == "NOT_STARTED"
    before = done.stderr.partition("finality: cannot run")[0]
    loaded = {line.rpartition("|")[2].strip() for line in before.splitlines()}
    assert "finality.features.scripts.child" in loaded
    assert not loaded & {"typer", "rich", "confluent_kafka", "msgspec", "ssl", "http.client", "fractions"}


def test_reports_wait_in_a_private_spool_for_the_next_call_with_the_same_token(case, tmp_path):
    case.is_down = True
    done = run("echo ran; exit 2")
    assert done.returncode == 2
    assert done.stdout == b"ran\n"
    assert done.stderr.count(b"\n") == 1
    assert b"will be sent by the next call" in done.stderr
    folder = tmp_path / "spool"
    assert {path.stat().st_mode & 0o077 for path in (folder, *folder.iterdir())} == {0}
    case.is_down = False
    with job("other", token=case.access.add("producer", ("more",)).text):
        pass
    assert {event.name for event in case.events} == {"other"}
    min(folder.iterdir()).write_text("damaged")
    with job("backup"):
        pass
    assert [one.phase for one in folded(case.events).values()] == ["SUCCEEDED", "FAILED", "SUCCEEDED"]
    until(lambda: not list(folder.iterdir()), "an empty spool")


def test_an_ending_is_sent_again_during_an_outage_that_is_too_short_for_a_gap(case, tmp_path, monkeypatch, caplog):
    def recover_after_refusal(delivery):
        is_sent = flush(delivery)
        case.is_down = False
        return is_sent

    flush = Delivery.flush
    monkeypatch.setattr("finality.features.scripts.reported_run.WAIT_S", 60)
    with job("backup"):
        until(lambda: case.events, "the start")
        case.is_down = True
        monkeypatch.setattr(Delivery, "flush", recover_after_refusal)

    assert [event.phase for event in case.events][-1] == "SUCCEEDED"
    assert "was not sent" not in caplog.text
    assert not list((tmp_path / "spool").glob("*.report"))


def test_a_long_outage_does_not_delay_the_end(case, monkeypatch, caplog):
    retries = []
    monkeypatch.setattr("finality.features.scripts.reported_run.retry_for", lambda *given: retries.append(given))
    monkeypatch.setattr("finality.features.scripts.reported_run.WAIT_S", 60)
    monkeypatch.setattr(spool.Spool, "waiting_s", lambda _: 10.0)
    case.is_down = True
    with job("backup"):
        pass

    assert "will be sent by the next call" in caplog.text
    assert not retries


def test_a_server_that_hangs_delays_only_the_end_and_the_spool_stays_bounded(case, tmp_path, monkeypatch, caplog):
    monkeypatch.setattr("finality.features.scripts.reported_run.WAIT_S", 0.1)
    monkeypatch.setattr(spool, "MAX_REPORTS", 3)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        for _ in range(3):
            with job("backup", url=f"http://127.0.0.1:{silent.getsockname()[1]}"):
                pass
    assert "no response within" in caplog.text
    assert "dropped" in caplog.text
    until(lambda: len(list((tmp_path / "spool").iterdir())) <= 3, "the limit")


def test_a_block_reports_its_exception_and_metrics_even_without_a_spool(case, tmp_path, caplog):
    (tmp_path / "spool").mkdir()
    (tmp_path / "spool").chmod(0o777)

    @job("load")
    def fails():
        raise KeyError("customer")

    with pytest.raises(KeyError):
        fails()
    assert ending(case).message.endswith("\nKeyError: 'customer'")
    with job("load") as one:
        one.metric("rows", 5)
        one.metric("ratio", float("nan"))
    assert ending(case).phase == "SUCCEEDED"
    assert ending(case).metrics["rows"] == "5"
    assert [record.message[:26] for record in caplog.records if record.name == "finality.client"] == [
        "the metric 'ratio' is not "
    ]
    assert list((tmp_path / "spool").iterdir()) == []


def test_the_command_line_is_read_without_typer_unless_it_needs_help():
    assert parse(["--name=a", "--no-tail", "ls", "--help"]) == Arguments(["ls", "--help"], "a", no_tail=True)
    assert [parse(words) for words in (["--help"], ["--name"], ["--name", "a"], ["--", "ls"])] == [None] * 4
    assert [seconds("--timeout", text) for text in ("90", "1h30m", "250ms")] == [90, 5_400, 0.25]
    assert {seconds("--timeout", text) for text in ("1.5h", "PT90M", "30m1h", "5400.0")} == {5_400}
    for text in ("", "P1M", "soon", "-1", "1h30", "400d"):
        with pytest.raises(UsageError, match="not a duration"):
            seconds("--timeout", text)


def test_a_command_that_exits_with_0_after_sigterm_has_still_failed(case):
    done = run("trap 'exit 0' TERM; kill $PPID; while :; do sleep 0.1; done")
    assert done.returncode == 0
    assert ending(case).phase == "FAILED"
    assert ending(case).reason == "SIGNAL"


def test_the_last_value_of_a_long_file_counts_even_if_it_is_unreadable(case):
    lines = (
        "echo loss=0.2; echo rows=1; yes errors=0 | head -9000; echo errors=57; echo loss=NaN; printf 'rows=%09000d' 1"
    )
    run(f"({lines}) >> $FINALITY_METRICS")
    assert ending(case).metrics.items() >= {"errors": "57", "loss": "NaN", "rows": "NaN"}.items()


@pytest.mark.parametrize(("rerun_of", "mark"), [("backup", "a" * 32), ("other", None)])
def test_only_the_rerun_of_the_same_name_carries_the_mark(case, monkeypatch, rerun_of, mark):
    monkeypatch.setenv("FINALITY_ORDER", "a" * 32)
    monkeypatch.setenv("FINALITY_RERUN_OF", rerun_of)
    with job("backup"):
        pass
    assert ending(case).labels.get("finality.dev/order") == mark


async def coroutine(divisor):
    await asyncio.sleep(0)
    return [1 / divisor]


def generator(divisor):
    yield 1 / divisor


async def async_generator(divisor):
    yield 1 / divisor


async def collected(items):
    return [item async for item in items]


async def async_block(divisor):
    async with job("load"):
        return await coroutine(divisor)


@pytest.mark.parametrize(
    "call",
    [
        lambda divisor: asyncio.run(job("load")(coroutine)(divisor)),
        lambda divisor: asyncio.run(job("load")(lambda: coroutine(divisor))()),
        lambda divisor: list(job("load")(generator)(divisor)),
        lambda divisor: asyncio.run(collected(job("load")(async_generator)(divisor))),
        lambda divisor: asyncio.run(async_block(divisor)),
    ],
)
def test_a_coroutine_or_generator_is_reported_by_how_it_ends(case, call):
    assert (call(1), ending(case).phase) == ([1], "SUCCEEDED")
    with pytest.raises(ZeroDivisionError):
        call(0)
    assert ending(case).phase == "FAILED"
    assert error_line(ending(case).message)[:17] == "ZeroDivisionError"


def test_a_site_that_never_responds_does_not_keep_the_report_from_the_other(case, served):
    with (
        socket.create_server(("127.0.0.1", 0)) as silent,
        job("backup", url=f"http://127.0.0.1:{silent.getsockname()[1]}, {served[1]}"),
    ):
        until(lambda: case.events, "the start")
    assert ending(case).phase == "SUCCEEDED"


def test_the_start_is_sent_again_while_the_script_runs(case, monkeypatch):
    monkeypatch.setattr("finality.features.scripts.background.RETRY_S", 0.01)
    case.is_down = True
    with job("backup") as one:
        until(lambda: any(delivery.trouble for delivery in one._deliveries), "a failed attempt")
        case.is_down = False
        assert until(lambda: case.events, "the start")[0].phase == "RUNNING"


def test_flush_sends_what_was_spooled_for_another_site_of_the_installation(case, served):
    def flush():
        done = subprocess.run([*EXEC[:4], "--flush"], capture_output=True, check=False, timeout=60)
        return done.returncode, (done.stdout + done.stderr).count(b"\n")

    case.is_down = True
    with job("backup", url=f"{served[1]}/lost-site"):
        pass
    assert flush() == (3, 1)
    case.is_down = False
    assert flush() == (0, 0)
    assert ending(case).name == "backup"


def test_labels_are_on_both_reports(case):
    assert run("true", "--label", "team=data", "--label=query=a=b").returncode == 0
    assert {(event.phase, event.labels["team"], event.labels["query"]) for event in case.events} == {
        (phase, "data", "a=b") for phase in ("RUNNING", "SUCCEEDED")
    }


@pytest.mark.parametrize("labels", [["team"], ["=a"], ["finality.dev/order=1"], [f"a{n}=1" for n in range(21)]])
def test_an_invalid_label_is_explained_before_the_command_runs(case, labels):
    done = run("echo ran", *(f"--label={label}" for label in labels))
    assert done.returncode == 2
    assert done.stdout == b""
    assert case.events == []
    assert b"label" in done.stderr
    assert done.stderr.count(b"\n") == 1


def test_a_retry_is_the_next_attempt_of_the_named_run(case):
    assert run("true", "--retry", "7f3c").returncode == 0
    assert {(event.job.rpartition("@")[2], *event.conditions) for event in case.events} == {("7f3c", BY_START)}
    assert [event.labels for event in case.events if "host" in event.labels] == [], "The run keeps its first host."


def test_an_invalid_run_to_retry_is_explained_before_the_command_runs(case):
    done = run("echo ran", "--retry", "backup@7f3c")
    assert done.returncode == 2
    assert done.stdout == b""
    assert case.events == []
    assert done.stderr.endswith(b"is not the ID of a run; copy the option from that run's page\n")


def endings(case):
    return [(event.attempt, event.phase) for event in case.events if event.end]


def test_each_try_is_an_attempt_of_one_run(case, tmp_path):
    done = run(THIRD_TIME, "--attempts", "5", "--retry-delay", "0", cwd=tmp_path)
    assert done.returncode == 0, done
    assert endings(case) == [(1, "RETRYING"), (2, "RETRYING"), (3, "SUCCEEDED")]
    assert [event.message for event in case.events if event.end] == ["error 1", "error 2", ""]
    assert all(event.labels["host"] for event in case.events)
    assert [one.phase for one in folded(case.events).values()] == ["SUCCEEDED"]
    assert b"attempt 2 of 5 of backup failed" in done.stderr
    assert b"--retry" not in done.stderr


def test_the_last_try_fails_the_run_and_has_its_own_timeout(case):
    done = run("sleep 60", "--attempts=2", "--retry-delay=0", "--timeout=0.1")
    assert done.returncode == 124
    assert endings(case) == [(1, "RETRYING"), (2, "FAILED")]


def test_the_tries_of_a_rerun_follow_each_other_before_the_index_has_them(case):
    assert run("exit 3", "--retry=7", "--attempts=3", "--retry-delay=0").returncode == 3
    assert endings(case) == [(0, "RETRYING"), (0, "RETRYING"), (0, "FAILED")], "Only the fold numbers them."
    assert [(one.attempts, one.phase) for one in folded(case.events[::-1]).values()] == [(3, "FAILED")]


@pytest.mark.parametrize("script", ["exit 1", "sleep 60"])
def test_a_signal_stops_the_retries_and_the_run_fails(case, script):
    words = [*EXEC, "--attempts=3", "--retry-delay=1h", "sh", "-c", script]
    with subprocess.Popen(words, start_new_session=True) as process:
        until(lambda: endings(case) if script == "exit 1" else case.events, "the first try")
        process.send_signal(signal.SIGTERM)
        assert process.wait(60) == -signal.SIGTERM
    assert endings(case)[-1] == (1, "FAILED")
    assert [one.phase for one in folded(case.events[::-1]).values()] == ["FAILED"]


@pytest.mark.parametrize("option", ["--attempts=0", "--attempts=11", "--attempts=x", "--retry-delay=soon"])
def test_a_bad_option_runs_nothing(case, option):
    done = run("echo ran", option)
    assert done.returncode == 2
    assert done.stdout == b""
    assert option.partition("=")[0].encode() in done.stderr


def test_a_terminal_gets_the_rerun_line_which_even_an_outer_wrapper_does_not_send(case, tmp_path):
    inner = [*EXEC, "--timeout", "1m", "--label", "team=data", "--", "sh", "-c", "test -e fixed # hunter2"]
    own_terminal = ["sh", "-c", 'exec "$@" <>"$(tty)"', "sh"]
    variables = {name: value for name, value in os.environ.items() if name.startswith("FINALITY_")}
    terminal = Terminal([*own_terminal, *EXEC[:-1], "outer", "--", *inner], tmp_path, variables)
    try:
        assert terminal.end() == 1
        line = terminal.output.partition("to retry this run: ")[2].splitlines()[0]
    finally:
        terminal.close()
    (job,) = {event.job for event in case.events if event.series == "backup"}
    assert shlex.split(line) == [*inner[:8], "--retry", job.partition("@")[2], *inner[8:]]
    (tmp_path / "fixed").touch()
    subprocess.run(shlex.split(line), cwd=tmp_path, check=True, timeout=60)
    part = Partition()
    for event in case.events:
        part.record(EVENT, encode_event(event))
    last = [entry for entry in part.entries if entry.get("job") == job][-1]
    assert last["attempts"] == 2
    assert last["outcome"] == "SATISFIED"
    assert not any(b"hunter2" in encode_event(event) for event in case.events)
