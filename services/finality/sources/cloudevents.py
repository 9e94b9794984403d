"""The source for CloudEvents 1.0 on Kafka, in both modes, whose data another source here can read.

Only the `content-type` header decides the mode. A value that starts with `application/cloudevents` means structured
mode, where the record's value is the envelope and any `ce_` headers are ignored. Anything else means binary mode, where
the attributes are `ce_` headers and the value is the data. A record with neither kind of header, as in a file, is read
as structured.

Parsing is strict, because a lenient reader loses events: an ID is never invented, attribute names are lower-case
letters and digits, and no header or member may occur twice. A job's identity and order come from the data, never from
the envelope or its `time`. The `type` selects the reader: `dev.finality.event.v1` is a canonical event,
`dev.cdevents.…` a CDEvent, and `dev.tekton.event.…` a Tekton run, which is read as a Kubernetes object.

The rejection codes are those of `payload` and of the data's source, MISSING_ATTRIBUTE (id, source, specversion or
type), BAD_ATTRIBUTE (name, type, or an empty value), DUPLICATE_ATTRIBUTE, BAD_VERSION, UNSUPPORTED_FORMAT (Avro,
protobuf, batches), NO_DATA, NOT_JSON (data of another content type) and UNKNOWN_TYPE (no source reads it).

Source: cloudevents/spec 1.0.2: spec.md, json-format.md, kafka-protocol-binding.md section 3.
"""

from __future__ import annotations

import base64
import binascii
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from finality.core.errors import Rejected
from finality.sources.base import Headers, Mapped, Reading, SourceSettings
from finality.sources.canonical import Canonical, plain_size
from finality.sources.cdevents import CUSTOM, PREFIX, CDEvents
from finality.sources.kubernetes.source import Kubernetes
from finality.sources.reading.payload import json_object, read_json
from finality.sources.reading.top_level_fields import members

EVENT_TYPE = "dev.finality.event.v1"
_TEKTON = "dev.tekton.event."
_TEKTON_KINDS = {"pipelineRun": "PipelineRun", "taskRun": "TaskRun", "customRun": "CustomRun"}
_STRUCTURED = "application/cloudevents"
_REQUIRED = ("id", "source", "specversion", "type")
_CONTEXT = frozenset((*_REQUIRED, "subject", "time", "dataschema", "datacontenttype"))
_NAME = re.compile(r"[a-z0-9]{1,40}", re.ASCII)
_JSON = re.compile(r"(?:application|text)/(?:[^;\s]+\+)?json\s*(?:;.*)?", re.ASCII | re.IGNORECASE)


class Envelope(NamedTuple):
    """A parsed CloudEvent. An attribute's value is a string, a boolean or an integer, and `data` is a JSON object."""

    attributes: dict[str, Any]
    data: dict[str, Any]


class CloudEvents:
    """CloudEvents in structured and binary mode."""

    name = "cloudevents"
    takes = "CloudEvents 1.0, both Kafka modes, with our own event or a CDEvent as data"
    order = "as the data's own source"
    identity = "as the data's own source; never the envelope"

    def __init__(self, settings: SourceSettings) -> None:
        """Create the adapters that read an envelope's data. Raises `UsageError` for an unknown time zone."""
        self._canonical = Canonical(settings)
        self._cdevents = CDEvents(settings)
        self._kubernetes = Kubernetes(settings)

    def looks_like(self, value: bytes, headers: Headers) -> bool:
        """Recognise a CloudEvent by its headers if it has any, and otherwise by its required members."""
        for name, content in headers:
            if name == "ce_specversion":
                return True
            if name.lower() == "content-type" and (content or b"").lower().startswith(_STRUCTURED.encode()):
                return True
        if b'"specversion"' not in value or _tells_mode(headers):
            return False
        return members(value).has("specversion", "type")

    def map(self, value: bytes, headers: Headers) -> Mapped:
        """Unwrap a CloudEvent, and return the job events in its data. Raises `Rejected`."""
        envelope = open_envelope(value, headers)
        kind = envelope.attributes["type"]
        if kind == EVENT_TYPE:
            return self._canonical.of(envelope.data, plain_size(value))
        if kind.startswith((PREFIX, CUSTOM)):
            return self._cdevents.of(envelope.data)
        if kind.startswith(_TEKTON):
            return self._tekton(envelope.data)
        raise Rejected("UNKNOWN_TYPE", kind[:120])

    def _tekton(self, data: dict[str, Any]) -> Mapped:
        """Map the run in a Tekton event as a Kubernetes object. If its kind is missing, the member's name gives it."""
        for member, kind in _TEKTON_KINDS.items():
            if type(data.get(member)) is dict:
                run = {"apiVersion": "tekton.dev/v1", "kind": kind} | data[member]
                return self._kubernetes.map(msgspec.json.encode(run), ())
        raise Rejected("NO_DATA", "the Tekton event has no pipelineRun, taskRun or customRun in its data")

    def read(self, path: Path) -> Iterator[Reading]:
        """Read structured-mode CloudEvents from JSON lines or an array."""
        return read_json(path)


