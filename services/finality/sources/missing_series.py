"""Gives a run without a series its name as the series, if a contract selects exactly that series.

Lists show such a run under its name, but `selector.series` matches only a reported series. A contract that is written
before the first run cannot know which of the two fields the job will send.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

import msgspec
from msgspec.structs import replace

from finality.core.contracts.contract import Contract
from finality.core.event import Event
from finality.core.job_key import is_job_key, parse_job_key
from finality.core.series_aliases import Aliases
from finality.sources.canonical import Canonical
from finality.sources.registry import SOURCES

# These adapters derive the series, and leave it out on purpose, as for a Slurm step that is named like its job.
DERIVE_SERIES = frozenset(kind.name for kind in SOURCES) - {Canonical.name, "cloudevents"}


class _Naming(msgspec.Struct, gc=False):
    name: str | None = None
    series: str | None = None


_decode_naming = msgspec.json.Decoder(_Naming).decode


class NamedSeries:
    """The series that contracts select by name, each under all of its names."""

    def __init__(self, contracts: Iterable[Contract], aliases: Aliases) -> None:
        self._series = {
            (contract.tenant, name)
            for contract in contracts
            if contract.series is not None and contract.series.name
            for name in aliases.names(contract.tenant, contract.series.name)
        }
        self._names = {name for _, name in self._series}

    def completed(self, event: Event) -> Event:
        """Return the event with its name as its series, if it has none and a contract selects that series."""
        if event.series or event.name not in self._names or not is_job_key(event.job):
            return event
        key = parse_job_key(event.job)
        is_selected = (key.tenant, event.name) in self._series and key.source not in DERIVE_SERIES
        return replace(event, series=event.name) if is_selected else event

    def incomplete_records(self, records: Sequence[bytes]) -> set[int]:
        """Return the positions of the canonical events in JSON that `completed` may change."""
        if not self._names:
            return set()
        return {position for position, record in enumerate(records) if self._is_incomplete(record)}

    def _is_incomplete(self, record: bytes) -> bool:
        try:
            naming = _decode_naming(record)
        except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
            return False  # The accelerator leaves such a record to Python anyway.
        return not naming.series and naming.name in self._names
