"""Runs as hand-written entries of fold version 3, and an index that holds them."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import closing
from pathlib import Path
from typing import Any

import msgspec

from finality.core.contracts.contract import Contract
from finality.index.packed_entries import unpack
from finality.index.run_merging import decode_run
from finality.index.tables import connect, open_tables
from finality.index.write_index import Change, IndexWriter

HOUR = 3_600 * 10**9
T0 = 1_772_409_600 * 10**9  # 2026-03-02T00:00:00Z


def run_entry(ident: str, hour: float, outcome: str = "SATISFIED", tenant: str = "acme", **more: Any) -> dict[str, Any]:
    """The latest entry of a one-minute run that starts `hour` hours after `T0`. The outcome "" means open."""
    start = T0 + round(hour * HOUR)
    entry = {"job": f"{tenant}/airflow/prod/run/{ident}", "contract": ["nightly", "v1"], "start": str(start)}
    if not outcome:
        return {**entry, "kind": "delta", "phase": "RUNNING", "delta": {"phase": "UNKNOWN"}, **more}
    phase = "FAILED" if outcome == "VIOLATED" else "SUCCEEDED"
    ending = {"kind": "outcome", "outcome": outcome, "phase": phase, "end": str(start + 60 * 10**9)}
    return {**entry, **ending, "expected": {"phase": "SUCCEEDED"}, "actual": {"phase": phase}, **more}


def change_of_entry(entry: dict[str, Any], number: int, partition: int = 0) -> Change:
    """The change that an entry makes, certified `number` milliseconds after `T0`."""
    text = msgspec.json.encode(entry)
    return Change(partition, number, T0 // 10**6 + number, decode_run(text), text, None)


class Versions:
    """Stands in for `SplitLabels`."""

    def __init__(self, contracts: list[Contract]) -> None:
        self._contracts = {contract.version: contract for contract in contracts}

    def __call__(self, version: str) -> tuple[str, ...]:
        return self._contracts[version].split_by if version in self._contracts else ()

    def contract(self, version: str) -> Contract | None:
        return self._contracts.get(version)


def index_runs(
    path: Path, entries: Iterable[dict[str, Any]], first: int = 1, contracts: Iterable[Contract] = ()
) -> None:
    """Add entries to the index in a file, in the given order."""
    writer = IndexWriter(open_tables(path, "h"), Versions(list(contracts)))
    writer.write([change_of_entry(entry, number) for number, entry in enumerate(entries, first)], {})
    writer.close()


def downgrade_to_schema_4(path: Path, more: str = "") -> None:
    """Downgrade an index file to schema version 4, and then run the SQL in `more`."""
    with closing(connect(path)) as base:
        base.create_function("unpack", 1, lambda entry: unpack(base, entry))
        base.executescript(
            "update entries set entry = unpack(entry); drop table hours; drop table days; drop index irregular_jobs; "
            "alter table jobs drop irregular; drop index kinds_by_contract; drop index kinds_by_outcome; "
            "drop index kinds_by_flags; drop index series_by_rank; "
            f"update facts set text = '4' where name = 'form'; {more}"
        )
