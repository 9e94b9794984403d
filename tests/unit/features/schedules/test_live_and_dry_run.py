"""A live site and a dry run give the same outcomes for the same runs.

The live site here is the validator's `ScheduleChecker` with both implementations of the fold, on a simulated input log.
"""

from __future__ import annotations

import json
from datetime import UTC, datetime
from random import Random
from types import SimpleNamespace

import msgspec
import pytest

from finality.core.event import Event
from finality.core.log.accept_input import Home
from finality.core.log.genesis import FOLD_VERSION, Genesis, Parameters, Voters
from finality.core.names import Names
from finality.core.quorum.replica import Replica
from finality.core.records import COMMAND, EVENT, GENESIS, KIND, TICK, Record
from finality.features.contracts.dry_run import Rehearsal
from finality.features.schedules import checker, input_runs
from finality.features.schedules.expected_runs import decided_in, outlook
from finality.features.schedules.timetable import Timetable
from finality.sources.base import Mapped
from finality.verify.refold import Refold
from support.api.kept_notes import InMemoryNotes
from support.command import finality
from support.contract_documents import contract, tree
from support.histories.drawn import HOME

MINUTE = 60 * 10**9
HOUR = 60 * MINUTE
START = int(datetime(2026, 3, 27, 23, tzinfo=UTC).timestamp()) * 10**9  # midnight in Rome; clocks change a day later
BY_SIX = {"expect": {"cron": "0 1 * * *", "zone": "Europe/Rome", "grace": "30m", "finishBy": "06:00"}}


