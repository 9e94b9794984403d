"""The API in this process, on an index built from a log that the real fold produced. No server is needed."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from importlib.resources import files
from pathlib import Path
from typing import Any

import msgspec
from litestar.testing import TestClient

from finality.api.backend.notes import NoteStore
from finality.api.caller_identity import EVERYBODY, Principal
from finality.api.http.app import build_app
from finality.api.http.change_stream import Changes
from finality.api.http.job_responses import job_of_change
from finality.core.log.read_entries import CertifiedEntry, LogView
from finality.index.follow_log import LogFollower
from finality.index.job_history import entries_about
from finality.index.read_index import IndexReader
from finality.index.tables import open_tables
from finality.index.write_index import IndexWriter
from finality.sources.base import SourceSettings
from finality.sources.canonical import Canonical
from support.api.given_backend import Given
from support.histories.borg_history import HOME, EncodedEvent, encoded_event
from support.histories.log_history import MemoryLog, certified_log

DATA = files("finality") / "data"
FIRST_MS = 1_772_000_000_000  # the timestamp of the first log record; records are one second apart
CONTRACT = {
    "apiVersion": "finality.dev/v1alpha1",
    "kind": "StatefulJob",
    "metadata": {"name": "nightly-models", "tenant": "acme"},
    "spec": {
        "selector": {"source": "canonical"},
        "targetState": {"phase": "SUCCEEDED", "metrics": {"accuracy": ">= 0.92"}},
        "settle": "none",
    },
}


def model_events() -> list[EncodedEvent]:
    """The events of the nightly model runs that ship with the package."""
    source = Canonical(SourceSettings())
    rows = (DATA / "models.ndjson").read_bytes().splitlines()
    return [encoded_event(event) for row in rows for event in source.map(row, ()).events]


def api_dependencies(jobs: IndexReader, changes: Changes, **what: Any) -> Given:
    """The API's dependencies: a job index and an otherwise empty site. what: overrides for fields of `Given`."""
    nothing = {
        "site": "primary",
        "history": lambda key, partition: (partition, []),
        "verify": lambda partition: {"ok": True, "entries": 1, "difference": None},
        "sites": lambda timeout_s: [],
        "contracts": list,
        "apply": lambda contract: (1, []),
        "drills": list,
        "takeovers": list,
        "letters": list,
        "noted": NoteStore(),
        "ticks": lambda: False,
        "fleets": {},
    }
    return Given(jobs=jobs, changes=changes, **{**nothing, **what})


class ApiCase:
    """An API that identifies its caller by the header `x-who`.

    what: overrides for fields of `Given`. more: additional routes. contract: applies from the start of the log.
    """

    def __init__(
        self,
        folder: Path,
        events: Iterable[EncodedEvent],
        each: int = 5,
        more: Sequence[Any] = (),
        contract: object = CONTRACT,
        **what: Any,
    ) -> None:
        self.genesis, records = certified_log(events, each, contract)
        self.records = [msgspec.structs.replace(row, timestamp=FIRST_MS + row.offset * 1000) for row in records]
        self.path = folder / "index.sqlite"
        self.changes = Changes()
        self.principals: dict[str, Principal] = {"": EVERYBODY}
        self.log = MemoryLog([])
        views = {0: LogView(self.genesis, 0, HOME)}
        self.follower = LogFollower(IndexWriter(open_tables(self.path, "h")), views, self.log, self._on_changes)
        self.jobs = IndexReader(self.path)
        self.changes.begin("ab", {0: 0})
        given = api_dependencies(self.jobs, self.changes, **{"history": self.history, **what})
        self.app = build_app(given, self, more)

    def principal(self, headers: Mapping[str, str], cookies: Mapping[str, str]) -> Principal | None:
        """See `Access`."""
        return self.principals.get(headers.get("x-who", ""))

    def read(self, upto: int | None = None) -> None:
        """Index the first `upto` log records, or all of them."""
        self.log.records = self.records[:upto]
        while self.follower.step(0):
            pass

    def entries(self) -> list[CertifiedEntry]:
        """All certified entries."""
        view = LogView(self.genesis, 0, HOME)
        return [entry for record in self.records for entry in view.read(record)]

    def history(self, key: str, partition: int) -> tuple[int, list[CertifiedEntry]]:
        """The certified entries of a job, in the form that a real site returns."""
        return 0, entries_about(key, self.entries())

    @contextmanager
    def client(self) -> Iterator[TestClient[Any]]:
        """Yield a client that calls the app without a network."""
        with TestClient(self.app, raise_server_exceptions=False) as client:
            yield client

    def close(self) -> None:
        """Close the index."""
        self.follower.close()
        self.jobs.close()

    def _on_changes(self, changes: Any, numbers: Mapping[int, int]) -> None:
        self.changes.tell([job_of_change(change) for change in changes], numbers)
