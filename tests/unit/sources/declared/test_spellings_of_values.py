"""A marker such as NULL is a missing value in every field, and a status matches in any letter case."""

import pytest

from finality.core.errors import Rejected
from finality.sources.declared.missing_values import NULLS
from support.records.declared_sources import event_of, source_of

BEGIN = "2026-05-04T02:00:00Z"
EVERY_FIELD = """
    id: id
    phase: {join: [state, cell], map: {running/: RUNNING, running/*: FAILED}}
    where: {cell: ""}
    at: [cell, begin]
    endedAt: cell
    duration: cell
    attempt: cell
    parent: cell
    name: [cell, id]
    series: cell
    message: cell
    reason: cell
    labels: {one: cell, other: {from: cell, default: unset}}
    labelsFrom: box
    metrics: {rows: cell}
    conditions: {is_valid: cell}
"""


def record(cell):
    return {"id": "a", "state": "running", "begin": BEGIN, "cell": cell, "box": {"inner": cell}}


def phase_of(table, status):
    source = source_of(f"id: id\nphase: {{from: status, map: {table}}}")
    return source.map_decoded({"id": "a", "status": status}, (), None, -1).events[0].phase


@pytest.mark.parametrize("marker", sorted(NULLS))
def test_a_marker_gives_the_same_event_as_a_null(marker):
    event = event_of(EVERY_FIELD, record(marker))
    assert event == event_of(EVERY_FIELD, record(None))
    assert event.phase == "RUNNING"
    assert event.labels == {"other": "unset"}


@pytest.mark.parametrize("text", ["NA", "-"])
def test_a_possible_name_is_missing_only_as_a_number_or_a_time(text):
    event = event_of("id: id\nat: [cell, begin]\nlabels: {region: cell}\nmetrics: {rows: cell}", record(text))
    assert event.labels == {"region": text}
    assert event.metrics == {}
    assert event.at == "1777860000000000000"


def test_a_marker_is_no_id_but_stays_a_part_of_one():
    with pytest.raises(Rejected, match="no value for id"):
        event_of("id: cell", record("NULL"))
    assert event_of("id: {join: [id, cell]}", record("NULL")).job.endswith("a%2FNULL")


def test_a_marker_that_the_mapping_lists_keeps_its_meaning():
    spec = 'id: id\nwhere: {cell: None}\nphase: {join: [state, cell], map: {running/None: PAUSED, "*": FAILED}}'
    assert event_of(spec, record("None")).phase == "PAUSED"


@pytest.mark.parametrize(
    ("table", "status", "phase"),
    [
        ("{success: SUCCEEDED}", "Success", "SUCCEEDED"),
        ('{success: SUCCEEDED, "*": FAILED}', "SUCCESS", "SUCCEEDED"),
        ('{"ERROR*": FAILED, "*": RUNNING}', "Error 17", "FAILED"),
        ("{success: SUCCEEDED, Success: SUCCEEDED}", "SUCCESS", "SUCCEEDED"),
        ("{Done: SUCCEEDED, DONE: FAILED}", "DONE", "FAILED"),
        ("{Done: SUCCEEDED, DONE: FAILED}", "done", "UNKNOWN"),
        ("{Done: SUCCEEDED, DONE: FAILED, busy: RUNNING}", "Busy", "RUNNING"),
        ("{T: SUCCEEDED, E: FAILED}", "t", "UNKNOWN"),
    ],
)
def test_a_status_matches_in_any_case_unless_the_cases_differ_in_meaning(table, status, phase):
    assert phase_of(table, status) == phase


def test_a_status_starts_an_attempt_in_any_case():
    spec = "id: id\nat: begin\nstartsOn: [RUNNING]\nphase: {from: state, map: {Running: RUNNING}}"
    assert event_of(spec, record("")).start == "1777860000000000000"
