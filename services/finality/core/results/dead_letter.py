"""Parses the records of the dead-letter topic, and suggests a fix for each cause. It does no I/O.

A dead letter is identified by its `PARTITION:INDEX` in the certified log (its *place*). A source record that is too
large for one dead letter is split over several, in order. A replayed record carries its original source offset in the
`REPLAY` header, so that it is not replayed twice.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

import msgspec

from finality.core.errors import Rejected
from finality.core.event import decode_event, encode_event
from finality.core.job_key import MAX_KEY_BYTES, is_job_key
from finality.core.records import FAULT, PART, RAW, SOURCE, Headers, Record, SourceMark, decode_source
from finality.core.results.output_headers import MARK_TYPE
from finality.core.results.output_record import index_of

REPLAY = "fn-replay"
_REMEDIES: Mapping[str, str] = {
    "BEYOND_MEMORY": (
        "the job had finished and been forgotten before this event arrived; a replay would be rejected again"
    ),
    "LEASE_REFUSED": (
        "another worker held the job's lease; the rest of the event was processed, so there is nothing to repair"
    ),
    "NO_LEASE": (
        "the sender no longer held the lease; the rest of the event was processed, so there is nothing to repair"
    ),
    "PLUGIN_FAILED": "its source plugin raised an error or crashed; fix the plugin, then replay it as it is",
    "PLUGIN_REJECTED": "its source plugin rejected it; correct the record at its sender, or change the plugin",
    "PLUGIN_UNAVAILABLE": "its source plugin was off or did not answer; replay it as it is once the plugin works",
    "RATE_LIMITED": "its tenant exceeded events_per_second; the record is valid, so replay it as it is",
    "TENANT_LIMIT": (
        "its tenant had reached its limit on open jobs; wait for jobs to finish, close stale ones or raise the limit "
        "('finality jobs close', 'finality jobs limit'), then replay it as it is"
    ),
    "UNKNOWN_FORMAT": "no source recognises its format; replay it with --source, or see 'finality sources suggest'",
}
_FINAL = frozenset({"BEYOND_MEMORY", "LEASE_REFUSED", "NO_LEASE"})  # A replay of these would change nothing.
_JOB_FIELD = re.compile(rb'"job"\s*:\s*"((?:[^"\\/]{1,512}/){4}[^"\\/]{1,512})"')
_OPTIONS: Mapping[str, str] = {"UNKNOWN_FORMAT": " --source SOURCE"}


class SourceOffset(NamedTuple):
    """A record's location in its source topic. `topic_id` is Kafka's topic ID."""

    topic_id: str
    partition: int
    offset: int

    @property
    def header(self) -> bytes:
        """The content of a `REPLAY` header."""
        return f"{self.topic_id} {self.partition} {self.offset}".encode()


class Letter(NamedTuple):
    """One dead letter. `number` is its index in the certified log, and `at` is its publication time in ms.

    `job` is "" if the job key was unreadable. `origin` is None if the record did not come from a source topic.
    """

    partition: int
    number: int
    code: str
    job: str
    origin: SourceOffset | None
    at: int
    entry: dict[str, Any]
    value: bytes
    headers: Headers

    @property
    def fault(self) -> dict[str, str]:
        """The explanation for users: a one-line `detail`, and the `field` with its `found` and `wanted` values.

        The fold records only a code, so the `detail` of its rejections is the standard advice for that code.
        """
        told = dict(self.headers)
        names = ("detail", "field", "found", "wanted")
        fault = {name: (told.get(FAULT + name) or b"").decode("utf-8", "replace") for name in names}
        return fault | {"detail": fault["detail"] or _REMEDIES.get(self.code, "")}

    @property
    def place(self) -> str:
        """The ID that users see, `PARTITION:INDEX`."""
        return f"{self.partition}:{self.number}"


def letter_of(record: Record) -> Letter | None:
    """Parse a record of the dead-letter topic, or return None if it only marks the projector's progress."""
    headers = dict(record.headers)
    index = index_of(record.headers)
    if index is None or headers.get("ce_type") == MARK_TYPE:
        return None
    entry: dict[str, Any] = msgspec.json.decode(headers.get("fn-entry") or b"{}")
    code = entry.get("code") or str(entry.get("kind", "")).upper().replace("-", "_")
    origin = _origin(headers.get(SOURCE))
    value = record.value or b""
    return Letter(
        record.partition, index, code, entry.get("job", ""), origin, record.timestamp, entry, value, record.headers
    )


