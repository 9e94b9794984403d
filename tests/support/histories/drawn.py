"""Hypothesis strategies for the history of one partition: genesis, contracts, events, ticks, commands and bad records.

A history is generated from a list of numbers. Each is the seed of one record, so Hypothesis can drop and simplify
records, and a failing history shrinks to the few records that matter. All limits are small (a digest every few records,
two finished jobs remembered, one event held), so that a few dozen records exercise every rule of the fold.

Times are single nanoseconds, and durations are a few nanoseconds.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from hashlib import sha256
from random import Random
from typing import Any

from hypothesis import strategies as st

from finality.core.contracts.contract import compile_contract
from finality.core.log.accept_input import Home
from finality.core.log.genesis import Genesis, Parameters, Voters, encode_genesis
from finality.core.log.packs import STEPS, TRACES
from finality.core.records import CAUSE, CHECKPOINT, COMMAND, EVENT, GENESIS, KIND, PACK, REJECTED, SOURCE, TICK, Record
from support.histories.contracts import THEMES, HistoryOptions, Theme, contract_of
from support.records.drawn_events import JOBS, event_of

HOME = Home("primary", 1)
CONTRACTS = ("one", "two", "three")
_LEAP = 300 * 10**9
_DAY = 86_400 * 10**9

seeds = st.integers(0, 2**32 - 1)


@dataclass
class History:
    """genesis: its bytes. records: what follows the genesis record, in order."""

    genesis: bytes
    records: list[Record] = field(default_factory=list)

    @property
    def all(self) -> list[Record]:
        """All records, including the genesis record."""
        return [Record(0, 0, None, self.genesis, ((KIND, GENESIS),)), *self.records]


@st.composite
def histories(draw: st.DrawFn, shape: HistoryOptions | None = None) -> History:
    """A whole history."""
    shape = shape or HistoryOptions()
    setup = Random(draw(seeds))
    rows = draw(st.lists(seeds, min_size=shape.records // 2, max_size=shape.records))
    return build(setup, rows, shape)


def drawn_history(rng: Random, length: int, shape: HistoryOptions | None = None) -> History:
    """A history with `length` records after its first contracts."""
    return build(rng, [rng.randrange(2**32) for _ in range(length)], shape or HistoryOptions())


def build(setup: Random, rows: Sequence[int], shape: HistoryOptions) -> History:
    """The history that a setup and the seeds of its records give."""
    history = History(genesis_of(setup, shape))
    if shape.fold < 3:  # Most events should not be rejected.
        shape = replace(shape, described=0 if shape.timeless else shape.described / 4)
    theme = setup.choice(THEMES)
    writer = _Writer(shape, theme, setup.choice(JOBS), not shape.timeless and setup.random() < 0.3)
    for name in CONTRACTS[: setup.choice((0, 1, 1, 2, 3))]:
        history.records.append(writer.contract(setup, name))
    history.records += [writer.record(Random(seed)) for seed in rows]
    return history


def genesis_of(rng: Random, shape: HistoryOptions) -> bytes:
    """A genesis with small limits. For timeless histories, finished jobs are never forgotten."""
    huge = str(10**18)
    parameters = Parameters(
        digest_every=rng.choice((2, 5, 7, 1000)),
        hold_for=str(rng.choice((3, 9))),
        hold_max=rng.choice((1, 2, 5)),
        log_time="events" if rng.random() < 0.4 and not shape.timeless else "ticks",
        max_finished=10**6 if shape.timeless else rng.choice((1, 2, 10**6)),
        memory=huge if shape.timeless else rng.choice(("5", "20", huge)),
        settle=rng.choice(("0", "0", "3")) if not shape.timeless else "0",
    )
    sites = (Voters(1, "primary", ("r1",)), Voters(2, "dr", ("d1", "d2", "d3")))
    return encode_genesis(
        Genesis(
            generation=1,
            log_time=str(rng.choice((0, 3, 3_599_999_999_990))),
            nonce="n",
            parameters=parameters,
            partitions=rng.choice((1, 1, 3)),
            site="primary",
            sites=sites,
            fold_version=shape.fold,
        )
    )


class _Writer:
    """Numbers commands and gives records their source coordinates."""

    def __init__(self, shape: HistoryOptions, theme: Theme, favourite: str, coordinates: bool) -> None:
        self.shape = shape
        self.theme = theme
        self.favourite = favourite
        self.coordinates = coordinates
        self.place = (1, 0)
        self.now = 0
        self.era = 0
        self.sent: dict[int, int] = {}
        self.orders: list[tuple[str, str, str]] = []  # contract, version, action of each compensation

    # -- records ------------------------------------------------------------------------------

    def record(self, rng: Random) -> Record:
        """One record from its seed."""
        dice = rng.random()
        if self.shape.timeless:
            return self._event(rng)
        if dice < 0.07:
            return self._command(rng)
        if dice < 0.1:
            job = rng.choice((self.favourite, self.favourite, rng.choice(JOBS), ""))
            return self._numbered({"job": job, "op": rng.choice(("quarantine", "release"))})
        if dice < 0.125:
            return self._of_version_3(rng)
        if self.shape.malformed and dice < 0.17:
            return self._malformed(rng)
        if dice > 1 - self.theme.ticks:
            return _record(TICK, json.dumps({"at": self._tick(rng)}).encode())
        return self._pack(rng) if rng.random() < 0.25 else self._event(rng)

    def _of_version_3(self, rng: Random) -> Record:
        """The switch to version 3, or a record that earlier versions do not know."""
        dice = rng.random()
        if dice < 0.3:
            return self._numbered({"fold": 3, "op": "fold"})
        if dice < 0.45:
            name = rng.choice((*["act0\nann"] * 4, "act0", "a b\nann"))
            seconds = rng.choice((9, 9, 9, 0))
            return self._numbered({"job": self.favourite, "name": name, "op": "rerun", "upto": seconds})
        if dice < 0.7:
            jobs = [self.favourite, *rng.choices((*JOBS, "", "é"), k=3)]
            return self._numbered({"job": "\n".join(jobs[rng.randrange(2) :]), "op": "close"})
        if dice < 0.9:
            tenant = rng.choice(("default", "default", "default", "other", "a%2Fb", "a/b", "", "é"))
            return self._numbered({"op": "limit", "tenant": tenant, "upto": rng.choice((0, 1, 1, 2, 4, -1, 2**53))})
        return _record(CHECKPOINT, b"")

    def _tick(self, rng: Random) -> str:
        if rng.random() < 0.1:
            return str(rng.choice((0, 3_600_000_000_000)) + rng.randrange(60))
        self.now += rng.randrange(1, 5) + (30 * _DAY - 12 if rng.random() < 0.04 else 0)
        return str(self.now)

    def _event(self, rng: Random) -> Record:
        event = event_of(rng, self.shape, self.favourite, self.theme)
        if "at" in event and not self.shape.timeless:
            event["at"] = str(int(event["at"]) + self._shift(rng))
        if "answers" in event and self.orders and rng.random() < 0.8:
            event["answers"]["command"] = self._command_id(rng, event["job"])
        if self.orders and not self.shape.timeless and rng.random() < 0.3 * self.shape.described:
            event["repairs"] = self._command_id(rng, self.favourite)
            event["job"] = rng.choice((*[f"{self.favourite}-rerun"] * 4, *JOBS[5:7], self.favourite))
        value = json.dumps(event).encode()
        headers: list[tuple[str, bytes | None]] = [(KIND, EVENT)]
        if self.coordinates:
            headers.append((SOURCE, self._source(rng)))
        return Record(0, 0, b"k" if rng.random() < 0.5 else None, value, tuple(headers))

    def _shift(self, rng: Random) -> int:
        """The offset for an event's time: usually zero, and sometimes a jump close to a threshold of version 3."""
        if rng.random() < 0.03:
            self.era += rng.choice((40, _LEAP - 15, 2 * _LEAP, 30 * _DAY))
        return self.era + (rng.choice((_LEAP - 15, _DAY - 15, 4 * 10**18, -(10**18))) if rng.random() < 0.1 else 0)

    def _pack(self, rng: Random) -> Record:
        """Several events in one record, occasionally with an invalid event, a duplicate or inconsistent headers."""
        count = rng.choice((1, 2, 3, 6))
        events = [self._event(rng).value or b"" for _ in range(count)]
        steps = [rng.choice((b"1", b"1", b"1", b"2", b"0", b"0.1", b"0.2", b"1.0")) for _ in range(count - 1)]
        if self.shape.malformed and rng.random() < 0.4:
            events[rng.randrange(count)] = rng.choice((b"", b"[]", b'{"job":"a"}', b"\xff", b'{"job":"a/b/c/d/e"}'))
        headers: list[tuple[str, bytes | None]] = [(KIND, PACK), (SOURCE, self._source(rng))]
        headers.append((STEPS, b" ".join(steps)))
        if rng.random() < 0.2:
            headers.append((TRACES, b" ".join([rng.choice((b"-", b"00-ab-cd-01")) for _ in range(count)])))
        if self.shape.malformed and rng.random() < 0.1:
            wrong = (b"1 ", b"x", b"-1", b"1.x", None, b"9" * 18 + b" 1", b"1 1 1")
            headers[rng.randrange(1, len(headers))] = (rng.choice((SOURCE, STEPS, TRACES)), rng.choice(wrong))
        self.sent = {number: at + count for number, at in self.sent.items()}
        return Record(0, 0, None, b"\n".join(events), tuple(headers))

    def _command_id(self, rng: Random, job: str) -> str:
        """The ID of an action request that one of the contracts may have issued."""
        parts = ["finality/command/1", job, *rng.choice(self.orders), rng.choice((*"11122", "+1"))]
        return sha256("\0".join(parts).encode()).hexdigest()[:32]

    def _source(self, rng: Random) -> bytes:
        partition = rng.randrange(2)
        known = self.sent.get(partition, -1)
        offset = max(0, known + rng.choice((1, 1, 1, 1, 2, 0, -1)))
        self.sent[partition] = max(offset, known)
        before = max(0, offset - rng.choice((1, 1, 1, 0, -1)))
        tail = f"^{offset}" if known < 0 or rng.random() < 0.1 else f"<{before}.0"
        return f"topic {partition} 0 {offset}.{rng.choice((0, 0, 1))} {tail}".encode()

    def _malformed(self, rng: Random) -> Record:
        junk = rng.choice(
            (
                *(b"", b"\xff", b"[]", b'{"job":"a/b/c/d/e","phase":"DONE"}', b'{"job":"a"}', b'{"jb":"a/b/c/d/e"}'),
                *(b'{"job":"a/b/c/d/e","at":"01"}', b'{"job":"a/b/c/d/e","at":"9223372036854775808"}'),
                *(b'{"job":"a/b/c/d/e","word":"\\ud800"}', b'{"job":"a/b/c/d/\\u0000"}', b'{"job":"a/b/c/d/e"}x'),
                *(b'{"job":"a/b/c/d/e","attempt":1.0}', b'{"job":"a/b/c/d/e","metrics":{"m":"1e3"}}'),
                *(b'{"at":"7"}', b'{"at":"5_0"}', b'{"at":" 50"}', b'{"at":"50","x":1}', b'{"at":"-5"}', b'{"at":50}'),
                *(b'{"job":"a/b/c/d/e","lease":{"op":"take","holder":"h"}}', b'{"job":"a/b/c/d/e","parent":"p"}'),
                *(b'{"job":"a/b/c/d/e","reason":"no"}', b'{"job":"a/b/c/d/e","answers":{"command":"c"}}'),
                b'{"job":"a/b/c/d/e","word":"' + b"w" * rng.choice((256, 257, 70_000)) + b'"}',
                b'{"job":"a/b/c/d/e","x":' + b"[" * 3000 + b"]" * 3000 + b"}",
            )
        )
        kind = rng.choice((EVENT, EVENT, EVENT, REJECTED, TICK, COMMAND, b"novel"))
        cause = rng.choice((b"BAD_ROW", b"bad row", b"", b"X" * 70))
        headers: tuple[tuple[str, bytes | None], ...] = ((KIND, kind), (CAUSE, cause))
        if rng.random() < 0.3:
            headers += ((SOURCE, rng.choice((b"", b"t 0 0 0.0", b"t x 0 0.0 ^0", b"t 0 0 1_0.0 ^0", b"t 0 0 5.0 ^5"))),)
        return Record(0, 0, None, junk if rng.random() < 0.9 else None, headers)

    # -- commands -----------------------------------------------------------------------------

    def contract(self, rng: Random, name: str) -> Record:
        """A command that applies a random contract."""
        document = contract_of(rng, name, self.shape, self.theme)
        version = compile_contract(json.dumps(document).encode()).version
        self.orders += [(name, version, row["action"]) for row in document["spec"].get("compensations", [])]
        return self._numbered({"document": document, "op": "contract"})

    def _numbered(self, body: dict[str, Any]) -> Record:
        epoch, number = self.place
        self.place = (epoch, number + 1)
        command = {"epoch": epoch, "number": number + 1, **body}
        return _record(COMMAND, json.dumps(command).encode())

    def _command(self, rng: Random) -> Record:
        dice = rng.random()
        name = rng.choice(CONTRACTS)
        if dice < 0.45:
            return self.contract(rng, name)
        if dice < 0.55:
            return self._numbered({"name": name, "op": "contract-delete", "tenant": "default"})
        if dice < 0.65:
            site, generation = rng.choice((("dr", 1), ("primary", 1), ("primary", 2)))
            self.place = (self.place[0] + rng.choice((0, 1, 2)), rng.choice((0, 0, 0, 1)))
            command = {"epoch": self.place[0], "generation": generation, "number": self.place[1], "op": "epoch"}
            return _record(COMMAND, json.dumps({**command, "site": site}).encode())
        if dice < 0.8:
            quorum = rng.choice((1, 1, 2))
            voters = rng.choice((["r1"], ["r1", "r2"], ["r1", "r1"], []))
            sites = [
                {"quorum": quorum, "site": "primary", "voters": voters},
                {"quorum": 1, "site": rng.choice(("dr", "dr", "mars")), "voters": ["d1"]},
            ]
            sites = sites[:: rng.choice((1, 1, -1))]
            return self._numbered({"op": "voters", "sites": sites[: rng.choice((2, 2, 1))]})
        choices = (
            *(
                {"fold": 1, "op": "fold"},
                {"fold": 2, "op": "fold"},
                {"fold": 99, "op": "fold"},
                {"namespace": "drill", "op": "namespace"},
            ),
            {"op": "gap", "partition": rng.choice((0, 7, -1)), "since": 3, "topic": "t", "upto": rng.choice((3, 4))},
            *({"namespace": "No", "op": "namespace"}, {"op": "dance"}, {"op": "contract"}, {"op": "x", "y": 1}),
            {
                "document": contract_of(rng, name, self.shape),
                "if_version": rng.choice(("", "0" * 12)),
                "op": "contract",
            },
            {"document": {**contract_of(rng, name, self.shape), "kind": "Nothing"}, "op": "contract"},
            {"document": _deep(rng.choice((40, 62, 63, 100))), "op": "contract"},
        )
        return self._numbered(rng.choice(choices))


def _deep(levels: int) -> Any:
    tree: Any = 1
    for _ in range(levels):
        tree = [tree]
    return tree


def _record(kind: bytes, value: bytes) -> Record:
    return Record(0, 0, None, value, ((KIND, kind),))
