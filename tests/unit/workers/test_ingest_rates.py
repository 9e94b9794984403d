"""Records over a tenant's rate limit become dead letters, and no record is lost because of the limit."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterable, Sequence
from itertools import product

import pytest

from finality.core.interfaces import RawRecord, SourcePartition
from finality.core.records import ADMITTED, CAUSE, KIND, Headers, Record
from finality.core.results.dead_letter import REPLAY
from finality.sources.base import SourceSettings
from finality.sources.canonical import Canonical
from finality.workers.ingest.map_batch import BatchMapper, Out, Session
from finality.workers.ingest.rate_windows import RateWindows
from support.histories.small_partition import Partition
from support.records.ingest_output import unpacked

PARTITIONS = 3


def raw(offset: int, second: float, tenant: str = "acme", headers: Headers = (), partition: int = 0) -> RawRecord:
    value = json.dumps({"job": f"{tenant}/s/i/run/{partition}-{offset}", "at": "5", "phase": "SUCCEEDED"}).encode()
    place = SourcePartition("ns.raw.canonical", "A" * 22, partition)
    return RawRecord(place, Record(partition, offset, None, value, headers, int(second * 1_000)))


def ingested(rates: RateWindows, records: Sequence[RawRecord]) -> list[Out]:
    """What a new session writes for these records."""
    source = Canonical(SourceSettings())
    mapper = BatchMapper(PARTITIONS, lambda *_: source, {}, 1_000_000, Counter(), rates)
    return list(mapper.map(records, {row.place: Session(0) for row in records}))


def letters(written: Iterable[Out]) -> list[bytes | None]:
    return [out.value for out in written if (CAUSE, b"RATE_LIMITED") in out.headers]


def test_a_flood_becomes_dead_letters_with_its_bytes_and_other_tenants_pass() -> None:
    records = [raw(offset, offset / 100, "acme" if offset % 2 else "other") for offset in range(60)]
    rates = RateWindows({"acme": 2})
    written = ingested(rates, [*records, raw(60, 10)])
    assert letters(written) == [row.record.value for row in records[41::2]]
    assert len(unpacked(written)) == 61
    assert [figure[1:] for figure in rates.metrics()] == [(10, ("acme",))]


def test_a_backlog_is_judged_by_when_it_arrived_in_any_order_of_partitions() -> None:
    backlog = [raw(second, second, partition=number) for number in range(2) for second in range(300)]
    assert letters(ingested(RateWindows({"acme": 2}), backlog)) == []
    assert len(letters(ingested(RateWindows({"acme": 1.5}), backlog))) == 150


@pytest.mark.parametrize("header", [REPLAY, ADMITTED])
def test_replays_and_admitted_records_do_not_count(header: str) -> None:
    records = [raw(offset, 0, headers=((header, b"x"),)) for offset in range(50)]
    assert letters(ingested(RateWindows({"acme": 0.1}), [*records, raw(50, 0)])) == []


def test_records_that_are_read_again_do_not_count_twice() -> None:
    rates = RateWindows({"acme": 1})
    records = [raw(offset, 0) for offset in range(10)]
    assert letters(ingested(rates, records[:8]) + ingested(rates, records)) == []


@pytest.mark.parametrize(("first", "second"), [(1e6, 0.3), (0.3, 1e6)])
def test_each_record_counts_exactly_once_when_a_restart_decides_differently(first: float, second: float) -> None:
    records = [raw(offset, 0) for offset in range(12)]
    attempts = [ingested(RateWindows({"acme": rate}), records) for rate in (first, second)]
    for delivered in product((0, 2, 12), repeat=PARTITIONS):  # how much each input partition got before the crash
        kinds: Counter[str] = Counter()
        for number, count in enumerate(delivered):
            fold = Partition()
            (before, after) = ([out for out in one if out.partition == number] for one in attempts)
            for out in before[:count] + after:
                said = fold.record(dict(out.headers)[KIND] or b"", out.value or b"", out.headers)
                kinds.update(row["kind"] for row in said)
        assert kinds["outcome"] + kinds["rejected"] == len(records), (delivered, kinds)
