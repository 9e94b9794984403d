"""What a new version of each kind of document means for a mapping and its contracts."""

from __future__ import annotations

import json
from io import BytesIO

import pytest
from fastavro import parse_schema, schemaless_reader, schemaless_writer

from finality.features.topics.interfaces.document import interface_of
from finality.features.topics.interfaces.document_parser import parse
from finality.features.topics.interfaces.impact import impact_of
from finality.sources.declared.decoded_to_json import as_json
from finality.sources.declared.document import load_source_documents
from finality.sources.declared.presets import preset_names, preset_text

HEAD = "apiVersion: finality.dev/v1alpha1\nkind: Source\nmetadata: {name: pay}\nspec:\n"
MAPPING = """
  topics: [pay.eu.runs]
  id: job_id
  at: ts
  phase: {from: status, map: {STARTED: RUNNING, DONE: SUCCEEDED, "OFF": CANCELLED, ERROR_*: FAILED}}
  metrics: {rows: stats.rows}
  labels: {team: "tags[key=team].value", caller: parent.parent.job_id}
"""
RUN = """
    Base:
      required: [job_id, ts]
      properties: {job_id: {type: string}, ts: {type: string, format: date-time}}
    Run:
      allOf:
        - $ref: "#/components/schemas/Base"
        - required: [status, stats]
          properties:
            status: {type: string, enum: [STARTED, DONE, OFF, ERROR_IO]}
            stats: {type: object, required: [rows], properties: {rows: {type: integer}}}
            tags: {type: array, items: {properties: {key: {type: string}, value: {type: string}}}}
            parent: {$ref: "#/components/schemas/Run"}
    Invoice: {type: object, properties: {total: {type: number}}}
"""
BODY = '{content: {application/json: {schema: {$ref: "#/components/schemas/Run"}}}}'
PARTS = """
components:
  messages:
    Run: {payload: {$ref: "#/components/schemas/Run"}}
    Invoice: {payload: {$ref: "#/components/schemas/Invoice"}}
  schemas:"""
DOCUMENTS = {
    "asyncapi 2": """asyncapi: 2.6.0
channels:
  pay.{region}.runs: {subscribe: {message: {oneOf: [{$ref: "#/components/messages/Run"}]}}}
  invoices: {subscribe: {message: {$ref: "#/components/messages/Invoice"}}}""",
    "asyncapi 3": """asyncapi: 3.0.0
channels:
  runs: {address: "pay.{region}.runs", messages: {run: {$ref: "#/components/messages/Run"}}}
  invoices: {address: invoices, messages: {invoice: {$ref: "#/components/messages/Invoice"}}}
operations: {announce: {action: send, channel: {$ref: "#/channels/runs"}}}""",
    "openapi 3.0 response": "openapi: 3.0.3\npaths: {/runs: {get: {responses: {200: " + BODY + "}}}}",
    "openapi 3.0 callback": "openapi: 3.0.3\npaths: {/runs: {post: {callbacks: {changed: {'{$request.body#/url}': "
    "{post: {requestBody: " + BODY + "}}}}}}}",
    "openapi 3.1 webhook": "openapi: 3.1.0\nwebhooks: {runChanged: {post: {requestBody: " + BODY + "}}}",
    "json schema": '$ref: "#/components/schemas/Run"',
}
AVRO = """{"type": "record", "name": "Run", "namespace": "pay", "fields": [
  {"name": "job_id", "type": "string"},
  {"name": "ts", "type": {"type": "long", "logicalType": "timestamp-millis"}},
  {"name": "status", "type": {"type": "enum", "name": "State", "symbols": ["STARTED", "DONE"]}},
  {"name": "stats", "type": {"type": "map", "values": "long"}},
  {"name": "tags", "type": {"type": "array", "items": {"type": "record", "name": "a.Tag", "fields": [
    {"name": "key", "type": "string"}, {"name": "value", "type": ["null", "string"]}]}}},
  {"name": "parent", "type": ["null", "Run"]}]}"""


