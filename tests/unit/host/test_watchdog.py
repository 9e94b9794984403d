"""The watchdog, with stand-in components in a process of their own."""

import gc
import json
import os
import signal
import subprocess
import sys
import time
from math import inf
from types import SimpleNamespace

import pytest

from finality.core.errors import UsageError
from finality.host.runner import Phase, Policy, Runner
from finality.host.watchdog import Watchdog
from finality.runtime.telemetry.health import Pulse
from support.waiting import until

PROGRAM = """
import ctypes, os, signal, sys, time
signal.signal(signal.SIGHUP, signal.SIG_DFL)  # The tests may run under nohup.
from math import inf
from finality.core.errors import FinalityError
from finality.host.host import Host
from finality.host.runner import Policy, Runner
from finality.runtime.log_lines import open_lines
from finality.runtime.service_log import SERVICE_LOG
from finality.runtime.telemetry.health import made_progress

def spins():
    while True:
        try:
            sum(range(100))
        except Exception:
            pass

def spins_in_the_index():
    exec("while True: pass", {"__name__": "finality.index.job_index"})

def blocks():
    while True:
        ctypes.CDLL(None).sleep(600)

def holds_the_lock():
    library = ctypes.PyDLL(None)
    mutex = ctypes.create_string_buffer(256)
    library.pthread_mutex_init(mutex, None)
    library.pthread_mutex_lock(mutex)
    library.pthread_mutex_lock(mutex)

def progresses():
    for _ in range(30):
        time.sleep(0.1)
        made_progress()

class Part:
    def step(self):
        time.sleep(0.01)
        if os.path.exists("go"):
            os.remove("go")
            globals()[sys.argv[1]]()
            SERVICE_LOG.event("returned", "returned")
        return 0
    def metrics(self):
        return []
    def drain(self):
        SERVICE_LOG.event("drained", "drained")
    def close(self):
        SERVICE_LOG.event("closed", "closed")

class Other(Part):
    def __init__(self):
        host.start(Runner({"service": "part", "site": "a"}, Part, Policy(inf)))
    def step(self):
        time.sleep(0.01)
        return 0

labels = {"service": "main", "site": "a"}
host = Host(open_lines(SERVICE_LOG, "json", "info", **labels))
host.timeout_s = lambda: 1.5
try:
    host.run(Runner(labels, Other, Policy(inf, is_main=True)))
except FinalityError as error:
    sys.exit(error.exit_code)
"""


class Watched:
    def __init__(self, folder, how, **options):
        self.log = folder / "log"
        self.go = folder / "go"
        with self.log.open("wb") as log:
            self.process = subprocess.Popen([sys.executable, "-c", PROGRAM, how], cwd=folder, stderr=log, **options)

    def lines(self, service="part"):
        rows = [json.loads(row) for row in self.log.read_text().splitlines() if row[:1] + row[-1:] == "{}"]
        return [row for row in rows if row.get("service", service) == service]

    def events(self, service="part"):
        return [row["event"] for row in self.lines(service)]


@pytest.fixture
def watched(tmp_path):
    made = []

    def start(how, **options):
        made.append(host := Watched(tmp_path, how, **options))
        until(host.events, "the start")
        time.sleep(0.2)  # The first step has a longer limit.
        return host

    yield start
    for host in made:
        host.process.kill()
        host.process.wait()


@pytest.mark.slow
def test_a_spinning_step_is_logged_then_interrupted_and_its_component_is_rebuilt_without_a_drain(watched):
    host = watched("spins")
    host.go.touch()
    until(lambda: host.events().count("running") == 2, host.events)
    assert host.events() == ["running", "step_stuck", "step_interrupted", "closed", "restarting", "running"]
    assert "in spins < __main__" in host.lines()[1]["message"]
    assert host.events("main") == ["running"]
    host.process.terminate()
    assert host.process.wait(60) == 0


@pytest.mark.slow
@pytest.mark.parametrize(("how", "reason"), [("blocks", "cannot be interrupted"), ("spins_in_the_index", "shared")])
def test_the_process_drains_the_others_and_exits_if_an_interruption_is_not_enough(watched, how, reason):
    host = watched(how)
    host.go.touch()
    assert host.process.wait(60) == 1
    assert host.events()[:3] == ["running", "step_stuck", "step_interrupted"]
    assert reason in host.lines()[-1]["message"]
    assert host.events("main") == ["running", "drained", "closed", "stopped"]


