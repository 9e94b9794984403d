"""Google Borg traces: every job and task ends as the trace says, in any order of its records."""

from __future__ import annotations

import gzip
from collections import Counter, defaultdict
from collections.abc import Callable
from itertools import pairwise
from pathlib import Path

import pytest

from finality.core.errors import Rejected, UsageError
from finality.sources.base import NOTHING, SourceSettings
from finality.sources.google_borg import GoogleBorg
from support.records.mapped_files import DATA, SHIPPED, MappedFile, event_orderings, map_file
from support.records.reduce_events import State, reduce_events

JOBS = SHIPPED / "borg-jobs.csv.gz"
RARE = DATA / "google-borg-2011" / "job-events-rare.csv"
TASKS = DATA / "google-borg-2011" / "task-events.csv.gz"

Rows = list[list[str]]
History = dict[str, list[tuple[int, int]]]

PHASE_OF_CODE = {
    0: "PENDING",
    1: "RUNNING",
    2: "FAILED",
    3: "FAILED",
    4: "SUCCEEDED",
    5: "CANCELLED",
    6: "INCONCLUSIVE",
}


def rows_of(path: Path) -> Rows:
    raw = path.read_bytes()
    text = (gzip.decompress(raw) if path.suffix == ".gz" else raw).decode()
    return [line.split(",") for line in text.splitlines()]


def job_of(row: list[str]) -> str:
    return f"default/google-borg/default/job/{row[2]}"


def task_of(row: list[str]) -> str:
    return f"default/google-borg/default/task/{row[2]}-{row[3]}"


def histories(rows: Rows, key: Callable[[list[str]], str], code: int) -> History:
    """The published rule: group, sort by (timestamp, code)."""
    found: History = defaultdict(list)
    for row in rows:
        found[key(row)].append((int(row[0]), int(row[code])))
    return {name: sorted(events) for name, events in found.items()}


def truth(history: History) -> dict[str, tuple[str, int]]:
    """Phase of the last code that is no update, and the number of SCHEDULE events."""
    told = {}
    for name, events in history.items():
        codes = [code for _, code in events if code < 7]
        told[name] = (PHASE_OF_CODE[codes[-1]], codes.count(1))
    return told


def answers(states: dict[str, State]) -> dict[str, tuple[str, int]]:
    return {name: (state.phase, state.attempts) for name, state in states.items()}


@pytest.fixture(scope="module")
def source() -> GoogleBorg:
    return GoogleBorg(SourceSettings())


@pytest.fixture(scope="module")
def jobs(source: GoogleBorg) -> MappedFile:
    return map_file(source, JOBS)


@pytest.fixture(scope="module")
def rare(source: GoogleBorg) -> MappedFile:
    return map_file(source, RARE)


@pytest.fixture(scope="module")
def tasks(source: GoogleBorg) -> MappedFile:
    return map_file(source, TASKS)


@pytest.fixture(scope="module")
def job_history() -> History:
    return histories(rows_of(JOBS), job_of, 3)


@pytest.fixture(scope="module")
def task_history() -> History:
    return histories(rows_of(TASKS), task_of, 5)


@pytest.fixture(scope="module")
def task_states(tasks: MappedFile) -> dict[str, State]:
    return reduce_events(tasks.events)


def last_codes(history: History) -> dict[int, int]:
    return dict(Counter([code for _, code in events if code < 7][-1] for events in history.values()))


@pytest.mark.slow
def test_all_54042_jobs_match_the_trace_in_any_order(jobs: MappedFile, job_history: History) -> None:
    expected = truth(job_history)
    assert len(expected) == 54_042
    assert last_codes(job_history) == {4: 29_782, 5: 19_570, 3: 670, 2: 9, 6: 3, 1: 4_007, 0: 1}
    assert len(jobs.events) == 158_120
    assert jobs.rejected == {}
    assert jobs.unknown == {}
    for order, events in event_orderings(jobs.events, seeds=(1,)):
        assert answers(reduce_events(events)) == expected, order


