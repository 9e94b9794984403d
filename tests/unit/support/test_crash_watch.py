"""A crashed service fails the run, however it was started and even if the retry passes."""

from __future__ import annotations

import re

import pytest

from support.runner.toy_project import run_pytest

SERVICE = "import os, subprocess, sys, time\nexec(sys.argv[2])\n"
TESTS = """
import os, pathlib, signal, subprocess, sys, pytest
from support.cases.running import Running, finality
from support.waiting import until

ATTEMPTS = []
DIES = "os.kill(os.getpid(), 9)"
LOGS = '''print('{"event": "task_failed", "message": "%s"}')'''

@pytest.fixture(autouse=True)
def attempt(request): ATTEMPTS.append(request.node.name)

def is_retry(): return ATTEMPTS.count(ATTEMPTS[-1]) > 1

def service(code, word="run"):
    return [sys.executable, "bin/finality", word, "" if is_retry() else code]

def run(code, word="run"):
    running = Running("service", service(code, word), pathlib.Path("log"))
    until(lambda: running.code is not None, "its end")
    running.log.unlink()

def forked(folder):
    os.mkfifo(folder / "never.toml")
    return finality(folder / "log", folder / "never.toml", "run", "ingest")

def test_crash_signal(): run(DIES)
def test_crash_exception(): run("1 / 0")
def test_crash_survived(): run(LOGS % "unexpected KeyError")
def test_crash_piped(): subprocess.run(service("sys.exit('finality: unexpected KeyError: 1')"), capture_output=True)
def test_crash_in_drill(): run(f"subprocess.run({service(DIES)!r})", "drill")
@pytest.mark.provokes_crash("KeyError")
def test_crash_other_than_declared(): run(DIES)
def test_crash_forked(tmp_path):
    if not is_retry():
        running = forked(tmp_path)
        os.system(f"kill -9 {running.pid}")
        running.assert_exits(-9)

@pytest.mark.provokes_crash("SIGKILL")
def test_declared(): run(DIES)
def test_known_error(): run(LOGS % "the disk is full" + "; sys.exit(1)")
def test_killed(tmp_path): forked(tmp_path).kill()
def test_killed_by_drill(): run(f"p = subprocess.Popen({service('time.sleep(60)')!r}); p.kill(); p.wait()", "drill")
def test_group_killed():
    with subprocess.Popen(service("time.sleep(60)"), start_new_session=True) as process:
        os.killpg(process.pid, signal.SIGKILL)
"""


@pytest.mark.slow
@pytest.mark.parametrize("workers", [0, 2])
def test_only_undeclared_crashes_fail_the_run_although_their_retry_passes(tmp_path, workers):
    done = run_pytest(tmp_path, {"bin/finality": SERVICE, "tests/new/test_a.py": TESTS}, f"-n{workers}")
    expected = re.findall(r"def (test_crash\w+)", TESTS)
    assert done.returncode == 1
    assert f" passed, {len(expected)} rerun in " in done.stdout, done.stdout
    assert "FAILED" not in done.stdout
    assert re.findall(r"^RERUN tests/new/test_a.py::(\w+)", done.stdout, re.M) == expected
    assert re.findall(r"^tests/new/test_a.py::(\w+)\S*: ", done.stdout.partition("Crashes")[2], re.M) == expected