def interface(text):
    return interface_of(parse(text if isinstance(text, str) else json.dumps(text), "x"), "x")


def lines(old, new, mapping=MAPPING, severities=("break", "unchecked")):
    (source,) = load_source_documents(preset_text(mapping) if mapping in preset_names() else HEAD + mapping, "m")
    found = impact_of(source.spec, old and interface(old), interface(new)).findings
    return [f"{one.problem.severity} {one.line()}" for one in found if one.problem.severity in severities]


def changed(text, before, after):
    assert before in text
    return text.replace(before, after)


CHANGES = [
    ("total:", "sum:", None),
    ("ERROR_IO]", "ERROR_IO, ERROR_NET]", None),
    ("rows: {type: integer}", "rows: {type: number}", None),
    ("rows", "row_count", "break metrics.rows: stats.rows was removed"),
    ("[status, stats]", "[status]", "break metrics.rows: stats.rows became optional or nullable"),
    ("{type: integer}", "{type: integer, nullable: true}", "break metrics.rows: stats.rows became optional"),
    ("{type: integer}", "{anyOf: [{type: integer}, {type: 'null'}]}", "break metrics.rows: stats.rows became optional"),
    (
        "{type: integer}",
        "{type: [integer, string]}",
        "break metrics.rows: stats.rows changed from integer to integer or",
    ),
    ("ERROR_IO]", "ERROR_IO, LOST]", "break phase: status can be LOST, which phase.map does not contain"),
    (", enum: [STARTED, DONE, OFF, ERROR_IO]", "", "unchecked phase: status no longer lists its values"),
    ("key: {", "name: {", "break labels.team: tags[key=team].value was removed"),
    (", format: date-time", "", "break at: ts changed from date-time to string"),
    ("{type: integer}", "{$ref: 'https://example.com/n.json'}", "unchecked metrics.rows: stats.rows was not checked"),
    ("{type: integer}", "{$ref: '#/nowhere'}", "unchecked metrics.rows: stats.rows was not checked"),
]


@pytest.mark.parametrize("form", DOCUMENTS)
def test_each_change_is_found_in_each_format(form):
    old = DOCUMENTS[form] + PARTS + RUN
    assert lines(None, old, severities=("break", "unchecked", "warning")) == []
    for before, after, wanted in CHANGES:
        found = lines(old, changed(old, before, after))
        assert [line[: len(wanted or "")] for line in found] == ([wanted] if wanted else []), (after, found)
    assert lines(old, changed(old, "job_id", "run_id")) == [
        "break id: job_id was removed",
        "break labels.caller: parent.parent.job_id was removed",
    ]


def test_a_renamed_topic_breaks_the_source():
    old = DOCUMENTS["asyncapi 3"] + PARTS + RUN
    assert lines(old, changed(old, "}.runs", "}.runs.v2")) == [
        "break topics: pay.{region}.runs is no longer a channel of the document"
    ]


@pytest.mark.parametrize(
    "wrapper",
    [
        "SCHEMA",
        '{"asyncapi": "2.6.0", "channels": {"c": {"subscribe": {"message": {FORMAT, "payload": SCHEMA}}}}}',
        '{"asyncapi": "3.0.0", "channels": {"c": {"messages": {"m": {"payload": {FORMAT, "schema": SCHEMA}}}}}}',
    ],
)
def test_avro_schema_changes_are_classified(wrapper):
    old = wrapper.replace("FORMAT", '"schemaFormat": "application/vnd.apache.avro;version=1.9.0"').replace(
        "SCHEMA", AVRO
    )
    assert lines(None, old) == []
    for before, after, wanted in [
        ('"DONE"]', '"DONE", "LOST"]', "break phase: status can be LOST, which phase.map does not contain"),
        ('"name": "ts"', '"name": "time", "aliases": ["ts"]', "break at: ts was removed"),
        ('"values": "long"', '"values": "boolean"', "break metrics.rows: stats.rows changed from integer to boolean"),
        ('"timestamp-', '"local-timestamp-', "break at: ts changed from date-time to date-time-local"),
        ('"job_id", "type": "string"', '"job_id", "type": ["null", "string"]', "break id: job_id became optional"),
        ('["null", "Run"]', '"other.Run"', "unchecked labels.caller: parent.parent.job_id was not checked"),
    ]:
        assert lines(old, changed(old, before, after))[0].startswith(wanted)
    assert lines(old, changed(old, ', "logicalType": "timestamp-millis"', "")) == []
    assert lines(old, changed(old, '"timestamp-', '"local-timestamp-'), MAPPING + "  zone: UTC") == []


