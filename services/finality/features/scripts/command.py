"""`finality exec`: runs a command, reports it, and ends as the command did.

The wrapper asks `systemctl` whether a time limit caused a SIGTERM, and reports `SIGNAL` if it gets no answer.
"""

from __future__ import annotations

import os
import resource
import signal
import tempfile
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from typing import NamedTuple, TextIO

from finality.core.errors import DependencyError, UsageError
from finality.features.scripts.agent_link import AgentLink
from finality.features.scripts.arguments import Arguments, attempt_count, seconds
from finality.features.scripts.child import ENDING, Child, Exit
from finality.features.scripts.reported_run import ReportedRun
from finality.features.scripts.rerun_line import show_rerun_line
from finality.features.scripts.spark_link import link_spark
from finality.features.scripts.stderr_tail import ErrorTail
from finality.features.scripts.systemd_unit import timed_out_unit

_TIMED_OUT = 124  # as timeout(1) exits
_LINE = 4_096  # characters of one line of metrics
_NAMES = 1_000
_ACTION_GRACE_S = 20.0  # The executor kills this process 30 s after its SIGTERM, and the report must be out by then.


class _Limits(NamedTuple):
    timeout_s: float
    grace_s: float
    is_action: bool


class _Result(NamedTuple):
    """How a try has ended. `code` is the wrapper's exit code, or the negative number of a signal."""

    code: int
    has_failed: bool
    will_retry: bool = False


def execute(arguments: Arguments) -> int:
    """Run the command and return its exit code, or end with its signal. Raises `UsageError` before it starts."""
    timeout_s = seconds("--timeout", arguments.timeout) if arguments.timeout else 0.0
    grace_s = seconds("--kill-after", arguments.kill_after)
    is_action = bool(os.environ.get("FINALITY_ORDER"))
    limits = _Limits(timeout_s, min(grace_s, _ACTION_GRACE_S) if is_action else grace_s, is_action)
    attempts = attempt_count(arguments.attempts)
    delay_s = seconds("--retry-delay", arguments.retry_delay)
    if not arguments.command[0]:
        raise UsageError("the command is empty; put it after --, as in 'finality exec --name backup -- ./backup.sh'")
    run = ReportedRun(arguments.name, _warn, arguments.tenant)
    run.label(dict(label.partition("=")[::2] for label in arguments.labels))
    variables = _variables()
    spark = link_spark(arguments.command, variables, run.name, run.id)
    if arguments.retry:
        run.retry(arguments.retry)
    if spark.warning:
        _warn(spark.warning)
        run.is_detached = True
    # The ID of a linked application follows from the run's, so only the first attempt can have one.
    run.has_application = bool(spark.variables) and run.is_reported and not arguments.retry
    child = Child()
    for number in range(1, attempts + 1):
        own = {**variables, **spark.variables} if run.has_application else variables
        result = _try(run, child, arguments, limits, own, spark.has_errors_in_output, may_retry=number < attempts)
        if not result.will_retry:
            break
        _warn(f"attempt {number} of {attempts} of {run.name} failed; trying again in {delay_s:g} s")
        if received := child.pause(delay_s):
            run.give_up()
            result = _Result(-received, has_failed=True)
            break
        run = run.next_try()
    if result.has_failed and run.is_reported:
        show_rerun_line(arguments, run.id)
    return result.code if result.code >= 0 else _die_of(-result.code)


def _try(
    run: ReportedRun,
    child: Child,
    arguments: Arguments,
    limits: _Limits,
    variables: dict[str, str],
    has_errors_in_output: bool,
    may_retry: bool,
) -> _Result:
    """Run the command once, and report that attempt."""
    tail = None
    metrics = os.devnull
    with suppress(OSError):  # The command runs even without the error tail and the metrics file.
        os.fstat(2)
        tail = None if arguments.no_tail else ErrorTail(run.secrets(), has_errors_in_output)
    with suppress(OSError):
        descriptor, metrics = tempfile.mkstemp(prefix="finality-metrics-")
        os.close(descriptor)
    agent = AgentLink(f"{run.name}@{run.id}", _warn)
    start = partial(child.start_after, agent.join) if agent.is_present else child.start
    try:
        start(arguments.command, variables | {"FINALITY_METRICS": metrics}, tail.redirections if tail else {})
    except OSError as error:
        code = 127 if isinstance(error, FileNotFoundError) else 126
        message = f"cannot run {arguments.command[0]}: {error.strerror}"
        _warn(message)
        run.has_application = False
        _take_metrics(run, metrics)
        run.begin()
        run.end("FAILED", "NOT_STARTED", message, {"exit_code": code, **agent.end()[0]})
        return _Result(code, has_failed=True)
    if tail:
        tail.start()
    run.begin()
    ended = child.wait(limits.timeout_s, limits.grace_s, tail.resize if tail else lambda: None, limits.is_action)
    usage, hung = agent.end()
    is_copied = tail is None or tail.finish(1)
    _take_metrics(run, metrics)
    run.output = tail.output() if tail else []
    result = _report(run, ended, tail.text() if tail else "", arguments.timeout, usage, hung, may_retry)
    while tail and not is_copied and not ENDING & signal.sigpending():  # The reader of our error output is slow.
        is_copied = tail.finish(1)
    if hung:
        _warn(f"the node agent stopped {run.name}. {hung}")
    elif ended.has_timed_out:
        _warn(f"stopped {run.name}, because it ran longer than {arguments.timeout}")
    return result


