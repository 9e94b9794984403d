"""Verification checks whatever retention has left, says which check each entry got, and finds damage at any age."""

from __future__ import annotations

import json
from collections.abc import Callable
from hashlib import sha256
from typing import Any

import pytest
from msgspec.structs import replace

from aged.aged_history import HOME, AgedHistory, changed, run_of
from finality.core.log.accept_blocks import first_tip
from finality.core.log.accept_input import Home
from finality.core.log.genesis import decode_genesis
from finality.core.log.partition_copy import LogTail
from finality.core.quorum.snapshot import Snapshot, Unreadable, snapshot_of
from finality.core.records import COPY, KIND, SEED, Record
from finality.kafka.snapshots_topic import snapshots_in
from finality.verify import FarLog, compare_logs
from finality.verify.history import LogRange, Stored, verify_history
from finality.verify.refold.hashing import digest_of
from support.command import faults_of


@pytest.fixture(scope="module")
def history() -> AgedHistory:
    return AgedHistory()


def ranges(verdict: dict[str, Any]) -> list[tuple[str, int, int]]:
    assert verdict["ok"], verdict["difference"]
    assert faults_of("verify", {"ok": True, "site": "here", "partitions": [{"partition": 0, **verdict}]}) == []
    assert verdict["recomputed"] + verdict["chain_only"] + verdict["expired"] == verdict["entries"]
    return [(row["check"], row["first"], row["last"]) for row in verdict["ranges"]]


def block_at(history: AgedHistory, offset: int) -> dict[str, Any]:
    """The first block at or after an offset."""
    documents = (json.loads(record.value or b"") for record in history.log[offset:])
    return next(row for row in documents if row["kind"] == "block")


def test_a_complete_history_is_recomputed_from_the_genesis(history: AgedHistory) -> None:
    verdict = history.verify()
    assert ranges(verdict) == [("recomputed", 1, history.entries)]
    assert verdict["snapshots"] == len(history.snapshots) == 6


def test_recomputation_starts_at_the_oldest_snapshot_that_the_input_continues() -> None:
    history = AgedHistory()
    second, third = (row.marker for row in history.snapshots[1:3])
    for input_from, start in ((second.offset, second), (second.offset + 1, second), (second.offset + 2, third)):
        wanted = [("chain", 1, start.index), ("recomputed", start.index + 1, history.entries)]
        assert ranges(history.verify(input_from)) == wanted


def test_without_a_snapshot_only_the_chain_is_checked(history: AgedHistory) -> None:
    assert ranges(history.verify(1, snapshots=[])) == [("chain", 1, history.entries)]


def test_the_log_is_checked_from_wherever_it_starts(history: AgedHistory) -> None:
    """The oldest snapshot knows only the later voter, so the first one comes from the genesis."""
    start = history.snapshots[-2].marker
    for log_from in range(1, start.block_offset + 1):
        verdict = history.verify(start.offset, log_from, snapshots=history.snapshots[-2:])
        first = block_at(history, log_from)["first"]
        assert ranges(verdict) == [("chain", first, start.index), ("recomputed", start.index + 1, history.entries)]
        assert verdict["expired"] == first - 1
        assert verdict["ignored"] == {}


def test_empty_log_has_no_checked_ranges(history: AgedHistory) -> None:
    verdict = history.verify(len(history.input), len(history.log))
    assert ranges(verdict) == []
    assert verdict["expired"] == history.snapshots[-1].marker.index


def test_leftover_records_at_log_start_are_not_damage(history: AgedHistory) -> None:
    seed = Record(0, 0, None, None, ((KIND, SEED),))
    deposed = changed(history.log, 14, b'"term":2', b'"term":1')[14]
    first = block_at(history, 15)["first"]
    for head in ([seed], [deposed], [history.log[12]]):
        verdict = history.verify(1, 1, log=[seed, *head, *history.log[15:]], snapshots=[])
        assert ranges(verdict) == [("chain", first, history.entries)]


def test_a_standby_log_may_start_with_duplicate_copies(history: AgedHistory) -> None:
    copies = [replace(row, headers=[*row.headers, (COPY, b"%d 0" % (row.offset + 1))]) for row in history.log]
    stored = Stored([run_of([*copies[:8], *copies[14:]], 2)], [run_of([], 1)], [], [history.command])
    verdict = verify_history(history.genesis, 0, Home("there", 1), stored)
    assert ranges(verdict) == [("chain", block_at(history, 14)["first"], history.entries)]


@pytest.mark.parametrize("log_from", [0, 3, 4])
@pytest.mark.parametrize(
    ("old", "new"),
    [
        (b"t/s/i/k", b"t/s/i/j"),
        (b'["r1"', b'["r9"'),
        (b'"previous":"', b'"previous":"0'),
        (b'"first":', b'"first":1'),
        (b'"term":1', b'"term":3'),
        (b'"entries":', b'"entries"'),
    ],
)
def test_a_changed_old_block_is_found_without_its_input(
    history: AgedHistory, log_from: int, old: bytes, new: bytes
) -> None:
    verdict = history.verify(100, log_from, log=changed(history.log, 4, old, new), snapshots=[])
    assert (verdict["ok"], verdict["difference"]["class"]) == (False, "LOG")
    assert block_at(history, 4)["first"] <= verdict["difference"]["index"] <= block_at(history, 5)["first"]