@pytest.mark.parametrize("logical", ["timestamp-millis", "timestamp-micros", "timestamp-nanos", "time-micros", "other"])
def test_logical_types_have_the_type_that_ingest_decodes(logical):
    field = {"name": "id", "type": {"type": "long", "logicalType": logical}}
    schema = {"type": "record", "name": "R", "fields": [field]}
    data = BytesIO()
    schemaless_writer(data, parse_schema(schema), {"id": 5})
    value = as_json(schemaless_reader(BytesIO(data.getvalue()), parse_schema(schema), None))["id"]
    assert bool(lines(record(id="long"), schema, "  id: id")) == isinstance(value, str)


def record(title="R", **fields):
    return {"type": "record", "name": title, "fields": [{"name": name, "type": kind} for name, kind in fields.items()]}


def obj(**members):
    members = {name: {"type": one} if isinstance(one, str) else one for name, one in members.items()}
    return {"type": "object", "properties": members, "required": list(members)}


def celery(**more):
    own = {
        "task-sent": {"name": "string", "queue": "string", "parent_id": "string"},
        "task-received": {"name": "string"},
        "task-started": {"hostname": "string"},
        "task-succeeded": {"runtime": "number"},
        "task-rejected": {"requeue": "boolean"},
        "worker-online": {},
    }
    kinds = (own | more).items()
    return {"oneOf": [obj(type={"const": kind}, uuid="string", timestamp="number", **rest) for kind, rest in kinds]}


def test_the_celery_preset_is_compared_for_each_type_of_event():
    old = celery()
    assert lines(old, celery(**{"worker-offline": {}}), "celery") == []
    assert lines(old, celery(**{"task-paused": {}}), "celery") == [
        "break phase: type can be task-paused, which phase.map does not contain"
    ]
    assert lines(old, celery(**{"task-received": {}}), "celery") == [
        "break name: name was removed in task-received",
        "break series: name was removed in task-received",
    ]
    assert lines(old, changed(json.dumps(old), '"task-', '"job-'), "celery")[0].startswith("break where: type=task-")


def test_the_debezium_preset_is_compared_with_the_schema_of_one_table():
    times = dict.fromkeys(("queued_at", "start_date", "end_date", "run_after"), ["null", "string"])  # noqa: RUF024
    row = record(
        "Value", dag_id="string", run_id="string", state="string", run_type="string", clear_number="int", **times
    )
    source = record("Source", ts_ms="long", lsn=["null", "long"], table="string")
    old = json.dumps(record("Envelope", before=["null", row], after=["null", "Value"], source=source, op="string"))
    name = next(name for name in preset_names() if "airflow" in name)
    assert lines(None, old, name) == lines(old, old, name) == []
    renamed = changed(old, "clear_number", "clears")
    assert lines(old, renamed, name) == ["break attempt: after.clear_number was removed"]
    assert lines(None, renamed, name) == ["break attempt: after.clear_number is not in the schema"]
    optional = changed(old, '"state", "type": "string"', '"state", "type": ["null", "string"]')
    assert "break phase: after.state became optional or nullable" in lines(old, optional, name)


