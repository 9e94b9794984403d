"""Events recorded from eight producers, which lie outside the repository: every run ends as the table says."""

from __future__ import annotations

import csv
import json
import os
from collections import Counter
from pathlib import Path

import pytest

from finality.core.event import Event
from finality.sources.base import Mapped, SourceSettings
from finality.sources.openlineage import OpenLineage
from support.records.mapped_files import MappedFile, event_orderings, map_file
from support.records.reduce_events import State, reduce_events
from support.records.truth_tables import openlineage_job

pytestmark = pytest.mark.outside_data

FOLDER = Path(os.environ.get("FINALITY_DATA", "")) / "openlineage"
EVENTS = FOLDER / "events.ndjson"
RUN = "default/openlineage/default/run/"
TASK = "default/openlineage/default/task/"


@pytest.fixture(scope="module")
def source() -> OpenLineage:
    return OpenLineage(SourceSettings())


@pytest.fixture(scope="module")
def mapped(source: OpenLineage) -> MappedFile:
    return map_file(source, EVENTS)


@pytest.fixture(scope="module")
def states(mapped: MappedFile) -> dict[str, State]:
    return reduce_events(mapped.events)


@pytest.fixture(scope="module")
def table() -> dict[str, dict[str, str]]:
    with (FOLDER / "runs.expected.tsv").open(encoding="utf-8") as lines:
        return {row["runId"]: row for row in csv.DictReader(lines, delimiter="\t")}


def lines_of(mapped: MappedFile, *numbers: int) -> list[Event]:
    return [event for number in numbers for event in mapped.of_line(number)]


def test_all_64_runs_reach_expected_states_in_any_order(mapped: MappedFile, table: dict[str, dict[str, str]]) -> None:
    expected = {openlineage_job(row): row["expected"] for row in table.values()}
    assert len(expected) == 64
    assert sum(job.startswith(TASK) for job in expected) == 13
    for order, events in event_orderings(mapped.events):
        assert {job: state.table_phase for job, state in reduce_events(events).items()} == expected, order


def test_the_51_runs_with_readable_times_are_all_there_without_the_others(
    mapped: MappedFile, table: dict[str, dict[str, str]]
) -> None:
    timed = reduce_events(lines_of(mapped, *(n for n in range(1, 111) if n not in (98, 100))))
    readable = {openlineage_job(row): row["expected"] for row in table.values() if row["bad_time_events"] == "0"}
    assert len(readable) == 51
    assert {job: state.table_phase for job, state in timed.items()} == readable


def test_no_run_is_in_conflict(states: dict[str, State]) -> None:
    assert not any(state.conflict for state in states.values())


def test_names_and_parents_are_those_of_the_table(mapped: MappedFile, table: dict[str, dict[str, str]]) -> None:
    rows = {openlineage_job(row): row for row in table.values()}
    for event in mapped.events:
        named = f"{rows[event.job]['namespaces']}.{rows[event.job]['jobs']}"
        assert event.name == event.series == ("" if event.ends_children else named)
    told = {(event.job, event.parent) for event in mapped.events if event.parent}
    assert told == {(job, RUN + row["parent_runId"]) for job, row in rows.items() if row["parent_runId"]}


def test_5_parents_are_there_with_their_children_and_2_never_occur(mapped: MappedFile) -> None:
    children = Counter(parent for _, parent in {(event.job, event.parent) for event in mapped.events if event.parent})
    jobs = {event.job for event in mapped.events}
    assert sorted(children[parent] for parent in children if parent in jobs) == [1, 2, 3, 6, 9]
    absent = [parent for parent in children if parent not in jobs]
    assert len(absent) == 2
    assert sum(children[parent] for parent in absent) == 7


def test_an_event_without_producer_and_12_without_schema_url_count_like_others(
    source: OpenLineage, mapped: MappedFile
) -> None:
    records = {number: json.loads(reading.value) for number, reading in enumerate(source.read(EVENTS), 1)}
    for field, lacking in (("producer", 1), ("schemaURL", 12)):
        bare = [number for number, record in records.items() if field not in record]
        assert len(bare) == lacking
        assert all(mapped.lines[number] == "NO_RUN" or mapped.of_line(number) for number in bare)


def test_16_runs_without_a_start_event_still_succeed(
    states: dict[str, State], table: dict[str, dict[str, str]]
) -> None:
    unstarted = [RUN + run for run, row in table.items() if row["has_start"] == "0" and row["terminal_events"] != "0"]
    assert len(unstarted) == 16
    assert {states[job].table_phase for job in unstarted} == {"SUCCEEDED"}
    assert {states[job].start for job in unstarted} == {""}


