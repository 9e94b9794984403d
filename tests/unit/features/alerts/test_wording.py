"""What a message says about each kind of miss, from events through the real state machine, index and outbox."""

import re

import pytest
from msgspec.structs import replace

from finality.core.contracts.format_durations import rounded_duration
from finality.core.error_line import error_line
from finality.features.alerts.alert_state import BrokenJob, described
from finality.features.alerts.brief import brief_of
from finality.features.alerts.notification import AlertNotification, news_of, text_of
from finality.features.alerts.title import title_of
from finality.features.alerts.unmet_requirement_text import unmet_in_words
from finality.settings import ReceiverOptions
from support.across_runs.dependent_runs import MINUTE, SECOND, run
from support.across_runs.watched_site import HOUR, MIDNIGHT
from support.api.alert_case import AlertCase, problem
from support.tree import ROOT
from support.web.alert_receivers import SlackServer

ROWS = {"targetState": {"metrics": {"rows": "> 0"}}}


def sent(site, wait=10 * SECOND):
    site.wait(wait)
    site.sent()
    return [body["data"] for body in site.bodies]


def titles(site, wait=10 * SECOND):
    return [data["summary"] for data in sent(site, wait)]


def add_slack(site):
    server = site.case.servers["slack"] = SlackServer(lambda: site.case.now)
    site.use_receivers(slack=ReceiverOptions("slack", server.url))
    return server.texts


def test_a_metric_miss_shows_its_value_and_its_recovery_reads_as_ok(watched):
    site = watched(load=ROWS | {"alerts": {"groupBy": "series"}})
    site.end(site.start("load"), metrics={"rows": "0"})
    assert titles(site) == ["load (default) failed: wrote 0 rows; the contract requires more than 0"]
    site.end(site.start("load"), metrics={"rows": "7"})
    (title,) = titles(site)
    assert title.startswith("Recovered after ")
    assert title.endswith(": load (default) is OK again")


def test_a_failed_run_shows_its_host_and_omits_implied_requirements(watched):
    site = watched(load=ROWS | {"owner": "ingest", "splitBy": ["host", "db"]})
    texts = add_slack(site)
    site.run("load", "FAILED", "default", message="OSError: disk full", labels={"host": "pg2", "db": "shop"})
    sent(site)
    lines = ["load (default) failed: OSError: disk full", "Host: pg2", "Instance: db=shop", "Owner: ingest"]
    assert [text.splitlines() for text in texts] == [[*lines, "Open in Finality"]]


@pytest.mark.parametrize("is_same_run", [False, True])
@pytest.mark.parametrize(
    ("host", "rows"), [("web1", ["Host: web1"]), ("web2", ["Succeeded on: web2", "Failed on: web1"])]
)
def test_a_recovery_names_the_host_that_succeeded(watched, is_same_run, host, rows):
    site = watched(load={"alerts": {"groupBy": "series"}})
    texts = add_slack(site)
    failed = site.run("load", "FAILED", "default", attempt=1, labels={"host": "web1", "finality.ping": "true"})
    sent(site)
    again = {"job": failed.job, "attempt": 2} if is_same_run else {"job": f"{failed.job}-next"}
    site.end({"name": "load", "start": str(site.time), "labels": {"host": host, "finality.ping": "true"}} | again)
    sent(site)
    title, *lines = texts[-1].splitlines()
    assert title.endswith("load (default) is OK again")
    assert lines == [*rows, "Open in Finality"]


def test_a_recovery_names_no_host_if_the_success_reported_none(watched):
    site = watched(load={"alerts": {"groupBy": "series"}})
    texts = add_slack(site)
    site.run("load", "FAILED", labels={"host": "web1"})
    sent(site)
    site.run("load")
    sent(site)
    assert "is OK again" in texts[-1]
    assert "web1" not in texts[-1]


