"""`make release-check` covers everything, resumes, and counts only a first attempt as a pass."""

from __future__ import annotations

import ast
import json
import re
import subprocess
import sys

import pytest

from finality import __version__
from simulation.mutants import MUTANTS
from support import timing
from support.runner import release_check
from support.runner.groups import Group
from support.runner.release_check import ReleaseCheck
from support.runner.release_parts import first_seed, release_parts
from support.runner.suites import SUITES
from support.tree import ROOT, name_of, python_files, text_of, tree_of

PARTS = release_parts()
CHAOS = re.compile(r"\bmark\.chaos\b")
PARAMETERS = {  # the chaos tests whose cases are divided among parts
    "test_every_mutant_is_detected": lambda: [mutant.name for mutant in MUTANTS],
    "test_an_upgrade_one_service_after_the_other_and_back": lambda: constant("compose/test_upgrade.py", "RELEASES"),
}
FLAKY = """
import pathlib
def test_flaky():
    if not pathlib.Path("out/tried").exists():
        pathlib.Path("out/tried").touch()
        assert False
"""


def constant(file, name):
    return ast.literal_eval(re.search(rf"^{name} = (.+)$", text_of(ROOT / "tests/containers" / file), re.M)[1])


def selected(markers):
    """The paths and test IDs of the parts that run pytest with this expression."""
    return [test for part in PARTS if markers in part.command for test in part.tests]


def chaos_tests(path):
    """The IDs of a file's chaos tests. Collecting them with pytest would take half a minute."""
    marked = [node for node in tree_of(path).body if CHAOS.search(ast.unparse(node))]
    is_shared = not all(isinstance(node, ast.FunctionDef) and node.name.startswith("test_") for node in marked)
    for node in tree_of(path).body if is_shared else marked:
        if getattr(node, "name", "").startswith("test_"):
            cases = [f"[{case}]" for case in PARAMETERS[node.name]()] if node.name in PARAMETERS else [""]
            yield from (f"{name_of(path)}::{node.name}{case}" for case in cases)


def test_every_chaos_test_belongs_to_exactly_one_part():
    files = [path for path in python_files() if CHAOS.search(text_of(path)) and "unit/support/" not in name_of(path)]
    assert [name_of(path) for path in files if not path.name.startswith("test_")] == []
    tests = [test for path in files for test in chaos_tests(path)]
    places = selected("chaos")
    holders = {
        test: [one for one in places if test == one or test.startswith((f"{one}/", f"{one}::"))] for test in tests
    }
    wrong = {test: found for test, found in holders.items() if len(found) != 1}
    assert wrong == {}, "list each of these once in tests/support/runner/release_parts.py"
    assert set(places) == {place for found in holders.values() for place in found}


def test_every_suite_belongs_to_a_part_and_the_other_tests_exist():
    places = selected("not chaos")
    for suite in SUITES.values():
        assert set(suite.tests) <= set(selected(suite.markers or "not chaos"))
    for file, _, test in (place.partition("::") for place in places if "::" in place):
        assert f"def {test}(" in text_of(ROOT / file)


def test_the_parts_have_distinct_names_and_end_within_an_hour():
    assert len({part.name for part in PARTS}) == len(PARTS)
    assert max(part.minutes for part in PARTS) < 60


@pytest.mark.parametrize(("kind", "count"), [("simulator", 5_000), ("promises", 60)])
def test_the_seeds_are_distinct_and_belong_to_this_version(kind, count):
    ranges = [(int(part.command[-3]), int(part.command[-1])) for part in PARTS if part.name.startswith(f"{kind}-")]
    seeds = [seed for start, size in ranges for seed in range(start, start + size)]
    first = first_seed(__version__)
    assert seeds == list(range(first, first + count))
    assert 100_000 < first_seed("1.0.0") + count <= first_seed("1.0.1") < first_seed("1.1.0") < first_seed("2.0.0")


class Project:
    """A git repository whose ignored folder `out` shows which parts ran."""

    def __init__(self, root):
        self.root = root
        (root / "out").mkdir()
        (root / ".gitignore").write_text("out\n__pycache__\n.pytest_cache\n")
        (root / "suites.json").write_text("{}")
        self.git("init")
        self.commit()

    def git(self, *words):
        who = ("-c", "user.name=Test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false")
        return subprocess.run(["git", *who, *words], cwd=self.root, check=True, capture_output=True, text=True).stdout

    def commit(self):
        self.git("add", ".")
        self.git("commit", "--allow-empty", "-m", "Change")
        return self.git("rev-parse", "HEAD").strip()

    def check(self, **scripts):
        parts = [Group(name, ["sh", "-c", f"echo {name} >> out/ran; {text}"], 1) for name, text in scripts.items()]
        return self.check_of(parts)

    def check_of(self, parts):
        return ReleaseCheck(self.root, self.root / "out", parts, self.root / "suites.json")

    def run(self, check, *patterns):
        """Return the names of the scripts that ran."""
        (self.root / "out/ran").write_text("")
        check.run(check.choose(patterns), 2)
        return sorted((self.root / "out/ran").read_text().split())


