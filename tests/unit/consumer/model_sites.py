"""The outcome topics of two sites in memory, with lag, takeovers, late starts and retention.

The records come from the projector's own builder. The model decides only which entries each site has.
"""

from __future__ import annotations

from hashlib import sha256
from typing import NamedTuple

from msgspec.structs import replace

from finality.consumer.output_partition import OutputPartition
from finality.consumer.site_watch import UNWRITTEN, SiteState
from finality.core.errors import DependencyError
from finality.core.hashing import encode
from finality.core.log.accept_input import Home
from finality.core.log.read_entries import CertifiedEntry
from finality.core.names import Names
from finality.core.records import Record
from finality.core.results.output_record import PlainRecords

STREAM = bytes(range(32))


class Message(NamedTuple):
    """A record with the methods of librdkafka's messages."""

    record: Record

    def headers(self):
        return self.record.headers

    def value(self):
        return self.record.value

    def offset(self):
        return self.record.offset


class Topic:
    """One site's history and its outcomes topic. Every record is followed by an offset without one."""

    def __init__(self, home, first_index=1):
        self.home = home
        self.name = Names(generation=home.generation).topic("outcomes")
        self.history: list[CertifiedEntry] = []
        self.records: list[Record] = []
        self.start_offset = 0
        self.reads = 0
        self._first_index = first_index
        self._builder = PlainRecords(STREAM, 0)

    def add(self, entry, is_copy, announces=True):
        self.history.append(entry)
        kind = entry.decoded()["kind"]
        if entry.number < self._first_index or kind == "delta" or (kind == "control" and not announces):
            return
        if kind == "control":
            out = self._builder.takeover(entry, self.home)
        else:
            out = self._builder.make(entry, "mark" if kind == "digest" else kind, "", None, is_copy)
        self.records.append(Record(0, 2 * len(self.records), out.key, out.value, out.headers))

    def expire(self, index):
        """Delete the records before an index."""
        self.start_offset = self.view().first_after(index - 1).offset

    def view(self, hidden=0):
        """A scan misses the last `hidden` records."""

        def scan(offsets):
            stop = min((offsets.stop + 1) // 2, len(self.records) - hidden)
            for record in self.records[(offsets.start + 1) // 2 : stop]:
                self.reads += 1
                yield record

        return OutputPartition(self.home.site, self.name, 0, range(self.start_offset, 2 * len(self.records)), scan)

    def messages(self, offset, count):
        return [Message(record) for record in self.records[(offset + 1) // 2 :][:count]]

    def outcomes(self):
        """The value of each outcome in its history, by index."""
        return {entry.number: entry.entry for entry in self.history if entry.decoded()["kind"] == "outcome"}


class Sites:
    """`active` certifies, `standby` replicates unless it is None, and `archive` has lost its role in a failover."""

    def __init__(self, fold=6):
        self.active = Topic(Home("primary", 1))
        self.standby = Topic(Home("dr", 1))
        self.archive = None
        self.topics = [self.active, self.standby]
        self.silent_since_s = {}
        self._fold = fold
        self._epoch = 1
        self._serial = 0

    def certify(self, count, kind="outcome"):
        for _ in range(count):
            self._serial += 1
            outcome = {"job": f"t/s/i/run/{self._serial}", "outcome": "SATISFIED", "phase": "SUCCEEDED", "attempts": 1}
            details = {"contract": ["c", "1"], "expected": {}, "actual": {}, "delta": {}}
            self.active.add(self._entry(self.active, {"kind": kind, **outcome, **details}, self._epoch), False)

    def replicate(self, count=10**9):
        for entry in self.active.history[len(self.standby.history) :][:count]:
            self.standby.add(entry, True)

    def switch_over(self):
        self.active.add(self._command(self.active, self.standby.home, self._epoch + 1, self._epoch), False)
        self._epoch += 1
        self.replicate()
        self.active, self.standby = self.standby, self.active

    def fail_over(self, kept=0, old_site_folds_it=False, announces=True):
        """`kept` entries had reached the new site only as input, so it certifies them in the new epoch."""
        new = self.standby or self.archive
        old = self.active
        self._epoch += 1
        for entry in old.history[len(new.history) :][:kept] if self.standby else ():
            new.add(replace(entry, epoch=self._epoch), False)
        new.add(self._command(new, new.home, self._epoch, self._epoch), False, announces)
        if old_site_folds_it:
            old.add(self._command(old, new.home, self._epoch, self._epoch - 1), False)
        self.active = new
        self.standby = None
        self.archive = old

    def restore(self, kept, begins_epoch=True):
        """Replace all sites by one with the first `kept` entries. Release 1.3 began no epoch then."""
        lost = self.active
        self.active = Topic(lost.home)
        self.standby = None
        self.topics = [self.active]
        for entry in lost.history[:kept]:
            self.active.add(entry, False)
        self._epoch = self.active.history[-1].epoch
        if begins_epoch:
            away = lost.home._replace(generation=-self._serial)
            self.active.add(self._command(self.active, away, self._epoch + 1, self._epoch), False)
            self._epoch += 2
            self.active.add(self._command(self.active, lost.home, self._epoch, self._epoch), False)

    def prepare_failback(self, starts_late=False):
        if starts_late:
            self.certify(1, "digest")
        home = self.archive.home._replace(generation=self.archive.home.generation + 1)
        self.standby = Topic(home, len(self.active.history) if starts_late else 1)
        self.topics.append(self.standby)
        self.archive = None

    def states(self, now_s=0.0):
        """What the consumer's watches see. A site in `silent_since_s` has failed its latest check."""
        found = {}
        for topic in self.topics:
            earlier = found[topic.home.site].topics if topic.home.site in found else ()
            tails = {0: topic.view().newest or UNWRITTEN}
            error = DependencyError("no answer") if topic.home.site in self.silent_since_s else None
            answered_at_s = self.silent_since_s.get(topic.home.site, now_s)
            found[topic.home.site] = SiteState((topic.name, *earlier), tails, error, 0, answered_at_s)
        return found

    def topic(self, site, name):
        return next(topic for topic in self.topics if (topic.home.site, topic.name) == (site, name))

    def _command(self, topic, new, epoch, block_epoch):
        command = {"kind": "control", "op": "epoch", "number": 0, "epoch": epoch, **new._asdict()}
        return self._entry(topic, command, block_epoch)

    def _entry(self, topic, document, epoch):
        previous = topic.history[-1].chain if topic.history else b""
        entry = encode(document)
        number = len(topic.history) + 1
        chain = sha256(previous + entry).digest()
        return CertifiedEntry(number, number, 0, entry, previous, chain, 0, 1, epoch, (), self._fold)
