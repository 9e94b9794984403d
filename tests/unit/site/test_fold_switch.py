"""Until every partition has switched to fold version 3, no writer uses what that version adds."""

from __future__ import annotations

import json
from collections import Counter
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from finality.core.errors import DependencyError, UsageError
from finality.core.interfaces import RawRecord, SourcePartition
from finality.core.log.control_topic import ControlLog
from finality.core.names import Names
from finality.core.records import Record
from finality.features.contracts import admission
from finality.kafka import event_writer
from finality.runtime.build_ingest import chooser, sources_of
from finality.settings import Context
from finality.site import internal_events, replay
from finality.site.changes import fold_switch
from finality.workers.ingest.map_batch import BatchMapper, Session
from support.contract_documents import contract

OLD = {"job": "default/s/i/run/1", "phase": "FAILED"}
NEW = {**OLD, "series": "nightly", "message": "boom"}


class Site:
    """A site that started on version 2. folds: the version of each partition, or None while Kafka is down."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, folds: list[int] | None) -> None:
        self.kafka = None
        self.names = Names()
        self.context = Context(sites={})
        self.genesis = SimpleNamespace(fold_version=2)
        self.folds = folds
        self.questions = 0
        self.sent: list[Any] = []
        monkeypatch.setattr(fold_switch, "tips_of", self.tips)
        for module in (event_writer, replay):
            monkeypatch.setattr(module, "describe", lambda *_: ("", 1))
            monkeypatch.setattr(module, "KafkaAppender", lambda *_, **__: self)

    def tips(self, site: object) -> dict[int, Any]:
        self.questions += 1
        if self.folds is None:
            raise DependencyError("no broker responds")
        return {number: SimpleNamespace(fold=fold) for number, fold in enumerate(self.folds)}

    def append(self, partition: int, key: None, value: bytes, headers: object) -> None:
        self.sent.append(json.loads(value))

    def flush(self, timeout_s: float) -> int:
        return 0

    def poll(self) -> list[Any]:
        return []

    def close(self) -> None: ...


def ingested(site: Any, event: dict[str, Any]) -> list[tuple[int, Any]]:
    place = SourcePartition(site.names.raw("canonical"), "A" * 22, 0)
    mapper = BatchMapper(3, chooser(site, sources_of(site.context), lambda: 3), {}, 10**6, Counter())
    batch = [RawRecord(place, Record(0, 0, None, json.dumps(event).encode(), ()))]
    return [(out.partition, json.loads(out.value or b"")) for out in mapper.map(batch, {place: Session(0)}, True)]


@pytest.mark.parametrize(("folds", "written"), [([2, 2], OLD), ([3, 2], OLD), (None, OLD), ([3, 3], NEW)])
def test_every_writer_waits_for_the_last_partition(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, folds: list[int] | None, written: dict[str, str]
) -> None:
    site: Any = Site(monkeypatch, folds)
    (tmp_path / "events").write_text(json.dumps(NEW))
    internal_events.OwnEvents(site).send([NEW])
    list(replay.send_files(site, "canonical", [tmp_path / "events"]))
    assert [*site.sent, ingested(site, NEW)[0][1]] == [written] * 3


def test_an_event_that_ends_children_reaches_every_partition_after_the_switch(monkeypatch: pytest.MonkeyPatch) -> None:
    event = {"job": OLD["job"], "ends_children": True}
    assert ingested(Site(monkeypatch, [3, 2, 3]), event) == []
    assert ingested(Site(monkeypatch, [3, 3, 3]), event) == [(0, event), (1, event), (2, event)]


def test_fold_version_is_polled_rarely_and_not_after_the_switch(monkeypatch: pytest.MonkeyPatch) -> None:
    site: Any = Site(monkeypatch, [2])
    now = [0]
    switch = fold_switch.FoldSwitch(site, lambda: now[0])
    assert not switch.is_done()
    site.folds = [3]
    assert not switch.is_done()
    for now[0] in (2 * 10**9, 9 * 10**9):
        assert switch.is_done()
    site.genesis.fold_version = 3
    assert (fold_switch.FoldSwitch(site).is_done(), site.questions) == (True, 2)


@pytest.mark.parametrize("spec", [{"selector": {"series": "a"}}, {"alerts": {"failureThreshold": 3}}])
def test_new_contract_fields_are_rejected_with_the_command_that_switches(
    monkeypatch: pytest.MonkeyPatch, spec: dict[str, Any]
) -> None:
    site: Any = Site(monkeypatch, [2])
    monkeypatch.setattr("finality.kafka.send_command.read_control", lambda *_: ControlLog())
    with pytest.raises(UsageError, match="needs fold version 3; upgrade the site with 'finality site fold 3'"):
        admission.admit(site, contract(spec), [])
    site.genesis.fold_version = 3
    assert admission.admit(site, contract(spec), []) == []