def test_a_log_that_ends_before_a_snapshot_has_lost_entries(history: AgedHistory) -> None:
    difference = history.verify(50, log=history.log[:-6])["difference"]
    assert difference["class"] == "LOG"
    assert difference["index"] == block_at(history, -6)["first"]


def test_changed_input_after_a_snapshot_is_found(history: AgedHistory) -> None:
    verdict = history.verify(50, inputs=changed(history.input, 100, b'"at": "', b'"at": "1'))
    assert (verdict["ok"], verdict["difference"]["class"]) == (False, "INPUT")
    assert verdict["ranges"][-1]["check"] == "chain"


@pytest.mark.parametrize("is_resealed", [False, True])
def test_a_changed_snapshot_is_found_and_never_used(history: AgedHistory, is_resealed: bool) -> None:
    sound = history.snapshots[2]
    header, *items = [item.replace(b"RUNNING", b"PENDING") for item in sound.items()]
    marker = replace(sound.marker, digest=digest_of([header, *items])[0]) if is_resealed else sound.marker
    verdict = history.verify(50, snapshots=[snapshot_of(marker, items, "this one"), *history.snapshots[3:]])
    assert verdict["difference"]["class"] == "SNAPSHOT"
    assert verdict["difference"]["index"] == marker.index
    assert verdict["difference"]["detail"].startswith("this one is damaged")


def test_recomputation_resumes_after_a_gap_in_the_input(history: AgedHistory) -> None:
    runs = [run_of(history.input, 0, 30), run_of(history.input, 70)]
    verdict = verify_history(history.genesis, 0, HOME, Stored([run_of(history.log, 0)], runs, history.snapshots))
    (_, _, before), middle, last = ranges(verdict)
    resumed = history.snapshots[3].marker.index
    assert 20 < before <= 31
    assert middle == ("chain", before + 1, resumed)
    assert last == ("recomputed", resumed + 1, history.entries)


def test_input_that_arrives_after_its_block_is_waited_for(history: AgedHistory) -> None:
    arrived = history.input[:100]

    def verdict(wait: Callable[[int], bool]) -> dict[str, Any]:
        inputs = LogRange(0, lambda offset: arrived[offset:], wait=wait)
        return verify_history(history.genesis, 0, HOME, Stored([run_of(history.log, 0)], [inputs]))

    assert verdict(lambda offset: False)["difference"]["class"] == "INPUT"
    assert ranges(verdict(lambda offset: not arrived.extend(history.input[offset:]))) == [
        ("recomputed", 1, history.entries)
    ]


def parts(snapshot: Snapshot) -> list[tuple[bytes, bytes]]:
    (data,) = snapshot.parts.values()
    name = sha256(data).hexdigest().encode()
    half = len(data) // 2
    return [(name + b" 0 2", data[:half]), (name + b" 1 2", data[half:])]


def test_expired_and_unfinished_snapshots_are_not_reported_as_damaged(history: AgedHistory) -> None:
    one, two, three = map(parts, history.snapshots[:3])

    def read(first: int, *rows: tuple[bytes, bytes]) -> list[int | None]:
        found = snapshots_in([Record(0, at, *row, ()) for at, row in enumerate(rows, first)], "topic")
        return [None if isinstance(row, Unreadable) else row.marker.position for row in found]

    assert read(0, one[0], two[0], one[1], three[0], two[1]) == [20, 40]
    assert read(0, one[0], one[0], one[1], one[1]) == [20]
    assert read(1, one[1], *two) == [40]
    assert read(1, *one, two[1]) == [20, None]
    assert read(1, one[0], (one[1][0], b"x" + one[1][1][1:])) == [None]
    assert read(0, (b"what", b"")) == [None]


def test_a_comparison_counts_only_what_both_sites_hold(history: AgedHistory) -> None:
    start = first_tip(history.genesis, decode_genesis(history.genesis), 0)

    def compare(near_from: int, near_to: int, far_from: int) -> tuple[int, int, int]:
        near = LogTail(HOME, start)
        for record in history.log[:near_from]:
            near.take(record)
        far = FarLog(start.stream, far_from, len(history.log), history.log.__getitem__)
        verdict = compare_logs(near, history.log[near_from:near_to], far)
        assert verdict["ok"]
        return verdict["compared"], verdict["missing"], verdict["behind"]

    early = block_at(history, 15)["first"] - 1
    total = history.entries
    assert compare(15, 99, 0) == (total - early, early, 0)
    assert compare(0, 99, 15) == (total, 0, 0)
    assert compare(0, 15, 15) == (0, 0, total - early)
