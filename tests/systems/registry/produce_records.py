"""Sends the JSON records on standard input with Confluent's serializers. It runs in an environment of its own."""

import importlib
import json
import subprocess
import sys
import tempfile
from pathlib import Path

from confluent_kafka import Producer
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf.json_format import ParseDict

NAMING = {"subject.name.strategy.type": "TOPIC"}
STATE = {"type": "enum", "name": "State", "namespace": "jobs", "symbols": ["STARTED", "COMPLETED", "ERROR"]}
FIELDS = [
    {"name": "job_id", "type": "string"},
    {"name": "status", "type": "jobs.State"},
    {"name": "ts", "type": {"type": "long", "logicalType": "timestamp-millis"}},
]
ZONE = {"name": "zone", "type": ["null", "string"], "default": None}
JSON = {"$schema": "http://json-schema.org/draft-07/schema#", "title": "Run", "type": "object"}
PROTO = """syntax = "proto3"; package jobs; import "google/protobuf/timestamp.proto";
message Other { string text = 1; }
message Run {
  enum State { UNSET = 0; STARTED = 1; COMPLETED = 2; ERROR = 3; }
  string job_id = 1; State status = 2; google.protobuf.Timestamp ts = 3; string zone = 4; int64 rows = 5;
}"""


def avro(client, fields):
    client.register_schema("job-state", Schema(json.dumps(STATE), "AVRO"))
    text = json.dumps({"type": "record", "name": "Run", "namespace": "jobs", "fields": fields})
    return AvroSerializer(client, Schema(text, "AVRO", [SchemaReference("jobs.State", "job-state", 1)]), conf=NAMING)


def protobuf(client):
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "run.proto").write_text(PROTO)
        subprocess.run(
            [sys.executable, "-m", "grpc_tools.protoc", "-I.", "--python_out=.", "run.proto"], cwd=folder, check=True
        )
        sys.path.insert(0, folder)
        run = importlib.import_module("run_pb2").Run
    serialize = ProtobufSerializer(run, client, NAMING)
    return lambda record, context: serialize(ParseDict(record, run()), context)


FORMS = {
    "avro": lambda client: avro(client, FIELDS),
    "evolved-avro": lambda client: avro(client, [ZONE, *FIELDS]),
    "protobuf": protobuf,
    "json-schema": lambda client: JSONSerializer(json.dumps(JSON), client, conf=NAMING),
}

if __name__ == "__main__":
    servers, url, topic, form = sys.argv[1:]
    serializer = FORMS[form](SchemaRegistryClient({"url": url}))
    producer = Producer({"bootstrap.servers": servers})
    for record in json.load(sys.stdin):
        value = serializer(record, SerializationContext(topic, MessageField.VALUE))
        producer.produce(topic, value, record["job_id"].encode())
    sys.exit(producer.flush(60))
