"""Which windows a collector reads, and which position it saves."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from finality.core.errors import DependencyError
from finality.features.collectors.systems.base import ListedRun, RawRecord, Window
from finality.options import CollectorOptions
from support.systems.polling import NOW, Polling

HOUR = 3_600


class Ledger:
    """A system with runs that ended at given times. fails_after: how many details it serves before an error."""

    def __init__(self, lists_late: bool = False) -> None:
        self.max_window_s = HOUR
        self.lists_late = lists_late
        self.ended: dict[str, float] = {}
        self.fails_after = 10**6

    def runs(self, window: Window) -> Iterator[ListedRun]:
        for name, at in self.ended.items():
            if window.start <= at <= window.end:
                yield ListedRun(name, "ended", lambda name=name: self._details(name))

    def _details(self, name: str) -> list[RawRecord]:
        self.fails_after -= 1
        if self.fails_after < 0:
            raise DependencyError("the system is down")
        return [RawRecord(name.encode())]


def started(ledger: Ledger, **options: str) -> Polling:
    made = Polling(CollectorOptions("slurm", **options))
    made.start(ledger)
    made.poll()
    return made


def names(records: list[RawRecord]) -> list[str]:
    return [record.value.decode() for record in records]


def test_the_position_waits_for_kafka_and_lost_records_are_written_again() -> None:
    made = started(ledger := Ledger())
    ledger.ended["a"] = NOW + 1
    made.outlet.is_down = True
    with pytest.raises(DependencyError):
        made.poll(600)
    assert made.poller.position.until == NOW * 1000
    made.outlet.is_down = False
    assert names(made.poll()) == ["a"]
    assert made.poller.position.until == (NOW + 600) * 1000


def test_a_poll_that_fails_halfway_keeps_its_progress_but_not_its_position() -> None:
    made = started(ledger := Ledger())
    ledger.ended = dict.fromkeys("abc", NOW + 1)
    ledger.fails_after = 2
    with pytest.raises(DependencyError):
        made.poll(60)
    assert made.poller.position.until == NOW * 1000
    ledger.fails_after = 1
    made.poll()
    assert names(made.outlet.records) == ["a", "b", "c"]


def test_a_restart_reads_the_whole_outage_and_records_it_as_one_gap() -> None:
    made = started(ledger := Ledger())
    ledger.ended = {str(hour): NOW + hour * HOUR - 5 for hour in range(30)}
    made.now += 30 * HOUR
    made.start(ledger)
    assert names(made.poll()) == list(ledger.ended)
    made.poll(60)
    assert made.poller.position.gaps == (((NOW - 120) * 1000, (NOW + 30 * HOUR) * 1000),)


def test_a_backfill_is_no_gap() -> None:
    ledger = Ledger()
    ledger.ended = {"older": NOW - 50 * HOUR, "old": NOW - 40 * HOUR}
    made = started(ledger, backfill="2d")
    assert names(made.outlet.records) == ["old"]
    assert made.poller.position.gaps == ()


def test_a_backlog_that_is_stored_after_an_outage_is_still_read() -> None:
    made = started(ledger := Ledger(lists_late=True))
    assert made.poll(HOUR / 2) == []
    assert made.poller.position.until == NOW * 1000
    ledger.ended["queued"] = NOW + 300
    assert names(made.poll(60) + made.poll(60)) == ["queued"]
    assert made.poller.position.until == made.now * 1000


@pytest.mark.parametrize(("epoch", "again"), [(1, []), (2, ["a"])])
def test_only_a_failover_repeats_the_last_hour(epoch: int, again: list[str]) -> None:
    ledger = Ledger()
    ledger.ended["a"] = NOW - 1_800
    made = started(ledger)
    made.start(ledger, epoch)
    assert names(made.poll(10)) == again
    assert made.poller.position.epoch == epoch
