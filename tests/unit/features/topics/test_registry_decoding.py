"""Decoding against a stand-in registry that follows Confluent's API reference: logins, TLS, references and bad data."""

from __future__ import annotations

import json
import random
import ssl
from base64 import b64encode
from contextlib import closing, suppress
from decimal import Decimal
from io import BytesIO
from uuid import UUID

import pytest
from fastavro import schemaless_writer
from google.protobuf import descriptor_pb2

from clusters.secured import Authority
from finality.core.errors import Rejected, Retry
from finality.core.records import Record
from finality.features.topics.mapper import decoded_record
from finality.features.topics.registry.decoder import Decoder
from finality.options import RegistryOptions
from support.web.raw_servers import RawServer, response

RUN = {"type": "record", "name": "Run", "fields": [{"name": "id", "type": "string"}]}
CHAIN = {"type": "record", "name": "Link", "fields": [{"name": "next", "type": ["null", "Link"]}]}
GUID = UUID(int=7)
PROTO = """syntax = "proto3"; package jobs;
import "shared/cost.proto"; import "confluent/meta.proto";
message Outer { message Run { string id = 1 [(confluent.field_meta) = {doc: "ID"}]; int64 rows = 2;
  shared.Cost cost = 3; map<string, int32> sizes = 4; optional string zone = 5; } }"""
COST = """syntax = "proto3"; package shared; import "confluent/type/decimal.proto";
message Cost { confluent.type.Decimal amount = 1; }"""


def serialized():
    file = descriptor_pb2.FileDescriptorProto(name="default", syntax="proto3")
    file.message_type.add(name="Run").field.add(name="id", number=1, type=9, label=1)
    return b64encode(file.SerializeToString()).decode()


ANSWERS = {
    "/schemas/ids/1": {"schema": json.dumps(RUN)},
    f"/schemas/guids/{GUID}": {"schema": json.dumps(RUN)},
    "/schemas/ids/2": {"schema": json.dumps({"type": "array", "items": "null"})},
    "/schemas/ids/3": {"schema": json.dumps(CHAIN)},
    "/schemas/ids/4": {
        "schemaType": "PROTOBUF",
        "schema": PROTO,
        "references": [{"name": "shared/cost.proto", "subject": "shared/cost", "version": 2}],
    },
    "/subjects/shared%2Fcost/versions/2": {"schema": COST},
    "/schemas/ids/5": {"schemaType": "PROTOBUF", "schema": serialized()},
    "/schemas/ids/6": {
        "schemaType": "PROTOBUF",
        "schema": COST,
        "references": [{"name": "../escape.proto", "subject": "shared/cost", "version": 2}],
    },
    "/schemas/ids/7": {"schema": "{not a schema"},
}


def answer(request):
    found = ANSWERS.get(request.target.partition("?")[0])
    return response(200, json.dumps(found).encode()) if found else response(404, b'{"error_code": 40403}')


@pytest.fixture
def server():
    with closing(RawServer()) as made:
        made.reply = answer
        yield made


def decoder_at(server, **options):
    return Decoder("default", RegistryOptions(server.url, **options))


def avro(value):
    schemaless_writer(stream := BytesIO(), RUN, value)
    return stream.getvalue()


def framed(ident, data):
    return b"\0" + ident.to_bytes(4, "big") + data


def test_a_schema_is_fetched_once_and_keys_tombstones_and_id_headers_are_read(server):
    decoder = decoder_at(server, username="reader", password="secret")
    run = avro({"id": "a"})
    records = [
        Record(0, 0, framed(1, avro({"id": "key"})), framed(1, run), ()),
        Record(0, 1, b"plain", None, ()),
        Record(0, 2, None, run, (("__value_schema_id", b"\1" + GUID.bytes),)),
    ]
    found = [decoded_record(decoder, "avro", record) for record in records]
    assert found == [({"id": "a"}, {"id": "key"}), (None, b"plain"), ({"id": "a"}, None)]
    assert [row.headers["authorization"] for row in server.received] == ["Basic cmVhZGVyOnNlY3JldA=="] * 2


