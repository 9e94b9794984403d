"""Commands that write notes, against notes in memory."""

from __future__ import annotations

import time

import pytest
from typer.testing import CliRunner

from finality.cli import actions, alerts
from finality.core.note_collections import CollectionFull
from finality.core.notes import Notes
from finality.features.alerts.silences import SILENCES, Silence
from finality.settings import Context
from finality.site.audit.stored_changes import noted_changes

SILENCE = "silence --contract nightly --reason disks"


@pytest.fixture
def notes(monkeypatch):
    stored = Notes()
    monkeypatch.setattr("finality.kafka.notes_topic.read_notes", lambda *_: (stored, {}))
    monkeypatch.setattr("finality.cli.direct_access.context_of", lambda _: Context({}))
    return stored


def run(module, words, actor="ann"):
    result = CliRunner().invoke(module.app, words, env={"FINALITY_ACTOR": actor}, catch_exceptions=False)
    assert result.exit_code == 0, result.output


def test_the_audit_trail_shows_who_paused_and_resumed_actions(notes):
    run(actions, "pause --reason moving --owner ops")
    run(actions, "resume", "bob")
    run(actions, "resume", "eve")
    paused, resumed = noted_changes(notes, time.time_ns())
    assert paused.summary == "ann (unverified) created pause actions"
    assert resumed.summary == "bob (unverified) removed pause actions"
    assert paused.lines == ["owner: (none) -> ops", "reason: (none) -> moving"]


def test_the_command_keeps_to_the_limit_of_silences(notes):
    for number in range(499):
        SILENCES.put(notes, str(number), Silence("acme", "*", "x", "ann", 1, every="22:00", lasts=1), time.time_ns())
    run(alerts, f"{SILENCE} --for 1h --tenant acme")
    with pytest.raises(CollectionFull, match="tenant acme already has 500 silences"):
        run(alerts, f"{SILENCE} --for 1h --tenant acme")
    run(alerts, f"{SILENCE} --for 1h --tenant other")
    assert len(SILENCES.all(notes, time.time_ns())) == len(noted_changes(notes, time.time_ns())) == 501


def test_the_start_and_the_end_of_a_silence_count_forwards(notes, monkeypatch):
    now = time.time_ns()
    monkeypatch.setattr(alerts.SystemClock, "wall_ns", lambda _: now)
    run(alerts, f"{SILENCE} --from 1h --for 1.5h")
    run(alerts, f"{SILENCE} --every 22:00 --for PT30M --from P1D --until 30d")
    hours = [
        [(at - now // 10**6) / 3_600_000 for at in (row.begins, row.ends)] for row in SILENCES.all(notes, now).values()
    ]
    assert hours == [[1, 2.5], [24, 720]]
