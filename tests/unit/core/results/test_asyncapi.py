"""`schemas/asyncapi.json` is an AsyncAPI document, and true: it takes the records that we write and read, no others."""

from __future__ import annotations

import copy
import gzip
import json
from collections.abc import Iterator
from typing import Any

import jsonschema_rs
import pytest

from finality.core.errors import Rejected
from finality.core.log.read_entries import CertifiedEntry, LogView
from finality.core.names import Names
from finality.core.records import EVENT, FAULT, SOURCE, Record
from finality.core.results.output_record import project
from finality.sources.base import SourceSettings
from finality.sources.canonical import Canonical
from finality.verify.refold.hashing import canonical
from support.api.api_case import CONTRACT, DATA, model_events
from support.asyncapi_document import DOCUMENT, asyncapi_document
from support.histories.borg_history import HOME
from support.histories.log_history import certified_log
from support.histories.small_partition import Partition
from support.tree import ROOT

MADE = json.loads(DOCUMENT.read_text("utf-8"))
OFFICIAL = json.loads(gzip.decompress((ROOT / "tests" / "data" / "asyncapi" / "3.0.0.json.gz").read_bytes()))
Written = tuple[str, dict[str, str], bytes]  # topic, headers, value


def valid(schema: dict[str, Any], document: Any) -> bool:
    """By a schema of the document."""
    whole = {"allOf": [schema], "components": MADE["components"]}
    return jsonschema_rs.Draft7Validator(whole).is_valid(document)


def messages_for(topic: str, headers: dict[str, str], value: bytes) -> list[str]:
    """Names of the messages that a record may be, by its topic."""
    (channel,) = [one for one in MADE["channels"].values() if one["address"] == Names().topic(topic)]
    found = []
    for name in channel["messages"]:
        message = MADE["components"]["messages"][name]
        if valid(message["headers"], headers) and (
            "payload" not in message or valid(message["payload"], json.loads(value))
        ):
            found.append(name)
    return found


def written() -> Iterator[Written]:
    """What a projector writes of the shipped model runs, and of a small history in which each kind of entry occurs."""
    genesis, records = certified_log(model_events(), 1, CONTRACT)
    view = LogView(genesis, 0, HOME)
    entries = [entry for record in records for entry in view.read(record)]
    rule = {"on": "VIOLATED", "action": "rerun-step", "backoff": "2ns", "expires": "9ns"}
    part = Partition({"settle": "none", "compensations": [rule]}, digest_every=7, max_finished=1)
    part.event("FAILED", at=2, reason="OOM", word="Killed")
    part.event("SUCCEEDED", at=5, start=3)
    part.event("SUCCEEDED", "default/s/i/run/2", at=8)
    part.event(at=1)
    part.event("DONE", "default/s/i/run/3")
    part.event("RUNNING", at=4)
    part.event("RUNNING", at=5)
    entries += [
        CertifiedEntry(n, n, 0, canonical(said), b"", b"", 0, 1, 1, ()) for n, said in enumerate(part.entries, 1)
    ]
    raw = Record(
        0, 7, b"k", b"\xff no event", [("fn-kind", EVENT), (SOURCE, b"t 0 0 7.0 ^0"), (f"{FAULT}detail", b"bad")]
    )
    for entry in entries:
        for topic, projected in project(entry):
            out = projected.out(0, b"stream-id", raw if projected.sha256 else None)
            yield topic, {name: (said or b"").decode() for name, said in out.headers}, out.value or b""


RECORDS = list(written())


def test_the_document_is_up_to_date() -> None:
    """After a change on purpose: `PYTHONPATH=tests python tests/support/asyncapi_document.py` writes it again."""
    assert json.loads(json.dumps(asyncapi_document())) == MADE


def test_the_document_validates_against_the_official_asyncapi_schema() -> None:
    official = jsonschema_rs.validator_for(OFFICIAL)
    assert [str(fault) for fault in official.iter_errors(MADE)] == []
    wrong = copy.deepcopy(MADE)
    next(iter(wrong["operations"].values()))["action"] = "publish"  # as version 2 had it
    assert not official.is_valid(wrong)