@pytest.mark.slow
def test_no_job_of_the_trace_is_in_conflict(jobs: MappedFile) -> None:
    assert not any(state.conflict for state in reduce_events(jobs.events).values())


@pytest.mark.slow
def test_jobs_running_before_the_trace_have_an_unknown_time_and_not_the_year_1970(
    jobs: MappedFile, job_history: History
) -> None:
    early = {name for name, events in job_history.items() if events[0][0] == 0}
    assert len(early) == 3_986
    untimed = [event for event in jobs.events if not event.at]
    assert {event.job for event in untimed} == early
    assert all(event.precision == "none" and not event.start and not event.created for event in untimed)


@pytest.mark.slow
def test_submit_and_schedule_in_one_microsecond_is_running_and_not_pending(
    jobs: MappedFile, job_history: History
) -> None:
    twins = set()
    for name, events in job_history.items():
        begins = [time for time, code in events if code < 2]
        if len(set(begins)) < len(begins):
            twins.add(name)
    assert len(twins) == 4_699
    starts = [e for e in jobs.events if e.job in twins and e.phase in ("PENDING", "RUNNING")]
    assert {state.phase for state in reduce_events(starts).values()} == {"RUNNING"}


@pytest.mark.slow
def test_job_ids_over_32_bits_stay_exact(job_history: History) -> None:
    wide = [name for name in job_history if int(name.rsplit("/", 1)[1]) > 2**32]
    assert len(wide) == 53_328


@pytest.mark.slow
def test_missing_info_1_appears_in_status_of_3_lost_events(jobs: MappedFile) -> None:
    marked = [event for event in jobs.events if "missing-info" in event.word]
    assert [(e.word, e.reason, e.phase) for e in marked] == [("LOST missing-info 1", "LOST", "INCONCLUSIVE")] * 3


@pytest.mark.slow
def test_job_6253771429_failed_was_submitted_again_and_finished(jobs: MappedFile, rare: MappedFile) -> None:
    assert sum(event.word == "FAIL" for event in jobs.events) == 671
    key = "default/google-borg/default/job/6253771429"
    for mapped in (jobs, rare):
        events = [event for event in mapped.events if event.job == key]
        assert sorted(event.phase for event in events if event.phase in ("FAILED", "SUCCEEDED")) == [
            "FAILED",
            "SUCCEEDED",
        ]
        assert reduce_events(events)[key][:1] == ("SUCCEEDED",)
        assert reduce_events(events)[key].attempts == 2


def test_all_45_rare_jobs_end_as_the_trace_says_in_any_order(rare: MappedFile) -> None:
    history = histories(rows_of(RARE), job_of, 3)
    assert last_codes(history) == {4: 1, 5: 3, 2: 22, 6: 16, 1: 3}
    assert len(history) == 45
    assert len(rare.events) == 141
    assert rare.rejected == {}
    for order, events in event_orderings(rare.events):
        assert answers(reduce_events(events)) == truth(history), order


def test_22_jobs_are_evicted_and_16_lost_ones_are_inconclusive(rare: MappedFile) -> None:
    found = Counter((state.phase, state.reason) for state in reduce_events(rare.events).values())
    assert found["FAILED", "EVICTED"] == 22
    assert found["INCONCLUSIVE", "LOST"] == 16
    assert sum(event.word == "LOST missing-info 1" for event in rare.events) == 16


def test_3_events_of_2_jobs_were_inferred_from_a_snapshot(rare: MappedFile) -> None:
    inferred = [event for event in rare.events if event.reason == "INFERRED"]
    assert sorted((event.word, event.phase) for event in inferred) == [
        ("KILL missing-info 0", "CANCELLED"),
        ("SCHEDULE missing-info 0", "RUNNING"),
        ("SUBMIT missing-info 0", "PENDING"),
    ]
    assert len({event.job for event in inferred}) == 2


@pytest.mark.parametrize(("job", "updates"), [(5421027443, 1), (5434353066, 1), (6295919957, 4)])
def test_a_job_whose_last_record_is_an_update_still_runs(rare: MappedFile, job: int, updates: int) -> None:
    events = [event for event in rare.events if event.job.endswith(f"/{job}")]
    last = max(events, key=lambda event: int(event.at or 0))
    assert last.word == "UPDATE_RUNNING"
    assert last.phase == ""
    assert sum(event.word == "UPDATE_RUNNING" for event in events) == updates
    assert reduce_events(events)[events[0].job].phase == "RUNNING"


