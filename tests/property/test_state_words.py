"""A fold's state says of every job that it remembers what its entries said last."""

from __future__ import annotations

import pytest
from hypothesis import given
from msgspec.structs import replace

from finality.core.log.read_entries import CertifiedEntry
from finality.core.quorum.replica import Replica
from finality.core.results.latest_entry import LatestEntry, latest_entry_of
from finality.core.results.rows_from_state import entries_of_state
from support.histories.drawn import HOME, History, histories
from support.histories.effort import search_settings


@pytest.mark.slow(also_in_python=True)
@search_settings(100)
@given(histories())
def test_state_matches_the_latest_entry_of_every_retained_job(history: History) -> None:
    replica = Replica(history.genesis, 0, HOME)
    said: dict[str, LatestEntry] = {}
    for offset, record in enumerate(history.all):
        replica.feed(replace(record, offset=offset))
        for row in replica.window:
            job, word = latest_entry_of(
                CertifiedEntry(row.number, row.position, row.ordinal, row.entry, b"", b"", 0, 1, 1, ())
            )
            if word is not None:
                said[job] = word
        replica.window.clear()
        state = replica.fold.state
        remembered = dict(entries_of_state(state, 0))
        assert remembered.keys() == {*state.jobs, *state.tombstones}
        for job, word in remembered.items():
            assert word.phase == said[job].phase
            assert word.outcome == said[job].outcome
            assert word.contract == said[job].contract
            assert word.delta == said[job].delta
            assert word.marks == said[job].marks
            assert bool(word.index) == bool(word.outcome)
