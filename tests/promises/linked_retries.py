"""Retries under a new ID, on the real services in virtual time. Each story needs its own process.

The arguments are the name of a story and, optionally, the URL of an empty PostgreSQL database for the job index.
"""

import csv
import io
import json
import sys
import tempfile
from pathlib import Path

from promises.configuration import Setup
from promises.managed_series import Teams
from promises.model import iso
from promises.virtual.lazy_routes import analyse_routes_lazily
from promises.virtual.substitution import load_product

_SECOND = 10**9
_LINK = {"finality.continues": "first"}
_SECRET = "the word is swordfish"


def miss_stays_in_its_period(teams):
    teams.apply("acme", "load", objective={"met": "90%"})
    since_ns = teams.site.wall_ns()
    teams.run("acme", "load", "first", "FAILED")
    until_ns = teams.site.wall_ns()
    for ident, phase, category in (("second", "FAILED", "missed"), ("third", "SUCCEEDED", "repaired")):
        teams.run("acme", "load", ident, phase, labels=_LINK)
        assert _categories(teams, since_ns, until_ns) == {ident: category}
        assert _categories(teams, until_ns, teams.site.wall_ns()) == {}


def redaction_covers_all_jobs(teams):
    jobs = [teams.run("acme", "load", "first", "FAILED", message=_SECRET)]
    jobs.append(teams.run("acme", "load", "second", "FAILED", message=_SECRET, labels=_LINK))
    other = teams.run("acme", "load", "other", "FAILED", message=_SECRET)
    assert teams.site.command("jobs", "redact", jobs[1])[0] == 0
    jobs.append(teams.run("acme", "load", "third", "FAILED", message=_SECRET, labels=_LINK))
    assert _showing_secret(teams, [*jobs, other]) == [other]
    assert teams.site.command("jobs", "redact", jobs[1], "--undo")[0] == 0
    teams.site.wait(10)
    assert _showing_secret(teams, jobs) == jobs


def failure_is_announced_when_its_successor_names_another_slot(teams):
    teams.apply("acme", "load", settle="30s")
    now_ns = teams.site.wall_ns()
    shared = {"series": "load", "at": str(now_ns), "start": str(now_ns)}
    first = shared | {"job": "acme/canonical/prod/run/first", "phase": "FAILED", "end": str(now_ns)}
    second = shared | {"job": "acme/canonical/prod/run/second", "phase": "RUNNING", "labels": _LINK}
    teams.request("acme", "events/canonical", [first | {"slot": str(now_ns - 3_600 * _SECOND)}, second])
    teams.site.wait(90)
    assert teams.request("acme", "job-alerts") == []
    end = str(teams.site.wall_ns())
    teams.request(
        "acme", "events/canonical", second | {"phase": "SUCCEEDED", "at": end, "end": end, "slot": str(now_ns)}
    )
    teams.site.wait(90)
    assert _categories(teams, now_ns - 7_200 * _SECOND, teams.site.wall_ns()) == {"first": "missed", "second": "met"}
    assert first["job"] in json.dumps(teams.sent("acme"))


def _showing_secret(teams, jobs):
    return [job for job in jobs if _SECRET in json.dumps(teams.request("acme", f"jobs/{job}/contract-state"))]


def _categories(teams, since_ns, until_ns):
    path = f"/api/v1/report?since={iso(since_ns / _SECOND)}&until={iso(until_ns / _SECOND)}&format=runs-csv"
    text = teams.site.request("GET", path, teams.tokens["acme"], b"")[1].decode("utf-8-sig")
    return {row["job"].rpartition("/")[2]: row["category"] for row in csv.DictReader(io.StringIO(text))}


STORIES = {
    one.__name__: one
    for one in (
        miss_stays_in_its_period,
        redaction_covers_all_jobs,
        failure_is_announced_when_its_successor_names_another_slot,
    )
}

if __name__ == "__main__":
    load_product()
    analyse_routes_lazily()
    with tempfile.TemporaryDirectory() as folder:
        setup = Setup(index_url="".join(sys.argv[2:]), skips_idle_time=True)
        STORIES[sys.argv[1]](Teams(Path(folder), [], setup))
