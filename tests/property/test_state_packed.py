"""The fold says the same however its finished jobs lie in memory: here all but one are packed at once, in the state and
where it is restored. What it must say comes from the second implementation."""

from __future__ import annotations

import random
from collections.abc import Iterator
from unittest.mock import patch

import pytest
from hypothesis import given

from finality.core.jobs import finished_jobs, state
from finality.core.jobs.state import State
from finality.core.quorum import state_topic
from finality.core.quorum.replica import Replica
from finality.core.quorum.state_topic import MARKER, Contents
from finality.verify.refold import Refold
from support.histories.drawn import HOME, History, histories, seeds
from support.histories.effort import search_settings


@pytest.fixture(autouse=True, scope="module")
def _packed() -> Iterator[None]:
    with (
        patch.multiple(finished_jobs, _FULL=2, _LATEST=1, _MAX_UNCOMPRESSED=2, _OPEN=1),
        patch.object(state, "MANY", 3),
        patch.object(state_topic, "MANY", 3),
    ):
        yield


@pytest.mark.slow
@search_settings(60)
@given(histories())
def test_packed_jobs_change_nothing(history: History) -> None:
    fast = Replica(history.genesis, 0, HOME)
    slow = Refold(history.genesis, 0, *HOME)
    for record in history.all:
        made = fast.feed(record)
        rows = slow.feed_input(record.key, record.value, record.headers)
        assert [row["entry"] for row in rows] == [row.entry for row in list(fast.window)[len(fast.window) - made :]]
        assert sorted(slow.state_items()) == sorted(fast.fold.state.items())
    kept = fast.fold.state
    again = State.restore(fast.genesis, kept.items(), kept.index)
    assert list(again.tombstones.items()) == list(kept.tombstones.items())
    assert again.digest() == kept.digest()


@search_settings(100)
@given(seeds)
def test_contents_hold_the_last_committed_value_of_each_key(seed: int) -> None:
    rng = random.Random(seed)
    contents = Contents()
    plain = dict[bytes, bytes]()
    for flush in range(12):
        written = {
            b"j/%d" % rng.randrange(20): rng.choice((None, b"%d [%d]" % (flush, rng.randrange(9))))
            for _ in range(rng.randrange(9))
        }
        for key, value in written.items():
            contents.read(key, value)
            assert dict(contents.rows()) == plain, "counts before its commit record"
        contents.read(MARKER, b"%d" % flush)
        plain = {key: value for key, value in {**plain, **written}.items() if value is not None}
        assert dict(contents.rows()) == plain
        assert contents.values == plain
        assert sorted(contents.items()) == sorted(
            key + b"\0" + value.partition(b" ")[2] for key, value in plain.items()
        )
