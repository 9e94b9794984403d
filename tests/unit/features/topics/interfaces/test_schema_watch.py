"""Ingest compares each schema id with the mapping once. The registry's client is replaced here."""

from __future__ import annotations

import json
import threading
from types import SimpleNamespace

import pytest

from finality.core.errors import Retry
from finality.core.records import Record
from finality.features.topics.registry import schema_checks
from finality.features.topics.registry.client import Schema
from finality.features.topics.source_versions import Applied, Version
from finality.sources.declared.schema import Spec

SOURCE = Applied(Version("acme", "pay", 1, 1, 0), frozenset())
SPEC = Spec(id="id", metrics={"rows": "rows"}, format="avro")


def avro(name="Run", **fields):
    fields = [{"name": key, "type": kind} for key, kind in {"id": "string", **fields}.items()]
    return Schema("AVRO", json.dumps({"type": "record", "name": name, "fields": fields}), {})


SCHEMAS = {
    1: avro(rows="long"),
    2: avro(count="long"),
    3: avro(rows=["null", "long"]),
    4: avro("Started"),
    5: Schema("JSON", '{"$ref": "run.json"}', {"run.json": '{"properties": {"id": {"type": "string"}}}'}),
    6: Schema("AVRO", "{", {}),
}


class Site:
    def __init__(self):
        self.now = 1.0
        self.asked = []
        self.logged = []
        self.is_down = False
        self.responds = threading.Event()
        self.responds.set()
        self.watch = schema_checks.SchemaWatch({"default": None}, lambda: self.now)

    def schema(self, ident, subject):
        assert subject == "runs-value"
        self.responds.wait(30)
        self.asked.append(ident)
        if self.is_down:
            raise Retry("down")
        return SCHEMAS[ident]

    def meet(self, ident):
        self.now += 1
        self.watch.meet(SOURCE, SPEC, "runs", Record(0, 0, None, b"\0" + ident.to_bytes(4, "big") + b"x", ()))

    def breaks(self, *idents):
        for ident in idents:
            self.meet(ident)
            self.watch._worker.join()
        return self.watch.breaks([SOURCE]).get(("acme/pay", "runs"))


@pytest.fixture
def site(monkeypatch):
    made = Site()
    monkeypatch.setattr(schema_checks, "RegistryClient", lambda name, options: made)
    log = SimpleNamespace(event=lambda event, text, level, **values: made.logged.append(f"{event}: {text}"))
    monkeypatch.setattr(schema_checks, "SERVICE_LOG", log)
    return made


def test_a_break_is_logged_once_and_ends_after_a_rollback(site):
    assert site.breaks(1, 1) == 0
    assert site.breaks(2, 1, 2, 1) == 1
    assert site.asked == [1, 2]
    assert site.logged == [
        "schema_breaks_mapping: source acme/pay: schema 2 in topic runs: metrics.rows: rows was removed"
    ]
    site.now += 600
    assert site.breaks(1) == 0


@pytest.mark.parametrize(("idents", "count"), [((2,), 1), ((5,), 1), ((1, 3), 1), ((4, 1), 0), ((6, 1), 0)])
def test_break_count_depends_on_schema_ids_seen(site, idents, count):
    assert site.breaks(*idents) == count
    site.now += 10**6
    assert site.breaks() == count
    assert site.watch.breaks([Applied(Version("acme", "pay", 2, 2, 0), frozenset())]) == {}


def test_ingest_does_not_wait_for_the_registry_and_the_check_is_repeated(site):
    site.responds.clear()
    site.is_down = True
    site.meet(2)
    site.meet(2)
    assert site.asked == []
    site.responds.set()
    assert site.breaks(2, 2) is None
    assert site.asked == [2]
    site.is_down, site.now = False, site.now + 60
    assert site.breaks(2) == 1