def test_a_missed_slot_omits_implied_requirements(watched):
    site = watched(load=ROWS | {"limits": {"runTime": "10m"}, "expect": {"cron": "0 3 * * *", "grace": "90s"}})
    texts = add_slack(site)
    sent(site, 4 * HOUR)
    assert texts == ["load (default) missed its 03:00 UTC slot: no run had started by 03:01:30 UTC\nOpen in Finality"]


def test_a_slot_keeps_its_seconds(watched):
    site = watched(load={"expect": {"onCalendar": "03:00:20", "grace": "15m"}})
    assert titles(site, 4 * HOUR) == ["load (default) missed its 03:00:20 UTC slot: no run had started by 03:15:20 UTC"]


@pytest.mark.parametrize(("deadline", "time"), [("1h", "01:00"), ("1h30s", "01:00:30")])
def test_a_run_that_is_open_at_its_deadline_names_the_time(watched, deadline, time):
    site = watched(load=ROWS | {"deadline": deadline})
    site.start("load")
    site.wait(HOUR + MINUTE)
    assert titles(site, 2 * MINUTE) == [f"load (default) timed out: had not ended by its {time} UTC deadline"]


def test_the_deadline_of_a_run_that_started_late_counts_from_its_slot(watched):
    site = watched(load={"deadline": "70s", "expect": {"cron": "13 3 * * *", "grace": "1m"}})
    site.until(MIDNIGHT + 3 * HOUR + 13 * MINUTE + 45 * SECOND)
    site.start("load")
    site.wait(2 * MINUTE)
    assert titles(site, 2 * MINUTE) == ["load (default) timed out: had not ended by its 03:14:10 UTC deadline"]


def test_slack_uses_the_schedule_zone_and_no_tenant_but_webhooks_use_utc(watched):
    site = watched(load={"expect": {"cron": "0 3 * * *", "zone": "Europe/Zurich", "grace": "90s"}})
    texts = add_slack(site)
    site.case.alerting.only_tenant = "default"
    (data,) = sent(site, 4 * HOUR)
    assert texts == ["load missed its 03:00 CEST slot: no run had started by 03:01:30 CEST\nOpen in Finality"]
    assert data["summary"] == "load (default) missed its 01:00 UTC slot: no run had started by 01:01:30 UTC"
    assert data["jobs"][0].keys().isdisjoint({"zone", "gist", "downstream", "wordings"})


def test_a_missed_interval_says_what_was_expected(watched):
    site = watched(load={"expect": {"successEvery": "2h", "grace": "1m"}})
    (title,) = titles(site, 3 * HOUR)
    assert re.fullmatch(
        r".* missed its slot: no run had succeeded by 02:01.* UTC; the contract expects one every 2 h", title
    )


def test_a_run_that_is_open_at_its_finish_time_names_the_time(watched):
    site = watched(load=ROWS | {"expect": {"cron": "0 3 * * *", "finishBy": "04:00"}})
    site.until(MIDNIGHT + 3 * HOUR)
    site.start("load")
    site.wait(HOUR + MINUTE)
    assert titles(site, 2 * MINUTE) == ["load (default) timed out: had not ended by its 04:00 UTC deadline"]


def test_a_further_attempt_that_is_open_at_its_deadline_names_the_time(watched):
    site = watched(load={"deadline": "10m"})
    job = site.run("load", attempt=1).job
    site.until(MIDNIGHT + HOUR)
    site.event({"job": job, "attempt": 2, "start": str(site.time), "phase": "RUNNING", "at": str(site.time)})
    site.wait(11 * MINUTE)
    assert titles(site) == ["load (default) timed out: a further attempt had not ended by 01:10 UTC, its time limit"]


def test_a_run_that_ended_late_says_by_how_much(watched):
    site = watched(load={"deadline": "1h"})
    (started,) = run("load", 0, site.time, None)
    site.wait(64 * MINUTE + 12 * SECOND)
    site.end(started | {"created": started["start"]})
    assert titles(site) == ["load (default) timed out: ended 4 min after its 01:00 UTC deadline"]


