"""Two teams manage their series on the real services in virtual time. Each story needs a process of its own."""

import json
import sys
import tempfile
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace

from promises.day import Day
from promises.model import Fault
from promises.virtual import installation
from promises.virtual.substitution import load_product


class Teams:
    """The tenants acme and beta on a virtual site. `posts` has every request that the site sent out."""

    def __init__(self, folder, faults, setup=None, quiet=""):
        company = SimpleNamespace(seed=1, begin=installation._BEGIN, quiet=quiet, faults=faults)
        self.site = installation.VirtualInstallation(company, folder, False, setup)
        self.site.serve, self.day, self.posts, self.tokens = self._serve, Day(company, self.site, folder), [], {}
        for tenant in ("acme", "beta"):
            made = self.command("api", "token", "add", "--name", tenant, "--role", "admin", "--tenant", tenant)
            self.tokens[tenant] = made["token"]
        self.site.wait(30)

    def _serve(self, url, headers, body):
        self.posts.append((url.rpartition("/")[2], body))
        return 200, b""

    def sent(self, to):
        """Return the JSON bodies that a receiver or an action has received."""
        return [json.loads(body) for name, body in self.posts if name == to]

    def command(self, *arguments):
        code, output = self.site.command(*arguments, "--json")
        assert code == 0, output
        return json.loads(output)

    def request(self, tenant, path, body=None, method="POST"):
        """Call the API with a tenant's token, and return the JSON response. Without a body, the method is GET."""
        content = json.dumps(body).encode() if body else b""
        status, response = self.site.request(method if body else "GET", f"/api/v1/{path}", self.tokens[tenant], content)
        assert status < 300, (path, response)
        return json.loads(response)

    def apply(self, tenant, name, **spec):
        document = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob"}
        document |= {
            "metadata": {"name": name, "tenant": tenant},
            "spec": {"selector": {"series": name}, "settle": "none", **spec},
        }
        response = self.request(tenant, "contracts", {"text": json.dumps(document)}, "PUT")
        self.site.wait(10)
        return json.dumps(response)

    def run(self, tenant, series, ident, phase="SUCCEEDED", **fields):
        """Report one run, wait until the site has processed it, and return its job key."""
        job = f"{tenant}/canonical/prod/run/{ident}"
        now = self.site.wall_ns()
        self.site.wait(2)
        times = {"start": str(now + 10**9), "end": str(now + 2 * 10**9)}
        self.request(tenant, "events/canonical", {"job": job, "series": series, "phase": phase, **times, **fields})
        self.site.wait(40)
        return job

    def outcome(self, job):
        return self.request(job.partition("/")[0], f"jobs/{job}/contract-state")["outcome"]


def sharing(teams):
    teams.apply("acme", "load", owner="secret-owner", runbook="https://secret.example.com")
    after = [{"series": "load", "tenant": "acme"}]
    assert "does not share" in teams.apply("beta", "report", after=after, alerts={"atRisk": True})
    teams.run("acme", "load", "secret-1")
    teams.run("beta", "load", "namesake")
    jobs = [teams.run("beta", "report", 1)]
    assert teams.outcome(jobs[0]) == "UNPROVEN"
    assert teams.request("beta", "series/shared") == []
    teams.command("series", "share", "load", "--tenant", "acme", "--with", "beta")
    teams.site.wait(40)
    assert teams.outcome(jobs[0]) == "SATISFIED"
    assert "does not share" not in teams.apply("beta", "report", after=after, alerts={"atRisk": True}, deadline="1h")
    teams.run("acme", "load", "secret-2", "FAILED", message="secret error", labels={"secret": "label"})
    jobs += [teams.run("beta", "report", 2), teams.run("beta", "report", 3, "RUNNING", end="")]
    assert teams.request("beta", "series/shared") == [{"tenant": "acme", "name": "load", "status": "failing"}]
    paths = ["jobs", "series", "job-alerts", "at-risk", "causes", "report"]
    paths += [
        f"series/dependencies?tenant={tenant}&name={name}" for tenant in teams.tokens for name in ("report", "load")
    ]
    paths += [
        f"jobs/{job}/{page}" for job in jobs for page in ("contract-state", "history", "explanation", "notifications")
    ]
    seen = json.dumps([teams.sent("beta"), *(teams.request("beta", path) for path in paths)])
    assert "not SATISFIED before this run" in json.dumps(teams.sent("beta"))
    assert [word for word in ("secret", "acme/canonical") if word in seen] == []
    assert [word for word in ("secret error", "report", "beta") if word in json.dumps(teams.sent("acme"))] == [
        "secret error"
    ]
    teams.request("acme", "series/unshare", {"tenant": "acme", "name": "load", "tenants": ["beta"]})
    jobs.append(teams.run("beta", "report", 4))
    assert list(map(teams.outcome, jobs)) == ["SATISFIED", "VIOLATED", "", "UNPROVEN"]


