"""A report counts every run once, in the period of its slot or first ending, under the objective of that time."""

import csv
import json
from collections import Counter
from contextlib import closing
from types import SimpleNamespace

import pytest
from msgspec.structs import asdict

from finality.core.contracts.contract import compile_contract
from finality.core.contracts.document import BUILT_IN
from finality.core.errors import UsageError
from finality.core.event import ORDER_LABEL
from finality.core.jobs.compensation import command_id
from finality.core.jobs.job import Job
from finality.core.notes import Notes
from finality.features.objectives.budget import status_of
from finality.features.objectives.contract_row import MAX_AMENDMENTS
from finality.features.objectives.report_csv import unmet_text
from finality.features.objectives.report_inputs import Notice
from finality.features.objectives.verification import read_report
from finality.features.schedules.expected_runs import TIMETABLES, Decided
from finality.features.schedules.missed_run_events import missed_job
from finality.features.schedules.unjudged_slots import record_unjudged
from finality.features.schedules.validation_and_slots import slots
from finality.features.series.records import EXCUSES, Excuse
from finality.index.read_index import IndexReader
from finality.index.runs import StoredRun
from finality.index.tables import open_tables
from finality.index.write_index import IndexWriter, Mark
from support.api.reports import report_and_files
from support.api.written_runs import HOUR, T0, change_of_entry, downgrade_to_schema_4, index_runs, run_entry

END = T0 + 720 * HOUR
MONTH = (T0, END)
NEXT = (END, END + 720 * HOUR)
GOOD = run_entry("good", 1)
BAD = run_entry("bad", 2, "VIOLATED")
LOST = run_entry("lost", 3, "UNPROVEN", marks=["GAP_IN_REPORTS"], delta={"after.load": "UNKNOWN"})
NIGHTLY = {"expect": {"cron": "0 2 * * *"}, "selector": {"series": "load"}}


def contract(met, **spec):
    head = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob"}
    spec |= {"objective": {"met": met}} if met else {}
    document = {**head, "metadata": {"name": "nightly", "tenant": "acme"}, "spec": spec}
    return compile_contract(json.dumps(document).encode())


def amendment(ident, hour, outcome, **more):
    return run_entry(ident, hour, outcome, kind="amendment", **more)


def categories(row):
    return {name: count for name, count in asdict(row.runs).items() if count}


class Index:
    def __init__(self, path):
        self.path = path
        self.count = 0
        self.notes = Notes()
        self.contracts = []

    def add(self, *entries):
        index_runs(self.path, entries, self.count + 1, self.contracts)
        self.count += len(entries)
        return self

    def row(self, span=MONTH, changes=None, notices=None):
        """Every call also checks that both CSV files agree with the figures."""
        with closing(IndexReader(self.path)) as jobs:
            changes = changes or [(T0, contract("90%"))]
            self.report, self.files = report_and_files(jobs, span, changes, self.notes, notices)
        (row,) = self.report.contracts
        runs = [one for one in csv.DictReader(self.files["runs-csv"].splitlines()) if one["contract"]]
        (figures,) = csv.DictReader(self.files["csv"].splitlines())
        assert Counter(one["category"] for one in runs) == categories(row)
        assert {name: int(figures[f"runs_{name}"]) for name in asdict(row.runs)} == asdict(row.runs)
        return row


@pytest.fixture
def index(tmp_path):
    return Index(tmp_path / "index")


