"""A team sets, sees and tests only the channels and mail domains that the site allows its tenant."""

import time
from contextlib import closing
from types import SimpleNamespace

import pytest

from finality.api.backend.backend import Backend
from finality.api.backend.notes import NoteStore
from finality.api.caller_identity import Principal
from finality.core.errors import UsageError
from finality.core.event import Event
from finality.core.notes import note_key
from finality.options import AlertOptions, ReceiverOptions
from finality.settings import load_context
from finality.site.audit.stored_changes import noted_changes
from support.api.api_case import ApiCase
from support.histories.borg_history import encoded_event
from support.web.slack_api import TOKEN, SlackApiServer

SERIES = {"tenant": "acme", "series": "load"}
OUTSIDE = [
    "#beta",
    "#Data",
    "#data2",
    "#dat",
    "#data\n",
    "data",
    "@channel",
    "C00000001",
    "a@beta.example",
    "a@eu.example.com",
    "a@example.com.beta.example",
    "a%beta.example@example.com",
    "beta.example!a@example.com",
    "a@beta.example@example.com",
    "a@beta.example,b@example.com",
    '"a@beta.example"@example.com',
    "a@example.com\nBcc: b@beta.example",
    "a@exämple.com",
]


@pytest.fixture
def site(tmp_path, monkeypatch):
    noted = NoteStore()
    site = SimpleNamespace(notes=noted.records, now=time.time_ns())
    site.slack = SlackApiServer(lambda: site.now // 10**6, "#data", "#beta")
    channels = {"acme": ("#data", "#gone", *(f"#t{number}" for number in range(20))), "beta": ("#beta",)}
    site.receivers = {
        "slack": ReceiverOptions("slack", site.slack.url, TOKEN, allow=channels),
        "mail": ReceiverOptions(
            "email", "smtp://127.0.0.1:9", sender="f@example.com", allow={"acme": ("example.com",)}
        ),
    }
    settings = SimpleNamespace(alerts=AlertOptions(receivers=site.receivers))

    def say(kind, ident, fields, ends):
        noted.records.put_note(note_key(kind, ident), fields, time.time_ns(), ends)

    events = [encoded_event(Event(job="acme/canonical/prod/run/1", phase="FAILED", series="load"))]
    case = ApiCase(tmp_path, events, 1, noted=noted, say=say)
    case.principals = {role: Principal(role, role, frozenset({"acme"})) for role in ("reader", "operator")}
    case.principals["beta"] = Principal("beta", "admin", frozenset({"beta"}))
    case.read()
    monkeypatch.setattr(Backend, "settings", settings)
    monkeypatch.setattr(Backend, "now_ns", lambda _: site.now)
    with closing(case), closing(site.slack), case.client() as client:
        site.ask = lambda path, body, who="operator": client.post(f"/api/v1/{path}", json=body, headers={"x-who": who})
        yield site


def send_test(site, destination, who="operator"):
    return site.ask("destinations/test", {"tenant": "acme", "destination": destination}, who)


def test_a_team_sets_its_destinations_and_the_change_is_audited(site):
    body = SERIES | {"notify": ["#data", "Data@Example.com"], "reason": "on call"}
    assert [site.ask("destinations/set", body, who).status_code for who in ("reader", "beta")] == [403, 404]
    assert site.ask("destinations/set", body).status_code == 200
    shown = site.ask("destinations/show", SERIES, "reader")
    assert [row["destination"] for row in shown.json()["destinations"]] == ["#data", "Data@example.com"]
    assert shown.json()["allowed_domains"] == ["example.com"]
    assert [word for word in ("#beta", TOKEN, "127.0.0.1") if word in shown.text] == []
    (change,) = noted_changes(site.notes, site.now)
    assert change.by == "operator"
    assert change.kind == "destinations"
    assert change.comment == "on call"
    series = {"tenant": "acme", "name": "load"}
    assert site.ask("series/settings", series | {"owner": "data"}).json()["notify"] == ["#data", "Data@example.com"]
    assert site.ask("series/settings", series | {"notify": [""]}).json()["notify"] == []


def test_nothing_outside_the_list_can_be_set_or_tested(site):
    for destination in OUTSIDE:
        assert site.ask("destinations/set", SERIES | {"notify": ["#data", destination]}).status_code == 400, destination
        assert send_test(site, destination).status_code == 400, destination
    assert send_test(site, "#data", "beta").status_code == 403
    assert site.notes.changes == 0
    assert site.slack.requests == []


def test_a_rejected_change_stores_none_of_its_parts(site):
    series = {"tenant": "acme", "name": "load"}
    too_many = [f"a{number}@example.com" for number in range(11)]
    for fields in ({"owner": "a", "notify": ["#beta"]}, {"severity": "x", "notify": ["#data"]}, {"notify": too_many}):
        assert site.ask("series/settings", series | fields).status_code == 400
    assert site.ask("destinations/set", {"tenant": "acme", "contract": "absent", "notify": []}).status_code == 404
    assert site.notes.changes == 0


def test_a_destination_that_is_no_longer_allowed_is_reported_and_cannot_be_tested(site):
    site.ask("destinations/set", SERIES | {"notify": ["#data"]})
    del site.receivers["slack"]
    rows = site.ask("destinations/set", SERIES | {"notify": ["#data", "a@example.com"]}).json()["destinations"]
    assert ["no longer allows" in row["problem"] for row in rows] == [True, False]
    assert send_test(site, "#data").status_code == 400
    assert site.slack.requests == []


def test_tests_are_rate_limited_and_audited(site):
    assert send_test(site, "#data", "reader").status_code == 403
    assert send_test(site, "#data").json()["accepted"]
    (message,) = site.slack.channels["#data"]
    assert message.text.startswith("TEST, nothing is wrong")
    (change,) = noted_changes(site.notes, site.now)
    assert change.by == "operator"
    assert change.kind == "receiver-test"
    assert change.subject == "acme/#data"
    site.now += 59 * 10**9
    again = send_test(site, "#data")
    assert again.status_code == 429
    assert again.headers["retry-after"] == "1"
    assert "channel_not_found (the channel does not exist" in send_test(site, "#gone").json()["answer"]
    assert [send_test(site, f"#t{number}").status_code for number in range(19)] == [200] * 18 + [429]
    site.now += 10**9
    assert send_test(site, "#data").json()["accepted"]


@pytest.mark.parametrize(
    ("table", "fault"),
    [
        ('kind = "slack"\nkey = "k"\nallow.acme = ["#data"]', ""),
        ('kind = "slack"\nkey = "k"\nrecipients = ["#alerts"]\ntenants = ["acme"]', ""),
        ('kind = "email"\nurl = "smtp://m"\nsender = "a@b"\nallow.acme = ["example.com"]', ""),
        ('kind = "slack"\nkey = "k"', "needs channels"),
        ('kind = "slack"\nkey = "k"\nallow.acme = ["#*"]', "is not a channel"),
        ('kind = "slack"\nkey = "k"\nallow.acme = ["#data"]\ncauses = ["CHANGE"]', "apply only to recipients"),
        ('kind = "slack"\nkey = "k"\nurl = "http://slack.example"\nallow.acme = ["#data"]', "https://"),
        ('kind = "slack"\nurl = "https://slack.example/services/1"\nallow.acme = ["#data"]', "with a bot token"),
        ('kind = "email"\nurl = "smtp://m"\nsender = "a@b"\nallow.acme = ["*.example.com"]', "is not a domain"),
    ],
)
def test_the_lists_are_checked_when_the_configuration_is_loaded(tmp_path, table, fault):
    path = tmp_path / "finality.toml"
    path.write_text(f'[sites.primary]\nkafka = {{"bootstrap.servers" = "127.0.0.1:1"}}\n[alerts.receivers.r]\n{table}')
    if fault:
        with pytest.raises(UsageError, match=fault):
            load_context(str(path))
    else:
        assert list(load_context(str(path)).alerts.receivers) == ["r"]
