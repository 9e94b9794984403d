"""From events to notifications, through the real fold and index: incidents, recoveries and receipts."""

from contextlib import closing

import pytest
from msgspec.structs import replace

from finality.features.alerts.checkpoints import position_of
from finality.features.alerts.explain_notifications import MISSES_OF_JOB, notifications_of
from finality.features.alerts.rules.upstream import upstream_of
from finality.features.alerts.silences import SILENCES, Silence
from finality.settings import ReceiverOptions
from support.across_runs.dependent_runs import MINUTE, SECOND
from support.across_runs.pipeline_day import TEAMS, PipelineDay
from support.across_runs.watched_site import DAY, HOUR, MIDNIGHT
from support.web.alert_receivers import SECRET, Fault, SlackServer, WebhookServer

AFTER = {"after": [{"series": "import", "within": "1h"}]}
FLEET = {"selector": {"job": "fleet.*"}}


def messages(site, wait=10 * SECOND):
    site.wait(wait)
    site.sent()
    return [(body["type"].rpartition(".")[2], body["data"]["summary"]) for body in site.bodies]


def kinds(site, wait=10 * SECOND):
    return [kind for kind, _ in messages(site, wait)]


def receipt(site, run):
    row = site.jobs.job(run.job)
    notes = site.case.kept.notes
    MISSES_OF_JOB.attach(notes)
    found = notifications_of(row.run, 0, position_of(row.epoch, row.number), notes, "1h", site.case.wall_ns())
    return found.notifications[0]


def silence(site, contract, **fields):
    made = Silence("*", contract, "maintenance", "on-call", site.case.now, site.case.now + 600_000, **fields)
    SILENCES.put(site.case.kept.notes, "s1", made, site.case.wall_ns())


def make_recurring(site, *names):
    for _ in range(2):
        for name in names:
            site.run(name)
        site.wait(DAY)


@pytest.mark.slow
def test_thirty_dependants_give_each_receiver_one_opening_one_update_and_one_recovery(tmp_path, monkeypatch):
    with closing(PipelineDay(tmp_path, monkeypatch)) as day:
        servers = day.case.servers
        servers |= {team: WebhookServer(lambda: day.case.now) for team in TEAMS[1:]}
        day.use_receivers(**{team: ReceiverOptions("webhook", servers[team].url, SECRET) for team in TEAMS[1:]})
        day.bad_morning()
        (incident,) = [alert for alert in day.case.alerting.outbox.alerts.values() if not alert.incident]
        assert incident.root.series == "import"
        assert incident.affected_count == 31
        first_hour = {team: len(servers[team].bodies) for team in TEAMS}
        day.good_morning()
    for team in TEAMS:
        sent = [body["type"].rpartition(".")[2] for body in servers[team].bodies]
        assert sent[: first_hour[team]] == ["opened", "reminder"]
        assert sent[first_hour[team] :] in (["resolved"], ["reminder", "resolved"]), "the second hour has an update too"
        opening, *_, ending = (body["data"] for body in servers[team].bodies)
        assert opening["summary"].startswith("import (default) failed")
        assert ending["why"] == "recovered"
        assert set(ending["affected"]) - {"import"} == {f"{team}-{number}" for number in range(10)}


@pytest.mark.parametrize("hidden_by", ["filter", "silence"])
def test_a_receiver_not_notified_of_the_root_is_notified_of_its_own_series(watched, hidden_by):
    site = watched(**{"import": {}, "report": AFTER})
    if hidden_by == "filter":
        site.use_receivers(webhook=replace(site.case.receivers["webhook"], contracts=("report*",)))
    else:
        silence(site, "import")
    root = site.run("import", "FAILED", message="no input")
    assert messages(site) == []
    report = site.run("report")
    assert messages(site) == [("opened", "import (default) failed (1 more job affected): no input")]
    assert site.bodies[0]["data"]["contract"] == "report"
    assert receipt(site, report).state == "merged"
    reason = {"filter": "webhook: its contracts do not match import", "silence": "s1 held it back (on-call"}[hidden_by]
    assert reason in receipt(site, root).text


def test_an_incident_opens_on_an_open_upstream_run_whose_miss_then_joins(watched):
    site = watched(**{"import": {}, "report": AFTER})
    root = site.start("import")
    site.wait(MINUTE)
    site.run("report", "FAILED")
    assert messages(site) == [("opened", "import (default) had not finished (1 more job affected)")]
    site.end(root, "FAILED")
    assert kinds(site) + kinds(site, MINUTE) == ["reminder"]


def test_an_incident_waits_for_its_open_root_although_the_dependant_has_recovered(watched):
    site = watched(**{"import": {}, "report": AFTER})
    root = site.start("import")
    site.wait(MINUTE)
    site.run("report", "FAILED")
    site.case.recover("report", "default")
    assert kinds(site) == ["opened"]
    site.end(root, "FAILED")
    assert kinds(site) + kinds(site, MINUTE) == ["reminder"]


