"""Generates `schemas/asyncapi.json`, which describes the topics that other programs read and write.

The document is built from the structs that Finality uses for those topics. Run this module as a program to rewrite it.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

import msgspec

from finality.core.event import MAX_MESSAGE, MAX_SERIES, MAX_URL, PHASES, Event
from finality.core.job_key import MAX_KEY_BYTES
from finality.core.jobs.describing.description import MAX_LABELS, MAX_TEXT
from finality.core.jobs.entries import (
    BeyondMemoryEntry,
    CommandEntry,
    DeltaEntry,
    DigestEntry,
    OutcomeEntry,
    RejectedEntry,
)
from finality.core.jobs.outcome import OUTCOMES
from finality.core.names import Names
from finality.core.results.output_headers import MARK_TYPE
from finality.sources.registry import SOURCES

DOCUMENT = Path(__file__).parents[2] / "schemas" / "asyncapi.json"
_OWN = "canonical"  # the source of our own events
_SCHEMAS = "#/components/schemas/"
_TIME = {"type": "string", "pattern": "^-?[0-9]{1,19}$", "description": "Nanoseconds since 1970, UTC."}
_KEY = {"type": "string", "maxLength": MAX_KEY_BYTES, "pattern": "^[!-.0-~]+(/[!-.0-~]+){4}$"}
_VERDICTS = {"type": "object", "additionalProperties": {"enum": ["UNMET", "UNKNOWN", "ERROR"]}}
_NUMBER = {"anyOf": [{"type": "number"}, {"type": "string", "pattern": "^-?[0-9]+(\\.[0-9]+)?$"}]}
_MOMENT = {"type": ["string", "number"], "description": "Nanoseconds, or a shorter unit by its digits; or RFC 3339."}
_NAMED_JOB = {
    "type": "object",
    "properties": {name: {"type": ["string", "integer"]} for name in ("tenant", "source", "instance", "kind", "id")},
    "required": ["id"],
    "additionalProperties": False,
}
_ANY_JOB = {"anyOf": [_KEY, _NAMED_JOB]}
_OUTPUT_FIELDS = {  # schemas for the fields that Finality writes
    **dict.fromkeys(("time", "created", "start", "end", "slot", "expires_after", "horizon"), _TIME),
    "job": _KEY,
    "parent": _KEY,
    "name": {"type": "string", "maxLength": MAX_TEXT},
    "series": {"type": "string", "maxLength": MAX_SERIES, "description": "What recurs, such as a DAG or a CronJob."},
    "message": {
        "type": "string",
        "maxLength": MAX_MESSAGE,
        "description": "The error text of the attempt that counts.",
    },
    "url": {"type": "string", "maxLength": MAX_URL, "description": "The run in its own system."},
    "labels": {"type": "object", "maxProperties": MAX_LABELS, "additionalProperties": {"type": "string"}},
    "fold": {"type": "integer", "description": "7 if the run has labels and was first seen under that fold version."},
    "metrics": {"type": "object", "additionalProperties": {"type": "string"}},
    "delta": _VERDICTS,
    "phase": {"enum": ["", *PHASES]},
    "outcome": {"enum": list(OUTCOMES)},
    "class": {"enum": ["pending", "due", "outcome", "evidence"]},
}
_ATTEMPT = {  # schemas for the fields of an item of attempt_history
    **dict.fromkeys(("start", "end", "missed"), _TIME),
    "number": {"type": "integer", "minimum": 0, "description": "0 for a missed slot."},
    "phase": _OUTPUT_FIELDS["phase"],
    "result": {"enum": list(OUTCOMES), "description": "The outcome that the attempt would have had alone."},
    "decides": {"type": "boolean", "description": "True for the attempt whose result counts."},
    "unmet": {"type": "object", "maxProperties": 3, "additionalProperties": {"type": "string"}},
    "message": {"type": "string", "maxLength": MAX_MESSAGE},
    "rerun": _KEY,
}
_EVENT_FIELDS = {  # schemas for the fields of an event that another program writes
    **dict.fromkeys(("at", "created", "start", "end", "slot"), _MOMENT),
    **dict.fromkeys(("job", "parent", "root"), _ANY_JOB),
    "phase": {"enum": ["", *PHASES, *[phase.lower() for phase in PHASES]]},
    "metrics": {"type": "object", "additionalProperties": _NUMBER},
    "labels": {"type": "object", "additionalProperties": {"type": ["string", "number", "boolean"]}},
    "revision": {"type": ["string", "integer"]},
    "revision_epoch": {"type": ["string", "integer"]},
}
_CLOUD = {
    "ce_specversion": {"const": "1.0"},
    "ce_id": {
        "type": "string",
        "description": "The same at every site. It never names two entries.",
    },
    "ce_source": {"type": "string"},
    "ce_subject": {**_KEY, "description": "The job; also the record's key."},
    "fn-partition": {"type": "string", "pattern": "^[0-9]+$"},
    "fn-index": {"type": "string", "pattern": "^[0-9]+$", "description": "The index in the certified log."},
    "fn-epoch": {
        "type": "string",
        "pattern": "^[0-9]+$",
        "description": "Increases with each change of the active site.",
    },
}
_STANDBY = {"fn-standby": {"const": "true", "description": "Present if a standby site published the record."}}
_TAKEOVER = {
    "fn-active-site": {"type": "string", "description": "On a takeover filler: the site that becomes active."},
    "fn-continues-after": {
        "type": "string",
        "pattern": "^[0-9]+$",
        "description": "On a takeover filler: the last index of the earlier history that this one keeps.",
    },
}
_ENTRIES = {  # the struct and the description of each kind of entry
    "outcome": (OutcomeEntry, "How a job ended."),
    "amendment": (OutcomeEntry, "A correction of an outcome. 'amends' is the fn-index of the earlier entry."),
    "delta": (DeltaEntry, "The requirements that an open job has not met."),
    "command": (CommandEntry, "An action request for an executor. 'id' is its idempotency key."),
    "mark": (DigestEntry, "A filler, which keeps a quiet topic from becoming empty or announces a takeover."),
}
_DEAD_LETTERS = {
    "rejected": (RejectedEntry, "The bytes of a rejected record. Its log entry is in the header fn-entry."),
    "beyond-memory": (BeyondMemoryEntry, "An event for a job that finished too long ago to be remembered."),
}
_TOPICS = {
    "outcomes": ("The outcomes of jobs, and their amendments.", ("outcome", "amendment", "mark")),
    "deltas": ("The requirements that open jobs have not met.", ("delta", "mark")),
    "commands": ("Action requests for executors.", ("command", "mark")),
    "dead-letters": ("Records that could not be used.", ("rejected", "beyond-memory", "mark")),
}


def asyncapi_document() -> dict[str, Any]:
    """Build the document. The topic names are those of the default namespace."""
    structs = {struct for struct, _ in (*_ENTRIES.values(), *_DEAD_LETTERS.values())}
    _, schemas = msgspec.json.schema_components([*structs, Event], ref_template=f"{_SCHEMAS}{{name}}")
    messages = {kind: _entry_message(kind, struct, text) for kind, (struct, text) in _ENTRIES.items()}
    messages |= {kind: _dead_letter_message(kind, struct, text) for kind, (struct, text) in _DEAD_LETTERS.items()}
    messages |= {"event": _event_message(), "native": _native_message()}
    channels = {topic: _channel(Names().topic(topic), text, kinds) for topic, (text, kinds) in _TOPICS.items()}
    channels["events"] = _channel(Names().raw(_OWN), "Events from programs that report their own jobs.", ["event"])
    channels["native"] = _channel(Names().raw("{source}"), "What other systems emit, as they write it.", ["native"])
    others = sorted(source.name for source in SOURCES if source.name != _OWN)
    channels["native"]["parameters"] = {"source": {"enum": others, "description": "See docs/sources."}}
    return {
        "asyncapi": "3.0.0",
        "info": {
            "title": "Finality",
            "version": "1",
            "description": "Topics that other programs read and write. Read with isolation.level=read_committed. "
            "'finality' is the namespace of your configuration; at a site that failed back after a forced failover, "
            "the names of the topics that Finality writes end in .g2, .g3 and so on.",
            "license": {"name": "Apache-2.0"},
        },
        "defaultContentType": "application/json",
        "channels": channels,
        "operations": {
            f"{'take' if name in ('events', 'native') else 'publish'}-{name}": {
                "action": "receive" if name in ("events", "native") else "send",
                "channel": {"$ref": f"#/channels/{name}"},
            }
            for name in channels
        },
        "components": {
            "messages": messages,
            "schemas": {
                name: _schema(schema, {"Event": _EVENT_FIELDS, "AttemptEntry": _ATTEMPT}.get(name, _OUTPUT_FIELDS))
                for name, schema in schemas.items()
            },
        },
    }


def _channel(address: str, text: str, kinds: Iterable[str]) -> dict[str, Any]:
    return {
        "address": address,
        "description": text,
        "messages": {kind: {"$ref": f"#/components/messages/{kind}"} for kind in kinds},
    }


def _headers(kind: str, media: str, more: Mapping[str, Any] = {}, needs: Iterable[str] = ()) -> dict[str, Any]:
    name = MARK_TYPE.decode() if kind == "mark" else f"dev.finality.{kind}.v1"
    properties = {**_CLOUD, **_STANDBY, "ce_type": {"const": name}, "content-type": {"const": media}, **more}
    return {
        "type": "object",
        "properties": properties,
        "required": sorted({*_CLOUD, "ce_type", "content-type", *needs} - {"ce_subject"}),
    }


def _entry_message(kind: str, struct: type, text: str) -> dict[str, Any]:
    payload: dict[str, Any] = {"$ref": f"{_SCHEMAS}{struct.__name__}"}
    if struct is OutcomeEntry:  # Outcomes and amendments share a struct.
        needs = ["amends"] if kind == "amendment" else []
        payload = {"allOf": [payload, {"properties": {"kind": {"const": kind}}, "required": needs}]}
    media = "application/json"
    headers = _headers(kind, media, _TAKEOVER if kind == "mark" else {})
    return {"summary": text, "contentType": media, "headers": headers, "payload": payload}


def _dead_letter_message(kind: str, struct: type, text: str) -> dict[str, Any]:
    more = {
        "fn-entry": {
            "type": "string",
            "contentMediaType": "application/json",
            "description": f"See {_SCHEMAS}{struct.__name__}.",
        },
        "fn-src": {"type": "string", "description": "The position of the record in its source topic."},
        "fn-part": {"type": "string", "pattern": "^[0-9]+/[0-9]+$", "description": "Which part of a split record."},
        **{
            f"fn-fault-{name}": {"type": "string", "description": text}
            for name, text in (
                ("detail", "What is wrong, in one line."),
                ("field", "The invalid field."),
                ("found", "The value that was found."),
                ("wanted", "The expected form."),
                ("job", "The key of the source record, if that is a job key."),
            )
        },
    }
    media = "application/octet-stream"
    return {"summary": text, "contentType": media, "headers": _headers(kind, media, more, ["fn-entry"])}


def _event_message() -> dict[str, Any]:
    return {
        "summary": "One observation of one job.",
        "contentType": "application/json",
        "payload": {"$ref": f"{_SCHEMAS}Event"},
        "examples": [{"payload": {"job": "acme/canonical/prod/nightly/7", "phase": "SUCCEEDED"}}],
    }


def _native_message() -> dict[str, Any]:
    header = {"type": "string", "description": "Identifies the source of a record in a topic with several sources."}
    return {
        "summary": "A record of another system, unchanged. docs/sources has each format.",
        "headers": {"type": "object", "properties": {"fn-source": header}},
    }


def _schema(schema: dict[str, Any], fields: Mapping[str, Any]) -> dict[str, Any]:
    """Convert a schema for AsyncAPI, and add the constraints that the types do not express."""
    made = {**schema, "properties": {name: fields.get(name, text) for name, text in schema["properties"].items()}}
    if fields is _EVENT_FIELDS:
        made["required"] = ["job"]
    description = str(schema.get("description", "")).split("\n\n", maxsplit=1)[0]
    return _draft_7({**made, "description": " ".join(description.split())} if description else made)


def _draft_7(node: Any) -> Any:
    """Lists of fixed length have another spelling in JSON Schema draft 7."""
    if isinstance(node, list):
        return [_draft_7(item) for item in node]
    if not isinstance(node, dict):
        return node
    made = {name: _draft_7(item) for name, item in node.items()}
    if "prefixItems" in made:
        made["items"] = made.pop("prefixItems")
    return made


if __name__ == "__main__":
    DOCUMENT.write_text(json.dumps(asyncapi_document(), indent=1, sort_keys=True, ensure_ascii=False) + "\n", "utf-8")