def test_the_exact_duplicates_61_to_64_and_105_add_nothing(mapped: MappedFile) -> None:
    for first, again in ((55, 61), (56, 62), (57, 63), (58, 64), (82, 105)):
        assert mapped.of_line(first) == mapped.of_line(again)


@pytest.mark.parametrize(
    ("run", "endings"), [("ea041791-68bc-4ae1-bd89-4c8106a157e4", 5), ("41fb5137-f0fd-4ee5-ba5c-56f8571d1bd7", 8)]
)
def test_several_complete_events_of_one_run_are_one_ending(
    mapped: MappedFile, states: dict[str, State], run: str, endings: int
) -> None:
    assert sum(event.job == RUN + run and event.phase == "SUCCEEDED" for event in mapped.events) == endings
    assert states[RUN + run].phase == "SUCCEEDED"
    assert states[RUN + run].attempts == 1


def test_lines_98_and_100_have_no_run_and_end_nothing(mapped: MappedFile) -> None:
    assert {number: code for number, code in mapped.lines.items() if isinstance(code, str)} == {
        98: "NO_RUN",
        100: "NO_RUN",
    }


def test_lines_103_and_104_without_type_change_no_phase_whatever_their_order(
    mapped: MappedFile, states: dict[str, State]
) -> None:
    first, second = lines_of(mapped, 103, 104)
    assert int(first.at) > int(second.at)
    assert first.precision == "us"
    assert second.precision == "ms"
    assert first.phase == ""
    assert second.phase == ""
    assert states[first.job].table_phase == "UNKNOWN"


def test_non_uuid_run_id_on_line_65_is_accepted(mapped: MappedFile) -> None:
    (event,) = mapped.of_line(65)
    assert event.job == RUN + "run_id"
    assert event.name == "job_namespace.job_name"
    assert event.phase == "SUCCEEDED"


def test_line_78_without_zone_is_unknown_until_the_setting_gives_one(mapped: MappedFile) -> None:
    (event,) = mapped.of_line(78)
    assert event.at == ""
    assert event.precision == "none"
    assert event.phase == "RUNNING"
    zoned = map_file(OpenLineage(SourceSettings(zone="UTC")), EVENTS).of_line(78)[0]
    assert zoned.at == "1635936832427343000"
    assert zoned.precision == "us"


def test_times_at_plus_10_hours_are_converted_to_utc(mapped: MappedFile) -> None:
    (event,) = mapped.of_line(89)
    assert event.at == "1598742000000000000"
    assert event.precision == "ms"


def test_lines_66_to_75_start_and_end_at_one_time_and_line_75_alone_fails(mapped: MappedFile) -> None:
    events = lines_of(mapped, *range(66, 76))
    assert len({event.at for event in events}) == 1
    ends = reduce_events(events)
    assert [job for job, state in ends.items() if state.phase == "FAILED"] == [mapped.of_line(75)[0].job]
    assert sum(state.phase == "SUCCEEDED" for state in ends.values()) == 4


def test_lines_111_to_136_have_unfilled_times_which_are_unknown_and_reported(mapped: MappedFile) -> None:
    events = lines_of(mapped, *range(111, 137))
    assert {(event.at, event.precision) for event in events} == {("", "none")}
    assert {state.phase for state in reduce_events(events).values()} == {"SUCCEEDED"}
    line = mapped.lines[111]
    assert isinstance(line, Mapped)
    assert line.unknown == ("eventTime {{RUN_START_TIME}}",)
    assert sum(mapped.unknown.values()) == 27


def test_line_101_of_159_kb_is_read(source: OpenLineage, mapped: MappedFile) -> None:
    record = list(source.read(EVENTS))[100]
    assert len(record.value) > 150_000
    assert len(mapped.of_line(101)) == 1


def test_job_name_with_emoji_is_preserved(mapped: MappedFile) -> None:
    assert [event.name for event in mapped.events if "🕷" in event.name] == ["my-scheduler-namespace.myjob.buggy_task🕷"]


def test_broken_facets_on_lines_83_to_87_do_not_affect_the_final_phase(mapped: MappedFile) -> None:
    events = lines_of(mapped, *range(83, 88))
    assert {event.phase for event in events} == {"SUCCEEDED"}
    assert {event.parent for event in events} == {""}
    assert all("rows_out" not in event.metrics for event in events)
    assert mapped.of_line(86)[0].metrics == {"bytes_out": "2097152"}