def _tells_mode(headers: Headers) -> bool:
    return any(name.startswith("ce_") or name.lower() == "content-type" for name, _ in headers)


def open_envelope(value: bytes, headers: Headers) -> Envelope:
    """Attributes and data of one message. Raises `Rejected`."""
    named = []
    kinds = []
    for name, content in headers:
        if name.startswith("ce_"):
            named.append((name[3:], content))
        elif name.lower() == "content-type":
            kinds.append((name, content))
    content_type = next(iter(_texts(kinds).values()), "").strip() if kinds else ""
    if not (named or kinds) or content_type.lower().startswith(_STRUCTURED):
        return _structured(value, content_type)
    attributes = _texts(named)
    _check(attributes)
    if not value:
        raise Rejected("NO_DATA", "the message has no value")
    if content_type and content_type != "application/json" and not _JSON.fullmatch(content_type):
        raise Rejected("NOT_JSON", content_type[:80])
    return Envelope(attributes, json_object(value))


def _structured(value: bytes, content_type: str) -> Envelope:
    form = content_type.lower().removeprefix(_STRUCTURED).partition(";")[0].strip()
    if form not in ("", "+json"):
        raise Rejected("UNSUPPORTED_FORMAT", content_type[:80])
    envelope = json_object(value)
    data = envelope.pop("data", None)
    packed = envelope.pop("data_base64", None)
    attributes = {name: item for name, item in envelope.items() if item is not None}
    _check(attributes)
    if packed is not None:
        if data is not None or type(packed) is not str:
            raise Rejected("BAD_ATTRIBUTE", "data_base64 must be text, and excludes data")
        try:
            data = json_object(base64.b64decode(packed, validate=True))
        except binascii.Error, ValueError:
            raise Rejected("BAD_ATTRIBUTE", "data_base64 is not base64") from None
    if data is None:
        raise Rejected("NO_DATA", "the envelope has no data")
    if not _JSON.fullmatch(attributes.get("datacontenttype", "application/json")):
        raise Rejected("NOT_JSON", attributes["datacontenttype"][:80])
    if type(data) is not dict:
        raise Rejected("NOT_AN_OBJECT", "data must be a JSON object")
    return Envelope(attributes, data)


def _texts(pairs: list[tuple[str, bytes | None]]) -> dict[str, Any]:
    """Headers as texts. Raises `Rejected` for a repeated name or one that is not UTF-8."""
    texts: dict[str, Any] = {}
    for name, content in pairs:
        if name in texts:
            raise Rejected("DUPLICATE_ATTRIBUTE", name[:60])
        try:
            texts[name] = (content or b"").decode()
        except UnicodeDecodeError:
            raise Rejected("NOT_UTF8", f"header {name[:60]}") from None
    return texts


def _check(attributes: dict[str, Any]) -> None:
    """Raise `Rejected` where a set of attributes breaks the specification."""
    for name in _REQUIRED:
        if name not in attributes:
            raise Rejected("MISSING_ATTRIBUTE", name)
    for name, item in attributes.items():
        if name in _CONTEXT:
            if type(item) is not str:
                raise Rejected("BAD_ATTRIBUTE", f"{name} is of a wrong type")
            if not item:
                raise Rejected("BAD_ATTRIBUTE", f"{name} is empty")
        elif not _NAME.fullmatch(name):
            raise Rejected("BAD_ATTRIBUTE", f"name {name[:60]!r}")
        elif type(item) not in (str, bool, int):
            raise Rejected("BAD_ATTRIBUTE", f"{name} is of a wrong type")
    if attributes["specversion"] != "1.0":
        raise Rejected("BAD_VERSION", str(attributes["specversion"])[:40])
