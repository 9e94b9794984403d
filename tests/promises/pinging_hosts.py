"""Two hosts ping one name, on the real services in virtual time. The story needs a process of its own."""

import sys
import tempfile
from pathlib import Path

from promises.configuration import Setup
from promises.managed_series import Teams
from promises.virtual.substitution import load_product


def ping(teams, path, body=b"", name="backup"):
    status, response = teams.site.request("POST", f"/api/v1/ping/{name}/{path}", teams.tokens["acme"], body)
    teams.site.wait(3)
    return status, response


def run_slot(teams, code_of_db1):
    """The runs overlap and have no `rid`. Return the status afterwards."""
    teams.site.wait(300 - teams.site.wall_ns() // 10**9 % 300)
    for path in ("start?host=db1", "start?host=db2", f"{code_of_db1}?host=db1", "0?host=db2"):
        assert ping(teams, path, b"disk full") == (200, b"OK")
    teams.site.wait(70)
    return teams.request("acme", "series")["series"][0]["status"]


def one_host_keeps_failing(teams):
    teams.apply("acme", "backup", expect={"cron": "*/5 * * * *", "grace": "30s"})
    assert [run_slot(teams, code) for code in (0, 0, 1, 1, 1)] == ["ok", "ok", "failing", "failing", "failing"]
    assert [one["type"] for one in teams.sent("acme")] == ["finality.alert.opened"]
    jobs = teams.request("acme", "jobs?limit=100")["jobs"]
    assert [job["labels"]["host"] for job in jobs if job["state"] == "failed"] == ["db1"] * 3
    assert [round(job["duration_s"]) for job in jobs] == [6] * 10, "each ending has joined its own host's start"
    assert run_slot(teams, 0) == "ok"
    assert teams.sent("acme")[-1]["data"]["why"] == "recovered"


def hosts_without_a_schedule(teams):
    """Pings that have alternated twice are separate, while the workers of the wrapper stay a pool."""
    for path in ("0?host=db1", "0?host=db2", "1?host=db1", "0?host=db2"):
        assert ping(teams, path, name="vacuum") == (200, b"OK")
    for number, phase in enumerate(("SUCCEEDED", "SUCCEEDED", "FAILED", "SUCCEEDED")):
        start = teams.site.wall_ns()
        teams.site.wait(3)
        run = {"name": "pooled", "id": f"run-{number}", "host": f"worker-{number % 2}", "phase": phase}
        teams.request("acme", "script-runs", [run | {"start": start, "end": start + 10**9}])
    teams.site.wait(70)
    assert statuses(teams).items() >= {"vacuum": "failing", "pooled": "ok"}.items()
    ping(teams, "0?host=db1", name="vacuum")
    teams.site.wait(70)
    assert statuses(teams)["vacuum"] == "ok"


def statuses(teams):
    return {one["name"]: one["status"] for one in teams.request("acme", "series")["series"]}


def invalid_hosts_are_rejected(teams):
    for host in ("x" * 256, "db%0A1"):
        status, response = ping(teams, f"start?host={host}")
        assert status == 400
        assert b"at most 255 printable characters" in response
    assert ping(teams, f"start?host={'x' * 255}")[0] == 200


if __name__ == "__main__":
    load_product()
    with tempfile.TemporaryDirectory() as folder:
        site = Teams(Path(folder), [], Setup(index_url="".join(sys.argv[1:]), skips_idle_time=True))
        one_host_keeps_failing(site)
        hosts_without_a_schedule(site)
        invalid_hosts_are_rejected(site)
