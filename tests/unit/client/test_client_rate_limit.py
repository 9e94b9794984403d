"""A call that needs several requests waits for a rate limit instead of failing halfway."""

from __future__ import annotations

import pytest

from finality.client import Finality, Unavailable, finality


def test_only_the_first_request_of_a_call_fails_on_429(monkeypatch: pytest.MonkeyPatch) -> None:
    statuses = [429, 202, 429, 202]
    pauses = []

    def send(self: Finality, source: str, lines: list[bytes]) -> int:
        if statuses.pop(0) == 429:
            raise Unavailable("over the limit", 429, 7.0)
        return len(lines)

    monkeypatch.setattr(Finality, "_send", send)
    monkeypatch.setattr(finality, "_BODY", 1)
    monkeypatch.setattr(finality.time, "sleep", pauses.append)
    client = Finality("http://127.0.0.1:1")
    events = [{"job": "a"}, {"job": "b"}]
    with pytest.raises(Unavailable):
        client.send(events)
    assert client.send(events) == 2
    assert pauses == [7.0]