def reruns(teams):
    rule = {"on": "VIOLATED", "action": "rerun", "expires": "30m"}
    teams.apply("acme", "all", selector={"series": "*"}, compensations=[rule])
    teams.site.begin_fault(stop := Fault("stop", "executor", 0, 0))
    jobs = {name: teams.run("acme", name, name, "FAILED") for name in ("paused", "retired", "excused", "untouched")}
    teams.command("series", "pause", "paused", "--for", "1h")
    teams.command("series", "retire", "retired", "--reason", "replaced")
    teams.request("acme", "excuses", {"job": jobs["excused"], "reason": "expected"})
    teams.site.end_fault(stop)
    teams.site.wait(120)
    assert [name for name, job in jobs.items() if job in json.dumps(teams.sent("rerun"))] == ["untouched"]
    for name in ("paused", "retired", "excused"):
        assert f"{name} the" in teams.request("acme", f"jobs/{jobs[name]}/orders")[0]["answer"]
    teams.command("series", "set", "untouched", "--owner", "payments")
    arguments = ("--series-owner", "payments", "--label", "tier=gold", "--for", "1h", "--reason", "r")
    assert teams.site.command("alerts", "silence", *arguments)[0] == 0
    teams.request("acme", "silences", {"tenant": "acme", "series_owner": "payments", "minutes": 5, "reason": "r"})
    teams.site.wait(10)
    assert sorted(len(row["labels"]) for row in teams.request("acme", "silences") if row["series_owner"]) == [0, 1]
    assert [len(teams.request("acme", f"silences?tenant=acme&series={name}")) for name in ("paused", "untouched")] == [
        0,
        1,
    ]
    assert teams.command("jobs", "show", jobs["excused"])["excuse"]["reason"] == "expected"
    assert "expected" in teams.site.command("jobs", "show", jobs["excused"])[1]
    assert "did you mean 'untouched'" in teams.apply("acme", "later", after=[{"series": "untuoched"}])
    assert "did you mean 'analytics'" in teams.apply("acme", "later", alerts={"routes": [{"receivers": ["analytcs"]}]})


def failover(teams):
    teams.apply("acme", "sync", expect={"cron": "*/2 * * * *", "grace": "30s"})
    until = teams.command("series", "pause", "sync", "--for", "10m")["paused"]["until"]
    teams.command("series", "set", "sync", "--owner", "payments", "--label", "tier=gold")
    teams.run("acme", "old", 1, "FAILED")
    teams.site.wait(60)
    teams.site.begin_fault(Fault("pause", "validator", 0, 0))
    teams.command("series", "retire", "old", "--tenant", "acme", "--reason", "replaced")
    teams.site.begin_fault(loss := Fault("failover", "", 0, 0))
    teams.site.end_fault(loss)
    teams.site.run(teams.day.command("site", "failover", "--to", "dr", "--fenced", "powered off"))
    teams.site.use_standby()
    teams.site.wait(720)
    sent = [(row["data"].get("why"), row["data"].get("owner")) for row in teams.sent("acme")]
    assert sent == [(None, None), ("closed", None), (None, "payments")], teams.sent("acme")
    (series,) = teams.request("acme", "series")["series"]
    assert series["status"] == "late"
    assert series["paused"] is None
    assert series["runs"][-1]["time"] >= until
    assert teams.request("acme", "series?owner=payments&label=tier%3Dgold")["series"] == [series]


