"""The real API, fold and job index in this process, without Kafka. An event is folded when the API accepts it."""

from __future__ import annotations

import threading
import time
from contextlib import closing
from pathlib import Path

import msgspec

from finality.api.access.session_routes import session_routes
from finality.api.http.app import build_app
from finality.api.http.change_stream import Changes
from finality.api.http.serve import Server
from finality.api.intake.admission import Admission
from finality.api.intake.rate_buckets import RateBuckets
from finality.api.intake.script_routes import script_routes
from finality.api.nodes.routes import agent_routes
from finality.core.contracts.contract import compile_contract
from finality.core.errors import DependencyError
from finality.core.event import encode_event
from finality.core.hashing import encode
from finality.core.log.read_entries import CertifiedEntry
from finality.core.records import EVENT, TICK
from finality.features.contracts.apply import Applied
from finality.index.read_index import IndexReader
from finality.index.tables import open_tables
from finality.index.write_index import IndexWriter, change_of
from finality.runtime.telemetry.http_endpoints import Address
from finality.sources.registry import source_by_name
from support.api.alert_routes import alert_routes
from support.api.api_case import api_dependencies
from support.api.gate_case import GateCase
from support.histories.small_partition import BASE, Partition


class ReportedSite:
    """token: a producer's, for all tenants. is_down: Kafka accepts no events. entries: all that the fold produced."""

    def __init__(self, folder: Path, by_root=(), is_local=False, **parameters) -> None:
        self.access = GateCase(is_local=is_local)
        self.partition = Partition(None, 4, **parameters)
        self.is_down = False
        self.token = "" if is_local else self.access.add("producer", None).text
        self.entries: list[CertifiedEntry] = []
        self._contracts: list[Applied] = []
        self._lock = threading.Lock()
        file = folder / "index.sqlite"
        self._writer = IndexWriter(open_tables(file, "test"))
        self.jobs = IndexReader(file)
        gate = self.access.gate
        changes = Changes()
        changes.begin("ab", {0: 0})
        known = {
            "contracts": lambda: self._contracts,
            "noted": gate.notes,
            "say": gate.put_note,
            "history": self._history,
        }
        given = api_dependencies(self.jobs, changes, **known)
        admission = Admission(gate, self, RateBuckets({}))
        more = [agent_routes(given, admission, by_root), script_routes(admission, None), session_routes(gate)]
        self.app = build_app(given, gate, [*more, alert_routes(gate)])
        self._server = None
        self.tick()

    @property
    def url(self) -> str:
        """Starts the server on first use."""
        self._server = self._server or Server(self.app, Address("127.0.0.1", 0))
        return f"http://{self._server.address}"

    def apply(self, series: str, **spec) -> None:
        """A contract for one series of the default tenant, whose outcomes are final at once."""
        metadata = {"name": series.replace("/", "-")}
        document = {**BASE, "metadata": metadata, "spec": {"selector": {"series": series}, "settle": "none", **spec}}
        with self._lock:
            assert "error" not in self.partition.command(op="contract", document=document)[0]
        self._contracts = [*self._contracts, Applied(compile_contract(encode(document)), 1)]

    def event(self, job: str, phase: str, **fields) -> None:
        """An event of a source."""
        self._fold(EVENT, encode({"job": job, "phase": phase, **fields}))

    def tick(self, ahead_s: float = 0) -> None:
        """Move log time to now, or that far beyond."""
        self._fold(TICK, encode({"at": str(time.time_ns() + int(ahead_s * 1e9))}))

    def runs(self, name: str) -> list:
        """The latest entry of each run of a script."""
        keys = dict.fromkeys(msgspec.json.decode(one.entry)["job"] for one in list(self.entries))
        return [self.jobs.job(key).run for key in keys if f"/run/{name}@" in key]

    def decisions(self, part: str) -> list:
        """The recorded decisions about the jobs whose keys contain this text."""
        records = self.access.gate.notes.interventions.values()
        return [one for record in records if part in record.job for one in record.decisions]

    def actions(self, part: str) -> list[str]:
        """The same decisions as short texts."""
        return [f"{'would ' * one.advised}{one.action}" for one in self.decisions(part)]

    async def send(self, source, records) -> None:
        """See `Outbox`."""
        if self.is_down:
            raise DependencyError("Kafka is down")
        for record in records:
            for event in source_by_name(source).map(record.value, record.headers).events:
                self._fold(EVENT, encode_event(event))

    def close(self) -> None:
        """Stop the server."""
        with closing(self._writer), closing(self.jobs), closing(self.access.gate):
            if self._server is not None:
                self._server.close()

    def _history(self, key, partition):
        return 0, [one for one in self.entries if f'"job":"{key}"'.encode() in one.entry]

    def _fold(self, kind: bytes, value: bytes) -> None:
        with self._lock:
            first = self.partition.fold.state.index + 1
            for number, entry in enumerate(self.partition.record(kind, value), first):
                assert entry["kind"] != "rejected", (entry, value)
                now = time.time_ns() // 10**6
                certified = CertifiedEntry(
                    number, self.partition.position, 0, encode(entry), b"0" * 32, b"1" * 32, now, 1, 1, ("r1",)
                )
                if (change := change_of(certified, 0, now)) is not None:
                    self._writer.write([change], {})
                    self.entries.append(certified)
