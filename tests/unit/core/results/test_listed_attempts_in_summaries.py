"""The summary of a job lists a run's attempts, whether it comes from an entry or from the fold's state."""

from __future__ import annotations

from random import Random

import pytest

from finality.core.hashing import encode
from finality.core.log.read_entries import CertifiedEntry
from finality.core.results.latest_entry import latest_entry_of
from finality.core.results.rows_from_state import entries_of_state
from finality.site.jobs import details_of
from support.histories.attempted_runs import random_contract, random_reports
from support.histories.long_partition import HOUR, START
from support.histories.small_partition import JOB, Partition


def last_entry(part):
    return [entry for entry in part.entries if entry.get("job") == JOB][-1]


def row(part):
    return latest_entry_of(CertifiedEntry(1, 1, 0, encode(last_entry(part)), b"", b"", 0, 1, 1, ()))[1]


def test_a_row_lists_the_attempts_without_their_texts():
    part = Partition()
    for number in range(1, 31):
        part.event("FAILED", attempt=number, start=START + 10 * number, at=START + 10 * number + 5, message="x" * 900)
    attempts = row(part).attempt_history
    assert [one.number for one in attempts] == list(range(21, 31))
    assert [one.number for one in attempts if one.decides] == [30]
    assert {(one.result, one.message, one.unmet) for one in attempts} == {("VIOLATED", "", None)}


@pytest.mark.parametrize("seed", range(200))
def test_the_state_gives_the_attempts_of_the_last_entry(seed):
    rng = Random(seed)
    part = Partition(random_contract(rng))
    for report in random_reports(rng):
        part.tick(max(report["at"] - part.time, 1))
        part.event(**report)
        assert_state_matches(part)
    for step in (1, HOUR, 1, HOUR):
        part.tick(step)
        assert_state_matches(part)


def assert_state_matches(part):
    from_state = dict(entries_of_state(part.fold.state, 0))[JOB]
    from_entry = row(part)
    assert from_state.phase == from_entry.phase
    assert from_state.outcome == from_entry.outcome
    assert from_state.attempt_history == from_entry.attempt_history
    if from_entry.outcome:
        assert details_of(part.fold.state, JOB).get("attempt_history") == last_entry(part).get("attempt_history")