def test_every_run_is_in_one_category(index):
    index.add(GOOD, BAD, LOST, run_entry("open", 4, ""), run_entry("stopped", 5, "CANCELLED"))
    index.add(run_entry("fixed", 6, "VIOLATED"), amendment("fixed", 7, "SATISFIED", sender="<ci>", arrived=str(END)))
    index.add(excused := run_entry("excused", 8, "EXPIRED"), run_entry("stray", 9, contract=[BUILT_IN, ""]))
    EXCUSES.put(index.notes, excused["job"], Excuse("acme", "", "", 0, 1, "operator", "=<b>holiday", END // 10**6), T0)
    row = index.row(notices={BAD["job"]: Notice("notified", 12.0), excused["job"]: Notice("silenced")})
    assert set(asdict(row.runs).values()) == {1}
    assert row.met == 2
    assert row.missed == 2
    assert [one.runs for one in index.report.without_contract] == [1]
    (amended,) = row.amendments
    assert amended.before == "VIOLATED"
    assert amended.sender == "<ci>"
    assert amended.arrived == "2026-04-01T00:00:00Z"
    told = row.notifications
    assert told.misses == 4
    assert told.notified == 1
    assert told.unknown == 2
    assert told.not_notified == {"silenced": 1}
    assert told.median_s == 12
    assert all(text in index.files["html"] for text in ("&lt;ci&gt;", "&lt;b&gt;holiday", "no receipt", "run/stray"))
    assert all(text in index.files["runs-csv"] for text in ("'=<b>holiday", "without_contract", "<ci>"))


@pytest.mark.parametrize(
    ("outcome", "category"), [("VIOLATED", "missed"), ("CANCELLED", "missed"), ("SATISFIED", "repaired")]
)
def test_a_rerun_leaves_the_run_and_its_first_outcome_in_their_period(index, outcome, category):
    row = index.add(GOOD, BAD, amendment("bad", 800, outcome, slot=str(END))).row()
    assert categories(row) == {"met": 1, category: 1}
    assert row.first_outcomes == {"SATISFIED": 1, "VIOLATED": 1}
    assert categories(index.row(NEXT)) == {}


@pytest.mark.parametrize(
    "entries",
    [
        [run_entry("a", 721, "VIOLATED", slot=str(END - HOUR))],
        [run_entry("a", 719, "", marks=["OVERDUE"]), run_entry("a", 730, "EXPIRED")],
        [run_entry("a", 800, "VIOLATED", time=str(T0 + HOUR))],
        [run_entry("a", 1, "VIOLATED", slot=str(END))],
        [run_entry("a", 1, "VIOLATED", slot=str(T0 - HOUR), labels={"trigger": "backfill"})],
    ],
)
def test_a_miss_cannot_escape_into_another_period(index, entries):
    assert (categories(index.add(*entries).row()), categories(index.row(NEXT))) == ({"missed": 1}, {})


def test_a_key_that_is_used_again_is_a_new_run(index):
    index.add(run_entry("a", 1, slot=str(T0)), run_entry("a", 900, "VIOLATED"))
    assert (categories(index.row()), categories(index.row(NEXT))) == ({"met": 1}, {"missed": 1})


def test_an_excuse_does_not_cover_a_later_run_with_the_same_key(index):
    first = run_entry("a", 1, "VIOLATED", slot=str(T0))
    EXCUSES.put(index.notes, first["job"], Excuse("acme", "", "", 0, 1, "ops", "holiday", (T0 + 2 * HOUR) // 10**6), T0)
    index.add(first, run_entry("a", 900, "VIOLATED"))
    assert (categories(index.row()), categories(index.row(NEXT))) == ({"excused": 1}, {"missed": 1})


@pytest.mark.parametrize(
    ("hour", "outcome", "more", "expected"),
    [
        (3, "EXPIRED", {}, {"missed": 1}),
        (3, "SATISFIED", {}, {"missed": 1}),
        (2, "SATISFIED", {}, {"repaired": 1}),
        (3, "SATISFIED", {"labels": {"trigger": "backfill"}}, {"missed": 1, "met": 1}),
        (3, "EXPIRED", {"series": "other"}, {"missed": 2}),
    ],
)
def test_a_missed_slot_and_its_late_run_count_once(index, hour, outcome, more, expected):
    shared = {"slot": str(T0 + 2 * HOUR), "series": "load"}
    key = "acme/airflow/expected/run/nightly@02:00Z~abc"
    index.add(run_entry("", 2, "VIOLATED", job=key, reason="NEVER_BEGAN", **shared))
    assert categories(index.add(run_entry("late", hour, outcome, **shared | more)).row()) == expected


def test_the_late_run_of_an_interval_counts_once_although_it_names_another_slot(index):
    hourly = contract("", expect={"every": "1h", "grace": "10m"}, selector={"series": "load"})
    index.contracts = [hourly]
    slot = T0 + 2 * HOUR
    shared = {"series": "load", "contract": ["nightly", hourly.version]}
    missed = {"job": "acme/airflow/expected/run/nightly@02:00Z", "reason": "NEVER_BEGAN", "end": str(slot + HOUR // 6)}
    index.add(run_entry("", 2, "VIOLATED", slot=str(slot + 10**9), **shared | missed))
    index.add(run_entry("late", 2, "VIOLATED", slot=str(slot), **shared))
    assert categories(index.row((slot - HOUR, slot + HOUR // 2), [(slot, hourly)])) == {"missed": 1}


@pytest.mark.parametrize(("hour", "more"), [(1, {"end": str(T0 + 2 * HOUR)}), (2, {"labels": {"trigger": "push"}})])
def test_neither_the_run_before_nor_a_push_repairs_a_missed_interval(index, hour, more):
    hourly = contract("", expect={"every": "1h", "grace": "10m"}, selector={"series": "load"})
    index.contracts = [hourly]
    slot = T0 + 2 * HOUR
    shared = {"series": "load", "contract": ["nightly", hourly.version]}
    missed = {"job": "acme/airflow/expected/run/nightly@02:00Z", "reason": "NEVER_BEGAN", "end": str(slot + HOUR // 6)}
    index.add(run_entry("", 2, "VIOLATED", slot=str(slot), **shared | missed))
    index.add(run_entry("other", hour, **shared | more))
    assert categories(index.row((T0, slot + HOUR), [(T0, hourly)])) == {"met": 1, "missed": 1}


def test_a_run_is_not_judged_if_an_amendment_blames_a_gap(index):
    index.add(LOST | {"marks": []})
    assert categories(index.add(LOST | {"kind": "amendment"}).row()) == {"not_judged": 1}


@pytest.mark.parametrize(
    ("outcome", "days_earlier", "expected"),
    [("VIOLATED", 0, {"missed": 1}), ("SATISFIED", 0, {"met": 1}), ("VIOLATED", 1, {"missed": 2})],
)
def test_a_make_up_run_counts_for_a_slot_lost_in_a_failover(index, outcome, days_earlier, expected):
    nightly = contract("", **NIGHTLY, compensations=[{"on": "VIOLATED", "action": "again", "budget": 2}])
    index.contracts = [nightly]
    slot = next(slots(nightly.expect, T0 + 48 * HOUR))
    hour = (slot - T0) / HOUR
    lost = missed_job(nightly, slot - days_earlier * 24 * HOUR, slot)["job"]
    marked = {"marks": ["RERUN"], "labels": {ORDER_LABEL: command_id(Job(lost, nightly), "again", "2")}}
    shared = {"series": "load", "contract": ["nightly", nightly.version]}
    index.add(run_entry("make-up", hour + 1, outcome, **shared | marked))
    index.add(run_entry("late", hour, "VIOLATED", slot=str(slot), **shared))
    assert categories(index.row((slot - HOUR, slot + 12 * HOUR), [(T0, nightly)])) == expected


@pytest.mark.parametrize("is_rerun_first", [False, True])
def test_a_failed_rerun_whose_request_was_lost_is_no_second_miss(index, is_rerun_first):
    nightly = contract("", compensations=[{"on": "VIOLATED", "action": "again"}])
    index.contracts = [nightly]
    shared = {"series": "load", "contract": ["nightly", nightly.version]}
    original = run_entry("original", 1, "VIOLATED", **shared)
    marked = {"marks": ["RERUN"], "labels": {ORDER_LABEL: command_id(Job(original["job"], nightly), "again", "1")}}
    rerun = run_entry("rerun", 2, "VIOLATED", **shared | marked)
    for entry in (rerun, original) if is_rerun_first else (original, rerun):
        index.add(entry)
    assert categories(index.row(MONTH, [(T0, nightly)])) == {"missed": 1}


@pytest.mark.parametrize(
    ("entries", "met", "verdict"),
    [
        ([LOST], "90%", "incomplete"),
        ([LOST], "50%", "met"),
        ([LOST, BAD], "90%", "missed"),
        ([LOST | {"delta": {"metrics.rows": "UNKNOWN"}}], "90%", "missed"),
        ([run_entry("a", 719.5, "", expected={"runTime": "<= 1h"})], "90%", "met"),
        ([run_entry("a", 600, "", expected={"runTime": "<= 1h"})], "90%", "incomplete"),
        ([run_entry("a", 600, "", phase="FAILED", **{"class": "due"})], "90%", "incomplete"),
    ],
)
def test_the_verdict_is_incomplete_if_undecided_runs_could_change_it(index, entries, met, verdict):
    assert index.add(GOOD, *entries).row(changes=[(T0, contract(met))]).verdict == verdict


@pytest.mark.parametrize(
    ("changes", "verdict"),
    [
        ([(0, "99%"), (800, "10%")], "missed"),
        ([(0, "99%"), (100, "1%")], "missed"),
        ([(0, "99%"), (100, None)], "missed"),
        ([(0, "99%"), (100, "")], "missed"),
        ([(0, "50%"), (100, "99%")], "met"),
        ([(750, ""), (800, "99%"), (900, "10%")], "missed"),
        ([(-20, "99%"), (-10, "")], "no objective"),
    ],
)
def test_a_run_is_judged_by_the_objective_of_its_time(index, changes, verdict):
    changes = [(T0 + hour * HOUR, None if met is None else contract(met)) for hour, met in changes]
    index.add(GOOD, BAD, *(run_entry(f"later-{number}", 200) for number in range(5)))
    assert index.row(changes=changes).verdict == verdict


def test_a_schedule_sizes_the_budget_in_the_first_week(index):
    nightly = contract("96%", **NIGHTLY)
    index.add(*(run_entry(str(day), 24 * day + 2, "SATISFIED" if day > 23 else "VIOLATED") for day in range(23, 30)))
    row = index.row(changes=[(T0 + 23 * 24 * HOUR, nightly)])
    assert row.verdict == "incomplete"
    assert row.expected == 30
    assert row.budget == 1.2
    assert row.remaining == 0.1667
    assert "the runs so far fall short" in index.files["html"]
    with closing(IndexReader(index.path)) as jobs:
        status = status_of(jobs, nightly, END)
    assert status.expected == 30
    assert status.budget == 1.2
    assert status.remaining == 0.1667


@pytest.mark.parametrize(
    ("applied_day", "start", "phases", "verdict"),
    [
        (26, {}, "FFFF", "incomplete"),
        (0, {"startAt": "2026-03-28T00:00"}, "FFFF", "incomplete"),
        (26, {}, "SSSF", "met"),
        (0, {}, "SSFF", "missed"),
    ],
)
def test_runs_that_fall_short_never_meet_the_objective(index, applied_day, start, phases, verdict):
    nightly = contract("75%", expect=NIGHTLY["expect"] | start, selector=NIGHTLY["selector"])
    TIMETABLES.put(index.notes, "acme/nightly", Decided("acme", "nightly", END // 10**6), T0)
    outcomes = {"S": "SATISFIED", "F": "VIOLATED"}
    index.add(*(run_entry(str(day), 24 * day + 2, outcomes[phase]) for day, phase in enumerate(phases, 26)))
    row = index.row(changes=[(T0 + applied_day * 24 * HOUR, nightly)])
    assert row.verdict == verdict
    assert (row.remaining < 0) == (verdict == "missed")


def test_slots_in_a_gap_and_slots_that_no_validator_checked_are_not_judged(index):
    nightly = contract("99%", **NIGHTLY)
    slot = (T0 + 26 * HOUR) // 10**6
    TIMETABLES.put(index.notes, "acme/nightly", Decided("acme", "nightly", (END - 48 * HOUR) // 10**6), T0)
    record_unjudged(index.notes, nightly, {slot: 3}, T0)
    row = index.add(run_entry("last", 698)).row(changes=[(T0, nightly)])
    assert row.verdict == "incomplete"
    assert [one.runs for one in row.unjudged_slots] == [3, 1]
    record_unjudged(index.notes, nightly, {slot: 0}, T0 + HOUR)
    assert index.add(run_entry("other", 674)).row(changes=[(T0, nightly)]).verdict == "met"


def test_a_miss_that_retention_removed_does_not_leave_the_objective_met(index):
    with closing(IndexWriter(open_tables(index.add(BAD).path, "h"))) as writer:
        writer.write([], {0: Mark(b"", END // 10**6, 1)})
        assert writer.prune(86_400_000, END // 10**6, 10) == 1
    assert index.add(run_entry("last", 719)).row().verdict == "incomplete"
    assert index.row((END - 2 * HOUR, END)).verdict == "met"


def test_harmless_amendments_cannot_displace_a_changed_outcome(index):
    row = index.add(GOOD, *[amendment("good", 1, "SATISFIED")] * 2_100, BAD, amendment("bad", 3, "SATISFIED")).row()
    assert row.amended == 2_101
    assert len(row.amendments) == MAX_AMENDMENTS
    assert row.amendments[0].job == BAD["job"]


def test_an_index_that_was_filled_backwards_gives_the_same_report(index, tmp_path):
    entries = [run_entry("a", 721, "", slot=str(END - HOUR)), run_entry("a", 721, "", marks=["OVERDUE"])]
    entries += [run_entry("a", 730, "EXPIRED"), amendment("a", 800, "VIOLATED"), amendment("a", 900, "SATISFIED")]
    latest, *older = reversed([change_of_entry(entry, number) for number, entry in enumerate(entries, 1)])
    backwards = Index(tmp_path / "backwards")
    with closing(IndexWriter(open_tables(backwards.path, "h"))) as writer:
        writer.write([latest], {}, past=[latest])
        for change in older:
            writer.write([], {}, earlier=[change.run], past=[change])
    assert backwards.row() == index.add(*entries).row()
    assert backwards.row().first_outcomes == {"EXPIRED": 1}


@pytest.mark.sqlite_only
def test_a_migrated_index_reports_a_missing_first_outcome_as_unknown(index):
    index.add(GOOD, BAD, amendment("bad", 3, "SATISFIED"))
    downgrade_to_schema_4(index.path, "drop table past; drop index jobs_by_period; alter table jobs drop counted")
    assert index.add().row().first_outcomes == {"SATISFIED": 1, "UNKNOWN": 1}


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"<!doctype html>", "the JSON file that the report's page links to"),
        (b'{"site": "\xff"}', "is not text"),
        (b'{"site": "", "since": "", "until": "", "history_since": "", "contracts": []}', "no log positions"),
    ],
)
def test_a_file_that_cannot_be_verified_is_rejected(tmp_path, content, message):
    (tmp_path / "report").write_bytes(content)
    with pytest.raises(UsageError, match=message):
        read_report(tmp_path / "report")


@pytest.mark.parametrize(
    ("reason", "actual", "text"),
    [
        ("", "50s68ms200us663ns", "runTime <= 50s, got 50s68ms"),
        ("", "50s200us", "runTime <= 50s, got 50s200us"),
        ("NEVER_BEGAN", "MISSING", "no run started for its slot"),
    ],
)
def test_an_unmet_requirement_is_readable_and_still_differs_from_its_limit(reason, actual, text):
    run = StoredRun(reason=reason, delta={"runTime": ""}, expected={"runTime": "<= 50s"}, actual={"runTime": actual})
    assert unmet_text(SimpleNamespace(run=run)) == text
