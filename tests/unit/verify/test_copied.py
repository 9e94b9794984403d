"""A copy that is not the source's is named with place and class; a sound one is proved equal by one record."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import nullcontext

import pytest
from msgspec.structs import replace

from finality.core.errors import IntegrityFault
from finality.core.log.accept_blocks import first_tip
from finality.core.log.accept_input import Home
from finality.core.log.genesis import decode_genesis
from finality.core.log.mirror_copy import Mirrored
from finality.core.log.partition_copy import Copy, InputTail, LogTail
from finality.core.records import COPY, KIND, Out, Record
from finality.verify import FarLog, compare_logs
from support.cases.whole_copy import check_copy
from support.histories.made_history import GENESIS_VALUE, HOME, History

DR = Home("other", 1)
Records = list[Record]


def tail(kind: str, home: Home) -> InputTail | LogTail:
    """Acceptance at the beginning."""
    return (
        InputTail(home)
        if kind == "input"
        else LogTail(home, first_tip(GENESIS_VALUE, decode_genesis(GENESIS_VALUE), 0))
    )


def landed(out: Out, offset: int) -> Record:
    """The record that a copier writes, as it lies at the target."""
    return Record(0, offset, out.key, out.value, out.headers, out.timestamp)


def copied(kind: str, records: Sequence[Record]) -> Records:
    """A sound copy of a partition."""
    copy = Copy(kind, tail(kind, HOME), tail(kind, DR))
    outs = [out for out in map(copy.read, records) if out is not None]
    return [landed(out, offset) for offset, out in enumerate(outs)]


@pytest.fixture(scope="module")
def history() -> History:
    return History()


def flipped(records: Records) -> Records:
    value = bytearray(records[9].value or b"")
    value[value.find(b"job") + 2] ^= 1
    return [*records[:9], replace(records[9], value=bytes(value)), *records[10:]]


def lost(records: Records) -> Records:
    return [*records[:9], *records[10:]]


def swapped(records: Records) -> Records:
    return [*records[:9], records[10], records[9], *records[11:]]


def repeated(records: Records) -> Records:
    return [*records[:12], *records[6:12], *records[12:]]


@pytest.mark.parametrize("kind", ["input", "log"])
@pytest.mark.parametrize(
    ("plant", "name", "place"), [(flipped, "FLIPPED", 10), (lost, "LOST", 10), (swapped, "SWAPPED", 11)]
)
def test_copy_corruption_is_reported_with_its_position(
    history: History, kind: str, plant: Callable[[Records], Records], name: str, place: int
) -> None:
    records = getattr(history, kind)
    report = check_copy(kind, tail(kind, HOME), tail(kind, DR), records, plant(copied(kind, records)))
    assert [(finding.name, finding.place) for finding in report.findings] == [(name, f"{kind}, place {place}")]


@pytest.mark.parametrize("kind", ["input", "log"])
def test_duplicate_copies_are_harmless_and_counted(history: History, kind: str) -> None:
    records = getattr(history, kind)
    report = check_copy(kind, tail(kind, HOME), tail(kind, DR), records, repeated(copied(kind, records)))
    assert report.findings == []
    assert report.twice == [7, 8, 9, 10, 11, 12]


def compare(history: History, near: Records) -> dict[str, object]:
    log_tail = tail("log", DR)
    assert isinstance(log_tail, LogTail)
    far = FarLog(log_tail.tip.stream, 0, len(history.log), lambda offset: history.log[offset])
    return compare_logs(log_tail, near, far)


def test_one_record_proves_that_a_copy_is_equal(history: History) -> None:
    last = len(copied("log", history.log))
    whole = compare(history, copied("log", history.log))
    assert whole["ok"]
    assert whole["behind"] == 0
    assert whole["reads"] == 1
    behind = compare(history, copied("log", history.log)[: last - 3])
    assert behind["ok"]
    assert behind["behind"] == whole["index"] - behind["index"] > 0  # type: ignore[operator]
    assert behind["reads"] == 2


@pytest.mark.parametrize(("plant", "name"), [(flipped, "FLIPPED"), (lost, "LOST"), (swapped, "SWAPPED")])
def test_corrupt_copy_reports_index_and_class_of_first_difference(
    history: History, plant: Callable[[Records], Records], name: str
) -> None:
    verdict = compare(history, plant(copied("log", history.log)))
    equal = verdict["index"]
    assert isinstance(equal, int)
    assert verdict["difference"] == {"index": equal + 1, "class": name}


@pytest.mark.parametrize("kind", ["input", "log"])
def test_mirrored_records_verify_like_copier_output(history: History, kind: str) -> None:
    records = getattr(history, kind)
    foreign = replace(records[5], headers=[*records[5].headers, (COPY, b"6 0")])  # does not count where it lies
    source = [*records[:5], foreign, *records[5:]]
    mirrored = Mirrored(tail(kind, HOME))
    report = check_copy(kind, tail(kind, HOME), tail(kind, DR), source, map(mirrored.read, source))
    assert report.findings == []
    assert report.places == (len(records), len(records))
    again = Mirrored(tail(kind, HOME))
    repeated = [again.read(record) for record in [*records[:9], records[8], *records[9:]]]
    report = check_copy(kind, tail(kind, HOME), tail(kind, DR), records, repeated)
    assert bool(report.findings) == (kind == "input"), "a block that is repeated does not count twice, an event does"


def test_copier_detects_foreign_record_in_the_target(history: History) -> None:
    copy = Copy("input partition 0 at other", tail("input", HOME), tail("input", DR))
    outs = [out for out in map(copy.read, history.input[:20]) if out is not None]
    for offset, out in enumerate(outs[:10]):
        copy.landed(landed(out, offset))
    copy.landed(landed(outs[3], 10))
    assert copy.target.place == 10
    assert copy.ignored["target.COPY_REPEAT"] == 1
    with pytest.raises(IntegrityFault, match="COPY_DIFFERS: input partition 0 at other: record 11 "):
        copy.landed(landed(replace(outs[10], value=b"{}"), 11))


def test_slower_copier_verifies_records_written_by_another(history: History) -> None:
    sound = copied("input", history.input)
    copy = Copy("input", tail("input", HOME), tail("input", DR))
    for record in sound[:5]:
        copy.landed(record)
    assert copy.ahead
    assert [copy.read(record) for record in history.input[:5]] == [None] * 5
    assert not copy.ahead
    copy.landed(replace(sound[5], value=b"{}"))
    with pytest.raises(IntegrityFault, match="COPY_DIFFERS"):
        copy.read(history.input[5])


def test_a_record_without_a_time_stops_the_copy(history: History) -> None:
    copy = Copy("input", tail("input", HOME), tail("input", DR))
    with pytest.raises(IntegrityFault, match="TIMESTAMP_ZERO"):
        copy.read(replace(history.input[0], timestamp=0))


def test_copy_preserves_header_order_duplicates_and_nulls(history: History) -> None:
    headers = [("b", b"1"), (KIND, b"event"), ("a", None), ("b", b""), (COPY, b"7 7")]
    copy = Copy("input", tail("input", HOME), tail("input", DR))
    copy.read(history.input[0])
    assert copy.read(replace(history.input[1], headers=headers)) is None, "a copy does not count where events are born"
    out = copy.read(replace(history.input[1], headers=headers[:-1], value=None, key=b""))
    assert out is not None
    assert out.key == b""
    assert out.value is None
    assert list(out.headers) == [*headers[:-1], (COPY, b"2 1")]


@pytest.mark.parametrize("ahead", [False, True])
@pytest.mark.parametrize("part", ["key", "value", "headers", "offset"])
def test_a_copier_without_a_chain_sees_every_difference(history: History, part: str, ahead: bool) -> None:
    sound = copied("input", history.input[:6])
    last = sound[5]
    own = list(sound[5].headers[:-1])
    changed = {
        "key": replace(last, key=b"another"),
        "value": replace(last, value=b"{}"),
        "headers": replace(last, headers=[("more", b"1"), *last.headers]),
        "offset": replace(last, headers=[*own, (COPY, b"6 99")]),  # where another source has it: no difference
    }
    copy = Copy("input", InputTail(HOME, chained=False), InputTail(DR, chained=False))
    reads = map(copy.read, history.input[:6])
    lands = map(copy.landed, [*sound[:5], changed[part]])
    list(lands if ahead else reads)
    with nullcontext() if part == "offset" else pytest.raises(IntegrityFault, match=r"COPY_DIFFERS.* record 6 "):
        list(reads if ahead else lands)
    assert copy.source.place == 6
    assert copy.target.place == 6
