"""What the Celery relay forwards, and what it does when Finality does not take it."""

from __future__ import annotations

import json

import pytest

from finality.client.celery_relay import Relay, main
from finality.client.errors import Refused, Unavailable


class Intake:
    """Rejects a whole request if it contains the task `bad`, as the API does."""

    def __init__(self) -> None:
        self.events: list[dict] = []
        self.error: Exception | None = None

    def __call__(self, body: bytes) -> None:
        if self.error is not None:
            raise self.error
        if b'"bad"' in body:
            raise Refused(400, "invalid")
        self.events += map(json.loads, body.splitlines())


@pytest.mark.parametrize("error", [Unavailable("down"), Refused(401, "no token"), Refused(404, "no source")])
def test_events_wait_until_finality_takes_them_and_carry_no_payloads(error: Exception) -> None:
    relay = Relay(intake := Intake())
    relay.take({"type": "worker-heartbeat"})
    relay.take({"type": "task-received", "uuid": "a", "args": "secret", "kwargs": "secret", "result": "secret"})
    intake.error = error
    assert not relay.send()
    intake.error = None
    assert relay.send()
    assert intake.events == [{"type": "task-received", "uuid": "a"}]


def test_one_invalid_event_loses_no_other() -> None:
    relay, names = Relay(intake := Intake()), [str(number) for number in range(1_200)]
    for name in (*names[:700], "bad", *names[700:]):
        relay.take({"type": "task-started", "uuid": name})
    assert relay.send()
    assert [event["uuid"] for event in intake.events] == names


def test_a_missing_url_gives_a_one_line_error(monkeypatch, capsys) -> None:
    monkeypatch.delenv("FINALITY_URL", raising=False)
    with pytest.raises(SystemExit, match="2"):
        main(["--app", "shop"])
    assert capsys.readouterr().err == "FINALITY_URL is not set; set it to the address of Finality's API\n"
