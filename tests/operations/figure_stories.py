"""Checks on a virtual site that figures and lists agree: `python -m operations.figure_stories NAME`."""

import csv
import json
import os
import sys
import tempfile
from pathlib import Path
from urllib.parse import urlencode

from finality.clock import rfc3339
from operations import team_site
from operations.team_site import SECOND_NS, TeamSite
from promises.virtual.substitution import load_product

HOUR_NS = 3_600 * SECOND_NS
DAY_NS = 24 * HOUR_NS
OBJECTIVE = {"met": "99%", "over": "7d"}
ROWS = {"phase": "SUCCEEDED", "metrics": {"rows": ">= 100"}}


def get(site, path, **parameters):
    return site.ok("GET", f"{path}?{urlencode(parameters, doseq=True)}")


def listed(site, **parameters):
    """The IDs of the matching runs. The total, the pages and the export must all have exactly these."""
    page = get(site, "jobs", total="true", limit=2, **parameters)
    total = (page["total"], page["is_total_exact"])
    jobs = page["jobs"]
    while page["next"]:
        page = get(site, "jobs", cursor=page["next"], limit=2, **parameters)
        jobs += page["jobs"]
    export = site.request("root", "GET", f"jobs.ndjson?{urlencode(parameters, doseq=True)}")
    assert list(map(json.loads, export.text.splitlines())) == jobs
    assert total == (len(jobs), True)
    return sorted(job["name"] for job in jobs)


def ended(site, ident, series, phase, ago_ns, **fields):
    end_ns = site.installation.wall_ns() - ago_ns
    event = {"job": f"acme/canonical/prod/run/{ident}", "series": series, "phase": phase, **fields}
    site.ok("POST", "events/canonical", event | {"start": str(end_ns - SECOND_NS), "end": str(end_ns)})


def an_export_equals_its_list(site):
    site.apply("load", settle="5m")
    site.send("excused", "load", "FAILED", message="disk full")
    site.wait(400)
    site.ok("POST", "excuses", {"job": "acme/canonical/prod/run/excused", "reason": "planned, twice"})
    for ident, phase in (("good", "SUCCEEDED"), ("bad", "FAILED"), ("open", "RUNNING")):
        site.send(ident, "load", phase)
    site.wait(20)
    rows = csv.DictReader(site.request("root", "GET", "jobs.csv").text.lstrip("\ufeff").splitlines())
    excuses = {row["name"]: row["excuse"] and json.loads(row["excuse"])["reason"] for row in rows}
    assert excuses == {"excused": "planned, twice", "good": "", "bad": "", "open": ""}
    for scope in ({}, {"series": "load"}, {"text": "load"}):
        assert listed(site, result="succeeded", provisional="true", **scope) == ["good"]
        assert listed(site, result="failed", provisional="true", **scope) == ["bad", "excused"]
        assert listed(site, result="running", provisional="true", **scope) == ["open"]
    assert listed(site, result="running") == ["good", "open"]


def an_objective_lists_the_runs_that_it_counts(site):
    site.apply("load", objective=OBJECTIVE)
    ended(site, "old-miss", "load", "FAILED", 9 * DAY_NS)
    ended(site, "old-success", "load", "SUCCEEDED", 9 * DAY_NS)
    for ident, phase in (("miss", "FAILED"), ("success", "SUCCEEDED"), ("cancelled", "CANCELLED")):
        site.send(ident, "load", phase)
    site.wait(90)
    (status,) = get(site, "objectives")
    window = {"tenant": "acme", "contract": "load", "since": status["since"], "until": status["until"]}
    site.wait(10)
    site.send("later", "load", "FAILED")
    site.wait(30)
    assert status["met"] == 1
    assert status["missed"] == 1
    assert listed(site, counted="met", **window) == ["success"]
    assert listed(site, counted="missed", **window) == ["miss"]
    assert site.request("stranger", "GET", f"jobs?counted=met&{urlencode(window)}").json()["jobs"] == []
    assert "also give tenant and contract" in site.request("root", "GET", "jobs?counted=met").text


def a_cause_lists_the_runs_that_it_counts(site):
    for number in range(120):
        nodes = ("gpu07", "gpu[06-08]", "gpu01,gpu07")[number % 3] if number < 30 else f"gpu0{number % 5 + 1}"
        phase = "FAILED" if number < 28 or number == 99 else "SUCCEEDED"
        ended(site, f"run-{number}", "train", phase, (number * 37 % 120) * SECOND_NS, labels={"nodes": nodes})
    site.wait(120)
    report = get(site, "causes")
    top = report["causes"][0]
    assert top["when"] == {"labels.nodes": "gpu07"}
    assert top["missed"] == 28
    assert len(listed(site, cause=json.dumps(top["when"]))) == 28
    heat = report["heat_map"]
    for row in heat["rows"][:2]:
        for since, until, missed in zip(heat["times"], heat["times"][1:], row["missed"], strict=False):
            when = {"labels.nodes": row["value"], "since": since, "until": until}
            assert get(site, "jobs", cause=json.dumps(when), total="true")["total"] == missed
    for cause in ("[]", '{"node": "a"}', '{"since": "soon"}'):
        assert site.request("root", "GET", f"jobs?{urlencode({'cause': cause})}").json()["detail"].startswith("cause: ")