def test_protobuf_is_read_from_text_with_references_and_from_descriptors(server):
    decoder = decoder_at(server)
    run = b"\n\1a\x10\x80\x80\x80\x80\x80\x20\x1a\x07\n\x05\n\x01\x7b\x18\x02\x22\x05\n\1k\x10\3"
    wanted = {"id": "a", "rows": 2**40, "cost": {"amount": Decimal("1.23")}, "sizes": {"k": 3}}
    assert decoder.decode("protobuf", framed(4, b"\4\0\0" + run)) == wanted
    assert decoder.decode("protobuf", framed(5, b"\0\n\1a")) == {"id": "a"}


@pytest.mark.parametrize(
    "reply",
    [
        response(401, b'{"error_code": 401}'),
        response(404, b"<html>no such page</html>"),
        response(404, b'{"error_code": 404}'),
        response(500, b'{"error_code": 50001}'),
        response(200, b"<html>sign in</html>"),
        response(302, b"", "Location: /login"),
        [],
    ],
)
def test_registry_failure_is_retried_instead_of_rejecting_the_record(server, reply):
    server.reply = lambda request: reply
    with pytest.raises(Retry, match="schema registry default"):
        decoder_at(server).decode("avro", framed(1, avro({"id": "a"})))


def test_a_private_ca_a_client_certificate_and_a_token_are_used(tmp_path, monkeypatch):
    authority = Authority(tmp_path)
    load = ssl.SSLContext.load_cert_chain

    def demand_a_certificate(context, *files):
        load(context, *files)
        context.load_verify_locations(authority.file)
        context.verify_mode = ssl.CERT_REQUIRED

    with monkeypatch.context() as patch:
        patch.setattr(ssl.SSLContext, "load_cert_chain", demand_a_certificate)
        server = RawServer(authority.issue("server"))
    server.reply, (cert, key) = answer, map(str, authority.issue("client"))
    (tmp_path / "token").write_text("abc\n")
    with closing(server):
        for options in ({"ca_file": str(authority.file)}, {"cert_file": cert, "key_file": key}):
            with pytest.raises(Retry):
                decoder_at(server, **options).decode("avro", framed(1, b"\2a"))
        options = {"ca_file": str(authority.file), "cert_file": cert, "key_file": key}
        decoder = decoder_at(server, token_file=str(tmp_path / "token"), **options)
        assert decoder.decode("avro", framed(1, b"\2a")) == {"id": "a"}
    assert server.received[-1].headers["authorization"] == "Bearer abc"


@pytest.mark.parametrize(
    ("form", "data", "code"),
    [
        ("avro", b'{"id": "a"}', "BAD_ENCODING"),
        ("avro", framed(99, b"\2a"), "UNKNOWN_SCHEMA"),
        ("avro", framed(1, b"\2a and more"), "BAD_ENCODING"),
        ("avro", framed(1, b"\xfe" + b"\xff" * 7 + b"\x7f"), "BAD_ENCODING"),
        ("avro", framed(2, b"\xfe" + b"\xff" * 7 + b"\x7f"), "BAD_SCHEMA"),
        ("avro", framed(3, b"\2" * 500_000 + b"\0"), "TOO_LARGE"),
        ("avro", framed(5, b"\2a"), "BAD_SCHEMA"),
        ("avro", framed(7, b"\2a"), "BAD_SCHEMA"),
        ("protobuf", framed(5, b"\2\x10"), "BAD_ENCODING"),
        ("protobuf", framed(5, b"\xff" * 400), "BAD_ENCODING"),
        ("protobuf", framed(6, b"\0"), "BAD_SCHEMA"),
    ],
    ids=lambda value: value if isinstance(value, str) else len(value),
)
def test_invalid_and_oversized_records_are_rejected(server, form, data, code):
    with pytest.raises(Rejected) as caught:
        decoder_at(server).decode(form, data)
    assert caught.value.code == code


def test_random_bytes_raise_nothing_but_a_rejection(server):
    decoder = decoder_at(server)
    drawn = random.Random(1)
    decoded = 0
    for _ in range(3_000):
        form, ident = drawn.choice([("avro", 1), ("avro", 3), ("protobuf", 5)])
        with suppress(Rejected):
            decoder.decode(form, framed(ident, bytes(drawn.choices([0, 1, 2, 10, 97, 255], k=drawn.randrange(6)))))
            decoded += 1
    assert 0 < decoded < 3_000
    assert decoder.decode("avro", framed(3, b"\2" * 63 + b"\0"))
