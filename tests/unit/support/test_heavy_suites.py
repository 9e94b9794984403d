"""Which heavy suites a CI run includes."""

from __future__ import annotations

from run import ci
from support.runner import suites
from support.runner.packages import INDIRECT, always_run, unexercised
from support.runner.suites import SERVERLESS_SUITES, SUITES, chosen_suites, digest_of, record_failure, record_pass
from support.tree import ROOT


def test_a_suite_stays_due_until_a_pass_is_recorded(tmp_path, monkeypatch):
    monkeypatch.delenv(suites.VARIABLE, raising=False)
    record = tmp_path / "suites.json"
    code = tmp_path / "services/finality/features/topics/reader.py"
    record.write_text("{}")
    code.parent.mkdir(parents=True)
    code.write_text("first")
    assert chosen_suites(tmp_path, record) == dict.fromkeys(SUITES, "changed")
    for name in SUITES:
        record_pass(name, digest_of(tmp_path, name), record)
    for name in SUITES:
        assert chosen_suites(tmp_path, record) == {name: "oldest pass"}
        record_pass(name, digest_of(tmp_path, name), record)
    oldest = {next(iter(SUITES)): "oldest pass"}
    code.write_text('"""Tidied."""\n\nfirst  # A comment.\n')
    assert chosen_suites(tmp_path, record) == oldest
    for name in SERVERLESS_SUITES:
        record_pass(name, digest_of(tmp_path, name), record)
    code.write_text("second")
    record_pass("dbt", digest_of(tmp_path, "dbt"), record)
    record_failure("slurm", record)
    changed = dict.fromkeys(("registry", "slurm", *SERVERLESS_SUITES), "changed")
    assert chosen_suites(tmp_path, record) == {"agent": "oldest pass"} | changed


def test_ci_runs_a_serverless_suite_only_if_it_is_due(monkeypatch):
    monkeypatch.setenv(suites.VARIABLE, "none")
    always = {group.name for group in ci()}
    monkeypatch.setenv(suites.VARIABLE, "all")
    assert {group.name for group in ci()} - always == set(SERVERLESS_SUITES)


def test_every_test_of_the_promises_belongs_to_one_suite():
    listed = [path for suite in SUITES.values() for path in suite.tests if path.startswith("tests/promises")]
    assert sorted(listed) == sorted(str(path.relative_to(ROOT)) for path in ROOT.glob("tests/promises/**/test_*.py"))


def test_every_source_package_is_exercised():
    assert set(unexercised(ROOT)) <= set(INDIRECT), "add a test that imports the package, or list it in a suite"
    assert set(INDIRECT.values()) <= set(always_run(ROOT))


def test_every_system_has_a_suite_whose_files_exist():
    listed = {path for suite in SUITES.values() for path in suite.tests}
    assert {f"tests/systems/{path.parent.name}" for path in ROOT.glob("tests/systems/*/test_*.py")} <= listed
    places = [*listed, *(f"services/finality/{path}" for suite in SUITES.values() for path in suite.code)]
    assert [place for place in places if not (ROOT / place).exists()] == []
