"""Formats a service's log on standard error: as text on a terminal, and otherwise as one JSON object per line.

Quoted data cannot break a line, because JSON output escapes everything that is not ASCII and text output escapes
everything unprintable. Secrets are masked, and long texts are then truncated.
"""

from __future__ import annotations

import json
import logging
import os
import sys
from collections.abc import Mapping, MutableMapping
from typing import Any, Literal, TextIO

import structlog

from finality.core.interfaces import Level, Log
from finality.runtime.service_log import ServiceLog, Write
from finality.settings.scrubbing import scrub, secrets_of

__all__ = ["Format", "LibraryLines", "open_lines", "secrets_of"]

Format = Literal["text", "json"]

_LEVELS: dict[str, int] = {"debug": 10, "info": 20, "warning": 30, "error": 40}
_COLOURS = {"warning": "\033[33m", "error": "\033[31m"}
_PLAIN = "\033[0m"
_FIRST = ("time", "level", "event", "message")
_LONGEST = 2_000  # characters of one text
_LIBRARY_QUIET_PERIOD_S = 60.0  # The Kafka client suppresses a message that it logged within the last 30 s.


def open_lines(log: ServiceLog, form: str, level: str, secrets: tuple[str, ...] = (), **bound: str) -> Format:
    """Connect a log to standard error, route the Kafka client's messages through it, and return the chosen format.

    `form` is text, json or auto, which chooses text for a terminal. `bound` adds fields to every line.
    """
    chosen: Format = "json" if form == "json" or (form != "text" and not sys.stderr.isatty()) else "text"
    log.write = lines_to(sys.stderr, chosen, level, secrets, **bound)
    client = logging.getLogger("finality.kafka")
    client.handlers = [LibraryLines(log, "kafka_client")]
    client.setLevel(logging.DEBUG)
    client.propagate = False
    setup = logging.getLogger("finality.setup")
    setup.handlers = [_Warnings(log, "topic_settings")]
    setup.propagate = False
    return chosen


def lines_to(stream: TextIO, form: Format, level: str, secrets: tuple[str, ...] = (), **bound: str) -> Write:
    """Return a function that writes log lines in this format to a stream."""
    logger = structlog.wrap_logger(
        structlog.WriteLogger(stream),
        processors=[
            structlog.processors.add_log_level,
            structlog.processors.TimeStamper("iso", utc=True, key="time"),
            _Cleaner(secrets),
            _json if form == "json" else _Text(stream),
        ],
        wrapper_class=structlog.make_filtering_bound_logger(_LEVELS[level]),
    ).bind(**bound)

    def write(own: Level, event: str, text: str, values: Mapping[str, object]) -> None:
        logger.log(_LEVELS[own], event, message=text, **values)

    return write


class _Cleaner:
    """A structlog processor that masks secrets and truncates long texts."""

    def __init__(self, secrets: tuple[str, ...]) -> None:
        self._secrets = secrets

    def __call__(self, logger: object, name: str, event: MutableMapping[str, Any]) -> MutableMapping[str, Any]:
        for key, value in event.items():
            if isinstance(value, str):
                value = value if key in ("time", "level", "event") else scrub(value, self._secrets)
                event[key] = value if len(value) <= _LONGEST else value[: _LONGEST - 1] + "…"
        return event


def _json(logger: object, name: str, event: MutableMapping[str, Any]) -> str:
    """A structlog renderer that writes one JSON object, with the most important fields first."""
    return json.dumps({**{key: event.pop(key) for key in _FIRST}, **event}, default=str)


class _Text:
    """A structlog renderer that writes the time, the level, the service and the message as text."""

    def __init__(self, stream: TextIO) -> None:
        self._colours = _COLOURS if stream.isatty() and not os.environ.get("NO_COLOR") else {}

    def __call__(self, logger: object, name: str, event: MutableMapping[str, Any]) -> str:
        colour = self._colours.get(event["level"], "")
        level = f"{colour}{event['level']:<7}{_PLAIN if colour else ''}"
        who = " ".join(str(event[key]) for key in ("service", "replica") if key in event)
        who += f" from {event['origin']}" if "origin" in event else ""
        message = "".join(c if c.isprintable() else ascii(c)[1:-1] for c in event["message"])
        return f"{event['time'][:19]}Z {level} {who}: {message}"


class _Warnings(logging.Handler):
    """Writes each record of a logger as a warning with the name `event`."""

    def __init__(self, log: Log, event: str) -> None:
        super().__init__()
        self._log = log
        self._event = event

    def emit(self, record: logging.LogRecord) -> None:
        """Write a log record as a warning."""
        self._log.event(self._event, record.getMessage(), "warning")


class LibraryLines(logging.Handler):
    """Forwards a library's log messages at debug level, under the name `state`.

    They are rate-limited, because a library may log the same message a hundred times a second from several threads.
    """

    def __init__(self, log: Log, state: str) -> None:
        super().__init__()
        self._log = log
        self._state = state

    def emit(self, record: logging.LogRecord) -> None:
        """Forward a log record at debug level, with rate limiting."""
        self._log.begins(self._state, record.getMessage(), quiet_period_s=_LIBRARY_QUIET_PERIOD_S, level="debug")
