"""Lines of services: one event each, whatever they quote, with no login in them."""

from __future__ import annotations

import io
import json
import logging
from collections.abc import Iterator
from pathlib import Path

import pytest

from finality.kafka.client.connection import ClientEvents
from finality.runtime.log_lines import lines_to, open_lines, secrets_of
from finality.runtime.service_log import ServiceLog, plain_lines
from finality.settings import load_context

HOSTILE = "a\nb\r\x1b[31m\u2028\u0085\x00\udcff c"
CONTEXT = """
[sites.primary]
redis = {url = "rediss://me:in%2Furl@redis-1", password = "beside-url"}
[sites.primary.kafka]
"bootstrap.servers" = "kafka-1:9092"
"sasl.username" = "finality"
"sasl.password" = "of-kafka"
ssl = {key = {password = "nested"}}
"""


@pytest.mark.parametrize("form", ["text", "json"])
def test_log_event_stays_one_bounded_line_for_any_text(form: str) -> None:
    stream = io.StringIO()
    log = ServiceLog(lines_to(stream, "json" if form == "json" else "text", "info", service="ingest"))
    log.event("failed", HOSTILE, "error", job=HOSTILE)
    log.event("failed", "x" * 1_000_000)
    lines = stream.getvalue().splitlines()
    assert len(lines) == 2
    assert all(line.isprintable() and len(line) < 3_000 for line in lines)
    if form == "json":
        assert json.loads(lines[0])["message"] == HOSTILE


def test_json_line_has_the_standard_fields() -> None:
    stream = io.StringIO()
    log = ServiceLog(lines_to(stream, "json", "info", service="reconciler", site="primary", replica="r1"))
    log.event("recovered", "recovered 2 partitions", partitions=2)
    row = json.loads(stream.getvalue())
    assert row.pop("time").endswith("Z")
    assert row == {
        "level": "info",
        "event": "recovered",
        "message": "recovered 2 partitions",
        "service": "reconciler",
        "site": "primary",
        "replica": "r1",
        "partitions": 2,
    }


def test_log_level_filters_less_severe_events() -> None:
    stream = io.StringIO()
    log = ServiceLog(lines_to(stream, "text", "warning"))
    log.event("running", "ingest is running")
    log.begins("waiting", "waiting: no broker")
    assert [line.partition(": ")[2] for line in stream.getvalue().splitlines()] == ["waiting: no broker"]


def test_credentials_are_masked(tmp_path: Path) -> None:
    (tmp_path / "site.toml").write_text(CONTEXT)
    secrets = secrets_of(load_context(str(tmp_path / "site.toml")))
    assert set(secrets) == {"in%2Furl", "in/url", "beside-url", "of-kafka", "nested"}
    stream = io.StringIO()
    log = ServiceLog(lines_to(stream, "json", "info", secrets))
    log.event("failed", f"finality cannot log in with {' '.join(secrets)}", option=secrets[0])
    assert not [secret for secret in secrets if secret in stream.getvalue()]
    assert "finality cannot log in" in stream.getvalue()


@pytest.fixture
def client() -> Iterator[ServiceLog]:
    """A log through which Kafka's client speaks."""
    logger = logging.getLogger("finality.kafka")
    before = (logger.handlers, logger.level, logger.propagate)
    log = ServiceLog(plain_lines(str))
    open_lines(log, "json", "debug")
    yield log
    logger.handlers, logger.level, logger.propagate = before


def test_repeated_client_message_is_logged_once(client: ServiceLog) -> None:
    stream = io.StringIO()
    client.write = lines_to(stream, "json", "debug")
    events = ClientEvents("input.reader")
    for number in range(500):
        events.log(logging.WARNING, "FAIL: refused after %d ms", number)
    assert len(stream.getvalue().splitlines()) == 1
    client.write = lines_to(stream, "json", "info")
    events.log(logging.WARNING, "FAIL: another cause")
    assert len(stream.getvalue().splitlines()) == 1, "it is for developers"
