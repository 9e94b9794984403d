"""The test runner on small projects: what it retries, what it reports, and that it never hides a failure."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest

from support import timing
from support.runner import chaos_slices
from support.runner.groups import Group, GroupRunner
from support.tree import ROOT

PLUGINS = ("runner.ordering", "runner.results", "timing")
PASSES = "def test_passes(): pass\n"
FLAKY = """
import os, pathlib
def test_flaky():
    tried = pathlib.Path("tried")
    if not tried.exists():
        tried.touch()
        {}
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


@pytest.fixture(autouse=True)
def environment(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "tests"))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.delenv(timing.VARIABLE, raising=False)


def passes(project: Path, files: dict[str, str], workers: int = 1) -> bool:
    for name, text in {"pytest.ini": "[pytest]\n", **files}.items():
        (project / name).parent.mkdir(parents=True, exist_ok=True)
        (project / name).write_text(text)
    plugins = ["-pxdist.plugin", *(f"-psupport.{name}" for name in PLUGINS)]
    command = [sys.executable, "-m", "pytest", *plugins, "--dist=loadgroup"]
    return GroupRunner(project, project).all([Group("some", command, 10, tests=["tests"], workers=workers)])


@pytest.mark.parametrize(
    ("failure", "workers"), [("assert False", 1), pytest.param("os._exit(9)", 2, marks=pytest.mark.slow)]
)
def test_a_server_test_is_retried_once_and_named(
    failure: str, workers: int, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert passes(tmp_path, {"tests/new/test_a.py": FLAKY.format(failure) + PASSES}, workers)
    summary = capsys.readouterr().out.partition("slowest tests")[2]
    assert "passed on retry: tests/new/test_a.py::test_flaky\n" in summary
    assert summary.count("test_a.py::test_passes") == 1


@pytest.mark.slow
def test_a_retry_does_not_hide_a_segmentation_fault_of_pytest(tmp_path: Path) -> None:
    assert not passes(tmp_path, {"tests/new/test_a.py": FLAKY.format("os.kill(os.getpid(), 11)")})


@pytest.mark.slow
def test_only_a_pass_at_the_first_attempt_counts_for_a_suite(tmp_path: Path) -> None:
    files = {"a": PASSES, "b": FLAKY.format("assert False"), "c": "import pytest\ndef test_c(): pytest.skip()"}
    for name, text in files.items():
        (tmp_path / f"test_{name}.py").write_text(text)
    run = GroupRunner(tmp_path, tmp_path)
    command = [sys.executable, "-m", "pytest", "-pxdist.plugin", "-psupport.runner.results"]
    assert run.all([Group("some", command, 10, tests=["."])])
    assert [run.verdict_of([f"test_{name}.py"]) for name in "abcd"] == [True, False, None, None]
    assert run.verdict_of(["test_a.py"], "some") is True
    assert run.verdict_of(["test_a.py"], "another") is None


def test_groups_run_together_unless_they_conflict_or_exceed_the_limit(tmp_path: Path) -> None:
    alone = [Group(name, ["sh", "-c", "mkdir held && sleep 0.2 && rmdir held"], 1) for name in "ab"]
    assert GroupRunner(tmp_path, tmp_path, 1).all(alone)
    assert GroupRunner(tmp_path, tmp_path, 2).all([group._replace(holds=("it",)) for group in alone])
    meet = "touch $0; until [ -e a -a -e b ]; do sleep 0.05; done"
    assert GroupRunner(tmp_path, tmp_path, 2).all([Group(name, ["sh", "-c", meet, name], 1) for name in "ab"])


def test_a_unit_test_is_never_retried(tmp_path: Path) -> None:
    assert not passes(tmp_path, {"tests/unit/test_a.py": FLAKY.format("assert False")})


def test_a_test_that_fails_twice_fails_the_run(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert not passes(tmp_path, {"tests/new/test_a.py": "def test_wrong(): assert False\n"})
    assert "failed again: tests/new/test_a.py::test_wrong\n" in capsys.readouterr().out


@pytest.mark.slow
def test_a_retry_does_not_hide_a_file_that_cannot_be_imported(tmp_path: Path) -> None:
    files = {"tests/new/test_a.py": FLAKY.format("assert False"), "tests/new/test_b.py": "import no_such_module\n"}
    assert not passes(tmp_path, files, workers=2)


def test_a_group_that_exceeds_its_time_limit_is_killed(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert not GroupRunner(tmp_path, tmp_path).all([Group("endless", ["sleep", "600"], 0.001)])
    assert "timed out" in capsys.readouterr().out


def test_an_expensive_server_starts_once_and_stops_after_its_last_test(tmp_path: Path) -> None:
    needs = "def test_needs(stack3): pass\n"
    later = "import os\ndef test_later(): assert os.path.exists('stopped')\n"
    files = {"conftest.py": EXPENSIVE, "test_a.py": needs, "test_b.py": later, "test_c.py": needs}
    assert passes(tmp_path, {f"tests/unit/{name}": text for name, text in files.items()})


def test_every_chaos_slice_names_tests_that_exist() -> None:
    for prefix in (prefix for prefixes in chaos_slices.SLICES.values() for prefix in prefixes):
        file, _, test = prefix.partition("::")
        text = (ROOT / file).read_text("utf-8")
        assert "pytest.mark.chaos" in text, prefix
        assert f"def {test.partition('[')[0]}" in text, prefix


def test_the_environment_chooses_the_chaos_slice(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(chaos_slices.VARIABLE, "upgrade")
    assert chaos_slices.chosen_slice() == "upgrade"
    monkeypatch.setenv(chaos_slices.VARIABLE, "wrong")
    with pytest.raises(SystemExit, match=r"choose one of .*upgrade"):
        chaos_slices.chosen_slice()
