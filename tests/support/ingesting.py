"""Ingest's mapping of records, under the commands that a test gives."""

from __future__ import annotations

import json
from collections import Counter
from types import SimpleNamespace

from finality.core.event import Event, decode_event
from finality.core.interfaces import RawRecord, SourcePartition
from finality.core.log.control_topic import ControlLog
from finality.core.log.genesis import FOLD_VERSION
from finality.core.names import Names
from finality.core.records import COMMAND, KIND, Record
from finality.runtime.build_ingest import chooser, sources_of
from finality.settings import Context
from finality.sources.applied_contracts import AppliedContracts
from finality.workers.ingest.map_batch import BatchMapper, Session


class Ingesting:
    """Ingest's mapping under the contracts of a control log."""

    def __init__(self) -> None:
        self.log = ControlLog()
        context = Context(sites={})
        self.log.fold = FOLD_VERSION
        site = SimpleNamespace(names=Names(), context=context)
        choose = chooser(site, sources_of(context), AppliedContracts(lambda: self.log))
        self._mapper = BatchMapper(1, choose, {}, 10**6, Counter())

    def command(self, op: str, *headers: tuple[str, bytes], **fields: object) -> None:
        value = {"epoch": self.log.last[0], "number": self.log.last[1] + 1, "op": op, **fields}
        self.log.read(Record(0, 0, None, json.dumps(value).encode(), ((KIND, COMMAND), *headers)))

    def event(self, source: str, record: dict) -> Event:
        place = SourcePartition(Names().raw(source), "A" * 22, 0)
        batch = [RawRecord(place, Record(0, 0, None, json.dumps(record).encode(), ()))]
        (out,) = self._mapper.map(batch, {place: Session(0)})
        return decode_event(out.value)
