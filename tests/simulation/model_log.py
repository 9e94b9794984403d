"""Publication and leader change at one site, by acceptance alone: no lease, no fencing, no clock.

Two replicas keep the rules, a third has folded wrongly and runs a program that keeps none of them. Anybody may think at
any time that he should lead. An append lands late, twice, or never; its report comes or not; a producer that was
dropped may still land what it had sent. A replica reads one record at a time, so every pause is some order of moves.

A record that does not count changes no reader's tip, so it is left out of the log: who waits for it has passed it when
he has read what lies before it.

`mutants` are rules that the two have forgotten (L1 to L7, see the seat of the reconciler), `off` clauses of acceptance.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from simulation.explore import Move
from simulation.model_accept import QUORUM, Block, Leader, Record, Tip, accept

RIGHT = "aa"  # what a sound fold makes of the input
WRONG = "xx"
GOOD = "AB"
ROGUE = "C"


class Flight(NamedTuple):
    """The append that a replica waits for. passed: the position at which it is read, by its report; -1 before."""

    record: Record
    passed: int = -1


class Reader(NamedTuple):
    """A replica that keeps the rules. doubt: end of the log that must be read before it appends again, 0 none.
    role: F follows, C stands for election, L leads, S has stopped by name."""

    position: int = 0
    tip: Tip = Tip()
    role: str = "F"
    flight: Flight | None = None
    doubt: int = 0


class Sent(NamedTuple):
    """A record on its way. live: its producer was not dropped."""

    author: str
    record: Record
    live: bool = True


class World(NamedTuple):
    """log: what counts of what landed, in order. The numbers: how often each thing may still happen."""

    log: tuple[Record, ...] = ()
    net: tuple[Sent, ...] = ()
    readers: tuple[Reader, ...] = (Reader(), Reader())
    elections: int = 3
    doubts: int = 1
    repeats: int = 1
    wild: int = 0
    cuts: int = 0


class Site:
    """The moves. mutants: forgotten rules. off: forgotten clauses."""

    def __init__(self, mutants: str = "", off: frozenset[str] = frozenset()) -> None:
        self.mutants = mutants
        self.off = off
        self.right = RIGHT
        self.met: dict[tuple[Record, Tip], Tip] = {}  # all that acceptance was asked, with its answer
        self._tips: dict[tuple[Record, ...], Tip] = {(): Tip()}

    def moves(self, world: World) -> Iterator[Move[World]]:
        """Everything that may happen next."""
        yield from self._lands(world)
        for number, reader in enumerate(world.readers):
            if reader.role != "S":
                yield from self._reads(world, number, reader)
                yield from self._appends(world, number, reader)
        if world.wild:
            yield from self._goes_wild(world)
        if world.cuts and world.log:
            yield from self._is_cut(world)

    def accepted(self, log: tuple[Record, ...]) -> Tip:
        """The accepted tip of a log."""
        tip = self._tips.get(log)
        if tip is None:
            tip = self._tips[log] = self._accept(log[-1], self.accepted(log[:-1]))
        return tip

    def _accept(self, record: Record, tip: Tip) -> Tip:
        """The tip after a record, the same one when it does not count."""
        answer = self.met.get((record, tip))
        if answer is None:
            answer = self.met[record, tip] = accept(record, tip, off=self.off) or tip
        return answer

    # -- the log ------------------------------------------------------------------------------

    def _lands(self, world: World) -> Iterator[Move[World]]:
        for place, sent in enumerate(world.net):
            rest = world.net[:place] + world.net[place + 1 :]
            landed, violation = self._append(world, sent.record)
            name = f"{sent.author}'s {sent.record} lands"
            yield name, landed._replace(net=rest), violation
            if world.repeats:
                again = tuple(sorted((*rest, sent._replace(live=False)), key=repr))
                yield f"{name} and will again", landed._replace(net=again, repeats=world.repeats - 1), violation
            if sent.author in GOOD:
                yield f"{name} and is reported", self.report(landed._replace(net=rest), sent), violation

    def _append(self, world: World, record: Record) -> tuple[World, str]:
        """The log with a record, where it counts, and what is wrong with that."""
        before = self.accepted(world.log)
        if self._accept(record, before) == before:
            return world, ""
        return world._replace(log=(*world.log, record)), self._judge(world.log, record)

    def _judge(self, log: tuple[Record, ...], record: Record) -> str:
        """What an accepted record must be, whoever wrote it."""
        before = self.accepted(log)
        after = self._accept(record, before)
        if isinstance(record, Leader):
            sound = record.term == before.term + 1 and record.author in GOOD + ROGUE
            return "" if sound else "I5: terms rise by one, each with one author among the voters"
        if not RIGHT.startswith(after.history):
            return "I4: what counts is what a quorum computed"
        if after.history != record.chain:
            return "I2: indices without a gap, each once"
        return "" if record.term == before.term else "I5: a block of a term that is over counts"

    def report(self, world: World, sent: Sent) -> World:
        """The author of the record hears that it landed just now."""
        number = GOOD.index(sent.author)
        reader = world.readers[number]
        if reader.flight is None or reader.flight.record != sent.record or not sent.live:
            return world
        passed = len(world.log)
        reader = reader._replace(flight=Flight(sent.record, passed))
        if reader.position >= passed:
            reader = reader._replace(flight=None, role="F" if reader.role == "C" else reader.role)
        if "L1" in self.mutants:  # it is there, since the broker said so
            record = sent.record
            tip = reader.tip
            tip = tip._replace(history=record.chain) if isinstance(record, Block) else tip
            reader = reader._replace(flight=None, tip=tip)
        return _with(world, number, reader)

    def _is_cut(self, world: World) -> Iterator[Move[World]]:
        """The last record is lost. Whoever had read it stops by name (L7)."""
        log = world.log[:-1]
        readers = tuple(
            reader._replace(role="S") if reader.position > len(log) and "L7" not in self.mutants else reader
            for reader in world.readers
        )
        yield "the log loses its end", world._replace(log=log, readers=readers, cuts=world.cuts - 1), ""

    # -- a replica that keeps the rules --------------------------------------------------------

    def _reads(self, world: World, number: int, reader: Reader) -> Iterator[Move[World]]:
        me = GOOD[number]
        if reader.position >= len(world.log):
            return
        position = reader.position + 1
        tip = self._accept(world.log[reader.position], reader.tip)
        flight = reader.flight
        role = reader.role
        if flight is not None and (_has_landed(flight.record, tip, me) or -1 < flight.passed <= position):
            flight = None
        if role == "L" and tip.author != me and "L6" not in self.mutants:
            role = "F"
        elif role == "C":
            if tip.author == me:
                role = "L"
            elif flight is None:
                role = "F"
        doubt = reader.doubt if reader.doubt > position else 0
        now = Reader(position, tip, role, flight, doubt)
        violation = ""
        if position == len(world.log) and tip != self.accepted(world.log):
            violation = "L1, L7: a reader holds for accepted what is not in the log"
        yield f"{me} reads {position}", _with(world, number, now), violation

    def _appends(self, world: World, number: int, reader: Reader) -> Iterator[Move[World]]:
        me = GOOD[number]
        right = self.right
        if reader.flight is not None:  # no word of it in time: its producer goes (L5)
            if world.doubts:
                yield f"{me} drops its producer", self.drop(world, number), ""
            return
        if reader.doubt:
            return
        tip = reader.tip
        if reader.role == "F" and world.elections:
            leader = Leader(tip.term + 1, me)
            role = "L" if "L2" in self.mutants else "C"
            left = world._replace(elections=world.elections - 1)
            yield self._send(left, number, reader._replace(role=role), leader)
        leads = reader.role == "L" or (reader.role == "F" and tip.author == me)  # who gave up may go on in his own term
        if leads and right.startswith(tip.history):
            done = len(tip.history)
            for last in range(done + 1, len(right) + 1):
                voters = {"L3": "AA", "L4": "A"}.get(self.mutants, "AB")
                block = Block(tip.term, done + 1, tip.history, right[done:last], right[:last], voters, me)
                yield self._send(world, number, reader._replace(role="L"), block)

    def _send(self, world: World, number: int, reader: Reader, record: Record) -> Move[World]:
        me = GOOD[number]
        violation = ""
        if Sent(me, record) in world.net:
            violation = "L5: appended again while the first is still on its way in the same producer"
        elif isinstance(record, Block):
            if len(set(record.voters)) < QUORUM:
                violation = "L3, L4: a block without a quorum is appended"
            elif self._author_of(world.log, record.term) != me:
                violation = "I6: a block is appended under another's term"
        net = tuple(sorted((*world.net, Sent(me, record)), key=repr))
        target = _with(world, number, reader._replace(flight=Flight(record)))
        return f"{me} sends {record}", target._replace(net=net), violation

    def drop(self, world: World, number: int) -> World:
        """A replica gives its producer up."""
        me = GOOD[number]
        reader = world.readers[number]
        net = world.net
        if "L5" not in self.mutants:
            net = tuple(sorted((sent._replace(live=sent.live and sent.author != me) for sent in net), key=repr))
        doubt = len(world.log) if len(world.log) > reader.position else 0
        role = reader.role
        if role == "C" and not doubt:
            role = "F"
        return _with(
            world._replace(net=net, doubts=world.doubts - 1),
            number,
            reader._replace(flight=None, doubt=doubt, role=role),
        )

    def _author_of(self, log: tuple[Record, ...], term: int) -> str:
        return next((row.author for row in log if isinstance(row, Leader) and row.term == term), "")

    # -- the one that keeps none ---------------------------------------------------------------

    def _goes_wild(self, world: World) -> Iterator[Move[World]]:
        """Whatever a broken program may append, with votes that were truly given."""
        tip = self.accepted(world.log)
        term = tip.term
        index = len(tip.history)
        wild: list[Record] = [Leader(term, "C"), Leader(term + 2, "C"), Leader(term + 1, "Q")]
        wrong = WRONG[: index + 1]
        for voters in ("C", "CC", "QC"):
            wild.append(Block(term, index + 1, tip.history, "x", tip.history + "x", voters, "C"))
        if term > 1 and index < len(RIGHT):
            wild.append(Block(term - 1, index + 1, tip.history, "a", RIGHT[: index + 1], "AB", "C"))
        if index + 2 <= len(RIGHT):
            wild.append(Block(term, index + 2, RIGHT[: index + 1], "a", RIGHT[: index + 2], "AB", "C"))
        if index:
            wild.append(Block(term, index, RIGHT[: index - 1], "a", RIGHT[:index], "AB", "C"))
            wild.append(
                Block(term, index + 1, wrong[:index], "x", wrong, "CB", "C")
            )  # B was wrong, too, until it began anew
        for record in wild:
            after, violation = self._append(world._replace(wild=world.wild - 1), record)
            yield f"C appends {record}", after, violation


def _has_landed(record: Record, tip: Tip, me: str) -> bool:
    if tip.author != me or tip.term != record.term:
        return False
    return isinstance(record, Leader) or len(tip.history) >= len(record.chain)


def _with(world: World, number: int, reader: Reader) -> World:
    readers = list(world.readers)
    readers[number] = reader
    return world._replace(readers=tuple(readers))
