"""Two sites: what the first certifies is copied, late and more than once, and the other may take over at any time.

The first site P never learns of the takeover and goes on: the worst case. Two copiers overlap and never stop, and now
and then a copy arrives without its header, as MirrorMaker 2 would send it. At the second site D two candidates act on a
log that has moved on since they read it; a third one claims an epoch that nobody ordered. Both sites count terms alone,
so both come to the same numbers.

A takeover is forced (D writes the command into its own input, which ends where the copy had come to) or planned (the
command is the last that P folds, and is copied like everything else).
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from simulation.explore import Move
from simulation.model_accept import ORDER, Block, Leader, Record, Tip, accept

FIRST_INPUT = "ab"  # what P's fold makes of its input; E is the entry of the epoch command
CANDIDATES = "AB"


class Sites(NamedTuple):
    """primary: records that count at P. inputs: how many inputs D has. command: position of the epoch command there, 0
    before. tip, count: of D's log. copied: the next record of each copier. net: what D's candidates have sent."""

    primary: tuple[Record, ...] = ()
    inputs: int = 0
    command: int = 0
    tip: Tip = Tip()
    count: int = 0
    copied: tuple[int, int] = (0, 0)
    net: tuple[Record, ...] = ()
    terms: int = 2  # that P may still open
    elections: int = 1  # that D may still hold
    bare: int = 1  # copies that may still lose their header
    claims: int = 1  # epochs that may still be claimed without an order


class TwoSites:
    """The moves. planned: the kind of takeover. ahead: the copier does not wait for the input, and only what D itself
    then does is judged. off: forgotten clauses."""

    def __init__(self, planned: bool = False, ahead: bool = False, off: frozenset[str] = frozenset()) -> None:
        self.ahead = ahead
        self.off = off
        self.planned = planned
        self.source = FIRST_INPUT + ("E" if planned else "")
        self.met: dict[tuple[Record, Tip, str, bool], Tip] = {}

    def moves(self, now: Sites) -> Iterator[Move[Sites]]:
        """Everything that may happen next."""
        yield from self._primary_goes_on(now)
        yield from self._is_copied(now)
        yield from self._takes_over(now)
        for place, record in enumerate(now.net):
            rest = now._replace(net=now.net[:place] + now.net[place + 1 :])
            yield self._lands(rest, record, False, f"D's {record} lands")

    def own(self, now: Sites) -> str:
        """What D's fold makes of D's input."""
        copied = self.source[: now.inputs]
        return copied if not now.command else copied + ("d" if self.planned else "Ed")

    def _accept(self, record: Record, tip: Tip, home: str, copied: bool) -> Tip:
        key = (record, tip, home, copied)
        if key not in self.met:
            self.met[key] = accept(record, tip, home, copied, self.off) or tip
        return self.met[key]

    # -- the first site -----------------------------------------------------------------------

    def _primary_goes_on(self, now: Sites) -> Iterator[Move[Sites]]:
        tip = Tip()
        for record in now.primary:
            tip = self._accept(record, tip, "P", False)
        done = len(tip.history)
        if now.terms:
            leader = Leader(tip.term + 1, "AB"[tip.term % 2])
            counts = self._accept(leader, tip, "P", False) != tip
            violation = "I10: the old site wrote behind its end, and can never follow" if ORDER in tip.history else ""
            if counts:
                yield "P elects", now._replace(primary=(*now.primary, leader), terms=now.terms - 1), violation
        if tip.term and done < len(self.source):
            chain = self.source[: done + 1]
            block = Block(tip.term, done + 1, tip.history, chain[-1], chain, "AB", tip.author)
            yield f"P certifies {chain}", now._replace(primary=(*now.primary, block)), ""

    # -- the copy -----------------------------------------------------------------------------

    def _is_copied(self, now: Sites) -> Iterator[Move[Sites]]:
        if now.inputs < len(self.source) and not now.command:
            inputs = now.inputs + 1
            command = inputs + 1 if self.source[inputs - 1] == "E" else 0
            yield f"input {inputs} is copied", now._replace(inputs=inputs, command=command), ""
        for copier, place in enumerate(now.copied):
            if place >= len(now.primary):
                continue
            record = now.primary[place]
            if isinstance(record, Block) and len(record.chain) > now.inputs and not self.ahead:
                continue
            copied = (place + 1, now.copied[1]) if copier == 0 else (now.copied[0], place + 1)
            after = now._replace(copied=copied)
            name = f"copier {copier} brings {record}"
            if place == now.count:  # the position in its header is the next one
                yield self._lands(after, record, True, name)
            else:
                yield name, after, ""
            if now.bare:
                yield self._lands(after._replace(bare=now.bare - 1), record, False, f"{name} without its header")

    # -- the second site ----------------------------------------------------------------------

    def _takes_over(self, now: Sites) -> Iterator[Move[Sites]]:
        if not now.command and not self.planned:
            yield "D is ordered to take over", now._replace(command=now.inputs + 2), ""
        tip = now.tip
        if now.claims and not now.command:
            copied = self.source[: now.inputs]
            for proof in (None, (now.inputs + 2, "A", ""), (now.inputs + 1, "AB", copied)):  # the last one is true
                claim = Leader(tip.term + 1, "A", 2, "D", proof)
                yield self._lands(now._replace(claims=now.claims - 1), claim, False, f"nobody ordered {claim}")
            local = Leader(tip.term + 1, "C")
            yield self._lands(now._replace(claims=now.claims - 1), local, False, f"D writes {local} by itself")
        if not now.command:
            return
        own = self.own(now)
        if now.elections:
            for candidate in CANDIDATES:
                proof = None if tip.epoch == 2 else (now.command, "AB", own[: now.command - 1])
                leader = Leader(tip.term + 1, candidate, 2, "D", proof)
                yield self._sends(now._replace(elections=now.elections - 1), leader)
        if tip.epoch == 2 and own.startswith(tip.history) and tip.history != own:
            chain = own[: len(tip.history) + 1]
            block = Block(tip.term, len(chain), tip.history, chain[-1], chain, "AB", tip.author, 2)
            if block not in now.net:
                yield self._sends(now, block)

    def _sends(self, now: Sites, record: Record) -> Move[Sites]:
        return f"D sends {record}", now._replace(net=tuple(sorted((*now.net, record), key=repr))), ""

    def _lands(self, now: Sites, record: Record, copied: bool, name: str) -> Move[Sites]:
        before = now.tip
        after = self._accept(record, before, "D", copied)
        if after == before:
            return name, now, ""
        own = self.own(now)
        violation = ""
        if after.epoch == 2 and not now.command:
            violation = "I4: an epoch began that no quorum had folded"
        elif after.author == "C":
            violation = "I10: a site that is not active wrote what counts"
        elif before.epoch == 2 and record.epoch == 1:
            violation = "I10: a record of the first site counts behind the fork"
        elif not own.startswith(after.history) and (after.epoch == 2 or not self.ahead):
            violation = "I9: the log holds what the site's own input does not"
        elif record.term != before.term + isinstance(record, Leader):
            violation = "I5: terms rise by one"
        return name, now._replace(tip=after, count=now.count + 1), violation
