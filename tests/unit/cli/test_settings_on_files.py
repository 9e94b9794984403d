"""Commands on files map records with a source's configured settings, and say when a time lacks its zone."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from finality.options import SourceOptions
from finality.sources.event_rules import RuleSettings
from finality.sources.files import FileRecords
from support.command import finality

SACCT = "JobID|State|Start|End|JobName\n7|COMPLETED|2026-05-04T02:00:00|2026-05-04T02:10:00|load\n"
CONTRACT = """apiVersion: finality.dev/v1alpha1
kind: StatefulJob
metadata: {name: load}
spec: {selector: {source: slurm}, limits: {runTime: 1h}}
"""
LOCAL = "2026-05-04T02:00:00"
TWO_IN_UTC = 1_777_860_000 * 10**9
HOUR = 3_600 * 10**9


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    (tmp_path / "sacct.txt").write_text(SACCT)
    (tmp_path / "load.yaml").write_text(CONTRACT)
    (tmp_path / "zurich.toml").write_text('[sources.slurm]\nzone = "Europe/Zurich"\n')
    return tmp_path


@pytest.mark.parametrize("source", ["", "slurm"])
@pytest.mark.parametrize(("zone", "start"), [("", TWO_IN_UTC - 2 * HOUR), ("UTC", TWO_IN_UTC)])
def test_a_file_gets_the_keys_and_times_that_ingest_would_give(
    folder: Path, source: str, zone: str, start: int
) -> None:
    rules = RuleSettings(sources={"slurm": SourceOptions("acme", "birch", "Europe/Zurich")})
    records = FileRecords([folder / "sacct.txt"], source, zone, rules=rules)
    (event,) = [event for _, mapped in records for event in mapped.events]
    assert event.job == "acme/slurm/birch/job/7"
    assert int(event.start) == start
    assert records.zone_warnings() == []


@pytest.mark.parametrize(
    "record",
    [
        {"job": "default/own/a/run/1", "phase": "SUCCEEDED", "at": LOCAL},
        {"eventType": "COMPLETE", "eventTime": LOCAL, "run": {"runId": "1"}, "job": {"namespace": "a", "name": "b"}},
        {
            "context": {"source": "/ci", "type": "dev.cdevents.pipelinerun.started.0.2.0", "timestamp": LOCAL},
            "subject": {"id": "1"},
        },
    ],
    ids=["canonical", "openlineage", "cdevents"],
)
def test_every_source_with_a_zone_setting_warns_when_it_is_missing(tmp_path: Path, record: object) -> None:
    (tmp_path / "events.json").write_text(json.dumps(record))
    for zone, warnings in (("", 1), ("UTC", 0)):
        records = FileRecords([tmp_path / "events.json"], zone=zone)
        assert len(list(records)) == 1
        assert len(records.zone_warnings()) == warnings


@pytest.mark.slow
@pytest.mark.parametrize(
    "command", ["sources check", "contracts dry-run load.yaml", "contracts suggest", "causes --contracts load.yaml"]
)
def test_a_command_names_the_missing_zone_until_the_setting_is_made(folder: Path, command: str) -> None:
    words = [*command.split(), "sacct.txt"]
    without = finality(*words, folder=folder)
    assert "--zone" in without.err
    assert "add `start`" not in without.out
    configured = finality("--config", "zurich.toml", *words, folder=folder)
    assert "without a zone" not in configured.err
    assert "UNPROVEN" not in configured.out