def test_a_dependant_of_a_run_that_reported_too_late_joins_the_alert_of_its_slot(watched):
    site = watched(**{"import": {"expect": {"cron": "0 2 * * *"}, "settle": "none"}, "report": AFTER})
    slot = MIDNIGHT + 2 * HOUR
    site.until(slot + 10 * MINUTE)
    assert kinds(site) == ["opened"]
    times = {"start": str(slot), "at": str(slot + MINUTE)}
    site.event({"job": "default/canonical/prod/run/late", "name": "import", "phase": "CANCELLED", **times})
    site.run("report", "SKIPPED")
    assert "opened" not in kinds(site)


def test_a_root_is_found_through_a_run_that_never_started(watched):
    site = watched(**{"import": {}, "sales": AFTER, "report": {"after": [{"series": "sales", "within": "1h"}]}})
    site.run("import")
    site.run("sales")
    site.wait(3 * HOUR)
    site.run("import", "FAILED")
    assert kinds(site) == ["opened"]
    site.wait(90 * MINUTE)
    report = site.run("report", "FAILED")
    assert [(one.series, one.row is None) for one in upstream_of(report, site.jobs, site.problems._contract)] == [
        ("import", False),
        ("sales", True),
    ]


def test_a_dependant_that_fails_after_its_root_has_recovered_is_a_new_incident(watched):
    site = watched(**{"import": {}, "report": AFTER})
    site.run("import", "FAILED")
    site.run("report", "SKIPPED")
    assert kinds(site) == ["opened"]
    site.run("import")
    site.run("report", "FAILED")
    assert messages(site) == [("opened", "report (default) failed")]
    site.run("report")
    assert kinds(site) == ["resolved", "resolved"]


def test_the_earliest_failed_child_is_the_root_of_its_parent_run(watched):
    site = watched()
    dag = site.start("dag")
    site.run("extract", "FAILED", parent=dag["job"], message="timeout")
    site.run("load", "FAILED", parent=dag["job"])
    site.end(dag, "FAILED")
    assert messages(site) == [("opened", "extract (default) failed (2 more jobs affected): timeout")]


def test_a_silence_of_an_incident_covers_those_that_join_it(watched):
    site = watched(**{"import": {}, "report": AFTER})
    site.run("import", "FAILED")
    assert kinds(site) == ["opened"]
    silence(site, "import", alert=site.bodies[0]["data"]["alert"])
    report = site.run("report")
    assert (kinds(site) + kinds(site, 2 * MINUTE), receipt(site, report).silence) == ([], "s1")


def test_an_overlapping_success_hides_no_failure(watched):
    site = watched()
    first = site.start("backup")
    site.wait(MINUTE)
    site.run("backup")
    failed = site.end(first, "FAILED", message="disk full")
    assert (kinds(site), site.series("backup").status, receipt(site, failed).state) == (["opened"], "failing", "sent")
    site.run("backup")
    assert (kinds(site), site.series("backup").status) == (["resolved"], "ok")


def test_a_success_dated_in_the_future_hides_no_failure(watched):
    site = watched()
    site.end(
        site.start("backup") | {"job": "default/canonical/prod/run/ahead"},
        **dict.fromkeys(("start", "end", "at"), str(site.time + 2 * HOUR)),
    )
    site.run("backup", "FAILED")
    assert (kinds(site), site.series("backup").status) == (["opened"], "failing")


def test_each_series_of_a_contract_is_announced_and_must_recover(watched):
    site = watched(fleet=FLEET)
    make_recurring(site, "fleet.a", "fleet.b")
    site.run("fleet.a", "FAILED")
    assert kinds(site) == ["opened"]
    site.run("fleet.b", "FAILED", message="quota")
    assert messages(site, 30 * SECOND) == [
        ("reminder", "Update: fleet.b (default) failed (1 more job affected): quota")
    ]
    again = site.run("fleet.a", "FAILED")
    for name in ("fleet.c", "fleet.a"):
        site.run(name)
        assert kinds(site, 3 * HOUR) == []
    site.run("fleet.b")
    assert (site.sent(), receipt(site, again).state) == (["recovered"], "merged")


def test_updates_become_hourly_and_one_off_series_leave_after_the_quiet_period(watched):
    site = watched(fleet=FLEET)
    sent = []
    for number in range(12):
        site.run(f"fleet.{number}", "FAILED")
        sent += kinds(site, MINUTE)
    assert sent == ["opened"] + ["reminder"] * 5
    assert kinds(site, 55 * MINUTE) == ["reminder"]
    assert kinds(site, 10 * MINUTE) == ["resolved"]
    assert site.bodies[0]["data"]["why"] == "aged"


