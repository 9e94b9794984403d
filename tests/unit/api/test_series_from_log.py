"""`finality series list` builds its own index from a log that the real fold made."""

from __future__ import annotations

import json
from types import SimpleNamespace

import pytest
from typer.testing import CliRunner

from finality.api.backend.contracts import ContractStore
from finality.api.backend.notes import DirectNoteStore
from finality.cli import series
from finality.cli.direct_access import DirectBackend
from finality.core.contracts.contract_set import ContractSet
from finality.core.log.genesis import decode_genesis
from finality.core.names import Names
from finality.core.notes import Notes
from finality.index import follow_log, job_index
from finality.lab.example_jobs import recurring_events
from finality.settings import Context
from finality.site import log_reader
from support.api.recurring_jobs import CONTRACT
from support.api.written_runs import T0
from support.histories.borg_history import HOME, encoded_event
from support.histories.log_history import MemoryLog, certified_log


def test_only_series_whose_latest_run_failed_are_failing(monkeypatch: pytest.MonkeyPatch) -> None:
    genesis, log = certified_log(map(encoded_event, recurring_events(T0)), 1, CONTRACT)
    site = SimpleNamespace(name="primary", context=Context(sites={}), home=HOME, names=Names(), kafka=None)
    site.genesis_value, site.genesis, site.is_mirrored = genesis, decode_genesis(genesis), False
    site.reader = lambda *_: MemoryLog(log)
    monkeypatch.setattr(DirectBackend, "_opened", site)
    monkeypatch.setattr(DirectBackend, "settings", site.context)
    monkeypatch.setattr(DirectNoteStore, "_shared", SimpleNamespace(notes=Notes(), away={}))
    monkeypatch.setattr(ContractStore, "as_set", lambda *_: ContractSet({}))
    monkeypatch.setattr("finality.cli.direct_access.processes_of", lambda *_: [])
    monkeypatch.setattr("finality.cli.direct_access.redacted_at", lambda site: frozenset())
    monkeypatch.setattr(job_index, "open_site", lambda *_, **__: site)
    monkeypatch.setattr(log_reader, "start_offsets", lambda *_: {0: 0})
    monkeypatch.setattr(follow_log, "end_offsets", lambda *_: {0: len(log)})
    monkeypatch.setattr(follow_log, "describe", lambda *_: ("topic-id", 1))
    monkeypatch.setattr(follow_log, "horizon_of", lambda *_, **__: None)
    monkeypatch.setattr(follow_log.AliasFollower, "read", lambda _: None)
    monkeypatch.setattr(follow_log, "SplitLabels", lambda _: lambda version: ())
    done = CliRunner().invoke(series.app, ["list", "--json"], catch_exceptions=False)
    rows = json.loads(done.stdout)["series"]
    assert len(rows) == 20
    assert {row["name"]: row["status"] for row in rows if row["status"] != "ok"} == {
        "billing-export": "failing",
        "crm-sync": "failing",
        "search-reindex": "failing",
        "warehouse-load": "late",
        "churn-model-training": "running",
        "fraud-scoring": "running",
    }
    assert rows[1]["last_run"]["message"] == "OOMKilled: exceeded 2Gi"
