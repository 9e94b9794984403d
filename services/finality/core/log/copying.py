"""One partition of `input` or `log` on its way to another site. Pure.

Acceptance runs at both ends: only what counts at the source is copied, and only what was read back at the target, and
counts there, is copied. So copiers that overlap can do no more than repeat the one true order.

What comes back is held against what was read at the source. The very same bytes need no second computation: they lead
to the same tip. Anything else goes through acceptance; if it counts there and is not what the source says, somebody
else has written into the copy, and the copier stops with the place. Since records are compared themselves, a copier
needs no input chain, and hashes nothing that comes back as it was sent.

Invariant held here: I10 logs of two sites share the prefix.
"""

from __future__ import annotations

from collections import Counter, deque
from typing import Protocol

from finality.core.errors import IntegrityFault
from finality.core.hashing import ZERO_HASH, input_next
from finality.core.log.accept_blocks import LogTip, accept_record
from finality.core.log.accept_input import Home, InputTip, accept_input
from finality.core.records import COPY, Headers, Out, Record

__all__ = ["Copy", "InputTail", "LogTail", "Tail", "carried", "rebuild_advice"]

Tip = InputTip | LogTip


class Tail(Protocol):
    """Acceptance over one partition of a topic, as far as it was read. place: how many records counted."""

    home: Home
    place: int

    @property
    def tip(self) -> Tip:
        """What acceptance holds."""

    def take(self, record: Record) -> str:
        """Take the next record: "" when it counts, else the reason why not."""

    def follow(self, tip: Tip) -> None:
        """The next record counts and leads to this tip, as is known from elsewhere."""


class InputTail:
    """A `Tail` of `input`: the place is the position. chained: see `accept_input`."""

    def __init__(self, home: Home, tip: InputTip | None = None, chained: bool = True) -> None:
        self.home = home
        self.chained = chained
        self.tip = tip if tip is not None else InputTip()
        self.place = self.tip.position

    def take(self, record: Record) -> str:
        """See `Tail`."""
        answer = accept_input(record.key, record.value, record.headers, self.tip, self.home, self.chained)
        if isinstance(answer, str):
            return answer
        self.tip = answer.tip
        self.place += 1
        return ""

    def follow(self, tip: Tip) -> None:
        """See `Tail`."""
        assert isinstance(tip, InputTip)
        self.tip = tip
        self.place += 1


class LogTail:
    """A `Tail` of `log`."""

    def __init__(self, home: Home, tip: LogTip, place: int = 0) -> None:
        self.home = home
        self.tip = tip
        self.place = place

    def take(self, record: Record) -> str:
        """See `Tail`."""
        answer = accept_record(record, self.tip, self.home, self.place)
        if isinstance(answer, str):
            return answer
        self.tip = answer
        self.place += 1
        return ""

    def follow(self, tip: Tip) -> None:
        """See `Tail`."""
        assert isinstance(tip, LogTip)
        self.tip = tip
        self.place += 1


class Copy:
    """See the module's head. name: of the partition at the target, for messages.

    ignored: records that do not count, by end and reason; `target.COPY_REPEAT` are copies that lie there twice.
    taken_over: a record of the target's own counts there: it leads itself.
    """

    def __init__(self, name: str, source: Tail, target: Tail) -> None:
        self.name = name
        self.source = source
        self.target = target
        self.ignored: Counter[str] = Counter()
        self.taken_over = False
        self._wanted: deque[tuple[Out, Tip]] = deque()  # read at the source, not yet at the target; the tip after it
        self._ahead: deque[tuple[Tip, bytes]] = deque()  # what another copier has written, before we read as far

    def read(self, record: Record) -> Out | None:
        """Take a record of the source; the record for the target, None when there is nothing to copy."""
        reason = self.source.take(record)
        if reason:
            self.ignored["source." + reason] += 1
            return None
        place = self.source.place
        if self._ahead:
            if self._ahead.popleft() != _said(self.source.tip, record):
                raise self._differs(place)
            return None
        if record.timestamp == 0:
            raise IntegrityFault(
                "TIMESTAMP_ZERO",
                f"{self.name}: source record {record.offset} has timestamp 0, so Finality did not write it; "
                "replication has stopped at this record",
            )
        headers = record.headers
        for name, _ in headers:
            if name == COPY:
                headers = carried(headers)
                break
        mark = (COPY, b"%d %d" % (place, record.offset))  # as `encode_copy`
        out = Out(place, record.key, record.value, [*headers, mark], record.timestamp)
        self._wanted.append((out, self.source.tip))
        return out

    @property
    def ahead(self) -> bool:
        """The target holds more than was read at the source: another copier is faster, or the source lost records."""
        return bool(self._ahead)

    def landed(self, record: Record) -> None:
        """Take a record that was read at the target. Raises `IntegrityFault` (COPY_DIFFERS)."""
        if self.taken_over:
            return
        if self._wanted:
            out, tip = self._wanted[0]
            if record.value == out.value and record.headers == out.headers and record.key == out.key:
                self._wanted.popleft()
                self.target.follow(tip)
                return
        reason = self.target.take(record)
        if reason:
            self.ignored["target." + reason] += 1
        elif all(name != COPY for name, _ in record.headers):
            self.taken_over = True
        elif self._wanted:
            out, tip = self._wanted.popleft()
            if record.value != out.value or _said(self.target.tip, record) != _said(tip, out):
                raise self._differs(self.target.place)
        else:
            self._ahead.append(_said(self.target.tip, record))

    def _differs(self, place: int) -> IntegrityFault:
        return IntegrityFault(
            "COPY_DIFFERS",
            f"{self.name}: record {place} differs from the source's record, so another client wrote to the copy; "
            "revoke its write permission, and replicate into a new generation",
        )


def _said(tip: Tip, record: Record | Out) -> tuple[Tip, bytes]:
    """What is equal at both ends when a record is the same: the tip after it, and of input its content."""
    if isinstance(tip, LogTip):
        return tip, b""
    return tip, input_next(ZERO_HASH, tip.position, record.key, record.value, carried(record.headers))


def rebuild_advice(site: str) -> str:
    """The end of a message about a standby that replication cannot bring up to date any more."""
    return f"to replicate this standby again from a saved state, run: finality site rebuild {site}"


def carried(headers: Headers) -> list[tuple[str, bytes | None]]:
    """The headers without that of a copy."""
    return [pair for pair in headers if pair[0] != COPY]