def test_every_record_matches_one_message_of_its_topic() -> None:
    kinds = {(topic, *messages_for(topic, headers, value)) for topic, headers, value in RECORDS}
    told = {
        topic: channel["messages"] for topic, channel in MADE["channels"].items() if topic not in ("events", "native")
    }
    assert kinds == {(topic, name) for topic, names in told.items() for name in names}


def test_the_records_of_a_retried_run_list_its_attempts() -> None:
    part = Partition({"settle": "5ns"})
    part.event("FAILED", attempt=1, start=1, at=2, message="no space")
    part.event("RUNNING", attempt=2, start=3, at=3)
    part.event("FAILED", attempt=2, start=3, at=4)
    part.tick(100)
    part.tick(100)
    part.event("SUCCEEDED", attempt=3, start=150, at=160)
    kinds = set()
    for said in (said for said in part.entries if "attempt_history" in said):
        ((topic, projected),) = project(CertifiedEntry(1, 1, 0, canonical(said), b"", b"", 0, 1, 1, ()))
        out = projected.out(0, b"stream-id", None)
        headers = {name: value.decode() for name, value in out.headers}
        assert json.loads(out.value) == said
        kinds.update(messages_for(topic, headers, out.value))
        wrong = said | {"attempt_history": [{"number": 1, "phase": "FAILED", "result": "FAILED"}]}
        assert messages_for(topic, headers, canonical(wrong)) == []
    assert kinds == {"delta", "outcome", "amendment"}


def test_a_record_without_a_required_header_or_its_kind_matches_no_message() -> None:
    checked = 0
    for topic, headers, value in {row[1]["ce_type"]: row for row in RECORDS}.values():
        (name,) = messages_for(topic, headers, value)
        for header in MADE["components"]["messages"][name]["headers"]["required"]:
            assert messages_for(topic, {key: said for key, said in headers.items() if key != header}, value) == []
        if headers["content-type"] == "application/json":
            entry = json.loads(value)
            for changed in ({**entry, "kind": "other"}, {key: said for key, said in entry.items() if key != "kind"}):
                assert messages_for(topic, headers, json.dumps(changed).encode()) == []
        checked += 1
    assert checked == 7


def test_dead_letter_headers_reference_the_schema_of_their_entry() -> None:
    for _, headers, _ in RECORDS:
        if "fn-entry" in headers:
            name = headers["ce_type"].split(".")[2]
            said = MADE["components"]["messages"][name]["headers"]["properties"]["fn-entry"]["description"]
            assert valid({"$ref": said.removeprefix("See ").rstrip(".")}, json.loads(headers["fn-entry"]))


def events() -> list[Any]:
    """Events as programs write them: the shipped ones and the manual's."""
    manual = (ROOT / "docs" / "sources" / "canonical.md").read_text("utf-8").split("```json\n")[1].split("```")[0]
    lines = (DATA / "models.ndjson").read_text("utf-8").splitlines()
    return [json.loads(text) for text in (manual, *lines)]


@pytest.mark.parametrize(
    ("change", "good"),
    [
        ({}, True),
        ({"job": {"id": 42, "kind": "run"}}, True),
        ({"at": "2026-11-30T21:15:25Z", "phase": "succeeded", "revision": 7}, True),
        ({"metrics": {"accuracy": "0.93", "rows": 7}, "labels": {"team": "data", "size": 3}}, True),
        ({"job": "acme/run/7"}, False),
        ({"phase": "SUCCESS"}, False),
        ({"fase": "FAILED"}, False),
        ({"metrics": {"accuracy": "93%"}}, False),
        ({"attempt": "second"}, False),
    ],
    ids=str,
)
def test_ingest_and_the_event_schema_accept_the_same_events(change: dict[str, Any], good: bool) -> None:
    source = Canonical(SourceSettings())
    schema = MADE["components"]["messages"]["event"]["payload"]
    for event in events():
        changed = {**event, **change}
        assert valid(schema, changed) is good, changed
        if good:
            assert source.map(json.dumps(changed).encode(), ()).events
        else:
            with pytest.raises(Rejected):
                source.map(json.dumps(changed).encode(), ())