def test_an_update_keeps_the_owner_runbook_and_host_of_the_root(watched):
    root = {"owner": "ingest", "runbook": "https://wiki.example.com/import"}
    dependant = {"owner": "analytics", "runbook": "https://wiki.example.com/report"}
    site = watched(**{"import": root, "report": dependant | {"after": [{"series": "import", "within": "1h"}]}})
    texts = add_slack(site)
    site.run("import", "FAILED", message="KeyError: 'id'", labels={"host": "etl-1"})
    sent(site)
    site.run("report", labels={"host": "bi-1"})
    (update,) = sent(site, 2 * MINUTE)
    assert update["summary"] == "Update: import (default) failed (1 more job affected): KeyError: 'id'"
    assert update.items() >= root.items()
    assert {"Host: etl-1", "Owner: ingest", "Affects: report"} <= set(texts[-1].splitlines())


def test_a_root_that_has_not_finished_gives_its_own_owner(watched):
    site = watched(**{"import": {"owner": "ingest"}, "report": {"owner": "analytics", "after": [{"series": "import"}]}})
    site.start("import")
    site.wait(MINUTE)
    site.run("report")
    (opening,) = sent(site, MINUTE)
    assert opening["summary"].startswith("import (default) had not finished")
    assert opening["owner"] == "ingest"


@pytest.mark.parametrize("path", sorted((ROOT / "tests/data/error-output").glob("*.txt")), ids=lambda path: path.stem)
def test_the_stored_excerpt_of_real_output_has_the_same_error(path):
    output = path.read_text()
    assert described(problem(1, 0, message=output)).error == error_line(output)


def test_an_error_budget_in_an_incident_shows_its_counts_and_remainder(watched):
    site = watched(load={"objective": {"met": "95%"}})
    texts = add_slack(site)
    site.run("load", "FAILED")
    sent(site)
    sent(site, 2 * MINUTE)
    assert re.search(
        r"Error budget: load: 1 of 1 run missed in the last \w+; 0% of the budget is left", "\n".join(texts)
    )


def test_a_summary_gives_an_example_of_the_error(watched):
    site = watched(load={})
    texts = add_slack(site)
    for number in range(12):
        site.event(site.start(f"copy-{number}", "default") | {"phase": "FAILED", "message": "disk full"})
    sent(site, MINUTE)
    title, example, *_ = texts[0].splitlines()
    assert title == "12 jobs of default have failed"
    assert example.endswith(" failed: disk full")


def test_an_alert_that_is_only_held_against_flapping_sends_no_reminder():
    case = AlertCase("webhook")
    for number in range(2):
        case.alerting.broken(problem(number, case.now, "AT_RISK", remind_ms=60_000))
        case.run(10_000)
        case.alerting.only("AT_RISK", [])
        case.run(10_000)
    case.run(300_000, 10_000)
    case.close()
    kinds = [body["type"].rpartition(".")[2] for body in case.servers["webhook"].bodies]
    assert kinds == ["opened", "resolved", "opened"]


@pytest.mark.parametrize(
    ("item", "expected", "actual", "words"),
    [
        ("metrics.rows", ">= 10000", "1", "wrote 1 row; the contract requires at least 10,000"),
        ("metrics.rows", "> 0", "MISSING", "the metric rows was not reported; the contract requires more than 0"),
        ("metrics.auc", ">= 0.92", "0.907234981", "auc was 0.90723; the contract requires at least 0.92"),
        ("metrics.loss", "<= 0.5", "0.50000001", "loss was 0.50000001; the contract requires at most 0.5"),
        ("runTime", "<= 10m", "14m3s12ms", "ran 14 min; the contract allows 10 min"),
        ("runTime", "<= 1m30s", "1m30s324ms510us", "ran 0.3 s longer than the 1 min 30 s that the contract allows"),
        ("runTime", "<= 10m", "-3s46ms640us53ns", "its run time was -3 s; the contract requires at most 10 min"),
        ("deadline", "<= 1m30s", "1m42s324ms", "ended 12 s after its 1 min 30 s deadline"),
        ("finishBy", "06:00", "4m2s late", "ended 4 min after its 06:00 deadline"),
        ("retries", "<= 2", "3", "needed 3 retries; the contract allows at most 2"),
        ("stage", "Applied", "Approved", "reached only the stage Approved; the contract requires Applied"),
        ("predicates.few", "errors < 5", "false", "the condition few was false; the contract requires errors < 5"),
        ("after.a%20b", "SATISFIED before this run", "VIOLATED", "it depends on a b, which had failed"),
        ("followedBy.b", "follows within 5m", "no run followed within 5m", "no run of b followed within 5m"),
        ("phase", "SUCCEEDED", "CONFLICT", "its reports contradict each other"),
    ],
)
def test_each_unmet_requirement_has_a_description(item, expected, actual, words):
    assert unmet_in_words({item: expected}, {item: actual}) == [words]


