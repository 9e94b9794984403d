"""Validates a certified log record by record, from its genesis or from its oldest retained block.

When the first records are gone, the oldest block supplies its own index, chain hash, term, epoch and fold version. It
does not identify the voter set, so the validation tries each set that the installation has had, and drops a set
permanently when it rejects a block that another accepts.
"""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from finality.verify.refold.validate_records import Home, Log, LogRow, Rule, accept_log, copy_position

Headers = Sequence[tuple[str, bytes | None]]
HEAD_WINDOW = 200  # records among which the oldest accepted block is searched for
_STALE = 2  # blocks of deposed leaders that may precede it
_DAMAGE = ("UNREADABLE", "CHAIN", "POSITION", "ORDER", "CUT", "ENTRY_SIZE", "EMPTY", "CONTROL")
_OF_VOTERS = ("QUORUM", "SIGNATURE", "NOT_A_VOTER", "NO_PROOF", "EPOCH")
_OUT_OF_PLACE = ("COPY_OUT_OF_TURN", "NOT_ACTIVE")


class LogWalk:
    """Validates a certified log's records in order.

    `log` is the current hash-chain position. `records` counts accepted records, and is None until a copy header reveals
    that number. `first` is the index of the first visible entry. `refused` counts unaccepted records by reason.
    """

    def __init__(self, log: Log, home: Home, records: int | None = 0) -> None:
        self.log = log
        self.home = home
        self.records = records
        self.first = log.index + 1
        self.blocks = self.leaders = 0
        self.refused: Counter[str] = Counter()
        self.alternatives: list[tuple[tuple[Rule, ...], Home]] = []  # other candidate voter sets and active sites
        self.damaged: bytes | None = None  # a damaged record where the next block should be
        self._rejected: bytes | None = None

    def feed(self, value: bytes | None, headers: Headers) -> list[LogRow] | str:
        """Return the entries that the next record certifies, or the reason why it is not accepted."""
        places = [copy_position(content) for name, content in headers if name == "fn-copy"]
        if self.records is not None and any(place != self.records + 1 for place in places):
            return self._refuse(value, "COPY_OUT_OF_TURN")
        answer = self._accept(value, bool(places))
        if isinstance(answer, str):
            return self._refuse(value, answer)
        before = self.log
        (self.log, rows) = answer
        if self.log.sites != before.sites:
            self.alternatives = [(self.log.sites, active) for _, active in self.alternatives]
        if self.log.epoch != before.epoch:
            self.alternatives = [(sites, self.log.active) for sites, _ in self.alternatives]
        self.records = self.records + 1 if self.records is not None else next(iter(places), None)
        if rows:
            self.blocks += 1
            self.damaged = self._rejected = None
        else:
            self.leaders += 1
        return rows

    def _accept(self, value: bytes | None, is_copy: bool) -> tuple[Log, list[LogRow]] | str:
        answer = accept_log(value, self.log, self.home, is_copy)
        for number, (sites, active) in enumerate(self.alternatives if answer in _OF_VOTERS else ()):
            guess = replace(self.log, sites=sites, active=active)
            other = accept_log(value, guess, self.home, is_copy)
            if not isinstance(other, str):
                self.log, self.alternatives = guess, self.alternatives[number + 1 :]
                return other
        return answer

    def _refuse(self, value: bytes | None, reason: str) -> str:
        """Count a rejected log record, and decide whether it shows damage.

        A single rejected block may come from a deposed leader, but one that later blocks build on has been altered.
        """
        self.refused["log." + reason] += 1
        if self.damaged is None:
            first = _document(value).get("first") if self._rejected is not None else None
            if reason in _DAMAGE:
                self.damaged = value or b""
            elif reason != "NOT_ACTIVE" and isinstance(first, int) and first > self.log.index + 1:
                self.damaged = self._rejected
            elif reason not in _OUT_OF_PLACE and self._rejected is None:
                self._rejected = value or b""
        return reason


def walk_from_head(
    window: Sequence[tuple[bytes | None, Headers]], stream: bytes, home: Home, voter_sets: Sequence[tuple[Rule, ...]]
) -> tuple[LogWalk | None, int, bytes | None]:
    """Prepare the validation of a log that has lost its first records. `window` holds the first `HEAD_WINDOW` that
    remain.

    Return the validator (None if there is no block), the number of records before its first block, and the first
    damaged one among those.
    """
    documents = [_document(value) for value, _ in window]
    blocks = [at for at, (value, _) in enumerate(window) if _is_consistent(value, documents[at], stream)]
    is_copy = [any(name == "fn-copy" for name, _ in headers) for _, headers in window]
    # Two copiers can leave any number of duplicates whose originals were deleted.
    starts = [at for rank, at in enumerate(blocks) if rank <= _STALE or all(is_copy[one] for one in blocks[:rank])]
    start = max(starts, key=lambda at: (_reach(documents, blocks, at), -at), default=len(window))
    damaged = [
        value
        for at, (value, _) in enumerate(window[:start])
        if value is not None and at not in blocks and documents[at].get("kind") != "leader"
    ]
    if not blocks:
        return None, start, next(iter(damaged), None)
    block = documents[start]
    guesses = [(sites, active) for sites in voter_sets for active in _homes(sites, home, block, is_copy[start])]
    sites, active = guesses[0] if guesses else ((), home)
    walk = LogWalk(_log_before(block, stream, sites, active), home, None)
    walk.alternatives = guesses[1:]
    return walk, start, next(iter(damaged), None)


def _homes(sites: tuple[Rule, ...], home: Home, block: dict[str, Any], is_copy: bool) -> list[Home]:
    """Return the sites and generations that may have written a block. No generation is greater than the epoch."""
    if not is_copy:
        return [home]
    generations = range(1, min(block["epoch"], 1_000) + 1)
    return [(site, number) for number in generations for site, _, _ in sites if (site, number) != home]


def _reach(documents: Sequence[dict[str, Any]], blocks: Sequence[int], start: int) -> int:
    """Return the last index to which the hash chain continues from the block at `start`, or 0 if that block's leader
    had already been replaced.
    """
    last = start
    for at in blocks:
        if at > last and documents[at]["previous"] == documents[last]["chain"]:
            has_new_leader = any(row.get("kind") == "leader" for row in documents[last:at])
            if last == start and documents[at]["term"] > documents[last]["term"] and not has_new_leader:
                return 0
            last = at
    return int(documents[last]["last"])


def _log_before(block: dict[str, Any], stream: bytes, sites: tuple[Rule, ...], active: Home) -> Log:
    position, ordinal, _ = block["entries"][0]
    chain = bytes.fromhex(block["previous"])
    index = block["first"] - 1
    return Log(stream, sites, active, chain, block["fold"], block["term"], block["epoch"], index, position, ordinal - 1)


def _is_consistent(value: bytes | None, block: dict[str, Any], stream: bytes) -> bool:
    """Whether a record is a block whose entries hash from its `previous` to its `chain`, regardless of its voters."""
    try:
        anybody = (("", {row[0]: "" for row in block["voters"]}, 0),)
        return not isinstance(accept_log(value, _log_before(block, stream, anybody, ("", 0)), ("", 0), False), str)
    except LookupError, TypeError, ValueError, OverflowError:
        return False


def _document(value: bytes | None) -> dict[str, Any]:
    try:
        document = json.loads(value or b"")
    except ValueError, RecursionError:
        return {}
    return document if isinstance(document, dict) else {}
