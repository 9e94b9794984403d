"""The fold, the job index and alerting of a site at which many series fail. It also runs on the last release."""

from __future__ import annotations

import json
from pathlib import Path

from finality.core.hashing import encode
from finality.core.job_key import partition_of
from finality.core.log.genesis import FOLD_VERSION
from finality.core.log.read_entries import CertifiedEntry
from finality.core.records import EVENT, TICK
from finality.features.alerts.rules.misses_from_entries import Problems
from finality.index.read_index import IndexReader
from finality.index.tables import open_tables
from finality.index.write_index import IndexWriter, change_of
from support.api.alert_case import AlertCase
from support.api.written_runs import Versions
from support.contract_documents import contract
from support.histories.small_partition import Partition

_PARTITIONS = 8


class StormSite:
    """One contract selects all series, and gives each an alert of its own. `case` has the clock and the receiver."""

    def __init__(self, folder: Path) -> None:
        rules = contract({"selector": {"series": "*"}, "settle": "none", "alerts": {"groupBy": "series"}}, "storm")
        self.case = AlertCase("webhook")
        self._parts = [Partition(None, FOLD_VERSION) for _ in range(_PARTITIONS)]
        for part in self._parts:
            part.command(op="contract", document=json.loads(rules.document))
        self._writer = IndexWriter(open_tables(folder / "index", "storm"), Versions([rules]))
        self._jobs = IndexReader(folder / "index")
        self.problems = Problems(self._jobs, self.case.alerting, lambda *names: rules, clock=self.case)
        self.problems.begin(_PARTITIONS)

    def report(self, phase: str, series: range) -> None:
        """Certify and index one run of each series, which has just ended."""
        self.case.now += 2_000
        now_ns = self.case.wall_ns()
        records = [(partition, TICK, encode({"at": str(now_ns)})) for partition in range(_PARTITIONS)]
        for number in series:
            job = f"default/canonical/prod/run/{number}-{self.case.now}"
            times = {"start": str(now_ns - 10**9), "at": str(now_ns)}
            event = {"job": job, "series": f"storm-{number}", "phase": phase} | times
            records.append((partition_of(job.encode(), _PARTITIONS), EVENT, json.dumps(event).encode()))
        records += [(partition, TICK, encode({"at": str(now_ns + 1)})) for partition in range(_PARTITIONS)]
        changes = []
        for partition, kind, value in records:
            part = self._parts[partition]
            first = part.fold.state.index + 1
            for number, entry in enumerate(part.record(kind, value), first):
                certified = CertifiedEntry(number, part.position, 0, encode(entry), b"", b"", 0, 1, 1, ())
                changes.append(change_of(certified, partition, self.case.now))
        self._writer.write([change for change in changes if change is not None], {})

    def messages(self) -> list[tuple[str, str]]:
        """The type and the alert of each message so far."""
        return [
            (body["type"].rpartition(".")[2], body["data"]["alert"]) for body in self.case.servers["webhook"].bodies
        ]

    def close(self) -> None:
        self.case.close()
        self._writer.close()
        self._jobs.close()
