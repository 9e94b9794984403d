"""Encodes and decodes the input record header that holds each event's sender and arrival time.

Ingest stores these outside the events, so that equal events stay equal. Each line of the header is `COUNT MILLISECONDS
SENDER`, and describes the next COUNT events.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from itertools import groupby

from finality.core.records import Headers

ARRIVALS = "fn-arrivals"
MAX_SENDER = 256  # bytes
Arrival = tuple[int, bytes]  # ms UTC, and the sender
_LINE = re.compile(rb"([0-9]{1,6}) ([0-9]{1,13}) (.{1,%d})" % MAX_SENDER)


def arrivals_header(arrivals: Iterable[Arrival]) -> tuple[str, bytes]:
    """Encode the arrival times and senders of one input record's events as a Kafka header."""
    runs = [b"%d %d %b" % (len(list(run)), max(at, 0), sender) for (at, sender), run in groupby(arrivals)]
    return ARRIVALS, b"\n".join(runs)


def read_arrivals(headers: Headers, events: int) -> list[Arrival]:
    """Decode the (arrival time, sender) of each of a record's events.

    Return an empty list if the header is missing or invalid.
    """
    content = next((content for name, content in headers if name == ARRIVALS), None) or b""
    found: list[Arrival] = []
    for line in content.split(b"\n"):
        match = _LINE.fullmatch(line)
        if match is None or len(found) + int(match[1]) > events:
            return []
        found += [(int(match[2]), match[3])] * int(match[1])
    return found if len(found) == events else []
