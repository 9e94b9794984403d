"""Replays runs that were recorded from real Spark, on the real services in virtual time."""

import sys
import tempfile
from datetime import datetime
from itertools import count
from pathlib import Path
from urllib.parse import quote

from promises.managed_series import Teams
from promises.virtual.substitution import load_product
from support.records.spark_recordings import recording

NUMBERS = count(1)
RERUN = {"on": "VIOLATED", "action": "rerun"}


def play(teams, name, keep=lambda event: True, is_reported=True):
    """Send each event and report at its time. Returns the run's jobs, and the notifications that it caused."""
    earlier_jobs = {job["key"] for job in teams.request("acme", "jobs?limit=200")["jobs"]}
    earlier_messages = len(teams.sent("acme"))
    events, reports = recording(name, teams.site.wall_ns(), next(NUMBERS))
    steps = [(report.get("end", report["start"]), "script-runs", [report]) for report in reports if is_reported]
    for event in filter(keep, events):
        steps.append((datetime.fromisoformat(event["eventTime"]).timestamp() * 1e9, "events/openlineage", event))
    for at_ns, path, body in sorted(steps, key=lambda step: step[0]):
        teams.site.wait(max(0, at_ns - teams.site.wall_ns()) / 1e9)
        teams.request("acme", path, body)
    teams.site.wait(150)
    jobs = [job for job in teams.request("acme", "jobs?limit=200")["jobs"] if job["key"] not in earlier_jobs]
    return jobs, teams.sent("acme")[earlier_messages:]


def outcomes(jobs, *series):
    return [job["outcome"] for name in series for job in jobs if job["series"] == name]


def kinds(messages):
    return [message["type"].rpartition(".")[2] for message in messages]


def a_caught_error_sends_no_notification(teams):
    jobs, messages = play(teams, "wrapped-caught")
    assert outcomes(jobs, "nightly", "spark.nightly") == ["SATISFIED", "SATISFIED"]
    assert messages == []
    (launcher,) = [job["key"] for job in jobs if job["series"] == "nightly"]
    assert len(teams.request("acme", f"jobs?parent={quote(launcher)}")["jobs"]) == 3
    (query,) = [job["key"] for job in jobs if job["outcome"] == "VIOLATED"]
    assert f"a part of {launcher}, which alerts" in teams.request("acme", f"jobs/{query}/notifications")["text"]


def each_crash_is_one_incident_with_its_error(teams):
    for name, error in [
        ("wrapped-error", "the ledger does not balance"),
        ("wrapped-four-writes", "[PATH_ALREADY_EXISTS]"),
        ("wrapped-missing", "[PATH_NOT_FOUND]"),
    ]:
        jobs, messages = play(teams, name)
        assert outcomes(jobs, "nightly", "spark.nightly") == ["VIOLATED", "VIOLATED"], jobs
        assert kinds(messages) == ["opened"], messages
        assert error in messages[0]["data"]["summary"], messages
        assert kinds(play(teams, "wrapped-caught")[1]) == ["resolved"]


def a_killed_driver_leaves_nothing_open(teams):
    jobs, messages = play(teams, "wrapped-error", lambda event: event["eventType"] in ("START", "RUNNING"))
    assert sorted(job["phase"] for job in jobs) == ["FAILED", "FAILED", "INCONCLUSIVE"]
    assert kinds(messages) == ["opened"]
    assert kinds(play(teams, "wrapped-caught")[1]) == ["resolved"]


def a_contract_on_the_application_joins_the_incident(teams):
    teams.apply("acme", "application", selector={"series": "spark.nightly"})
    _, messages = play(teams, "wrapped-missing")
    assert [kind for kind in kinds(messages) if kind != "reminder"] == ["opened"], messages
    assert "[PATH_NOT_FOUND]" in messages[0]["data"]["summary"], messages
    assert kinds(play(teams, "wrapped-caught")[1]) == ["resolved"]


def a_query_alerts_if_its_launcher_never_reports(teams):
    _, messages = play(teams, "wrapped-error", is_reported=False)
    assert kinds(messages) == ["opened"]
    assert "the ledger does not balance" in messages[0]["data"]["summary"], messages