def test_job_6377830001_without_task_records_is_a_job_like_others(rare: MappedFile) -> None:
    assert "default/google-borg/default/job/6377830001" in {event.job for event in rare.events}


@pytest.mark.slow
def test_all_25006_tasks_match_the_trace_in_any_order(tasks: MappedFile, task_history: History) -> None:
    expected = truth(task_history)
    assert last_codes(task_history) == {4: 14_490, 5: 2_805, 3: 31, 1: 7_635, 0: 45}
    assert len(expected) == 25_006
    assert len(tasks.events) == 77_776
    assert tasks.rejected == {}
    for order, events in event_orderings(tasks.events, seeds=(1,)):
        assert answers(reduce_events(events)) == expected, order


@pytest.mark.slow
def test_tasks_of_1324_jobs_name_their_job_as_parent_and_root(tasks: MappedFile) -> None:
    assert len({event.parent for event in tasks.events}) == 1_324
    assert all(
        event.parent == event.root == job_of(["", "", event.job.rsplit("/", 1)[1].split("-")[0]])
        for event in tasks.events
    )


@pytest.mark.slow
def test_7581_tasks_lack_a_submit_and_3684_of_them_start_with_finish(
    task_history: History, task_states: dict[str, State]
) -> None:
    cut = [name for name, events in task_history.items() if events[0][1] != 0]
    finished = [name for name in cut if task_history[name][0][1] == 4]
    assert len(cut) == 7_581
    assert len(finished) == 3_684
    alone = [task_states[name] for name in finished if len(task_history[name]) == 1]
    assert {(state.phase, state.start, state.created) for state in alone} == {("SUCCEEDED", "", "")}


@pytest.mark.slow
def test_4524_tasks_are_never_scheduled_and_have_no_attempt(task_states: dict[str, State]) -> None:
    assert sum(state.attempts == 0 for state in task_states.values()) == 4_524


@pytest.mark.slow
def test_436_tasks_have_more_than_one_attempt(task_states: dict[str, State]) -> None:
    assert sum(state.attempts > 1 for state in task_states.values()) == 436


@pytest.mark.slow
def test_tasks_can_reopen_after_terminal_events_including_finish(
    tasks: MappedFile, task_history: History, task_states: dict[str, State]
) -> None:
    left: Counter[int] = Counter()
    reopened = set()
    for name, events in task_history.items():
        for (_, code), _following in pairwise(events):
            if 2 <= code <= 6:
                left[code] += 1
                reopened.add(name)
    assert left == {5: 5_366, 2: 2_500, 3: 470, 4: 61}
    assert len(reopened) == 2_894
    assert {task_states[name].phase for name in reopened} >= {"RUNNING", "SUCCEEDED"}


@pytest.mark.slow
def test_task_515042969_24_has_196_attempts_195_kills_and_still_runs(
    tasks: MappedFile, task_states: dict[str, State]
) -> None:
    key = "default/google-borg/default/task/515042969-24"
    assert task_states[key].phase == "RUNNING"
    assert task_states[key].attempts == 196
    assert sum(event.job == key and event.word == "KILL" for event in tasks.events) == 195


def test_the_machine_id_is_only_the_label_node(source: GoogleBorg) -> None:
    whole = b"5611824441,,6251812952,1761,1306108,4,fJYeclskJqPWsAT6TX=,0,2,0.02499,0.07959,0.0003862,1"
    (placed,), (unplaced,) = (source.map(row, ()).events for row in (whole, whole.replace(b"1306108", b"")))
    assert placed.labels.pop("node") == "1306108"
    assert placed == unplaced


