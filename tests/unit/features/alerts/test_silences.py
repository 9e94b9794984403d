"""Silences: who is covered, when they come back, and what is told at their end."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from datetime import UTC, datetime
from zoneinfo import ZoneInfo

import msgspec
import pytest

from finality.core.errors import UsageError
from finality.core.notes import note_key
from finality.features.alerts.listing import Listing
from finality.features.alerts.request_validation import check_silence
from finality.features.alerts.silences import SILENCE, Silence
from finality.features.series.recurring_times import every_of
from support.api.alert_case import HOUR, KINDS, MINUTE, AlertCase, problem
from support.web.alert_receivers import Fault

ZURICH = ZoneInfo("Europe/Zurich")


@pytest.fixture
def case() -> Iterator[AlertCase]:
    made = AlertCase(*KINDS)
    yield made
    made.close()


def at(text: str) -> int:
    """ms UTC."""
    return round(datetime.fromisoformat(text).replace(tzinfo=UTC).timestamp() * 1000)


def hush(case: AlertCase, span: int, **more: object) -> None:
    made = Silence("acme", "night*", "new disks", "me", case.now, case.now + span)
    made = msgspec.structs.replace(made, **more)
    case.kept.notes.put_note(note_key(SILENCE, "s1"), msgspec.to_builtins(made), case.wall_ns(), made.ends * 10**6)


def words(case: AlertCase) -> dict[str, list[str]]:
    return {kind: [word for word, _ in server.notifications] for kind, server in case.servers.items()}


def test_a_silence_sends_nothing_until_it_expires_then_sends_open_alerts(case: AlertCase) -> None:
    hush(case, HOUR)
    case.alerting.broken(problem(1, case.now))
    case.alerting.broken(problem(1, case.now, "DRIFT"))
    case.run(30 * MINUTE, MINUTE)
    listing = Listing()
    listing.take(case.kept.notes, case.wall_ns())
    assert [row.silence for row in listing.alerts(case.now)] == ["s1", "s1"], "it is recorded"
    case.alerting.mended("DRIFT", problem(1, case.now).job)
    case.run(30 * MINUTE - 1, MINUTE)
    assert all(server.requests == 0 for server in case.servers.values())
    case.run(MINUTE)
    assert words(case) == {kind: ["opened"] for kind in KINDS}


def test_a_removed_silence_ends_immediately(case: AlertCase) -> None:
    hush(case, HOUR)
    case.alerting.broken(problem(1, case.now))
    case.run(MINUTE)
    case.kept.notes.put_note(note_key(SILENCE, "s1"), None, case.wall_ns())
    case.run(MINUTE)
    assert words(case) == {kind: ["opened"] for kind in KINDS}


def test_a_failure_that_recovered_during_a_silence_is_never_sent(case: AlertCase) -> None:
    hush(case, HOUR)
    case.alerting.broken(problem(1, case.now))
    case.run(50 * MINUTE, MINUTE)
    case.alerting.broken(problem(2, case.now))
    case.alerting.met("acme", "nightly", (case.now + 1) * 10**6)
    case.run(3 * HOUR, MINUTE)
    assert all(server.requests == 0 for server in case.servers.values())


def test_an_alert_sent_before_a_silence_stays_open_and_its_resolution_is_sent(case: AlertCase) -> None:
    """An Alertmanager would take silence for its end, so it goes on to hear of what is open."""
    case.alerting.broken(problem(1, case.now, "DRIFT"))
    case.run(MINUTE)
    told = {kind: ["opened"] for kind in KINDS}
    assert words(case) == told
    hush(case, HOUR)
    case.run(50 * MINUTE, MINUTE)
    case.servers["alertmanager"].look()  # type: ignore[attr-defined]
    assert words(case) == told
    case.alerting.mended("DRIFT", problem(1, case.now).job)
    case.run(MINUTE)
    assert words(case) == {kind: ["opened", "resolved"] for kind in KINDS}


def test_another_contract_is_not_covered(case: AlertCase) -> None:
    hush(case, HOUR, contract="weekly")
    case.alerting.broken(problem(1, case.now))
    case.run(MINUTE)
    assert words(case) == {kind: ["opened"] for kind in KINDS}


@pytest.mark.parametrize(
    ("text", "now", "latest"),
    [
        ("Sat 22:00", "2026-03-10T12:00", "2026-03-07T21:00"),
        ("saturday 22:00", "2026-03-07T21:00", "2026-03-07T21:00"),
        ("sat 22:00", "2026-03-07T20:59", "2026-02-28T21:00"),
        ("22:00", "2026-03-10T12:00", "2026-03-09T21:00"),
        ("daily 0:05", "2026-03-10T23:04", "2026-03-09T23:05"),
        ("Mon-Fri 18:30", "2026-03-08T12:00", "2026-03-06T17:30"),
        ("Sat,Sun 18:30", "2026-03-09T12:00", "2026-03-08T17:30"),
        ("Sat-Mon 18:30", "2026-03-10T12:00", "2026-03-09T17:30"),
        ("Sun 02:30", "2026-03-29T12:00", "2026-03-29T01:30"),  # skipped that night: an hour later
        ("Sun 02:30", "2026-10-25T12:00", "2026-10-25T00:30"),  # comes twice: the first one
    ],
)
def test_recurring_times_use_the_local_zone(text: str, now: str, latest: str) -> None:
    assert every_of(text).latest(at(now), ZURICH) == at(latest)


@pytest.mark.parametrize("text", ["", "Sat", "25:00", "Sat 22:60", "S 22:00", "T 1:00", "Mon-Tue-Wed 1:00", "x 22:00"])
def test_an_invalid_recurrence_is_rejected_with_an_example(text: str) -> None:
    with pytest.raises(UsageError, match="use 'Sat 22:00'"):
        every_of(text)


def test_a_recurring_silence_is_active_only_in_its_window() -> None:
    weekly = Silence("*", "*", "backup", "me", at("2026-03-07T21:30"), 0, "Sat 22:00", "Europe/Zurich", 2 * HOUR)
    assert [
        weekly.until(at(now)) and 1
        for now in (
            "2026-03-07T21:29",  # it did not exist yet
            "2026-03-07T21:30",
            "2026-03-07T22:59",
            "2026-03-07T23:00",
            "2026-03-14T21:00",
            "2026-04-04T20:00",  # summer time
            "2026-04-04T22:00",
        )
    ] == [0, 1, 1, 0, 1, 1, 0]
    assert weekly.until(at("2026-03-07T22:59")) == at("2026-03-07T23:00")
    ended = msgspec.structs.replace(weekly, ends=at("2026-03-14T21:30"))
    assert ended.until(at("2026-03-14T21:00")) == at("2026-03-14T21:30")
    assert ended.until(at("2026-03-14T21:30")) == 0


@pytest.mark.parametrize(
    ("more", "says"),
    [
        ({"reason": ""}, "reason of a silence must have 1 to 200"),
        ({"owner": "a\nb"}, "owner of a silence must have 1 to 200"),
        ({"ends": 5}, "end before it starts"),
        ({"every": "Sat 22:00", "lasts": 8 * 24 * HOUR}, "at most 7d each time"),
        ({"every": "Sat 22:00", "lasts": HOUR, "zone": "Zurich"}, "use a name like Europe/Berlin"),
    ],
)
def test_an_invalid_silence_is_rejected(more: dict[str, object], says: str) -> None:
    good = Silence("*", "*", "backup", "me", 10, 20)
    check_silence(good, 15)
    with pytest.raises(UsageError, match=says):
        check_silence(msgspec.structs.replace(good, **more), 15)


def test_an_update_that_a_silence_interrupted_is_sent_once_with_its_news() -> None:
    with closing(AlertCase("webhook")) as case:
        server = case.servers["webhook"]
        case.alerting.broken(problem(1, case.now, series="import", what="failed"))
        case.run(MINUTE)
        server.faults.extend([Fault(503)] * 100)
        case.alerting.broken(problem(2, case.now, series="export", what="failed"))
        case.run(30_000)
        hush(case, 2 * MINUTE)
        case.run(MINUTE)
        server.faults.clear()
        case.run(5 * MINUTE)
        sent = [(sorted(body["data"]["affected"]), body["data"].get("update")) for body in server.bodies]
        assert sent == [(["import"], None), (["export", "import"], True)]


def test_an_update_keeps_its_id_when_a_silence_interrupts_its_retries():
    with closing(AlertCase("webhook")) as case:
        server = case.servers["webhook"]
        case.alerting.broken(problem(1, case.now, series="import", what="failed"))
        case.run(MINUTE)
        server.faults.extend([Fault(503, taken=True)] * 100)
        case.alerting.broken(problem(2, case.now, series="export", what="failed"))
        case.run(30_000)
        hush(case, 2 * MINUTE)
        case.run(MINUTE)
        server.faults.clear()
        case.run(5 * MINUTE)
        assert len(server.seen) == 2, "the opening and one update"


def test_an_update_waits_under_its_id_while_only_its_own_series_is_silenced():
    with closing(AlertCase("webhook")) as case:
        server = case.servers["webhook"]
        case.alerting.broken(problem(1, case.now, series="import", what="failed"))
        case.run(MINUTE)
        server.faults.extend([Fault(503, taken=True)] * 100)
        case.alerting.broken(problem(2, case.now, series="export", what="failed"))
        case.run(30_000)
        hush(case, 10 * MINUTE, series="export")
        case.run(5_000)
        server.faults.clear()
        case.run(20 * MINUTE)
        assert len(server.seen) == 2, "the opening and one update"


@pytest.mark.parametrize(("remind", "updates"), [(0, [None]), (4 * MINUTE, [None, None, None])])
def test_a_silenced_update_becomes_no_reminder_and_holds_none_back(remind, updates):
    with closing(AlertCase("webhook")) as case:
        server = case.servers["webhook"]
        case.alerting.broken(problem(1, case.now, series="import", what="failed", remind_ms=remind))
        case.run(MINUTE)
        server.faults.extend([Fault(503)] * 100)
        case.alerting.broken(problem(2, case.now, series="export", what="failed", remind_ms=remind))
        case.run(30_000)
        hush(case, 10 * MINUTE, series="export")
        case.run(5_000)
        server.faults.clear()
        case.run(9 * MINUTE)
        assert [body["data"].get("update") for body in server.bodies] == updates
        case.run(2 * MINUTE)
        assert sorted(server.bodies[len(updates)]["data"]["affected"]) == ["export", "import"]
