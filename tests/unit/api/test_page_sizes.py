"""The largest responses behind the dashboard stay small on the wire, so that no page downloads more than 80 kB."""

import gzip
import json
import time
from contextlib import closing
from http.client import HTTPConnection
from random import Random

import msgspec
import pytest

from finality.api.http.serve import Server
from finality.features.alerts.alert_state import ALERT, StoredAlert
from finality.features.alerts.ended_alerts import MAX_ENDED
from finality.features.alerts.outbox.conditions import add_job
from finality.runtime.telemetry.http_endpoints import Address
from support.api.alert_case import HOUR, problem
from support.api.alert_routes import alert_routes
from support.api.api_case import ApiCase
from support.api.gate_case import GateCase

pytestmark = pytest.mark.slow
OPEN = 300


def alert_with_a_traceback(number, now_ms, dice):
    frames = [f'  File "/srv/{dice.randbytes(4).hex()}.py", line {dice.randrange(999)}, in run' for _ in range(8)]
    message = "\n".join(["Traceback (most recent call last):", *frames, f"OSError: db-{number % 9} is unreachable"])
    at_ms = now_ms - dice.randrange(24 * HOUR)
    alert = StoredAlert("acme", "nightly", "VIOLATED", series=f"load-{number}")
    details = {"message": message, "series": alert.series, "url": f"https://ci.example/{dice.randbytes(8).hex()}"}
    add_job(alert, problem(number, at_ms, **details), at_ms, HOUR)
    ending = {"turn": 2, "ended": at_ms + 1, "why": "recovered"} if number >= OPEN else {}
    return msgspec.to_builtins(alert) | ending


@pytest.fixture(scope="module")
def download(tmp_path_factory):
    gate = GateCase()
    gate.now = time.time_ns()
    dice = Random(1)
    for number in range(OPEN + MAX_ENDED):
        gate.gate.put_note(ALERT, str(number), alert_with_a_traceback(number, gate.now // 10**6, dice))
    headers = {"authorization": f"Bearer {gate.add('reader', ['acme']).text}", "accept-encoding": "gzip"}
    with (
        closing(ApiCase(tmp_path_factory.mktemp("api"), (), more=[alert_routes(gate.gate, gate.gate.notes)])) as case,
        closing(Server(case.app, Address("127.0.0.1", 0))) as server,
        closing(HTTPConnection(str(server.address), timeout=30)) as connection,
    ):

        def request(query):
            connection.request("GET", f"/api/v1/job-alerts?{query}", headers=headers)
            body = connection.getresponse().read()
            return json.loads(gzip.decompress(body)), len(body)

        yield request


def test_the_open_and_the_ended_alerts_fit_one_page(download):
    opened, opened_bytes = download("brief=true")
    ended, ended_bytes = download("brief=true&ended=true")
    assert len(opened) == OPEN
    assert len(ended) == MAX_ENDED
    assert opened_bytes + ended_bytes <= 75_000


@pytest.mark.parametrize("ended", ["false", "true"])
def test_a_brief_alert_keeps_what_a_list_shows_and_searches(download, ended):
    whole, *_ = download(f"ended={ended}")[0]
    brief, *_ = download(f"ended={ended}&brief=true")[0]
    assert "Traceback" in whole["root"]["message"]
    assert "is unreachable" in brief["root"]["error"]
    assert brief["root"] == whole["root"] | {"message": "", "proof": "", "url": "", "owed": {}, "got": {}}
    different = {name for name in whole if whole[name] != brief[name]}
    assert different == {"root", "worst", *["version"] * (ended == "true")}
