"""What the product's seats did in simulated runs, move by move: the exhaustive model must allow all of it.

A model that a real leader leaves proves nothing about him. So every append, report and dropped producer of every seat
is put to the model's own moves, from that seat's point of view: it is A, everybody else is B.
"""

from __future__ import annotations

from typing import Any, NamedTuple

import pytest

from finality.core.interfaces import Delivery
from finality.core.log import accept_blocks as attested
from finality.core.log.read_entries import LogView
from finality.lab.simulation import run
from finality.lab.simulation.simulated_site import PARTITIONS, SimulatedSite
from finality.workers.reconciler.leader import Leadership
from simulation import model_log as model
from simulation.model_accept import Block, Leader, Record


class Event(NamedTuple):
    """What a seat did. at: simulated ns. read: log records that counted and that it had read. what: the value that was
    appended, the report, or None for a dropped producer."""

    at: int
    boot: str
    partition: int
    read: int
    what: bytes | Delivery | None


class Counted(NamedTuple):
    """A log record that counts. at: when it landed."""

    at: int
    offset: int
    record: attested.Leader | attested.Block
    boot: str


class Spy:
    """Listens to the seats of one simulated run."""

    def __init__(self, patch: pytest.MonkeyPatch) -> None:
        self.events: list[Event] = []
        self.site: SimulatedSite | None = None
        patch.setattr(run, "SimulatedSite", self._build)
        for name in ("_append", "delivered", "dropped"):
            patch.setattr(Leadership, name, self._listen(name, getattr(Leadership, name)))

    def _build(self, *words: Any, **more: Any) -> SimulatedSite:
        self.site = SimulatedSite(*words, **more)
        return self.site

    def _listen(self, name: str, honest: Any) -> Any:
        def heard(seat: Any, first: Any, *more: Any) -> Any:
            assert self.site is not None
            replica = seat.replica
            flight = seat._flight
            counts = name == "_append" or (name == "dropped" and flight is not None)
            if name == "delivered":
                counts = flight is not None and flight.ticket == first.ticket and not first.error
            if counts:
                what = None if name == "dropped" else first
                now = self.site.world.now
                self.events.append(Event(now, seat._me.boot, replica.partition, replica.log_records, what))
            return honest(seat, first, *more)

        return heard

    def counted(self, partition: int) -> list[Counted]:
        """The log records that count."""
        assert self.site is not None
        place = self.site.cluster.topics["log"][partition]
        view = LogView(self.site.genesis, partition, self.site.home)
        found = []
        for record, landed in zip(place.records, place.landed, strict=True):
            before = view.tip
            view.read(record)
            if view.tip is not before:
                said = attested.decode_log_record(record.value)
                assert said is not None
                found.append(Counted(landed, record.offset, said, view.tip.boot))
        return found


def small(record: attested.Leader | attested.Block, boot: str, me: str) -> Record:
    """A record as the model has it."""
    author = "A" if boot == me else "B"
    if isinstance(record, attested.Leader):
        return Leader(record.term, author)
    before = "a" * (record.first - 1)
    chain = "a" * record.last
    return Block(record.term, record.first, before, chain[record.first - 1 :], chain, "AB", author)


class Replay:
    """One seat, replayed. counted: what counts in its partition's log."""

    def __init__(self, boot: str, counted: list[Counted]) -> None:
        self.boot = boot
        self._counted = counted
        self._log = tuple(small(row.record, row.boot, boot) for row in counted)
        self._site = model.Site()
        self._reader = model.Reader()

    def take(self, event: Event) -> None:
        """Make the move of an event; fails when the model has no such move."""
        self._read(event.read)
        if event.what is None:
            world = self._world(sum(row.at <= event.at for row in self._counted))
            self._reader = self._site.drop(world, 0).readers[0]
        elif isinstance(event.what, Delivery):
            self._report(event.what)
        else:
            self._append(event, event.what)

    def _world(self, length: int) -> model.World:
        return model.World(log=self._log[:length], readers=(self._reader, model.Reader()), elections=1)

    def _read(self, count: int) -> None:
        while self._reader.position < count:
            world = self._world(count)
            [(_, after, violation)] = self._site._reads(world, 0, self._reader)
            assert violation == ""
            self._reader = after.readers[0]

    def _report(self, report: Delivery) -> None:
        flight = self._reader.flight
        if flight is not None:
            world = self._world(sum(row.offset <= report.offset for row in self._counted))
            self._reader = self._site.report(world, model.Sent("A", flight.record)).readers[0]

    def _append(self, event: Event, value: bytes) -> None:
        said = attested.decode_log_record(value)
        assert said is not None
        record = small(said, self.boot, self.boot)
        if isinstance(record, Block):
            self._site.right = record.chain
        world = self._world(sum(row.at <= event.at for row in self._counted))
        moves = list(self._site._appends(world, 0, self._reader))
        for what, after, violation in moves:
            flight = after.readers[0].flight
            if flight is not None and flight.record == record:
                assert violation == "", f"{event}: {what}: {violation}"
                self._reader = after.readers[0]
                return
        raise AssertionError(f"{self.boot} appends {record} from {self._reader}; the model allows {moves}")


def replay(seed: int, patch: pytest.MonkeyPatch) -> int:
    """Put every move of every seat to the model; how many there were."""
    spy = Spy(patch)
    for draw in ("draw_takeover", "draw_series"):  # the model has one site
        patch.setattr(run, draw, lambda *words: [])
    run.run_seed(seed)
    counted = [spy.counted(partition) for partition in range(PARTITIONS)]
    replays: dict[tuple[str, int], Replay] = {}
    for event in spy.events:
        place = (event.boot, event.partition)
        if place not in replays:
            replays[place] = Replay(event.boot, counted[event.partition])
        replays[place].take(event)
    return len(spy.events)


@pytest.mark.parametrize("seed", [1, 12, 19, 38, 39, 46])
def test_model_allows_every_recorded_transition(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    assert replay(seed, monkeypatch) > 60


def test_model_rejects_an_append_while_a_block_is_in_flight(monkeypatch: pytest.MonkeyPatch) -> None:
    """It appends the next block while one is on its way."""
    monkeypatch.setattr(Leadership, "is_idle", property(lambda _: True))
    with pytest.raises(AssertionError, match="the model allows"):
        replay(1, monkeypatch)