def test_the_prefect_preset_with_a_joined_status_and_cel():
    states = {"prefect.state-type": {"enum": ["RUNNING", "SCHEDULED"]}, "prefect.state-name": "string"}
    old = json.dumps(
        obj(event="string", occurred="string", resource=obj(**states, **{"prefect.resource.id": "string"}))
    )
    assert lines(old, old, "prefect") == []
    assert lines(old, changed(old, '"RUNNING"', '"RUNNING", "LOST"'), "prefect")[0].endswith(
        "can be LOST/*, which phase.map does not contain"
    )
    assert lines(old, changed(old, "resource.id", "id"), "prefect") == [
        "break id: $record.resource['prefect.resource.id'] was removed"
    ]


def test_the_eventbridge_preset_inside_an_envelope():
    def envelope(*kinds, state="STOPPED"):
        detail = obj(jobRunId="string", jobName="string", message="string", state={"enum": [state]})
        event = obj(
            **{"detail-type": {"enum": list(kinds)}}, time="string", account="string", region="string", detail=detail
        )
        return obj(Message={"type": "string", "contentMediaType": "application/json", "contentSchema": event})

    name = next(name for name in preset_names() if "eventbridge" in name)
    glue = "Glue Job State Change"
    assert lines(None, envelope(glue), name) == []
    assert "detail.state can be HELD" in lines(envelope(glue), envelope(glue, state="HELD"), name)[0]
    assert "Glue Run, which no record type matches" in lines(envelope(glue), envelope(glue, "Glue Run"), name)[0]


def test_changes_under_each_and_metrics_from_are_detected():
    mapping = "  each: runs\n  id: id\n  at: $record.sent\n  metricsFrom: stats"
    old = json.dumps(obj(sent="integer", runs={"items": obj(id="string", stats=obj(rows="integer", mb="number"))}))
    assert lines(old, old, mapping) == []
    assert lines(old, changed(old, "rows", "n"), mapping) == ["break metrics.rows: stats.rows was removed"]
    assert lines(old, changed(old, "sent", "when"), mapping) == ["break at: $record.sent was removed"]
    assert lines(old, changed(old, "runs", "jobs"), mapping)[0] == "break each: runs was removed"


def test_a_renamed_status_that_cel_reads_is_unchecked():
    mapping = """  id: id\n  phase: {cel: "item.state == 'ok' ? 'SUCCEEDED' : 'FAILED'"}"""
    old, new = (obj(id="string", state={"enum": [word, "bad"]}) for word in ("ok", "fine"))
    assert lines(old, old, mapping) == []
    assert lines(old, new, mapping)[0].startswith("unchecked phase: $item.state can now be fine")


def test_document_over_the_step_limit_is_unchecked(monkeypatch):
    monkeypatch.setattr("finality.features.topics.interfaces.shapes.MAX_STEPS", 1_000)
    levels = {f"a{n}": {"allOf": [{"$ref": f"#/$defs/a{n + 1}"}] * 2} for n in range(15)}
    (line,) = lines(None, {"$ref": "#/$defs/a0", "$defs": levels})
    assert line.startswith("unchecked spec: the record was not checked, because the document needs more than")


def test_a_document_about_something_else_is_never_compatible():
    assert lines(obj(total="number"), obj(total="number")) == ["break id: job_id is in neither version"]


@pytest.mark.parametrize(
    "schema",
    [
        {"$ref": "#"},
        {"allOf": [{"$ref": "#"}, {"$ref": "#"}]},
        {"allOf": [{"anyOf": [obj(**{f"a{n}": "string"}), obj(**{f"b{n}": "string"})]} for n in range(40)]},
        {"type": "object", "if": {}, "then": {"required": ["id"]}},
        {"asyncapi": "3.0.0", "channels": {"$ref": "channels.yaml"}},
        {"openapi": "3.1.0", "webhooks": {"run": {"$ref": "https://example.com/run.yaml"}}},
    ],
)
def test_unexpandable_schema_is_unchecked(schema):
    assert {line.split()[0] for line in lines(obj(id="string"), schema, "  id: id")} == {"unchecked"}
