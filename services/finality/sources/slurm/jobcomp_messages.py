"""Reads saved messages of Slurm's job completion plugins: one per line, spread over several lines, or in an array.

A Slurm file contains either a table or such messages. It may be a pipe, so it is read only once and its first line
determines the format.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from json import JSONDecodeError, JSONDecoder
from typing import Any

import msgspec

from finality.formats.text_files import decode_record
from finality.sources.base import Reading
from finality.sources.reading.payload import number_text, text_at

_BETWEEN = re.compile(r"[\s,\[\]]*")
_object = msgspec.json.Decoder(dict[str, msgspec.Raw])
_scan = JSONDecoder().raw_decode


def is_message(line: bytes) -> bool:
    """Return whether the line starts a JSON message or an array of messages."""
    return line.lstrip()[:1] in (b"{", b"[")


def messages_of(lines: Iterator[Reading]) -> Iterator[Reading]:
    """Yield one reading per message. From the first line that is not a complete message, parse the rest as one text."""
    for reading in lines:
        if reading.fault or _is_whole(reading.value):
            yield reading
        else:
            yield from _split([reading, *lines])


def row_of(record: dict[str, Any]) -> dict[str, str] | None:
    """Convert a message to a `sacct` row, so that both give the same event. Return None if it covers several jobs."""
    task = number_text(record.get("array_task_id"))
    array = number_text(record.get("array_job_id"))
    part = number_text(record.get("het_job_offset"))
    whole = number_text(record.get("het_job_id"))
    ident = number_text(record.get("jobid"))
    if ident and array not in ("", "0"):
        if not task:
            return None  # This covers all pending tasks of an array, and each gets its own message later.
        ident = f"{array}_{task}"
    elif ident and part and whole not in ("", "0"):
        ident = f"{whole}+{part}"
    limit = number_text(record.get("time_limit"))  # seconds
    ended = not text_at(record, "@start") or "@end" in record or "exit_code" in record
    return {
        "JobID": ident,
        "Cluster": text_at(record, "cluster"),
        "Partition": text_at(record, "partition"),
        "QOS": text_at(record, "qos"),
        "Account": text_at(record, "account"),
        "User": text_at(record, "username"),
        "Submit": text_at(record, "@submit"),
        "Eligible": text_at(record, "@eligible"),
        "Start": text_at(record, "@start"),
        "End": text_at(record, "@end"),
        "ElapsedRaw": number_text(record.get("elapsed")),
        "ExitCode": text_at(record, "exit_code"),
        "State": text_at(record, "state") or ("" if ended else "RUNNING"),
        "NNodes": number_text(record.get("total_nodes")),
        "NCPUS": number_text(record.get("total_cpus")),
        "NodeList": text_at(record, "nodes") or ("None assigned" if "nodes" in record else ""),
        "TimelimitRaw": str(int(limit) // 60) if limit else "",
        "JobName": text_at(record, "job_name"),
    }


def _is_whole(value: bytes) -> bool:
    try:
        _object.decode(value)
    except msgspec.DecodeError, RecursionError, UnicodeDecodeError:
        return False
    return True


def _split(lines: list[Reading]) -> Iterator[Reading]:
    """Split a text into messages. A malformed line is yielded unchanged, and parsing resumes on the next line."""
    text = "\n".join(decode_record(line.value) for line in lines)
    place = 0
    while True:
        between = _BETWEEN.match(text, place)
        place = between.end() if between else place
        if place == len(text):
            return
        try:
            _, end = _scan(text, place)
        except JSONDecodeError, RecursionError:
            end = text.find("\n", place)
            end = len(text) if end < 0 else end
        yield lines[0]._replace(value=text[place:end].encode("utf-8", "surrogateescape"))
        place = end
