"""Reads the input and certified log of one site and generation from a report, in one pass from a known start.

Only about fifty bytes are kept for each accepted record, in columns. The final active site is refolded in the same
pass. Its two logs are read in step, because the refold buffers whatever it cannot compare yet. Without the start of the
input or a saved state, the only check is that each block has the input's hash at its position.
"""

from __future__ import annotations

import json
from array import array
from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Iterator

from finality.core.errors import UsageError
from finality.verify.drill_report.active_site_history import Home
from finality.verify.drill_report.compare_consumer import ConsumerTable
from finality.verify.drill_report.outcome_flow import FreshRuns
from finality.verify.drill_report.read_topic_dumps import Place, Record, places_of
from finality.verify.drill_report.start_positions import Since
from finality.verify.refold import Refold
from finality.verify.refold.hashing import stream_of
from finality.verify.refold.validate_records import Input, Log, LogRow, accept_log, accept_record, copy_position

MAX_DIGESTED = 300_000_000  # limits the work, because the untrusted genesis sets the digest interval
TakeEntry = Callable[[bytes], None]
_HASH = 32  # bytes


class Chain:
    """The chain hashes from position `first`, whose hash is given, to position `last`.

    Each covers all earlier ones, so two logs can be compared by binary search.
    """

    def __init__(self, first: int, value: bytes) -> None:
        self.first = self.last = first
        self._values = bytearray(value)

    def add(self, value: bytes) -> None:
        """Append the next hash."""
        self._values += value
        self.last += 1

    def at(self, place: int) -> bytes:
        """Return the hash at a position, or b"" if it is not known."""
        begin = (place - self.first) * _HASH
        return bytes(self._values[begin : begin + _HASH]) if begin >= 0 else b""

    def shared(self, other: Chain) -> int:
        """Return the last position at which both chains agree, or else the position before their overlap."""
        high = min(self.last, other.last)
        low = min(max(self.first, other.first) - 1, high)
        return low + bisect_left(range(low + 1, high + 1), True, key=lambda place: self.at(place) != other.at(place))


class Site:
    """The data that all partitions of one site and generation share.

    `has_input` and `has_log` are true if the report has such files. `places` has the source offsets in its input, by
    source partition. `events` and `certified` are counts for each second since `began` (ms).
    """

    def __init__(self, genesis: bytes, home: Home, began: int, has_input: bool, has_log: bool) -> None:
        self.genesis = genesis
        self.home = home
        self.began = began
        self.has_input = has_input
        self.has_log = has_log
        self.partitions: list[Partition] = []
        self.places: dict[Place, array[int]] = {}
        self.events: Counter[int] = Counter()
        self.certified: Counter[int] = Counter()
        self._digested = 0

    def count_digest(self, entry: bytes) -> None:
        """Count the items of a digest that the refold computed. Raises `UsageError` beyond `MAX_DIGESTED`."""
        self._digested += json.loads(entry).get("items", 0)
        if self._digested > MAX_DIGESTED:
            where = f"{self.home[0]}, generation {self.home[1]}"
            raise UsageError(f"the input of {where} requests digests of more than the limit of {MAX_DIGESTED} items")


