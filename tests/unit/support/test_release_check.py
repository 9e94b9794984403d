"""`make release-check` covers every release test, resumes, and counts only results for the present product."""

from __future__ import annotations

import re
import signal
import subprocess

import pytest

from finality import __version__
from support.runner.release_check import ReleaseCheck
from support.runner.release_parts import PYTEST, first_seed, release_parts
from support.runner.toy_project import write_project
from support.tree import ROOT

TESTS = """
import os, pathlib, signal, pytest

@pytest.fixture(autouse=True)
def noted(request):
    with open("ran", "a") as file:
        file.write(request.node.originalname.removeprefix("test_") + " ")

@pytest.fixture(scope="module")
def shared(): pass

def test_first(): pass
def test_prepares(shared): pass
def test_interrupted(shared):
    if os.path.exists("interrupt"):
        os.kill(os.getppid(), signal.SIGUSR1)
        signal.pause()
def test_broken(): assert not os.path.exists("broken")
"""


def test_every_folder_of_an_outside_system_belongs_to_a_part():
    folders = {ROOT / command[-1] for command in release_parts()["systems"]}
    assert [path for path in ROOT.glob("tests/systems/**/test_*.py") if folders.isdisjoint(path.parents)] == []


@pytest.mark.parametrize(("part", "count"), [("simulator", 1_000), ("promises", 60)])
def test_the_seeds_are_distinct_and_belong_to_this_version(part, count):
    ((*_, first, _, seeds),) = release_parts()[part]
    assert int(first) == first_seed(__version__)
    assert int(seeds) == count
    assert 100_000 < first_seed("1.0.0") + count <= first_seed("1.0.1") < first_seed("1.1.0") < first_seed("2.0.0")


class Project:
    """A git repository whose file `ran` shows which commands and tests ran."""

    def __init__(self, root):
        self.root = root
        write_project(root, {"services/code.py": "", "tests/unit/test_a.py": TESTS})
        self.git("init")
        self.commit()

    def git(self, *words):
        who = ("-c", "user.name=Test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false")
        return subprocess.run(["git", *who, *words], cwd=self.root, check=True, capture_output=True, text=True).stdout

    def commit(self):
        self.git("add", "services", "pyproject.toml")
        self.git("commit", "--allow-empty", "-m", "Change")
        return self.git("rev-parse", "HEAD")[:8]

    def check(self, **scripts):
        parts = {name: [["sh", "-c", f"echo {name} >> ran; {text}"]] for name, text in scripts.items()}
        return ReleaseCheck(self.root, parts)

    def ran(self):
        """Return the names that were noted since the last call."""
        names = (self.root / "ran").read_text().split()
        (self.root / "ran").write_text("")
        return names


@pytest.fixture
def project(tmp_path):
    """It needs git, which `make test` must not require, so its tests are marked as slow."""
    return Project(tmp_path)


@pytest.mark.slow
def test_a_later_run_skips_the_passes_until_the_product_changes(project):
    first = project.commit()
    check = project.check(a="true", b="test -e fixed")
    assert not check.run(["a", "b"])
    assert project.ran() == ["a", "b"]
    assert re.search(rf"^b +{first} +0.0 +1  failed$", check.table(), re.M)

    (project.root / "fixed").touch()
    second = project.commit()
    assert check.run(["a", "b"])
    assert project.ran() == ["b"]
    assert re.search(rf"^a +{first} +0.0 +1  passed\nb +{second} +0.0 +2  passed\n2 of 2 ", check.table(), re.M)

    (project.root / "services" / "code.py").write_text("changed")
    assert check.table().endswith("passed, but the product has changed\n0 of 2 parts have passed.")
    with pytest.raises(SystemExit, match="uncommitted changes"):
        check.run(["a"])
    project.commit()
    assert check.run(["a", "b"])
    assert project.ran() == ["a", "b"]


@pytest.mark.slow
def test_a_pass_with_modified_files_does_not_count_for_the_commit(project):
    check = project.check(a="touch services/new.py")
    assert not check.run(["a"])
    (project.root / "services" / "new.py").unlink()
    assert "not run" in check.table()


@pytest.mark.slow
def test_an_interrupted_part_resumes_with_the_tests_that_have_not_passed(project, interrupted_by_sigusr1):
    check = ReleaseCheck(project.root, {"quick": [["sh", "-c", "echo quick >> ran"]], "long": [PYTEST, ["true"]]})
    for name in ("interrupt", "broken"):
        (project.root / name).touch()
    with pytest.raises(KeyboardInterrupt):
        check.run(["quick", "long"])
    assert project.ran() == ["quick", "first", "prepares", "interrupted"]
    assert re.search(r"^quick .* passed\nlong .* interrupted$", check.table(), re.M)

    (project.root / "interrupt").unlink()
    assert not check.run(["quick", "long"])
    assert project.ran() == ["prepares", "interrupted", "broken"]
    assert "::test_broken (call)" in (project.root / "build/release-check/long/passed-1.failures").read_text()

    (project.root / "broken").unlink()
    assert check.run(["quick", "long"])
    assert project.ran() == ["broken"]


@pytest.mark.slow
def test_a_command_that_selects_no_test_fails_unless_its_tests_have_passed(project):
    assert not ReleaseCheck(project.root, {"a": [[*PYTEST, "-n2"], [*PYTEST, "-k", "nothing"]]}).run(["a"])
    assert len(project.ran()) == 4
    assert ReleaseCheck(project.root, {"a": [[*PYTEST, "-n2"]]}).run(["a"])
    assert project.ran() == []


@pytest.fixture
def interrupted_by_sigusr1():
    """A worker of pytest-xdist may ignore SIGINT."""
    before = signal.signal(signal.SIGUSR1, signal.default_int_handler)
    yield
    signal.signal(signal.SIGUSR1, before)
