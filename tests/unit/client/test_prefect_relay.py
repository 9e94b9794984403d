"""What the relay does when it cannot subscribe. `tests/systems/orchestrators` runs it with the real Prefect."""

import asyncio
from types import SimpleNamespace

import pytest

from finality.client import prefect_relay

FILTERS = SimpleNamespace(EventFilter=dict, EventNameFilter=dict)


def run_relay(monkeypatch, *errors):
    """Each attempt to subscribe raises the next error."""
    remaining = list(errors)

    def subscribe(wanted, reconnection_attempts):
        raise remaining.pop(0)

    monkeypatch.setenv("FINALITY_URL", "http://127.0.0.1:1")
    monkeypatch.setattr(prefect_relay, "_RETRY_S", 0)
    monkeypatch.setattr(prefect_relay, "_prefect", lambda: (SimpleNamespace(get_events_subscriber=subscribe), FILTERS))
    monkeypatch.setattr(prefect_relay.logging, "basicConfig", lambda **_: None)
    with pytest.raises(SystemExit) as stopped:
        prefect_relay.main([])
    return stopped.value.code


def test_a_call_that_does_not_fit_the_installed_version_ends_the_relay(monkeypatch, capsys):
    assert run_relay(monkeypatch, TypeError("unexpected keyword argument 'since'")) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert "installed version of Prefect" in line
    assert "unexpected keyword argument 'since'" in line


@pytest.mark.parametrize(
    ("error", "blames_key"),
    [
        (Exception("Unable to authenticate to the event stream."), True),
        (Exception("server rejected WebSocket connection: HTTP 403"), True),
        (ConnectionRefusedError(111, "Connect call failed"), False),
        (asyncio.IncompleteReadError(b"", 2), False),
    ],
)
def test_only_a_rejected_login_is_blamed_on_the_key(monkeypatch, caplog, error, blames_key):
    run_relay(monkeypatch, error, TypeError())
    (message,) = caplog.messages
    assert ("PREFECT_API_KEY" in message) == blames_key