@pytest.fixture
def project(tmp_path, monkeypatch):
    """It needs git, which `make test` must not require, so its tests are marked as slow."""
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "tests"))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setenv("FINALITY_DATA", str(tmp_path))
    monkeypatch.delenv(timing.VARIABLE, raising=False)
    return Project(tmp_path)


@pytest.mark.slow
def test_a_later_run_skips_the_passes_and_repeats_what_is_named(project):
    first = project.commit()
    scripts = {"a1": "true", "a2": "true", "b": "test -e fixed"}
    assert project.run(project.check(**scripts)) == ["a1", "a2", "b"]
    (project.root / "fixed").touch()
    second = project.commit()
    check = project.check(**scripts)
    assert re.search(rf"^b +{first[:8]} +0.0  failed$", check.table(), re.M)
    assert project.run(check) == ["b"]
    assert re.search(rf"^a1 +{first[:8]} +0.0  passed at an older commit$", check.table(), re.M)
    assert re.search(rf"^b +{second[:8]} +0.0  passed$", check.table(), re.M)
    assert check.table().endswith(f"3 of 3 parts have passed, 1 of them at {second[:8]}.")
    assert check.choose([]) == []
    assert project.run(check, "a1") == ["a1"]
    assert [part.name for part in check.choose(["older"])] == ["a2"]
    assert [part.name for part in check.choose(["a*"])] == ["a1", "a2"]
    with pytest.raises(SystemExit, match=r"No part matches 'c'.*a1, a2, b"):
        check.choose(["c"])


@pytest.mark.slow
def test_a_part_runs_when_the_times_of_the_tests_go_to_another_folder(project, monkeypatch):
    monkeypatch.setenv(timing.VARIABLE, str(project.root / "out/times"))
    assert project.run(project.check(a="true")) == ["a"]


@pytest.mark.slow
def test_an_interrupted_part_loses_its_earlier_pass_and_a_finished_one_keeps_it(project, monkeypatch):
    def interrupt(running):
        if check.results()["quick"]["result"] == "passed":
            raise KeyboardInterrupt

    project.run(project.check(long="true"))
    check = project.check(quick="true", long="sleep 600")
    monkeypatch.setattr(check, "waiting", interrupt)
    with pytest.raises(KeyboardInterrupt):
        project.run(check, "*")
    assert [part.name for part in check.choose([])] == ["long"]


@pytest.mark.slow
def test_a_pass_with_modified_files_does_not_count_for_the_commit(project):
    check = project.check(a="touch new")
    project.run(check)
    assert re.search(r"^a +\w{8}\+modified +0.0  passed with modified files$", check.table(), re.M)
    assert [part.name for part in check.choose(["older"])] == ["a"]


@pytest.mark.slow
def test_the_result_of_a_suite_is_also_recorded_for_ci(project, monkeypatch, capsys):
    monkeypatch.setattr(release_check, "PROGRESS_S", 0)
    check = project.check(dbt="echo half done; sleep 0.3", slurm="false")
    project.run(check)
    suites = json.loads((project.root / "suites.json").read_text())
    assert "passed" in suites["dbt"]
    assert suites["slurm"] == {"digest": "failed"}
    assert "modified" not in check.table()
    assert "dbt: 0 min, half done" in capsys.readouterr().out


@pytest.mark.slow
def test_neither_a_retry_nor_a_skip_is_a_pass(project):
    (project.root / "test_a.py").write_text(FLAKY)
    (project.root / "test_b.py").write_text("import pytest\ndef test_b(): pytest.skip()\n")
    command = [sys.executable, "-m", "pytest", "-pxdist.plugin", "-psupport.runner.results"]
    check = project.check_of([Group(name, command, 5, tests=[f"test_{name}.py"]) for name in "ab"])
    project.run(check)
    a, b = (check.results()[name] for name in "ab")
    assert a["result"] == "needed a retry"
    assert a["retried"] == ["test_a.py::test_flaky"]
    assert b["result"] == "ran no test"
    assert b["skipped"] == ["test_b.py::test_b"]
    assert "a: retried: test_a.py::test_flaky" in check.table()
    assert len(check.choose([])) == 2