def without_the_wrapper_an_application_with_a_failed_query_misses(teams):
    teams.apply("acme", "application", selector={"series": "spark.nightly"})
    jobs, messages = play(teams, "plain-error")
    assert outcomes(jobs, "spark.nightly") == ["VIOLATED"], jobs
    assert [kind for kind in kinds(messages) if kind != "reminder"] == ["opened"], messages
    assert "the ledger does not balance" in messages[0]["data"]["summary"], messages
    assert outcomes(play(teams, "plain-four-writes")[0], "spark.nightly") == ["VIOLATED"]


def without_a_launcher(event):
    """Make an application's event that of a run which no wrapper has linked, and keep it."""
    del event["run"]["facets"]["parent"]
    return True


def spark_without_the_wrapper_stays_quiet(teams):
    teams.apply("acme", "application", selector={"series": "spark.nightly"}, compensations=[RERUN])
    first_query = []

    def is_healthy(event):
        """Leave out the second query, which failed."""
        if "." in event["job"]["name"] and not first_query:
            first_query.append(event["run"]["runId"])
        return "." not in event["job"]["name"] or event["run"]["runId"] in first_query

    jobs, messages = play(teams, "plain-error", is_healthy)
    assert [job["outcome"] for job in jobs] == ["SATISFIED", "SATISFIED"], jobs
    assert messages == []


def an_application_without_a_query_alerts_and_starts_no_action(teams):
    jobs, messages = play(teams, "wrapped-missing", without_a_launcher, is_reported=False)
    assert [(job["phase"], job["outcome"]) for job in jobs] == [("INCONCLUSIVE", "VIOLATED")], jobs
    assert kinds(messages).count("opened") == 1, messages
    assert "Spark reported no query" in messages[0]["data"]["jobs"][0]["text"], messages
    assert teams.sent("rerun") == []


def the_wrappers_success_proves_an_application_without_a_query(teams):
    teams.apply("acme", "application", selector={"series": "spark.nightly"})
    jobs, messages = play(teams, "wrapped-caught", lambda event: "." not in event["job"]["name"])
    assert [job["outcome"] for job in jobs] == ["SATISFIED", "SATISFIED"], jobs
    assert messages == []


def a_detached_launcher_is_neither_met_nor_missed(teams):
    teams.apply("acme", "submit", settle="30s", compensations=[RERUN, RERUN | {"on": "UNPROVEN", "action": "ticket"}])
    now_ns = teams.site.wall_ns()
    report = {"name": "submit", "id": "1", "start": now_ns - 10**9, "end": now_ns}
    teams.request("acme", "script-runs", [report | {"phase": "SUCCEEDED", "reason": "DETACHED"}])
    teams.site.wait(150)
    (job,) = teams.request("acme", "jobs?series=submit")["jobs"]
    assert job["phase"] == "INCONCLUSIVE", job
    assert job["outcome"] == "UNPROVEN", job
    assert teams.sent("acme") + teams.sent("rerun") + teams.sent("ticket") == []


STORIES = {
    "proof": (
        the_wrappers_success_proves_an_application_without_a_query,
        a_detached_launcher_is_neither_met_nor_missed,
        spark_without_the_wrapper_stays_quiet,
        an_application_without_a_query_alerts_and_starts_no_action,
    ),
    "wrapped": (
        a_caught_error_sends_no_notification,
        each_crash_is_one_incident_with_its_error,
        a_killed_driver_leaves_nothing_open,
        a_contract_on_the_application_joins_the_incident,
        a_query_alerts_if_its_launcher_never_reports,
    ),
    "plain": (without_the_wrapper_an_application_with_a_failed_query_misses,),
}

if __name__ == "__main__":
    load_product()
    with tempfile.TemporaryDirectory() as folder:
        company = Teams(Path(folder), [], quiet="1m")  # Otherwise the crashes would count as one flapping job.
        for story in STORIES[sys.argv[1]]:
            story(company)