def test_a_silenced_failure_is_sent_afterwards_although_another_series_succeeded(watched):
    site = watched(fleet=FLEET)
    silence(site, "fleet")
    site.run("fleet.a", "FAILED")
    site.run("fleet.b")
    assert (kinds(site), kinds(site, 10 * MINUTE)) == ([], ["opened"])


def test_a_failure_that_recovered_while_receivers_were_down_is_still_sent(watched):
    site = watched()
    slack = site.case.servers["slack"] = SlackServer(lambda: site.case.now)
    site.use_receivers(slack=ReceiverOptions("slack", slack.url))
    for server in site.case.servers.values():
        server.faults.extend([Fault(503)] * 9)
    failed = site.run("backup", "FAILED", message="disk full")
    assert (kinds(site), receipt(site, failed).state, "503" in receipt(site, failed).text) == ([], "pending", True)
    site.run("backup")
    for server in site.case.servers.values():
        server.faults.clear()
    assert kinds(site) == ["opened", "resolved"]
    (text,) = slack.texts
    assert text.startswith(
        "Recovered after 30 s: backup (default) is OK again; at 2024-10-04 00:00 UTC it failed: disk full\n"
    )


def test_a_miss_that_was_amended_before_the_validator_read_it_is_still_sent(watched, monkeypatch):
    site = watched(load={})
    with monkeypatch.context() as stopped:
        stopped.setattr(site.problems, "step", list)
        site.end(first := site.start("load", attempt=1), "FAILED")
        assert site.end(first | {"attempt": 2, "start": str(site.time)}).outcome == "SATISFIED"
    assert kinds(site) == ["opened", "resolved"]


def test_a_missed_slot_reads_as_it_does_on_the_dashboard(watched):
    site = watched(load={"expect": {"cron": "0 3 * * *", "grace": "15m"}})
    title = "load (default) missed its 03:00 UTC slot: no run had started by 03:15 UTC"
    assert messages(site, 4 * HOUR) == [("opened", title)]


def test_receipts_name_the_threshold_the_import_and_the_disabled_receiver(watched):
    site = watched(flaky={"alerts": {"failureThreshold": 2}})
    site.case.servers["webhook"].faults.append(Fault(410))
    old = dict.fromkeys(("start", "end", "at"), str(site.time - DAY)) | {"stored": str(site.time)}
    imported = site.end({"job": "default/canonical/prod/run/old", "name": "old"}, "FAILED", **old)
    runs = site.run("flaky", "FAILED"), imported, site.run("backup", "FAILED")
    assert kinds(site) + kinds(site) + kinds(site) == []
    assert [receipt(site, run).state for run in runs] == ["below_threshold", "history", "failed"]


def test_a_burst_gets_a_summary_with_updates_even_if_each_series_has_a_contract(watched):
    site = watched(**{f"job{number}": {} for number in range(15)})
    sent = []
    for numbers in (range(12), range(12, 15)):
        for number in numbers:
            site.event(site.start(f"job{number}") | {"phase": "FAILED"})
        sent += messages(site)
    sent += messages(site, MINUTE)
    assert sent == [
        ("opened", "12 jobs of default have failed"),
        ("reminder", "Update: 15 jobs of default have failed"),
    ]


def test_a_receiver_for_budgets_gets_one_opening_for_an_incident(watched):
    objective = {"objective": {"met": "96%"}}
    site = watched(**{"import": objective, "report": AFTER | objective})
    site.use_receivers(webhook=replace(site.case.receivers["webhook"], causes=("BUDGET",)))
    site.run("import", "FAILED")
    report = site.run("report", "FAILED")
    assert site.sent() == ["BUDGET"]
    for burning, count in (({report.job}, 0), (set(), 1)):
        site.case.alerting.only("BUDGET", burning)
        site.case.run(10_000)
        assert len(site.case.servers["webhook"].bodies) == count


def test_an_earlier_run_that_fails_later_gives_an_update(watched):
    site = watched()
    first = site.start("backup")
    site.wait(MINUTE)
    site.run("backup", "FAILED")
    assert kinds(site) == ["opened"]
    site.end(first, "FAILED", message="disk full")
    assert messages(site, MINUTE) == [("reminder", "Update: backup (default) failed (2 misses): disk full")]


def test_an_overdue_run_recovers_while_it_waits_for_its_outcome_and_stays_recovered(watched):
    site = watched(load={"limits": {"runTime": "1m"}, "compensations": [{"on": "VIOLATED", "action": "again"}]})
    late = site.start("load")
    assert kinds(site, 3 * MINUTE) == ["opened"]
    assert site.end(late).outcome == ""
    site.run("load")
    assert kinds(site) == ["resolved"]
    assert kinds(site, HOUR) + kinds(site, HOUR) == []
    assert site.jobs.job(late["job"]).run.miss