class Partition:
    """One partition of a site.

    `refold` receives the same records, and `take` and `consumer` each certified entry. `since` is the state at which
    the records start. `led` and `certified` have, by epoch, the timestamps of the first LEADER record and block that
    this site wrote itself. `is_equal` is true if the log matches its input. `fresh` receives the events and blocks.
    """

    def __init__(
        self,
        site: Site,
        number: int,
        refold: Refold | None = None,
        take: TakeEntry | None = None,
        since: Since | None = None,
        consumer: ConsumerTable | None = None,
        fresh: FreshRuns | None = None,
    ) -> None:
        self.fresh = fresh or FreshRuns({})
        self._site = site
        self._refold = refold
        self._take = take
        self._consumer = consumer
        self._number = number
        begin = Log.begin(json.loads(site.genesis), stream_of(site.genesis, number))
        self.input, self.log, self._log_records = since if since is not None else (Input(), begin, 0)
        self.first_index = self.log.index  # The entries up to this one are not in the report.
        self.led: dict[int, int] = {}
        self.certified: dict[int, int] = {}
        self.is_equal = refold is not None or since is not None
        self._epochs: list[tuple[int, int]] = []  # (epoch, its first position)
        self._times = array("q")
        self._sourced = array("q")  # for each record, the number of its events that came from a source
        self._input_chain = Chain(self.input.position, self.input.chain)
        self._log_chain = Chain(self.log.index, self.log.chain)

    def read(self, inputs: Iterator[Record], log: Iterator[Record]) -> None:
        """Process all records of the input and the log."""
        for record in log:
            known = self.log.index
            epoch = self.log.epoch
            rows = self._read_log(record)
            while self.input.position < self.log.position and (other := next(inputs, None)) is not None:
                self._read_input(other)
            self.fresh.take_block(epoch, rows)
            if self._refold is None and self.log.index > known:
                self.is_equal = self.is_equal and self._input_chain.at(self.log.position) == self.log.input_chain
        for record in inputs:
            self._read_input(record)
        if self._refold is not None:
            self.is_equal = self.is_equal and self._refold.verdict() is None and self._refold.compared == self.log.index

    def _read_input(self, record: Record) -> None:
        if self._refold is not None and self.is_equal:
            try:
                rows = self._refold.feed_input(record.key, record.value, record.headers)
            except ValueError:  # The input starts with a different genesis.
                self.is_equal = False
                rows = []
            for row in rows:
                if row["entry"].startswith(b'{"digest":'):
                    self._site.count_digest(row["entry"])
        answer = accept_record(record.key, record.value, record.headers, self.input, self._site.home)
        if isinstance(answer, str):
            return
        if answer[0].epoch != self.input.epoch:
            self._epochs.append((answer[0].epoch, answer[0].position))
        self.input, kind, carried = answer
        self._times.append(record.timestamp)
        self._input_chain.add(self.input.chain)
        sources = places_of(record.value, carried)
        self._sourced.append(len(sources))
        self.fresh.take_events(self.input.epoch, self.input.position, record.value or b"", sources)
        for place, offset in sources:
            self._site.places.setdefault(place, array("q")).append(offset)
        if kind in (b"event", b"pack") and len(carried) == len(record.headers):
            count = len(sources) if kind == b"pack" else 1
            self._site.events[(record.timestamp - self._site.began) // 1_000] += count

    def _read_log(self, record: Record) -> list[LogRow]:
        """Process a log record, and return the entries that it certifies."""
        if self._refold is not None:
            self._refold.feed_log(record.value, record.headers)
        copies = [content for name, content in record.headers if name == "fn-copy"]
        if any(copy_position(content) != self._log_records + 1 for content in copies):
            return []
        answer = accept_log(record.value, self.log, self._site.home, bool(copies))
        if isinstance(answer, str):
            return []
        before = self.log
        (self.log, rows) = answer
        self._log_records += 1
        for row in rows:
            self._log_chain.add(row.chain)
            if self._take is not None:
                self._take(row.entry)
            if self._consumer is not None:
                self._consumer.take(self._number, row.index, row.entry)
        if not copies:
            self._note(before.epoch, record.timestamp, rows)
        return rows

    def _note(self, epoch: int, timestamp: int, rows: list[LogRow]) -> None:
        """Record when this site first elected a leader or certified a block in an epoch, given a log record that it
        wrote itself.

        `epoch` is the epoch before the record. A LEADER record, which has no `rows`, counts for the epoch after it.
        """
        if rows:
            self.certified.setdefault(epoch, timestamp)
            self._site.certified[(timestamp - self._site.began) // 1_000] += len(rows)
        else:
            self.led.setdefault(self.log.epoch, timestamp)

    def shared(self, other: Partition) -> int:
        """The last index at which both logs have the same chain value."""
        return self._log_chain.shared(other._log_chain)

    def missed(self, new: Partition, epoch: int) -> tuple[int, int]:
        """Return how much of this input the site that became active in `epoch` is missing, as (source events, ms)."""
        first = self._input_chain.first
        end = next((position - 1 for known, position in self._epochs if known >= epoch), self.input.position) - first
        common = max(self._input_chain.shared(new._input_chain) - first, 0)
        behind = self._sourced[common : max(end, common)]
        if not any(behind):
            return 0, 0
        last = common + max(place for place, count in enumerate(behind) if count)
        return sum(behind), max(0, self._times[last] - self._times[max(common - 1, 0)])
