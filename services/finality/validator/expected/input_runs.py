"""Runs as they begin, and log time, from a site's input log.

A job belongs to the contract that rules at its first event, as in the fold. It has begun once something says that it
runs or ran; one that only waits in a queue has not. A date more than a day after the event arrived is ignored.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

import msgspec

from finality.core.contracts.contract import Contract
from finality.core.contracts.selectors import SelectorIndex
from finality.core.errors import Rejected
from finality.core.event import is_time
from finality.core.interfaces import RecordReader
from finality.core.job_key import parse_job_key
from finality.core.log.packs import single_records
from finality.core.portion import Portion
from finality.core.records import EVENT, GENESIS, KIND, TICK, Record
from finality.validator.expected.timetable import Run

__all__ = ["Begun", "InputRuns"]

_WAITING = ("", "PENDING", "UNKNOWN")
_KEPT = 100_000  # jobs that have been heard of and have not begun
_BATCH = 5_000
_DAY = 86_400 * 10**9


class Begun(NamedTuple):
    """A run of a contract that expects some."""

    tenant: str
    contract: str
    run: Run


class _Said(msgspec.Struct, gc=False):
    job: str = ""
    at: str = ""
    labels: dict[str, str] = {}
    name: str = ""
    phase: str = ""
    slot: str = ""
    start: str = ""


_said = msgspec.json.Decoder(_Said)


class InputRuns:
    """reader: of all partitions of the input log. contracts: all that rule, by tenant; may be replaced.

    at_head: partitions that are read from their oldest retained record, although earlier input is wanted. blind_until:
    input from before this time may be missing, ns UTC; 0 = none is. It is final once `log_time` is known.
    """

    def __init__(self, reader: RecordReader, partitions: int, at_head: Iterable[int] = ()) -> None:
        self.contracts: Mapping[str, SelectorIndex] = {}
        self.blind_until = 0
        self._at_head = set(at_head)
        self._reader = reader
        self._times = dict.fromkeys(range(partitions), 0)
        self._waiting: dict[str, Contract] = {}
        self._portion = Portion(_BATCH)

    @property
    def log_time(self) -> int:
        """What came before has been read, in all partitions; ns UTC, 0 = nobody knows yet."""
        return min(self._times.values())

    def step(self) -> list[Begun]:
        """Read a little, without waiting. Raises as `RecordReader.poll` does."""
        found = []
        records = self._reader.poll(self._portion.count, 0)
        self._portion.learn(records)
        for record in single_records(records):
            kind = next((content for name, content in record.headers if name == KIND), None)
            if record.partition in self._at_head:
                self._head(record, kind)
            if kind == TICK:
                self._tick(record)
            elif kind == EVENT:
                begun = self._event(record)
                found += [begun] if begun is not None else []
        return found

    def close(self) -> None:
        """Free the connection."""
        self._reader.close()

    def _head(self, record: Record, kind: bytes | None) -> None:
        """Unless a partition starts with the genesis, its start was deleted or was never copied to this site."""
        if kind == GENESIS:
            self._at_head.remove(record.partition)
        else:
            self.blind_until = max(self.blind_until, record.timestamp * 10**6)

    def _tick(self, record: Record) -> None:
        try:
            at = int(msgspec.json.decode(record.value or b"", type=dict[str, str])["at"])
        except (msgspec.MsgspecError, KeyError, ValueError):
            return
        if record.partition in self._at_head:
            self._at_head.remove(record.partition)
            self.blind_until = max(self.blind_until, at)
        self._times[record.partition] = max(at, self._times[record.partition])

    def _event(self, record: Record) -> Begun | None:
        try:
            said = _said.decode(record.value or b"")
            key = parse_job_key(said.job)
        except (msgspec.MsgspecError, Rejected):
            return None
        contract = self._waiting.get(said.job)
        if contract is None:
            known = self.contracts.get(key.tenant)
            contract = known.select(key.source, key.kind, said.name, said.labels) if known is not None else None
            if contract is None or contract.expect is None:
                return None
        if said.phase in _WAITING and not said.start:
            self._waiting[said.job] = contract
            if len(self._waiting) > _KEPT:
                del self._waiting[next(iter(self._waiting))]
            return None
        self._waiting.pop(said.job, None)
        if not all(is_time(text) for text in (said.start, said.at, said.slot) if text):
            return None  # The fold rejects it.
        arrived = self._times[record.partition] or record.timestamp * 10**6
        latest = max(arrived, record.timestamp * 10**6) + _DAY
        at = next((int(text) for text in (said.start, said.at) if text and int(text) <= latest), arrived)
        return Begun(contract.tenant, contract.name, Run(said.job, at, int(said.slot or 0)))