def test_row_maps_to_all_event_fields(source: GoogleBorg) -> None:
    (event,) = source.map(b"5611824441,2,6251812952,1,user,3,label,logical", ()).events
    assert event.job == "default/google-borg/default/job/6251812952"
    assert event.at == "5611824441000"
    assert event.start == "5611824441000"
    assert event.precision == "us"
    assert event.phase == "RUNNING"
    assert event.word == "SCHEDULE missing-info 2"
    assert event.reason == "UNSEEN"
    assert event.name == "label"
    assert event.labels == {"class": "3", "user": "user"}


def test_invalid_utf_8_name_does_not_affect_the_phase(source: GoogleBorg) -> None:
    (event,) = source.map(b"1,,1,4,u,0,a\xffb,l", ()).events
    assert event.phase == "SUCCEEDED"
    assert event.name == "a\ufffdb"


def test_the_time_after_the_trace_is_unknown(source: GoogleBorg) -> None:
    (event,) = source.map(b"9223372036854775807,,1,5,0", ()).events
    assert event.at == ""
    assert event.precision == "none"
    assert event.phase == "CANCELLED"


def test_unknown_event_code_is_kept_and_not_terminal(source: GoogleBorg) -> None:
    mapped = source.map(b"1,,1,9,0", ())
    assert mapped.events[0].phase == "UNKNOWN"
    assert mapped.events[0].word == "code 9"
    assert mapped.unknown == ("code 9",)


LOST = b"910000000,1,5421027443,6,u,2,n,l"


@pytest.mark.parametrize(
    "saved",
    [
        b"910000000,1.0,5421027443,6,u,2,n,l",
        b"910000000.0,1.0,5421027443.0,6.0,u,2.0,n,l",
        b"17,910000000,1.0,5421027443,6,u,2,n,l",
        b'"17","910000000",1,"5421027443",6,"u",2,"n","l"',
        b"910000000;1,0;5421027443;6;u;2;n;l",
        b"910000000\t1\t5421027443\t6\tu\t2\tn\tl",
    ],
    ids=["a column with empty cells", "all as fractions", "numbered", "quoted", "semicolons", "tabs"],
)
def test_reexported_row_maps_like_the_original(source: GoogleBorg, saved: bytes) -> None:
    assert source.map(saved, ()) == source.map(LOST, ())
    assert source.looks_like(saved, ())


@pytest.mark.parametrize("empty", [b"", b"NaN", b"nan", b"NA", b"NULL", b"None", b"\\N"])
def test_null_placeholders_are_read_as_empty_cells(source: GoogleBorg, empty: bytes) -> None:
    row = b"910000000,%s,5421027443,4,2"
    assert source.map(row % empty, ()) == source.map(row % b"", ())


@pytest.mark.parametrize(
    "titles",
    [
        b"timestamp,missing info,job ID,event type,user,scheduling class,job name,logical job name",
        b",time,missing,job_id,event,class",
        b'"","V1","V2","V3","V4","V5"',
        b"0,1,2,3,4,5,6,7",
        b",0,1,2,3,4",
    ],
)
def test_header_row_is_ignored(source: GoogleBorg, titles: bytes) -> None:
    assert source.map(titles, ()) == NOTHING


@pytest.mark.parametrize(
    "row",
    [
        b"910000000,1,5.42E+09,6,u,2,n,l",
        b"",
        b"1",
        b"1,,1,4",
        b"1,,1,4,0,0",
        b"x,,1,4,0",
        b"1,,,4,0",
        b"1,,1,,0",
        b"1,,1,4,",
        b"-1,,1,4,0",
        b"1.5,,1,4,0",
        b"1,,01,4,0",
        b"1,x,1,4,0",
        b"9223372036854775808,,1,4,0",
        b"1,,1,4,0\x00",
        b"," * 5000,
    ],
)
def test_a_row_that_breaks_the_format_is_rejected(source: GoogleBorg, row: bytes) -> None:
    with pytest.raises(Rejected) as refusal:
        source.map(row, ())
    assert refusal.value.code == "BAD_ROW"


def test_a_tenant_too_long_for_keys_is_a_wrong_setting() -> None:
    with pytest.raises(UsageError, match="google-borg"):
        GoogleBorg(SourceSettings(tenant="t" * 480))
