"""The index converts an earlier file, finds the labels of `splitBy`, and knows each contract's latest run."""

from __future__ import annotations

import json
from contextlib import closing
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from typer.testing import CliRunner

from finality.cli import contracts
from finality.core.errors import DependencyError
from finality.core.log.read_entries import CertifiedEntry
from finality.core.notes import Notes
from finality.features.contracts.apply import Applied
from finality.features.contracts.last_selected import record_selected
from finality.index import contract_version_cache, follow_log, tables
from finality.index.find_series import SeriesQuery
from finality.index.job_query import JobQuery
from finality.index.read_index import IndexReader
from finality.index.write_index import IndexWriter
from support.across_runs.dependent_runs import contract
from support.api.api_case import ApiCase
from support.api.written_runs import T0, downgrade_to_schema_4, index_runs, run_entry
from support.command import faults_of

BACK_TO_FORM_3 = """
drop table members; drop table reruns; drop index jobs_by_member;
alter table jobs drop member; alter table jobs drop missed; alter table series drop members;
alter table kinds rename flags to owing; update kinds set owing = 0;
update jobs set state = 'failed' where state = 'cancelled'; update series set state = 'succeeded';
update facts set text = '3' where name = 'form';
"""


@pytest.mark.sqlite_only
def test_upgrade_from_schema_3_adds_members_and_misses(tmp_path):
    runs = [
        run_entry("again", 1, "VIOLATED", series="other", marks=["RERUN"]),
        run_entry("a", 1, "VIOLATED", series="load", reruns=["acme/airflow/prod/run/again"]),
        run_entry("b", 2, series="load", job="acme/airflow/staging/run/b"),
        run_entry("c", 2, "VIOLATED", series="lint", phase="SKIPPED", contract=["default", ""]),
    ]
    index_runs(tmp_path / "i", runs)
    downgrade_to_schema_4(tmp_path / "i", BACK_TO_FORM_3)
    index_runs(tmp_path / "i", [])
    with closing(IndexReader(tmp_path / "i")) as jobs:
        assert jobs.series(SeriesQuery(), 9)[1] == {"failed": 1, "cancelled": 1}
        assert jobs.counts(JobQuery()).total() == 3
        assert jobs.counts(JobQuery(unmet=True)).total() == 1


def test_no_entry_is_lost_while_the_contracts_cannot_be_read(tmp_path, monkeypatch):
    split = contract("load", {"splitBy": ["host"]})
    entry = run_entry("a", 1, series="load", labels={"host": "x"}, contract=["load", split.version])
    certified = CertifiedEntry(1, 1, 0, json.dumps(entry).encode(), b"", b"", 0, 1, 1, ())
    block = (SimpleNamespace(partition=0, timestamp=1, offset=0), [certified], SimpleNamespace(index=1))
    commands = [SimpleNamespace(command=SimpleNamespace(op="contract", document=split.document))]
    monkeypatch.setattr(
        contract_version_cache.ControlTail, "read", Mock(side_effect=[DependencyError("away"), commands])
    )
    monkeypatch.setattr(follow_log, "LogReader", lambda *_: Mock(poll=Mock(side_effect=[[block], []])))
    monkeypatch.setattr(follow_log, "encode_checkpoint", lambda _: b"")
    site = SimpleNamespace(genesis=SimpleNamespace(fold_version=5))
    writer = IndexWriter(tables.open_tables(tmp_path / "i", "h"), contract_version_cache.SplitLabels(site))
    with closing(follow_log.LogFollower(writer, {}, None, Mock())) as follower:
        with pytest.raises(DependencyError):
            follower.step()
        follower.step()
    with closing(IndexReader(tmp_path / "i")) as jobs:
        assert [one.row.run.member.title for one in jobs.members("acme", "load", 9)] == ["prod, host=x"]


def test_the_api_and_the_command_show_the_last_selected_run(tmp_path, monkeypatch):
    applied = {("default", name): Applied(contract(name, {}), 1) for name in ("nightly", "typo")}
    notes = Notes()
    missed = run_entry("", 3, "VIOLATED", job="default/canonical/expected/run/typo@1", contract=["typo", "v"])
    with closing(ApiCase(tmp_path, (), contracts=applied.values)) as case, case.client() as client:
        index_runs(case.path, [run_entry("a", 2, "", "default"), run_entry("b", 1, tenant="default"), missed])
        served = client.get("/api/v1/contracts").json()
        with closing(IndexReader(case.path)) as jobs:
            record_selected(jobs, notes, [row.contract for row in applied.values()], T0)
    monkeypatch.setattr("finality.cli.direct_access.chosen_site", Mock())
    for name, result in (("contracts.applied_contracts", applied), ("notes.private_notes", notes)):
        monkeypatch.setattr(f"finality.api.backend.{name}", Mock(return_value=result))
    printed = json.loads(CliRunner().invoke(contracts.app, ["list", "--json"]).stdout)
    assert faults_of("contracts-list", printed) == []
    for rows in (served, printed["contracts"]):
        assert [row["last_selected"] for row in rows] == ["2026-03-02T02:00:00Z", ""]
    assert "never" in CliRunner().invoke(contracts.app, ["list"]).stdout.splitlines()[2]
