"""Appends commands to a site's control topic, each with the next number.

Level, not edge: the topic is read to its end, the command gets the next number, is appended, and read back. If another
writer's command took that number first (its record lies before ours), the command is numbered and appended again.
"""

from __future__ import annotations

from collections.abc import Callable
from time import monotonic

from finality.core.errors import DependencyError
from finality.core.hashing import encode
from finality.core.log.commands import CommandRecord
from finality.core.log.control_topic import ControlLog, Numbered
from finality.core.names import Names
from finality.core.records import COMMAND, KIND, Headers
from finality.kafka.client.appender import KafkaAppender
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.read_to_end import read_to_end

__all__ = ["append_command", "copy_control", "read_control"]

_TIMEOUT_S = 15.0


def read_control(settings: KafkaSettings, names: Names) -> ControlLog:
    """All commands of a site that count."""
    log = ControlLog()
    for record in read_to_end(settings, names.control, 0):
        log.read(record)
    return log


def copy_control(
    source: KafkaSettings, target: KafkaSettings, names: Names, upto: tuple[int, int] | None = None
) -> None:
    """Give a control topic the genesis and the commands that it lacks, with their headers and timestamps.

    upto: the (epoch, number) of the last command to copy. Safe to repeat. Raises `DependencyError`.
    """
    known, read = read_control(target, names), ControlLog()
    appender = KafkaAppender(target, names.control, message_timeout_s=_TIMEOUT_S)
    try:
        for record in read_to_end(source, names.control, 0):
            before = read.last
            read.read(record)
            is_missing = read.last != before and known.last < read.last <= (upto or read.last)
            if is_missing or (record.offset == 0 and known.genesis is None):
                appender.append(0, None, record.value, record.headers, record.timestamp)
        if appender.flush(_TIMEOUT_S) or any(report.error for report in appender.poll()):
            raise DependencyError(f"{names.control} at {target.servers} did not accept the command; run it again")
    finally:
        appender.close()


def append_command(
    settings: KafkaSettings,
    names: Names,
    build: Callable[[int, int], CommandRecord],
    timeout_s: float = _TIMEOUT_S,
    headers: Headers = (),
) -> Numbered:
    """Append the command that `build(epoch, number)` makes and return it as it was read back. headers: for people.

    Raises `DependencyError` when the broker does not take it in time; then it may have been appended or not: running
    the same command again is safe.
    """
    deadline = monotonic() + timeout_s
    appender = KafkaAppender(settings, names.control, message_timeout_s=timeout_s)
    try:
        while monotonic() < deadline:
            epoch, number = read_control(settings, names).last
            command = build(epoch, number + 1)
            value = encode(command)
            ticket = appender.append(0, None, value, ((KIND, COMMAND), *headers))
            appender.flush(max(0.1, deadline - monotonic()))
            problems = [report.error for report in appender.poll() if report.ticket == ticket and report.error]
            if problems:
                raise DependencyError(
                    f"topic {names.control} at {settings.servers} did not accept the command ({problems[0]})"
                )
            log = read_control(settings, names)
            found = log.after(epoch, number)
            if found is not None and found.value == value:
                return found
    finally:
        appender.close()
    raise DependencyError(
        f"topic {names.control} at {settings.servers}: the command was not confirmed within {timeout_s:.0f} s; it is "
        "safe to run it again"
    )
