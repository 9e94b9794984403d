"""A crashed service fails the run, however it was started and even if the retry passes."""

from __future__ import annotations

import re
import sys

import pytest

from support import timing
from support.runner.groups import Group, GroupRunner
from support.tree import ROOT

SERVICE = "import os, subprocess, sys, time\nexec(sys.argv[2])\n"
TESTS = """
import os, pathlib, signal, subprocess, sys, pytest
from support.cases.running import Running, finality
from support.waiting import until

IS_RETRY = os.path.exists("tried")
pathlib.Path("tried").touch()
DIES = "os.kill(os.getpid(), 9)"
LOGS = '''print('{"event": "task_failed", "message": "%s"}')'''

def service(code, word="run"):
    return [sys.executable, "bin/finality", word, "" if IS_RETRY else code]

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
    if not IS_RETRY:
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
def test_only_undeclared_crashes_fail_the_run_although_their_retry_passes(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "tests"))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.delenv(timing.VARIABLE, raising=False)
    (tmp_path / "bin").mkdir()
    for name, text in {"pytest.ini": "[pytest]\n", "bin/finality": SERVICE, "test_a.py": TESTS}.items():
        (tmp_path / name).write_text(text)
    command = [sys.executable, "-m", "pytest", "-pxdist.plugin", "-psupport.runner.results", "-psupport.crashes.plugin"]
    run = GroupRunner(tmp_path, tmp_path)
    assert not run.all([Group("some", command, 10, tests=["test_a.py"])])
    before, _, crashes = capsys.readouterr().out.partition("\nCrashes")
    expected = re.findall(r"def (test_crash\w+)", TESTS)
    assert re.findall(r"test_a.py::(\w+)", crashes) == expected, before
    assert re.findall(r"passed on retry: test_a.py::(\w+)", before) == expected
    assert run.verdict_of(["test_a.py"]) is False