@pytest.mark.parametrize(
    ("seconds", "words"),
    [(0.01, "less than 0.1 s"), (0.97, "1 s"), (59.6, "1 min"), (90.3, "1 min 30 s"), (3_590, "1 h"), (1e5, "1 d 4 h")],
)
def test_a_duration_is_rounded(seconds, words):
    assert rounded_duration(int(seconds * 1e9)) == words


@pytest.mark.parametrize(
    ("cause", "fields", "title"),
    [
        ("PROBE", {"text": "its probe says: HTTP 503"}, "1 job of load (acme) fails its liveness probe: HTTP 503"),
        (
            "DRIFT",
            {"state": "failed", "message": "OSError: disk full"},
            "load (acme) failed, and no further attempt has succeeded: OSError: disk full",
        ),
    ],
)
def test_the_message_about_an_open_job_says_what_is_wrong_once(cause, fields, title):
    phase = "FAILED" if cause == "DRIFT" else "RUNNING"
    job = BrokenJob("acme/a/b/c/1", {"phase": "SUCCEEDED"}, {"phase": phase}, 0, 1, series="load", **fields)
    news = AlertNotification("id", 1, True, "acme", "load", cause, 1, (job,), 0, 0, "")
    assert (title_of(news), brief_of(news)) == (title, [])


def test_no_full_stop_comes_before_a_semicolon():
    job = BrokenJob("acme/a/b/c/1", {}, {}, 0, 1, series="load", message="The disk is full.", what="failed")
    news = AlertNotification("id", 1, True, "acme", "load", "VIOLATED", 1, (job,), 0, 0, "")
    assert "full; this happened at " in title_of(news._replace(is_late=True))
    assert title_of(news).endswith("full.")
    assert ".;" not in text_of(replace(job, text="Set a deadline."))


def test_a_missed_slot_is_not_counted_as_a_failed_run(watched):
    site = watched(load={"expect": {"cron": "0 3 * * *", "grace": "90s"}, "alerts": {"groupBy": "series"}})
    sent(site, 4 * HOUR)
    site.run("load", "FAILED", "default", message="OSError: disk full")
    assert titles(site, MINUTE) == ["Update: load (default) failed (2 misses): OSError: disk full"]


def test_a_missed_slot_and_its_late_run_are_one_miss(watched):
    site = watched(load={"expect": {"cron": "0 3 * * *", "grace": "90s"}, "alerts": {"groupBy": "series"}})
    slot = site.time + 3 * HOUR
    sent(site, 4 * HOUR)
    site.run("load", "FAILED", "default", message="OSError: disk full", slot=str(slot))
    shown = titles(site, MINUTE)
    (alert,) = site.case.alerting.outbox.alerts.values()

    assert alert.count == 1
    assert shown == ["Update: load (default) failed: OSError: disk full"]
    assert title_of(news_of(alert, alert.turn, True, "")) == "load (default) failed: OSError: disk full"

    site.run("load", "FAILED", "default", slot=str(slot))
    titles(site, MINUTE)
    assert "(2 misses)" in title_of(news_of(alert, alert.turn, True, ""))
