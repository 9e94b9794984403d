"""This project's pytest settings on small projects: what they select and retry, and that they hide no failure."""

from __future__ import annotations

import re

import pytest

from support.runner.toy_project import run_pytest
from support.tree import ROOT

pytestmark = pytest.mark.slow
PASSES = "def test_passes(): pass\n"
FLAKY = """
import os, pathlib, pytest
def test_flaky():
    tried = pathlib.Path("tried")
    if not tried.exists():
        tried.touch()
        {}
"""
KINDS = """
import pytest
def test_passes(): pass
@pytest.mark.slow
def test_slow(): pass
@pytest.mark.release
def test_long(): pass
"""
EXPENSIVE = """
import pathlib, pytest
@pytest.fixture(scope="session")
def stack3():
    pathlib.Path("runs").touch(exist_ok=False)
    yield
    pathlib.Path("runs").unlink()
    pathlib.Path("stopped").touch(exist_ok=False)
"""
SAVED_STORIES = """
import pathlib, pytest
@pytest.fixture(scope="session")
def player(worker_id):
    pathlib.Path(worker_id).touch(exist_ok=False)
@pytest.mark.parametrize("story", range(6))
def test_saved_story_has_no_violations(player, story): pass
"""


def test_ci_runs_each_test_once_unless_it_has_the_marker_release(tmp_path):
    files = {f"tests/{folder}/test_in_{folder}.py": KINDS for folder in ("unit", "promises", "new", "systems")}

    def selected(*options):
        return sorted(re.findall(r"test_in_(\w+).py::test_(\w+)", run_pytest(tmp_path, files, "--co", *options).stdout))

    commands = (ROOT / "Makefile").read_text() + (ROOT / ".ci" / "run").read_text()
    in_ci = sorted(test for markers in re.findall(r" -m '([^']+)'", commands) for test in selected("-m", markers))
    assert in_ci == [(folder, name) for folder in ("new", "promises", "unit") for name in ("passes", "slow")]
    assert in_ci == selected()


@pytest.mark.parametrize("workers", [0, 2])
def test_a_server_test_is_retried_once_and_named(workers, tmp_path):
    done = run_pytest(
        tmp_path, {"tests/new/test_a.py": FLAKY.format("assert 'first' == 'try'") + PASSES}, f"-n{workers}"
    )
    assert done.returncode == 0, done.stdout
    assert re.findall(r"^RERUN tests/new/test_a.py::(\w+)", done.stdout, re.M) == ["test_flaky"]
    assert "assert 'first' == 'try'" in done.stdout


@pytest.mark.parametrize("workers", [0, 2])
def test_a_retry_does_not_hide_a_segmentation_fault_of_pytest(workers, tmp_path):
    done = run_pytest(tmp_path, {"tests/new/test_a.py": FLAKY.format("os.kill(os.getpid(), 11)")}, f"-n{workers}")
    assert done.returncode == (1 if workers else -11)


def test_a_unit_test_is_never_retried(tmp_path):
    assert run_pytest(tmp_path, {"tests/unit/test_a.py": FLAKY.format("assert False")}).returncode == 1


def test_a_release_test_is_never_retried(tmp_path):
    text = FLAKY.format("assert False") + "pytestmark = pytest.mark.release\n"
    assert run_pytest(tmp_path, {"tests/new/test_a.py": text}, "-m", "release").returncode == 1


def test_a_test_that_fails_twice_fails_the_run(tmp_path):
    done = run_pytest(tmp_path, {"tests/new/test_a.py": "def test_wrong(): assert False\n"})
    assert done.returncode == 1
    assert "1 failed, 1 rerun" in done.stdout


def test_a_retry_does_not_hide_a_file_that_cannot_be_imported(tmp_path):
    files = {"tests/new/test_a.py": FLAKY.format("assert False"), "tests/new/test_b.py": "import no_such_module\n"}
    assert run_pytest(tmp_path, files, "-n2").returncode == 1


def test_an_expensive_server_starts_once_and_stops_after_its_last_test(tmp_path):
    needs = "def test_needs(stack3): pass\n"
    later = "import os\ndef test_later(): assert os.path.exists('stopped')\n"
    files = {"conftest.py": EXPENSIVE, "test_a.py": needs, "test_b.py": later, "test_c.py": needs}
    done = run_pytest(tmp_path, {f"tests/unit/{name}": text for name, text in files.items()})
    assert done.returncode == 0, done.stdout


def test_the_workers_share_the_saved_stories_and_each_starts_one_player(tmp_path):
    done = run_pytest(tmp_path, {"tests/promises/test_regressions.py": SAVED_STORIES}, "-n2")
    assert "6 passed" in done.stdout
    assert sorted(path.name for path in tmp_path.glob("gw*")) == ["gw0", "gw1"]