@pytest.mark.slow
def test_c_code_that_holds_the_interpreter_lock_ends_the_process_with_its_stack(watched):
    host = watched("holds_the_lock")
    host.go.touch()
    assert host.process.wait(60) == signal.SIGUSR2
    assert host.events() == ["running", "interpreter_blocked", "interpreter_blocked"]
    assert "in holds_the_lock" in host.log.read_text()


@pytest.mark.slow
def test_neither_a_stopped_process_nor_a_long_step_that_progresses_is_stuck(watched):
    host = watched("progresses")
    host.go.touch()
    until(lambda: not host.go.exists(), "the long step")
    host.process.send_signal(signal.SIGSTOP)
    time.sleep(5)
    host.process.send_signal(signal.SIGCONT)
    until(lambda: "returned" in host.events(), host.events)
    assert host.events() == ["running", "returned"]


@pytest.mark.slow
def test_sighup_stops_the_process_only_once_its_terminal_is_closed(watched):
    ours, theirs = os.openpty()
    host = watched("progresses", stdin=theirs)
    os.close(theirs)
    host.process.send_signal(signal.SIGHUP)
    with pytest.raises(subprocess.TimeoutExpired):
        host.process.wait(1)
    os.close(ours)
    host.process.send_signal(signal.SIGHUP)
    assert host.process.wait(60) == 0
    assert host.events()[-1] == "stopped"


class Ticked:
    """A watchdog with a limit of 10 s, and a runner without a thread."""

    def __init__(self, phase, has_stepped=True):
        self.now = 0.0
        self.failures = []
        self.runner = Runner({"service": "part", "site": "a"}, None, Policy(inf))
        self.runner.pulse = Pulse(lambda: self.now)
        self.runner.phase = phase
        if has_stepped:
            self.runner.pulse.beat()
        self.watchdog = Watchdog(lambda: [self.runner], lambda: 10, lambda *failure: self.failures.append(failure))

    def seconds_until_stuck(self, tick_s=0.5):
        for ticks in range(1, 1_000):
            self.now += tick_s
            self.watchdog.tick()
            if self.watchdog.metrics()[0].value:
                return ticks / 2
        return inf


@pytest.mark.parametrize(
    ("phase", "has_stepped", "seconds"),
    [(Phase.STEPPING, True, 10), (Phase.STEPPING, False, 100), (Phase.CLOSING, True, 30), (Phase.BUILDING, False, inf)],
)
def test_loading_and_closing_get_more_time(phase, has_stepped, seconds):
    assert Ticked(phase, has_stepped).seconds_until_stuck() == seconds


def test_time_in_which_the_watchdog_could_not_run_does_not_count():
    assert Ticked(Phase.STEPPING).seconds_until_stuck(tick_s=3_600) == 10


def test_each_interruption_doubles_the_limit():
    case = Ticked(Phase.STEPPING)
    for limit in (10, 20, 40):
        assert case.seconds_until_stuck() == pytest.approx(limit, abs=0.5)
        for _ in range(limit):
            case.now += 0.5
            case.watchdog.tick()
        case.runner.pulse.beat()
    assert case.failures == []


def test_a_rebuild_that_finds_a_damaged_file_waits_instead_of_ending_the_process():
    files = ["good"]
    host = SimpleNamespace(step=int, metrics=list, close=str)

    def build():
        if files[-1] != "good":
            raise UsageError("tls.crt cannot be used")
        return host

    runner = Runner({"service": "part", "site": "a"}, build, Policy(0))
    interval = sys.getswitchinterval()
    thresholds = gc.get_threshold()
    runner.start(lambda: None)
    until(lambda: runner.phase is Phase.STEPPING, "the first build")
    runner.pause()
    until(lambda: runner.is_at_rest, "the pause")
    files.append("damaged")
    runner.resume()
    until(lambda: runner.pulse.lacks_readiness() == "tls.crt cannot be used", "the reason")
    files.append("good")
    until(lambda: not runner.pulse.lacks_readiness(), "the recovery")
    runner.stop()
    assert (runner.join(60), runner.error) == (True, None)
    sys.setswitchinterval(interval)  # A running loop tunes the interpreter.
    gc.set_threshold(*thresholds)
    gc.unfreeze()