class Live:
    """outcomes: the latest entry with an outcome, by the ID of its job."""

    def __init__(self, monkeypatch, spec):
        self.kafka = None
        self.names = Names()
        self.genesis = SimpleNamespace(partitions=1, parameters=Parameters())
        self.now = START
        self.records = []
        self.outcomes = {}
        self.notes = InMemoryNotes()
        self.contracts = [contract({"selector": {"job": "n"}, **spec})]
        voters = (Voters(1, "primary", ("r1",)),)
        start = Genesis(1, str(START), "n", Parameters(), 1, "primary", voters, FOLD_VERSION)
        data = json.dumps(msgspec.to_builtins(start), sort_keys=True, separators=(",", ":")).encode()
        self.fold = Replica(data, 0, Home(*HOME))
        self.refold = Refold(data, 0, *HOME)
        self.append(GENESIS, data)
        document = json.loads(self.contracts[0].document)
        self.append(COMMAND, {"document": document, "epoch": 1, "number": 1, "op": "contract"})
        sender = SimpleNamespace(send=lambda events: [self.append(EVENT, one) for one in events], close=self.close)
        monkeypatch.setattr(input_runs, "offsets_at", self.offsets_at)
        monkeypatch.setattr(input_runs, "start_offsets", lambda *_: {0: 0})
        monkeypatch.setattr(checker, "OwnEvents", lambda _: sender)
        self.restart()

    def restart(self):
        self.validator = checker.ScheduleChecker(self, self.notes, self)
        self.validator.watch(self.contracts)

    def append(self, kind, value):
        data = value if isinstance(value, bytes) else json.dumps(value).encode()
        record = Record(0, len(self.records), None, data, ((KIND, kind),), self.now // 10**6)
        self.records.append(record)
        self.fold.feed(record)
        entries = [row.entry for row in self.fold.window]
        self.fold.window.clear()
        assert entries == [row["entry"] for row in self.refold.feed_input(None, data, record.headers)]
        for entry in map(json.loads, entries):
            assert entry["kind"] != "rejected", entry
            if "outcome" in entry:
                self.outcomes[entry["job"].rpartition("/")[2]] = entry

    def play(self, events, until, restarts=()):
        while self.now < until:
            self.now += 5 * MINUTE
            for event in events:
                if self.now - 5 * MINUTE < int(event["at"]) <= self.now:
                    self.append(EVENT, event)
            self.append(TICK, {"at": str(self.now)})
            if self.now in restarts:
                self.restart()
            self.validator.step()
        return {job: entry["outcome"] for job, entry in self.outcomes.items()}

    def offsets_at(self, settings, topic, partitions, time_ms):
        return {0: next((row.offset for row in self.records if row.timestamp >= time_ms), len(self.records))}

    def reader(self, kind, starts):
        def poll(limit, timeout_s):
            found = self.records[starts[0] :]
            starts[0] += len(found)
            return found

        return SimpleNamespace(poll=poll, close=self.close)

    def wall_ns(self):
        return self.now

    monotonic_ns = wall_ns

    def close(self):
        """There is no connection."""


def run(name, start, end, phase="SUCCEEDED", **labels):
    """The two events of a run. Times are hours after `START`."""
    began, ended = (str(START + round(hours * 60) * MINUTE) for hours in (start, end))
    job = {"job": f"default/s/i/run/{name}", "name": "n", "labels": labels, "start": began}
    return [job | {"phase": "RUNNING", "at": began}, job | {"phase": phase, "at": ended, "end": ended}]


class Recording(list):
    total = 1

    def map_for(self, contracts):
        """These events are mapped already."""


def dry_run(spec, events):
    rehearsal = Rehearsal([contract({"selector": {"job": "n"}, **spec})])
    rehearsal.read(Recording((None, Mapped((Event(**event),), ())) for event in events), print)
    return {row["job"].rpartition("/")[2]: row["outcome"] for row in rehearsal.results()}


def test_a_run_must_end_by_six_local_time_on_both_sides_of_a_clock_change(monkeypatch):
    events = [*run("sat", 1, 5.9), *run("sun", 25, 29.5), *run("mon", 48, 53), *run("hand", 60, 80, trigger="manual")]
    live = Live(monkeypatch, BY_SIX)
    assert live.play(events, START + 29 * HOUR)["sun"] == "EXPIRED"  # It is 06:00, and the run is still open.
    right = {"sat": "SATISFIED", "sun": "EXPIRED", "mon": "SATISFIED", "hand": "SATISFIED"}
    right["x@2026-03-30T23:00Z"] = "VIOLATED"
    assert live.play(events, START + 81 * HOUR) == dry_run(BY_SIX, sorted(events, key=lambda row: row["at"])) == right
    assert [live.outcomes[job]["actual"]["finishBy"] for job in ("sat", "sun")] == ["6m early", "30m late"]


def test_the_end_of_a_run_decides_even_if_it_arrives_alone_or_late(monkeypatch):
    live = Live(monkeypatch, BY_SIX)
    early = run("early", 1, 5.5)
    late = run("late", 1.1, 6.5)
    assert live.play([early[0], late[1]], START + 7 * HOUR) == {"early": "EXPIRED", "late": "EXPIRED"}
    live.append(EVENT, early[1])
    assert live.outcomes["early"]["outcome"] == "SATISFIED"
    assert dry_run(BY_SIX, [late[1], *early]) == {"early": "SATISFIED", "late": "EXPIRED"}


def test_without_a_validator_a_run_is_unproven_until_one_starts(monkeypatch):
    live = Live(monkeypatch, BY_SIX)
    live.validator.step()
    live.validator.close()
    assert live.play(run("a", 1, 2), START + 8 * HOUR) == {"a": "UNPROVEN"}
    live.restart()
    assert live.play([], START + 9 * HOUR) == {"a": "SATISFIED"}


@pytest.mark.parametrize("records", [slice(0, 2), slice(1, 2), slice(None, None, -1)], ids=["both", "end", "reversed"])
@pytest.mark.parametrize(("end", "outcome"), [(1.95, "SATISFIED"), (2.05, "EXPIRED"), (2.5, "EXPIRED")])
def test_a_dry_run_counts_a_deadline_from_the_slot(records, end, outcome):
    spec = {"expect": {"cron": "0 0 * * *", "grace": "45m"}, "deadline": "1h"}
    assert dry_run(spec, run("a", 1.6, end)[records]) == {"a": outcome}


def test_only_a_success_restarts_the_interval_and_a_miss_repeats(monkeypatch):
    spec = {"expect": {"successEvery": "6h"}}
    events = [*run("a", 1, 2, trigger="manual"), *run("b", 6, 7, "FAILED"), *run("c", 14, 15), *run("d", 20, 21)]
    live = Live(monkeypatch, spec)
    outcomes = live.play(events, START + 22 * HOUR, restarts=[START + 5 * HOUR, START + 9 * HOUR])
    assert outcomes == dry_run(spec, events)
    assert [job for job in outcomes if "@" in job] == ["x@2026-03-28T07:00Z", "x@2026-03-28T13:00Z"]
    assert "No run had succeeded by 2026-03-28T07:05Z" in live.outcomes["x@2026-03-28T07:00Z"]["message"]
    assert outlook(live.contracts, decided_in(live.notes.notes, live.now), live.now)[0].next == [START + 27 * HOUR]


def test_an_interval_starts_again_after_a_pause(monkeypatch):
    pause = {"from": "2026-03-28T01:00", "until": "2026-03-28T02:00"}
    live = Live(monkeypatch, {"expect": {"every": "4h", "pauses": [pause]}})
    assert list(live.play([], START + 8 * HOUR)) == ["x@2026-03-28T06:00Z"]


@pytest.mark.slow
@pytest.mark.parametrize(
    "spec",
    [
        {"expect": {"onCalendar": "0/3:00", "grace": "20m", "finishBy": "07:00", "zone": "Europe/London"}},
        {"expect": {"cron": "0 */3 * * *", "grace": "20m", "holidays": ["03-29"]}, "deadline": "62m"},
        {"expect": {"every": "3h", "grace": "20m", "startAt": "2026-03-28"}},
        {"expect": {"every": "3h", "grace": "20m"}},
        {"expect": {"successEvery": "4h"}},
    ],
    ids=str,
)
@pytest.mark.parametrize("seed", range(3))
def test_generated_runs_get_the_same_outcomes_although_the_validator_restarts(monkeypatch, spec, seed):
    dice = Random(seed)
    events = run("first", 1, 1.5)
    for hour in range(4, 34, 3):
        start = hour + dice.choice((0, 0, 0.25, -0.25, 0.5))
        if dice.random() < 0.8:
            events += run(
                hour, start, start + dice.choice((0.5, 1.5, 2)), dice.choice(("SUCCEEDED",) * 3 + ("FAILED",))
            )
    events = sorted([*events, *run("last", 34, 34.5)], key=lambda row: row["at"])
    restarts = [START + dice.randrange(1, 400) * 5 * MINUTE for _ in range(4)]
    assert Live(monkeypatch, spec).play(events, START + 34 * HOUR + 40 * MINUTE, restarts) == dry_run(spec, events)


def test_a_changed_schedule_does_not_apply_to_the_time_in_which_the_old_one_was_idle(monkeypatch):
    live = Live(monkeypatch, {"expect": {"cron": "0 12 * * *"}})
    live.play([], START + 50 * MINUTE)
    live.validator.watch([contract({"selector": {"job": "n"}, "expect": {"cron": "20 * * * *"}})])
    assert list(live.play([], START + 100 * MINUTE)) == ["x@2026-03-28T00:20Z"]


def test_an_idle_schedule_is_checked_once_an_hour(monkeypatch):
    calls = []
    decide = Timetable.decide
    monkeypatch.setattr(Timetable, "decide", lambda *arguments: calls.append(1) or decide(*arguments))
    live = Live(monkeypatch, {"expect": {"cron": "0 12 * * *"}})
    live.play([], START + 210 * MINUTE)
    assert len(calls) == 3
    assert decided_in(live.notes.notes, live.now)["default/x"].upto * 10**6 == START + 3 * HOUR


def test_a_schedule_that_cannot_be_evaluated_does_not_stop_the_others(monkeypatch):
    live = Live(monkeypatch, {"expect": {"cron": "0 0 * * *"}})
    live.contracts.append(contract({"selector": {"job": "m"}, "expect": {"cron": "@daily", "zone": "Mars/Base"}}, "m"))
    live.validator.watch(live.contracts)
    assert len(live.play([], START + 2 * HOUR)) == 1
    rows = outlook(live.contracts, decided_in(live.notes.notes, live.now), live.now)
    assert [(row.is_minded, len(row.next)) for row in rows] == [(True, 3), (False, 0)]


@pytest.mark.outside_data
@pytest.mark.parametrize("holiday", ["2026-05-01", "IT"])
def test_the_business_days_case_has_its_expected_outcomes(tmp_path, outside_data, holiday):
    folder = outside_data.parent / "cases" / "t3-sched-business-days"
    expect = {"cron": "0 7 * * 1-5", "zone": "Europe/Rome", "grace": "15m", "holidays": [holiday]}
    file = tmp_path / "contract.yaml"
    file.write_text(json.dumps(tree({"selector": {"job": "sales-export"}, "expect": expect})))
    results = finality("contracts", "dry-run", "--json", file, folder / "events.ndjson", folder=tmp_path).document[
        "results"
    ]
    found = {row["job"].rpartition("/")[2]: row["outcome"] for row in results}
    *slots, runs = json.loads((folder / "case.json").read_text())["truth"]
    assert [found.pop(f"x@{row['slot']}", "none") for row in slots] == [row["outcome"] for row in slots]
    assert list(found.values()) == [runs["outcome"]] * 4