def _origin(header: bytes | None) -> SourceOffset | None:
    try:
        mark: SourceMark = decode_source(header or b"")
    except Rejected:
        return None
    return SourceOffset(mark.topic, mark.partition, mark.at.offset)


def named_jobs(letter: Letter, is_canonical: bool) -> list[str]:
    """Return the job keys that a dead letter names. They may be malformed, but each starts with a tenant.

    Unless the fold has recorded the job, these are the record's own key, and the `job` fields of a canonical event. A
    part of a split record shows too little of it, so only the key counts there.
    """
    if letter.job:
        return [letter.job]
    headers = dict(letter.headers)
    fields = _job_fields(letter.value) if is_canonical and PART not in headers else []
    return [key for key in ((headers.get(FAULT + "job") or b"").decode("utf-8", "replace"), *fields) if "/" in key]


def _job_fields(value: bytes) -> list[str]:
    """Return an event's job key. If the JSON is broken, return each text that looks like one."""
    try:
        event = msgspec.json.decode(value)
    except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
        return [key.decode("utf-8", "replace") for key in _JOB_FIELD.findall(value)]
    job = event.get("job") if isinstance(event, dict) else None
    return [job[:MAX_KEY_BYTES]] if isinstance(job, str) else []


def raw_headers(headers: Headers) -> Headers:
    """The headers that a letter's record had in its source topic."""
    return [(name.removeprefix(RAW), content) for name, content in headers if name.startswith(RAW)]


def is_event(value: bytes) -> bool:
    """Whether the value is a canonical event.

    If so, the fold rejected it, and it is not the source's original record.
    """
    try:
        return is_job_key(decode_event(value).job)
    except msgspec.DecodeError, UnicodeDecodeError:
        return False


def limited_events(letters: Iterable[Letter]) -> list[bytes]:
    """Canonical source records for the events that a limit on open jobs rejected.

    These events are valid, so they can still be replayed after retention has deleted their source records.
    """
    events = [decode_event(row.value) for row in letters if row.code == "TENANT_LIMIT" and is_event(row.value)]
    return [encode_event(msgspec.structs.replace(event, precision="ns")) for event in events]


def place_of(text: str) -> tuple[int, int] | None:
    """Parse `PARTITION:INDEX`, or return None if the text has another form."""
    partition, _, index = text.partition(":")
    return (int(partition), int(index)) if partition.isdecimal() and index.isdecimal() else None


def remedy(letter: Letter) -> str:
    """Return advice on how to fix the cause of a dead letter."""
    known = _REMEDIES.get(letter.code)
    return known or (
        "fix its topic or the source's settings, then replay it; if the record itself is invalid, fix its producer "
        "and send a corrected copy"
    )


def ways_out(letter: Letter) -> list[str]:
    """Return the labelled commands that carry out the `remedy`, or none if there is nothing to repair."""
    if letter.code in _FINAL:
        return []
    return [
        f"as it is:   finality dead-letters replay {letter.place}{_OPTIONS.get(letter.code, '')}",
        f"corrected:  finality dead-letters show {letter.place} --save FILE, edit FILE, "
        "finality replay --source SOURCE FILE",
    ]


def codes_of(letters: Iterable[Letter]) -> list[str]:
    """Return the distinct error codes of the dead letters, sorted."""
    return sorted({letter.code for letter in letters})
