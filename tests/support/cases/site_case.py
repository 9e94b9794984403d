"""A case with a standby site, and the verification of its copy.

The standby must hold every accepted input and log record of the primary, byte for byte except for the copy header. An
independent refold of the copied input must produce the copied log.
"""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from finality.core.log.accept_input import Home
from finality.core.log.partition_copy import InputTail, LogTail, carried
from finality.core.records import COMMAND, COPY, KIND, CopyMark, Headers, Record, encode_copy
from finality.kafka.client.appender import KafkaAppender
from finality.kafka.client.read_to_end import read_to_end
from finality.kafka.load_state import recover
from finality.lab.stack import Stack
from finality.settings import load_context
from finality.site.open_site import OpenSite, open_site
from finality.verify import CheckFailure, check_log, check_outcomes, check_sent, said_of_jobs
from support.cases.fault_case import Case
from support.cases.partition_reader import PartitionReader
from support.cases.running import Running
from support.cases.whole_copy import CopyReport, check_copy
from support.cases.workload import Workload
from support.command import finality
from support.waiting import until

KINDS = ("input", "log")


def accepted_input(records: Iterable[Record], home: Home) -> list[Record]:
    """The input records that a site accepts, with the headers that they would have if written there."""
    tail = InputTail(home)
    return [replace(record, headers=carried(record.headers)) for record in records if not tail.take(record)]


class SiteCase(Case):
    """A case with the standby site `dr`. servers: overrides its Kafka servers, for example with a proxy."""

    def __init__(self, folder: Path, stack: Stack, servers: str = "", fed_by: str = "copier", **options: Any) -> None:
        standbys = {"dr": (servers or stack.dr.bootstrap, stack.redis_urls["dr"], fed_by)}
        super().__init__(folder, stack.primary.bootstrap, stack.redis_url, standbys=standbys, **options)
        self.dr: OpenSite = open_site(load_context(str(self.config)), "dr")
        self._readers = {self.kafka.servers: self._reader, self.dr.kafka.servers: PartitionReader(self.dr.kafka)}

    def close(self) -> None:
        """See `Case.close`."""
        for reader in self._readers.values():
            reader.close()
        super().close()

    def copier(self, *words: str) -> Running:
        """Start a copier under the launcher."""
        return self.launch("copier", "--site", "dr", *words)

    def write_input(self, partition: int, value: bytes | None, headers: Headers, key: bytes | None = None) -> None:
        """Append a record to the primary's input, and wait for the acknowledgement."""
        self._input.append(partition, key, value, headers)
        self.flush()

    def forge(self, kind: str, partition: int) -> None:
        """Write a forged record to the copy's next position before the copier does."""
        place = self.compare(kind, partition).places[1] + 1
        appender = KafkaAppender(self.dr.kafka, self.dr.names.topic(kind))
        appender.append(partition, None, b"forged", ((KIND, COMMAND), (COPY, encode_copy(CopyMark(place, 0)))))
        until(lambda: appender.flush(1.0) == 0, "the forged record")
        appender.close()

    def tips(self, site: OpenSite, partition: int) -> tuple[object, object]:
        """The accepted tips of a site's input and log, read forward from its flushed state."""
        row = recover(site.kafka, site.names, site.genesis_value, site.home, [partition])[partition]
        inputs = InputTail(site.home, row.replica.input)
        log = LogTail(site.home, row.replica.tip, row.replica.log_records)
        for kind, tail, first in (("input", inputs, row.input), ("log", log, row.log)):
            for record in read_to_end(site.kafka, site.names.topic(kind), partition, first):
                tail.take(record)
        return inputs.tip, log.tip

    def site_records(self, site: OpenSite, kind: str, partition: int) -> list[Record]:
        """All records of a partition at a site."""
        reader = self._readers.get(site.kafka.servers)
        if reader is None or site.is_mirrored:
            return list(site.records(kind, partition))
        records = reader.records(site.names.topic(kind), partition)
        is_whole = bool(records) and records[0].offset == 0  # Otherwise the product reports what retention removed.
        return records if is_whole else list(site.records(kind, partition))

    def compare(self, kind: str, partition: int) -> CopyReport:
        """Compare the copy of a partition with its source."""
        source, target = (self.site_records(site, kind, partition) for site in (self.site, self.dr))
        tails = (site.tail(kind, partition) for site in (self.site, self.dr))
        return check_copy(f"{kind} {partition}", *tails, source, target)

    def take_over(self, *words: str) -> dict[str, Any]:
        """Run `finality site takeover`, and return its JSON output."""
        done = finality("--config", self.config, "site", "takeover", "--json", *words, folder=self.folder)
        assert done.code == 0, done
        return done.document

    def verify_site(self, site: OpenSite, work: Workload) -> None:
        """Wait until the active site has processed everything, and verify it.

        Each event sent to the primary's sources must be accepted exactly once, and each job must have its expected
        outcome. The certified log must equal an independent refold of the site's input.
        """

        def found() -> list[CheckFailure]:
            partitions = range(site.genesis.partitions)
            # Read the log first, so that the input it depends on is already there.
            logs = {one: self.site_records(site, "log", one) for one in partitions}
            inputs = {one: self.site_records(site, "input", one) for one in partitions}
            reports = [check_log(site.genesis_value, one, site.home, inputs[one], logs[one]) for one in partitions]
            counting = {one: accepted_input(records, site.home) for one, records in inputs.items()}
            outcomes = said_of_jobs(row.entry for report in reports for row in report.attested)
            wrong = [row for report in reports for row in report.findings if row.name != "BEHIND"]  # not certified yet
            assert not wrong, "\n".join(map(str, wrong[:20]))
            return check_sent(self._sent(work), counting)[0] + check_outcomes(work.outcomes, outcomes)

        until(lambda: not found(), lambda: f"everything at {site.name}: {found()[:3]}; {self._services[-1]}")

    def differences(self) -> list[CheckFailure]:
        """The differences between the standby and the primary."""
        partitions = range(self.site.genesis.partitions)
        return [found for p in partitions for kind in KINDS for found in self.compare(kind, p).findings]

    def await_copy(self) -> dict[str, int]:
        """Wait until the standby has every accepted record, verify it, and return the number of duplicates by topic.

        Nothing may write to the primary in the meantime.
        """
        until(lambda: not self.differences(), lambda: f"the copy: {self.differences()[:3]}; {self._services[-1]}")
        repeats = dict.fromkeys(KINDS, 0)
        for partition in range(self.site.genesis.partitions):
            inputs, log = (self.site_records(self.dr, kind, partition) for kind in KINDS)
            report = check_log(self.dr.genesis_value, partition, self.dr.home, inputs, log)
            assert not report.findings, "\n".join(map(str, report.findings[:20]))
            for kind in KINDS:
                repeats[kind] += len(self.compare(kind, partition).twice)
        return repeats
