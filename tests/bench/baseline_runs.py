"""The evidence sender of `bench_validator` on a real job index, in which every series has ten earlier runs."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import msgspec

from finality.core.contracts.contract import Contract
from finality.features.across_runs.evidence_sender import EvidenceSender
from finality.index.read_index import IndexReader
from finality.index.tables import open_tables
from finality.index.write_index import IndexWriter
from support.api.written_runs import change_of_entry

_MINUTE = 60 * 10**9


class BaselineRuns:
    """The sender's link and clock. It writes the entries that the fold would, and counts the evidence."""

    has_ticks = True

    def __init__(self, file: Path, site: Any, contracts: list[Contract]) -> None:
        self._site = site
        self._contracts = {one.name: one for one in contracts}
        self._writer = IndexWriter(open_tables(file, "bench"))
        self._open: dict[str, dict[str, Any]] = {}
        self._entries: list[dict[str, Any]] = []
        self.count = 0
        self.sender = EvidenceSender(IndexReader(file), self, self)
        for day in range(1, 11):
            self._entries += [self._ended(name, site.now - day * 1440 * _MINUTE) for name in self._contracts]
        self._entries = [entry | {"kind": "outcome", "outcome": "SATISFIED", "basis": ""} for entry in self._entries]
        self.write()
        while self.sender.step():
            pass

    def finish(self, series: str) -> None:
        entry = self._ended(series, self._site.now)
        self._open[entry["job"]] = entry
        self._entries.append(entry)

    def write(self) -> None:
        """Index the new entries. Every validator pays for this, with or without baselines."""
        changes, self._entries = [change_of_entry(entry, 1) for entry in self._entries], []
        if changes:
            self._writer.write(changes, {})
            self.sender.notice([change.run for change in changes])

    def _ended(self, series: str, end: int) -> dict[str, Any]:
        times = {"start": str(end - _MINUTE), "end": str(end), "actual": {"relative.runTime": "MISSING"}}
        about = {"job": f"default/s/i/run/{series}-{end}", "contract": [series, self._contracts[series].version]}
        return {"kind": "delta", "phase": "SUCCEEDED", "series": series, "basis": "b", **about, **times}

    def send(self, partition: int, record: Any) -> None:
        assert record.items["relative.runTime"].verdict == "MET"
        evidence = {"basis": record.basis, "items": msgspec.to_builtins(record.items), "number": record.number}
        self._entries.append(
            self._open.pop(record.job) | {"kind": "outcome", "outcome": "SATISFIED", "evidence": evidence}
        )
        self.count += 1

    def contracts(self) -> list[Contract]:
        return list(self._contracts.values())

    def monotonic_ns(self) -> int:
        return self._site.now

    def log_time(self) -> int:
        return self._site.now

    def failures(self) -> dict[str, str]:
        return {}

    def rest(self) -> None:
        pass
