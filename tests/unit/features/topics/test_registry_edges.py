"""Only an outage of the registry pauses a topic, and only what determines a record's bytes can reject it."""

from __future__ import annotations

import json
import subprocess
from contextlib import closing
from datetime import UTC, datetime
from io import BytesIO
from pathlib import Path
from urllib.parse import unquote

import msgspec
import pytest
from fastavro import schemaless_writer

from finality.core.errors import Rejected, Retry
from finality.core.records import Record
from finality.features.topics.mapper import _reads_key, decoded_record
from finality.features.topics.registry.decoder import Decoder
from finality.options import RegistryOptions
from finality.sources.declared.document import load_source_documents
from support.servers.environments import clean_variables, programs_of
from support.web.raw_servers import RawServer, response

ONE = b"\0\0\0\0\1"


class Registry:
    """answers: by decoded path, with or without the query. Everything else gets a 404 without an error code."""

    def __init__(self, server):
        self.server = server
        self.answers = {"/schemas/types": ["AVRO", "PROTOBUF"]}
        self.decoder = Decoder("default", RegistryOptions(server.url))
        server.reply = self._reply

    def _reply(self, request):
        target = unquote(request.target)
        found = self.answers.get(target, self.answers.get(target.partition("?")[0]))
        return response(404, b"not found") if found is None else response(200, json.dumps(found).encode())


@pytest.fixture
def registry():
    with closing(RawServer()) as server:
        yield Registry(server)


@pytest.fixture(scope="module")
def confluent():
    command = [programs_of("serializers") / "python", Path(__file__).with_name("confluent_bytes.py")]
    done = subprocess.run(command, env=clean_variables(), capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr[-3000:]
    return json.loads(done.stdout)


def record_schema(**fields):
    return {"type": "record", "name": "Run", "fields": [{"name": name, **rest} for name, rest in fields.items()]}


@pytest.mark.parametrize("key", [b"\0\xc1\xa2\xb3" + bytes(12), b"\0\x01\xa2\xb3" + bytes(12), b"\1" + bytes(31)])
def test_a_binary_key_stays_bytes_and_pauses_nothing(registry, key):
    registry.answers["/schemas/ids/1"] = {"schema": '"string"'}
    record = Record(0, 0, key, ONE + b"\2a", ())
    assert decoded_record(registry.decoder, "avro", record, "runs", with_key=False) == ("a", key)
    assert len(registry.server.received) == 1
    assert decoded_record(registry.decoder, "avro", record, "runs") == ("a", key)
    assert (len(registry.server.received) == 1) == (key[1] >= 0x80), "an impossible id is not looked up"


@pytest.mark.parametrize(
    ("fields", "is_read"),
    [
        ("id: 'tags[key=team].value'", False),
        ("id: {cel: record.key}", False),
        ("id: $key.id", True),
        ("id: {template: 'run-{$key}'}", True),
        ("id: {cel: key.id}", True),
        ("id: a, types: [{where: {$key.kind: run}}]", True),
    ],
)
def test_keys_are_decoded_only_for_a_source_that_reads_them(fields, is_read):
    text = f"{{apiVersion: finality.dev/v1alpha1, kind: Source, metadata: {{name: a}}, spec: {{phase: s, {fields}}}}}"
    assert _reads_key(msgspec.to_builtins(load_source_documents(text, "s.yaml")[0].spec)) == is_read


def test_an_unknown_route_rejects_the_record_only_while_the_registry_works(registry):
    with pytest.raises(Rejected, match="has no schema"):
        registry.decoder.decode("avro", b"\1" + bytes(17))
    registry.answers.clear()
    with pytest.raises(Retry):
        registry.decoder.decode("avro", ONE)


@pytest.mark.parametrize(
    "answer",
    [
        {"schema": '"Gone"', "references": [{"name": "Gone", "subject": "gone", "version": 1}]},
        {"schema": " " * 2_000_000},
    ],
    ids=["a missing reference", "too large"],
)
def test_permanently_unloadable_schema_rejects_the_record(registry, answer):
    registry.answers["/schemas/ids/1"] = answer
    with pytest.raises(Rejected) as caught:
        registry.decoder.decode("avro", ONE)
    assert caught.value.code == "BAD_SCHEMA"


def test_invalid_defaults_and_logical_values_do_not_affect_other_fields(registry):
    millis = {"type": "long", "logicalType": "timestamp-millis"}
    schema = record_schema(
        id={"type": "string", "default": None},
        trace={"type": {"type": "string", "logicalType": "uuid"}},
        never={"type": millis},
        cost={"type": {"type": "bytes", "logicalType": "decimal"}},
        at={"type": millis},
    )
    raw = {"id": "a", "trace": "", "never": 2**63 - 1, "cost": b"\1", "at": 1_000}
    types = dict(zip(raw, ("string", "string", "long", "bytes", "long"), strict=True))
    schemaless_writer(stream := BytesIO(), record_schema(**{name: {"type": types[name]} for name in raw}), raw)
    registry.answers["/schemas/ids/1"] = {"schema": json.dumps(schema)}
    assert registry.decoder.decode("avro", ONE + stream.getvalue()) == raw | {"at": datetime.fromtimestamp(1, UTC)}


@pytest.mark.parametrize("names_subject", [True, False])
def test_the_subject_selects_the_context_of_a_schema_and_of_its_references(registry, names_subject):
    root = {"schema": '"Run"', "references": [{"name": "Run", "subject": "run", "version": 1}]}
    subject = {"subject": ":.team:runs-value"}
    registry.answers |= {
        "/schemas/ids/1": {"schema": '"string"'},
        "/schemas/ids/1?subject=runs-value": root | (subject if names_subject else {}),
        "/schemas/ids/1/versions": [subject],
        "/subjects/run/versions/1": {"schema": json.dumps(record_schema(wrong={"type": "string"}))},
        "/subjects/:.team:run/versions/1": {"schema": json.dumps(record_schema(id={"type": "string"}))},
    }
    record = Record(0, 0, None, ONE + b"\2a", ())
    assert [decoded_record(registry.decoder, "avro", record, topic)[0] for topic in ("runs", "other")] == [
        {"id": "a"},
        "a",
    ]


@pytest.mark.release
def test_a_union_of_references_from_confluents_serializer(registry, confluent):
    case = confluent["union"]
    registry.answers["/schemas/ids/1"] = {name: case[name] for name in ("schema", "references")}
    registry.answers |= {f"/subjects/{name}/versions/1": {"schema": text} for name, text in case["subjects"].items()}
    assert registry.decoder.decode("avro", ONE + bytes.fromhex(case["hex"])[5:]) == {"status": "ok"}


@pytest.mark.release
def test_a_message_after_a_map_with_a_common_type_from_confluents_serializer(registry, confluent):
    case = confluent["nested"]
    wanted = {"id": "a", "day": {"year": 2026, "month": 0, "day": 0}}
    data = bytes.fromhex(case["hex"])[5:]
    assert data[:3] == b"\4\0\2", "the Python serializer counts the map's entry type"
    registry.answers["/schemas/ids/1"] = {"schemaType": "PROTOBUF", "schema": case["schema"]}
    assert registry.decoder.decode("protobuf", ONE + data) == wanted
    registry.answers["/schemas/ids/2"] = {"schemaType": "PROTOBUF", "schema": case["text"]}
    for ident in (b"\1", b"\2"):  # A normalizing serializer does not count it.
        assert registry.decoder.decode("protobuf", ONE[:4] + ident + b"\4\0\0" + data[3:]) == wanted
