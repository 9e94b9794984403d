"""A contract for exactly one series also selects the runs that report it only as their name."""

from __future__ import annotations

import json

import pytest

from finality.core.contracts.contract import compile_contract
from finality.core.hashing import encode
from finality.features.contracts.dry_run import Rehearsal
from finality.features.contracts.given import Given
from finality.features.contracts.series_draft import draft_series
from finality.sources.event_rules import RuleSettings, with_rules
from finality.sources.files import FileRecords
from finality.sources.legacy_series_names import Dependants
from finality.sources.registry import source_by_name
from support.contract_documents import contract, tree
from support.ingesting import Ingesting
from support.records.declared_sources import source_of

BACKUP = {"selector": {"series": "backup"}}
RUN = {"job": "default/canonical/default/job/1", "name": "backup", "phase": "RUNNING"}


@pytest.mark.parametrize(
    ("pattern", "fields", "series"),
    [
        ("backup", {}, "backup"),
        ("backup", {"series": None}, "backup"),
        ("backup", {"labels": {"series": "backup"}}, "backup"),
        ("backup", {"job": {"id": 1}}, "backup"),
        ("bäckup[*]", {"name": "bäckup*"}, "bäckup*"),
        ("backup", {"series": "nightly"}, "nightly"),
        ("backup", {"name": "export"}, ""),
        ("backup", {"job": "other/canonical/default/job/1"}, ""),
        ("backup", {"job": "default/slurm/own/step/1.0"}, ""),
        ("back*", {}, ""),
    ],
)
def test_a_run_gets_its_name_as_its_series_only_for_a_contract_on_that_series(pattern, fields, series):
    site = Ingesting()
    site.command("contract", document=tree({"selector": {"series": pattern}}))
    assert site.event("canonical", RUN | fields).series == series


def test_a_run_gets_any_name_of_a_renamed_series():
    site = Ingesting()
    site.command("contract", document=tree(BACKUP))
    site.command("rename", tenant="default", name="backup", job="nightly")
    assert site.event("canonical", RUN | {"name": "nightly"}).series == "nightly"
    site.command("rename", tenant="default", name="backup", job="")
    assert site.event("canonical", RUN | {"name": "nightly"}).series == ""


def test_the_accelerator_is_left_only_the_records_that_need_no_series():
    dependants = Dependants([contract(BACKUP)])
    source = with_rules(source_by_name("canonical"), RuleSettings(dependants=lambda: dependants))
    events = [RUN | {"series": "backup"}, RUN, RUN | {"name": "export"}, RUN | {"labels": {"series": "backup"}}, []]
    assert source.kernel.suspect_records([json.dumps(event).encode() for event in events]) == {1, 3}


def test_a_monitor_from_before_the_first_run_misses_no_slot(tmp_path):
    draft = draft_series("default", "backup", "backup", [], {}, Given(cron="0 2 * * *", zone="UTC"))
    runs = [
        RUN | {"job": {"id": day}, "phase": "SUCCEEDED"} | dict.fromkeys(("start", "end"), f"2026-01-0{day}T02:00:30Z")
        for day in (1, 2, 3)
    ]
    (tmp_path / "runs").write_text("\n".join(map(json.dumps, runs)))
    rehearsal = Rehearsal([draft.load(str)])
    rehearsal.read(FileRecords([tmp_path / "runs"], "canonical"), lambda *_: None)
    assert {entry["contract"][0] for entry in rehearsal.said.values()} == {"backup"}
    assert rehearsal.count(rehearsal.results()) == {"SATISFIED": 3}


def test_a_mapping_without_a_series_is_completed_too():
    source = source_of("id: run\nname: job\nphase: {value: RUNNING}\n")
    selecting = tree(BACKUP)
    selecting["metadata"]["tenant"] = source.document.metadata.tenant
    dependants = Dependants([compile_contract(encode(selecting))])
    mapped = source.with_rules(RuleSettings(dependants=lambda: dependants)).map(b'{"run": 1, "job": "backup"}', ())
    assert mapped.events[0].series == "backup"