def a_search_finds_details_and_labels(site):
    site.apply("load", targetState=ROWS)
    site.send("few", "load", "SUCCEEDED", metrics={"rows": "7"}, labels={"team": "data", "host": "n2"})
    site.send("many", "load", "SUCCEEDED", metrics={"rows": "700"}, labels={"team": "data", "host": "n1"})
    site.send("mute", "other", "FAILED")
    site.send("secret", "other", "FAILED", message="the password is hunter2, team=data")
    site.wait(120)
    for job in get(site, "jobs", unmet="true")["jobs"]:
        assert listed(site, text=job["details"].upper(), details="true") == [job["name"]]
    assert listed(site, text="team = data", details="true") == ["few", "many"]
    assert listed(site, text="team=data", details="true") == ["few", "many", "secret"]
    assert listed(site, text="team=data, host=n2", details="true") == ["few"]
    assert site.command("jobs redact acme/canonical/prod/run/secret --reason leak", "root")["code"] == 0
    site.wait(10)
    assert listed(site, text="hunter2", details="true") == []


def a_run_that_never_ended_counts_when_it_expired(site):
    site.apply("load", deadline="1h", objective=OBJECTIVE)
    now_ns = site.installation.wall_ns()
    start_ns = now_ns - 19 * DAY_NS
    event = {"job": "acme/canonical/prod/run/hung", "series": "load", "phase": "RUNNING", "start": str(start_ns)}

    def counted(since_ns, until_ns):
        (row,) = get(site, "report", since=rfc3339(since_ns), until=rfc3339(until_ns))["contracts"] or [None]
        return row["runs"]["met"] + row["runs"]["repaired"] if row else 0, row["missed"] if row else 0

    site.ok("POST", "events/canonical", event)
    site.wait(200)
    assert counted(start_ns, now_ns + HOUR_NS) == (0, 1)
    assert counted(start_ns + 2 * HOUR_NS, now_ns + HOUR_NS) == (0, 0)
    assert counted(start_ns + HOUR_NS // 2, start_ns + 2 * HOUR_NS) == (0, 1)
    (status,) = get(site, "objectives")
    assert status["missed"] == 0

    site.ok("POST", "events/canonical", event | {"phase": "SUCCEEDED", "end": str(start_ns + HOUR_NS // 4)})
    site.wait(120)
    assert sum(counted(start_ns, start_ns + 2 * HOUR_NS)) == 1
    assert counted(start_ns + 2 * HOUR_NS, now_ns + HOUR_NS) == (0, 0)


def the_timeline_counts_the_problems_of_all_pages(site):
    site.apply("hung", limits={"runTime": "1m"})
    site.send("hung-1", "hung", "RUNNING")
    site.wait(100)
    since = rfc3339(site.installation.wall_ns())
    site.wait(10)
    for number in range(120):
        if number % 30 == 29:
            site.send(f"bad-{number}", f"job-{number:03}", "FAILED")
    site.wait(60)
    for number in range(120):
        site.send(f"good-{number}", f"job-{number:03}", "SUCCEEDED")
    site.wait(90)
    troubled = ["hung", "job-029", "job-059", "job-089", "job-119"]
    first = get(site, "timeline", since=since, problems="first")
    assert first["total"] == 121
    assert first["with_problems"] == 5
    assert first["problems"] == {"failed": 4, "overdue": 1}
    assert [row["name"] for row in first["rows"][:6]] == [*troubled, "job-000"]
    only = get(site, "timeline", since=since, problems="only")
    assert [row["name"] for row in only["rows"]] == troubled
    assert only["next"] is None
    for row in only["rows"]:
        assert sum(row["counts"].values()) == len(row["runs"])
    assert site.request("stranger", "GET", "timeline").json()["problems"] == {}


def a_page_gets_only_its_alerts(site):
    for number in range(40):
        site.apply(f"job-{number}")
    for number in range(40):
        site.send(f"bad-{number}", f"job-{number}", "FAILED")
    site.wait(120)
    alerts = get(site, "job-alerts")
    merged = [alert for alert in alerts if alert["merged_into"]]
    assert len(merged) > 20
    assert get(site, "job-alerts", merged="false") == [alert for alert in alerts if alert not in merged]
    summary = merged[0]["merged_into"]
    parts = {alert["id"] for alert in merged if alert["merged_into"] == summary}
    assert {alert["id"] for alert in get(site, "job-alerts", incident=summary)} == {summary, *parts}
    scope = {"series": merged[0]["affected"][0], "contract": merged[0]["contract"]}
    assert {alert["id"] for alert in get(site, "job-alerts", tenant="acme", **scope)} == {summary, merged[0]["id"]}
    assert get(site, "job-alerts", tenant="beta", **scope) == []
    assert site.request("stranger", "GET", f"job-alerts?incident={summary}").json() == []


def an_unavailable_active_site_is_a_delay(site):
    assert get(site, "delay") == {"reason": "primary is the active site, but it is unavailable"}
    team_site._STATUS["unreachable"] = []
    team_site._STATUS["voters"] = [{"voter": "r1", "lives": True, "leads": [0], "behind": 0, "catching_up": False}]
    team_site.roles.reader_warnings = lambda *_: []
    site.wait(30)
    assert get(site, "delay") == {"reason": ""}
    team_site._STATUS["quorum"] = 2
    site.wait(30)
    assert "decides no outcomes" in get(site, "delay")["reason"]


STORIES = {
    story.__name__: story
    for story in (
        an_export_equals_its_list,
        an_objective_lists_the_runs_that_it_counts,
        a_cause_lists_the_runs_that_it_counts,
        a_search_finds_details_and_labels,
        a_run_that_never_ended_counts_when_it_expired,
        the_timeline_counts_the_problems_of_all_pages,
        a_page_gets_only_its_alerts,
        an_unavailable_active_site_is_a_delay,
    )
}

if __name__ == "__main__":
    load_product()
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        STORIES[sys.argv[1]](TeamSite(Path(folder)))