def finish_time(teams):
    slot = (teams.site.wall_ns() // 10**9 // 60 + 2) * 60
    at = datetime.fromtimestamp(slot, UTC)
    by = datetime.fromtimestamp(slot + 7200, UTC)
    expect = {"cron": f"{at.minute} {at.hour} * * *", "finishBy": f"{by:%H:%M}"}
    teams.apply("acme", "load", expect=expect, compensations=[{"on": "UNPROVEN", "action": "rerun"}])
    teams.site.wait(slot - teams.site.wall_ns() / 1e9)
    teams.site.begin_fault(stop := Fault("stop", "validator", 0, 0))
    job = teams.run("acme", "load", 1)
    assert teams.outcome(job) == ""
    teams.site.end_fault(stop)
    teams.site.wait(60)
    assert (teams.outcome(job), teams.sent("acme"), teams.sent("rerun")) == ("SATISFIED", [], [])
    assert teams.request("acme", f"jobs/{job}/orders") == []


def first_slots(teams):
    expect = {"cron": "* * * * *", "grace": "10s"}
    teams.apply("acme", "load", selector={"job": "nightly"}, expect=expect, alerts={"groupBy": "series"})
    teams.site.wait(140 - teams.site.wall_ns() / 1e9 % 60)
    assert [row["name"] for row in teams.request("acme", "series")["series"]] == ["nightly"]
    teams.site.wait(60 - teams.site.wall_ns() / 1e9 % 60)
    teams.run("acme", "load", 1, "FAILED", name="nightly")
    assert [(row["name"], row["status"]) for row in teams.request("acme", "series")["series"]] == [("load", "failing")]
    assert [alert["affected"] for alert in teams.request("acme", "job-alerts")] == [["load"]]
    teams.site.wait(60 - teams.site.wall_ns() / 1e9 % 60)
    teams.run("acme", "load", 2, name="nightly")
    types = [message["type"].rpartition(".")[2] for message in teams.sent("acme")]
    assert types.count("opened") == 1, types
    assert types[-1] == "resolved", types


def restored(teams):
    """A series that is deleted and restored has the status that it had."""

    def statuses():
        rows = teams.request("acme", "series")["series"] + teams.request("acme", "series?retired=true")["series"]
        return {row["name"]: next(filter(row.get, ("paused", "retired")), row["status"]) for row in rows}

    names = ("failing", "late", "ok", "paused", "retired")
    for name in names:
        teams.apply("acme", name)
        teams.run("acme", name, name, "FAILED" if name in ("failing", "retired") else "SUCCEEDED")
    teams.apply("acme", "late", expect={"cron": "*/5 * * * *", "grace": "1m"})
    teams.command("series", "pause", "paused", "--for", "1d")
    teams.command("series", "retire", "retired", "--reason", "replaced")
    teams.site.wait(600 - teams.site.now() % 300 + 100)
    assert statuses() == {name: name for name in names}, statuses()
    for _ in range(2):
        for options in ((), ("--undo",)):
            for name in names:
                teams.command("series", "delete", name, *options)
            teams.site.wait(10)
        assert statuses() == {name: name for name in names}, statuses()
    teams.run("acme", "failing", "recovery")
    assert statuses()["failing"] == "ok"


if __name__ == "__main__":
    load_product()
    with tempfile.TemporaryDirectory() as folder:
        story = {one.__name__: one for one in (sharing, reruns, failover, finish_time, restored, first_slots)}[
            sys.argv[1]
        ]
        story(Teams(Path(folder), [Fault("failover", "", 0, 0)] if story is failover else []))