def flush(tenant: str) -> None:
    """Send the spooled reports, and warn about those that need other settings.

    Raises `UsageError` without a URL, and `DependencyError` if sending fails.
    """
    from finality.features.scripts.delivery import Delivery
    from finality.features.scripts.output_delivery import OutputDelivery

    url, token, usual = (os.environ.get(f"FINALITY_{name}", "").strip() for name in ("URL", "TOKEN", "TENANT"))
    if not url:
        raise UsageError("FINALITY_URL is not set; set it to the URL of Finality's API")
    delivery = Delivery(url, token, tenant or usual)
    is_empty = delivery.flush()
    for line in dict.fromkeys([*delivery.warnings, *delivery.left_behind()]):
        _warn(line)
    if not is_empty:
        raise DependencyError(f"the spooled reports were not sent ({delivery.trouble}); {delivery.remedy()}")
    OutputDelivery(delivery).flush()


def _variables() -> dict[str, str]:
    """Return the environment as the caller gave it. In the C locale, as under cron, Python sets LC_CTYPE itself."""
    variables = dict(os.environ)
    with suppress(OSError), open("/proc/self/environ", "rb") as file:
        given = [os.fsdecode(entry[9:]) for entry in file.read().split(b"\0") if entry.startswith(b"LC_CTYPE=")]
        variables.pop("LC_CTYPE", None)
        variables |= {"LC_CTYPE": given[0]} if given else {}
    return variables


def _report(
    run: ReportedRun, ended: Exit, tail: str, timeout: str, usage: dict[str, str], hung: str, may_retry: bool = False
) -> _Result:
    phase, reason, message = _ending(ended, tail, timeout, usage, hung)
    will_retry = may_retry and phase == "FAILED" and not ended.was_interrupted
    run.end(phase, reason, message, _measured(ended, usage), will_retry)
    return _Result(_TIMED_OUT if hung or ended.has_timed_out else ended.code, phase == "FAILED", will_retry)


def _measured(ended: Exit, usage: dict[str, str]) -> dict[str, float | str]:
    measured: dict[str, float | str] = dict(usage)
    measured |= {"cpu_seconds": ended.cpu_seconds, "peak_memory_bytes": ended.peak_memory_bytes}
    measured |= {"exit_code": ended.code} if ended.code >= 0 else {"exit_code": 128 - ended.code, "signal": -ended.code}
    return measured


def _ending(ended: Exit, tail: str, timeout: str, usage: dict[str, str], hung: str) -> tuple[str, str, str]:
    """Return the phase, the reason and the message to report."""
    if hung:
        return "FAILED", "HUNG", f"{tail}\n{hung}"
    if ended.has_timed_out:
        return "FAILED", "TIMEOUT", f"{tail}\nThe command timed out after {timeout}."
    if ended.was_oom_killed or (ended.code and usage.get("usage_oom_kills", "0") != "0"):
        return "FAILED", "OOM", f"{tail}\nThe kernel killed a process of the command for lack of memory."
    if (ended.was_terminated or ended.code == -signal.SIGTERM) and (unit := timed_out_unit()):
        return "FAILED", "TIMEOUT", f"{tail}\nsystemd stopped {unit}, because it exceeded its time limit."
    if ended.was_terminated:
        return "FAILED", "SIGNAL", f"{tail}\nThe command was terminated with SIGTERM."
    if ended.code < 0:
        phase = "CANCELLED" if ended.was_interrupted and -ended.code in ENDING else "FAILED"
        return phase, "SIGNAL", f"{tail}\nThe command was ended by signal {-ended.code}."
    if ended.code:
        return "FAILED", "ERROR", tail or f"The command exited with code {ended.code}."
    return "SUCCEEDED", "", ""


def _take_metrics(run: ReportedRun, path: str) -> None:
    """Read the NAME=NUMBER lines that the command wrote, and delete their file."""
    if path == os.devnull:
        return
    last: dict[str, str] = {}
    with suppress(OSError):
        with open(path, encoding="utf-8", errors="replace") as file:
            for name, value in _metrics_in(file):
                if name in last or len(last) < _NAMES:
                    last[name] = value
        os.unlink(path)
    for name, value in last.items():
        run.metric(name, value)


def _metrics_in(file: TextIO) -> Iterator[tuple[str, str]]:
    """Yield the name and the value of each line. A line that is too long gets an empty value."""
    while line := file.readline(_LINE):
        name, _, value = line.partition("=")
        while len(line) == _LINE and not line.endswith("\n"):
            line = file.readline(_LINE)
            value = ""
        if name.strip():
            yield name.strip(), value.strip()


def _die_of(number: int) -> int:
    """End this process with a signal. A shell stops its loop after Ctrl-C only if the signal killed the child."""
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    with suppress(OSError):  # SIGKILL has no handler to reset.
        signal.signal(number, signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, {number})
    signal.raise_signal(number)
    return 128 + number


def _warn(line: str) -> None:
    with suppress(OSError):
        os.write(2, f"finality: {line}\n".encode(errors="replace"))
