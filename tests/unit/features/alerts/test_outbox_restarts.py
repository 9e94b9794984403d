"""The outbox across crashes, failovers, upgrades and its storage limit."""

from itertools import count

import pytest
from msgspec.structs import replace

from finality.features.alerts.alert_state import ALERTS, DeliveryState, StoredAlert, ident_of
from finality.features.alerts.checkpoints import MARKS, Mark, position_of
from finality.features.alerts.outbox import state_machine
from finality.features.alerts.outbox.conditions import add_job
from finality.features.alerts.outbox.miss_records import MISSES
from support.across_runs.dependent_runs import MINUTE, SECOND, contract
from support.across_runs.watched_site import DAY, WatchedSite


class Killed(BaseException):
    pass


def play_with_a_crash(site, writes_left):
    """The validator dies before its nth write to the notes. Returns whether it got that far."""
    write = site.case.kept.notes.put_note
    writes = count(writes_left, -1)

    def dying(key, *rest):
        if key.startswith(b"alert") and next(writes) == 0:
            raise Killed
        write(key, *rest)

    site.case.kept.notes.put_note = dying
    has_died = False
    story = [("import", "FAILED"), ("report", "FAILED"), ("other", "FAILED")]
    for name, phase in [*story, *((name, "SUCCEEDED") for name, _ in story)]:
        site.run(name, phase)
        for _ in range(3):
            try:
                site.wait(30 * SECOND)
                site.case.settle()
            except Killed:
                has_died = True
                site.use_receivers()
    return has_died


@pytest.mark.slow
def test_a_crash_before_any_write_loses_no_notification_and_adds_none(tmp_path_factory, monkeypatch):
    contracts = [
        contract("import", {"settle": "none"}),
        contract("report", {"settle": "none", "after": [{"series": "import"}]}),
    ]
    for step in count():
        site = WatchedSite(tmp_path_factory.mktemp("site"), monkeypatch, contracts)
        has_died = play_with_a_crash(site, step)
        vars(site.case.kept.notes).pop("put_note", None)
        site.close()
        server = site.case.servers["webhook"]
        assert [word for word, _ in server.notifications if word != "reminder"] == ["opened"] * 2 + ["resolved"] * 2, (
            step
        )
        assert {job["series"] for body in server.bodies for job in body["data"]["jobs"]} == {
            "import",
            "report",
            "other",
        }
        stored = MISSES.all(site.case.kept.notes, site.case.wall_ns()).values()
        assert sorted(miss.receipts["webhook"].state for miss in stored) == ["merged", "sent", "sent"], step
        if not has_died:
            break
    assert step > 25


@pytest.mark.parametrize("is_overtaken", [False, True])
@pytest.mark.parametrize("is_earlier_release", [False, True])
def test_a_cursor_from_a_lost_history_skips_nothing_and_repeats_nothing(
    watched, monkeypatch, is_overtaken, is_earlier_release
):
    site = watched()
    site.run("before", "FAILED")
    assert site.sent() == ["VIOLATED"]
    index = site.case.alerting.cursors()[0].index + 4
    lost = Mark(position_of(0, index)) if is_earlier_release else Mark(position_of(1, index), "ab" * 32, site.case.now)
    MARKS.put(site.case.kept.notes, "0", lost, site.case.wall_ns())
    site.use_receivers()
    if is_overtaken:
        monkeypatch.setattr(site.problems, "step", list)
    for number in range(4):
        site.run(f"after{number}", "FAILED")
    if is_overtaken:
        site.use_receivers()
    site.wait(MINUTE)
    assert site.sent() == ["VIOLATED"] * 4


def test_an_open_alert_of_an_earlier_release_keeps_its_id_and_is_not_sent_again(watched, monkeypatch):
    site = watched(fleet={"selector": {"job": "fleet.*"}})
    monkeypatch.setattr(site.problems, "step", list)
    alert = StoredAlert("default", "fleet", "VIOLATED")
    alert.open("earlier", site.case.now, 0)
    names = [f"fleet.{number}" for number in range(7)]
    for name in names:
        problem = site.problems.problem("VIOLATED", site.jobs.job(site.run(name, "FAILED").job))
        add_job(alert, problem, site.case.now, 0)
    alert = replace(alert, deliveries={"webhook": DeliveryState(True, "taken", 1, 7, site.case.now)})
    ALERTS.put(site.case.kept.notes, ident_of("default", "fleet", "VIOLATED"), alert, site.case.wall_ns())
    site.use_receivers()
    for name in names:
        assert site.sent() == []
        site.run(name)
    site.case.run(5_000)
    assert [body["data"]["alert"] for body in site.case.servers["webhook"].bodies] == ["earlier"]


def test_storage_grows_only_with_misses_up_to_its_limit_and_expires(watched, monkeypatch):
    monkeypatch.setattr(state_machine, "MAX_MISSES", 3)
    site = watched()
    sent = []

    def stored():
        return [len(kind.all(site.case.kept.notes, site.case.wall_ns())) for kind in (MISSES, ALERTS)]

    for phase, sizes in (("SUCCEEDED", [0, 0]), ("FAILED", [3, 1])):
        for _ in range(8):
            site.run("poll", phase)
            sent += site.sent()
        assert stored() == sizes
    assert sent == ["VIOLATED"]
    assert [alert.count for alert in site.case.alerting.outbox.alerts.values()] == [8]
    site.run("other", "FAILED")
    assert site.sent() == ["VIOLATED"], "a new series is never dropped"
    site.run("poll")
    site.run("other")
    assert site.sent() == ["recovered"] * 2
    site.wait(8 * DAY)
    assert (site.sent(), stored(), site.case.alerting.outbox.misses.all) == ([], [0, 0], {})
