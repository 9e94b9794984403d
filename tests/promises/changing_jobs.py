"""A team's jobs are renamed, paused, moved and deleted, on the real services in virtual time.

Each story needs its own process. After each operation a job fails, and the team's channel must be notified.
"""

import json
import sys
import tempfile
from datetime import UTC, datetime
from itertools import count
from pathlib import Path
from unittest.mock import patch

from promises.monitored_job import Terminal
from promises.team_channel import SlackTeams
from promises.virtual.substitution import load_product

EVERY_5_MINUTES = {"cron": "*/5 * * * *", "grace": "2m"}
_IDS = count()


def wait_for_next_slot(teams):
    teams.site.wait(300 - teams.site.wall_ns() // 10**9 % 300)


def run(teams, series, phase="SUCCEEDED", tenant="acme", **fields):
    return teams.run(tenant, series, next(_IDS), phase, **fields)


def channel(teams, name="#data"):
    return teams.slack.channels[name]


def series_by_name(teams, query="", tenant="acme"):
    return {row["name"]: row for row in teams.request(tenant, f"series?{query}")["series"]}


def assert_failure_notifies(teams, series, where="#data", **fields):
    error = f"error number {next(_IDS)}"
    run(teams, series, "FAILED", message=error, **fields)
    teams.site.wait(70)
    texts = [one.text for message in channel(teams, where) for one in (message, *message.replies)]
    assert any(error in text for text in texts), texts


def rejection_message(teams, *arguments):
    code, line = teams.site.command("series", *arguments)
    assert code == 2, (arguments, line)
    assert "\n" not in line, (arguments, line)
    return line


def audit_trail(teams):
    return json.dumps(teams.command("audit"))


def status_of(teams, token, path, **body):
    return teams.site.request("POST", f"/api/v1/{path}", token, json.dumps(body).encode())[0]


def add_token(teams, role):
    return teams.command("api", "token", "add", "--name", role, "--role", role, "--tenant", "acme")["token"]


def rename(teams):
    old = "send-invoices"
    new = "invoices-send"
    for name in (old, "legacy-ftp"):
        teams.apply("acme", name, expect=EVERY_5_MINUTES)
    teams.apply("acme", "report", after=[{"series": old}])
    teams.command("series", "set", old, "--owner", "payments", "--notify", "#data")
    teams.command("series", "share", old, "--with", "beta")
    teams.command("series", "pause", old, "--every", "Sun 03:01", "--for", "1m")
    teams.apply("beta", "audit", after=[{"series": old, "tenant": "acme"}])
    silence = ("--series", old, "--from", "3d", "--for", "1h", "--reason", "planned")
    assert teams.site.command("alerts", "silence", *silence)[0] == 0
    wait_for_next_slot(teams)
    for name in (old, "legacy-ftp"):
        run(teams, name)
    wait_for_next_slot(teams)
    run(teams, new)
    teams.site.wait(150)
    assert [teams.command("series", "show", name)["successor"] for name in (old, "legacy-ftp")] == [new, ""]
    assert ["finality series rename" in str(message.arguments) for message in channel(teams)] == [True]

    assert "same as the old" in rejection_message(teams, "rename", old, old)
    assert "1 to 256 printable" in rejection_message(teams, "rename", old, "x" * 257)
    assert "no series 'absent'" in rejection_message(teams, "rename", "absent", new)
    body = {"tenant": "acme", "name": old, "new_name": new}
    tokens = {role: add_token(teams, role) for role in ("reader", "operator")}
    teams.site.wait(10)
    assert [status_of(teams, one, "series/rename", **body) for one in (tokens["reader"], teams.tokens["beta"])] == [
        403,
        404,
    ]
    before = audit_trail(teams)
    dry_run = json.dumps(body | {"dry_run": True}).encode()
    status, refusal = teams.site.request("POST", "/api/v1/series/rename", tokens["operator"], dry_run)[:2]
    assert status == 403
    assert b"beta would see the runs of both series" in refusal
    planned = teams.request("acme", "series/rename", body | {"dry_run": True})
    assert "audit" not in str(planned), "another tenant's contract is not revealed"
    assert audit_trail(teams) == before

    wait_for_next_slot(teams)
    run(teams, new)  # The rename comes within the grace period of a slot that this run has filled.
    result = teams.command("series", "rename", old, new, "--reason", "new naming scheme")
    assert result["contracts"] == []
    assert result["audience"] is None
    teams.site.wait(5)
    moved, former = (teams.command("series", "show", name) for name in (new, old))
    fields = ("owner", "notify", "shared_with", "downstream", "renamed_from")
    assert [moved[field] for field in fields] == ["payments", ["#data"], ["beta"], ["report"], [old]]
    assert former == moved | {"renamed_to": new}
    assert moved["repeating_pause"]["every"] == "Sun 03:01"
    assert [row["series"] for row in teams.request("acme", "silences")] == [old]
    assert len(teams.request("acme", f"silences?tenant=acme&series={new}")) == 1
    assert f"renamed to {new}" in audit_trail(teams)
    assert teams.command("series", "rename", old, new)["contracts"] == [], "repeating it is harmless"
    wait_for_next_slot(teams)
    assert teams.outcome(run(teams, new)) == teams.outcome(run(teams, "report")) == "SATISFIED"
    assert old not in series_by_name(teams)
    assert [row["state"] for row in series_by_name(teams)[new]["runs"]].count("succeeded") == 4
    assert [message.colour for message in channel(teams)] == ["green"], "the old alert has recovered"
    wait_for_next_slot(teams)
    assert_failure_notifies(teams, new)
    wait_for_next_slot(teams)
    run(teams, new)
    teams.site.wait(500)
    assert series_by_name(teams)[new]["status"] == "late", "the schedule has followed"


def destinations_of_both_names(teams):
    def destinations(name):
        return teams.command("series", "show", name)["notify"]

    for name, destination in (("old", "#data"), ("new", "#all")):
        run(teams, name)
        teams.command("series", "set", name, "--notify", destination)
    teams.command("series", "rename", "old", "new")
    assert destinations("new") == ["#all", "#data"]
    teams.command("series", "rename", "old", "new", "--undo")
    assert [destinations(name) for name in ("old", "new")] == [["#data"], ["#all"]]
    teams.command("series", "rename", "old", "new")
    teams.command("series", "set", "new", "--notify", "#data")
    assert destinations("new") == ["#data"]


def rename_out_of_a_pattern(teams):
    teams.apply("acme", "billing", selector={"series": "billing-*"})
    teams.command("contracts", "set", "billing", "--notify", "#all")
    run(teams, "billing-export")
    teams.command("series", "rename", "billing-export", "export [eu]")
    assert_failure_notifies(teams, "export [eu]", "#all")

    teams.apply("acme", "grow")
    teams.command("contracts", "set", "grow", "--notify", "#data")
    teams.command("series", "rename", "grow", "grown")
    assert_failure_notifies(teams, "grow")  # A host still reports under the old name.

    teams.apply("acme", "first")
    teams.apply("acme", "second")
    result = teams.command("series", "rename", "first", "second")
    assert result["contracts"] == []
    assert "second already has the contract second" in result["remarks"][0]
    teams.command("series", "rename", "second", "third*")
    teams.command("series", "rename", "third*", "second")
    assert (
        teams.command("contracts", "show", "second", "--tenant", "acme")["document"]["spec"]["selector"]["series"]
        == "second"
    )
    assert teams.command("series", "show", "second")["retired"] is None


def host_keeps_the_old_name(teams):
    """Each alert keeps its owner, which comes from a contract for one series and from a setting for the other."""
    teams.apply("acme", "send", owner="ops", splitBy=["host"], targetState={"metrics": {"rows": ">= 1"}})
    for host in ("a", "b"):
        run(teams, "send", labels={"host": host}, metrics={"rows": "5"})
    run(teams, "ship", labels={"host": "b"})
    run(teams, "scratch")
    teams.command("series", "set", "scratch", "--owner", "ops")
    with patch("sys.stdin", Terminal("n\n\n")):
        assert teams.site.command("series", "rename", "send", "ship") == (1, "nothing was changed")
        assert teams.site.command("series", "delete", "send") == (1, "nothing was changed")
    teams.command("series", "rename", "send", "ship")
    teams.command("series", "rename", "scratch", "temp")
    teams.site.wait(10)
    for old, new in (("send", "ship"), ("scratch", "temp")):
        run(teams, old, "FAILED", message=f"{old} is still in use")
        teams.site.wait(70)
        (alert,) = [one["data"] for one in teams.sent("acme") if f"{old} is still in use" in one["data"]["summary"]]
        assert alert["owner"] == "ops"
        assert alert["affected"] == [new]
        assert series_by_name(teams)[new]["renamed_from"] == [old]

    teams.command("series", "set", "ship", "--owner", "billing")
    teams.command("series", "rename", "ship", "send")
    restored = teams.command("series", "show", "send")
    assert [restored[field] for field in ("owner", "renamed_to", "renamed_from")] == ["billing", "", ["ship"]]


def pause_set_within_its_window(teams):
    run(teams, "sync")
    start = datetime.fromtimestamp(teams.site.wall_ns() // 10**9 - 3_600, UTC)
    series = teams.command("series", "pause", "sync", "--every", f"{start:%H:%M}", "--for", "3h")
    assert series["paused"]["at"] == series["repeating_pause"]["at"]


def contract_in_a_rollout(teams):
    teams.apply("acme", "load")
    document = teams.command("contracts", "show", "load", "--tenant", "acme")["document"]
    document["spec"]["deadline"] = "1h"
    file = teams.site.folder / "next.json"
    file.write_text(json.dumps(document))
    code, text = teams.site.command("rollouts", "start", str(file))
    assert code == 0, text
    assert "rollout in progress" in rejection_message(teams, "delete", "load")
    result = teams.command("series", "rename", "load", "loader")
    assert result["contracts"] == []
    assert teams.command("series", "show", "loader")["renamed_from"] == ["load"]


def no_one_to_notify(teams):
    # The receiver `analytics` selects only its own contracts, so this route leaves only the team's channel.
    teams.apply("acme", "load", expect={"cron": "0 3 1 7 *"}, alerts={"routes": [{"receivers": ["analytics"]}]})
    assert [row["notifies_no_one"] for row in teams.request("acme", "series")["awaited"]] == [False]
    teams.command("series", "set", "load", "--notify", "")  # This declines the last resort.
    teams.site.wait(5)
    assert [row["notifies_no_one"] for row in teams.request("acme", "series")["awaited"]] == [True]
    job = run(teams, "load", "FAILED")
    run(teams, "other")
    assert [row["state"] for row in teams.request("acme", f"jobs/{job}/notifications")["notifications"]] == [
        "no_receiver"
    ]
    assert {name: row["notifies_no_one"] for name, row in series_by_name(teams).items()} == {
        "load": True,
        "other": False,
    }
    assert teams.site.command("series", "list")[1].count("notifies no one") == 1
    assert not teams.command("series", "set", "load", "--notify", "#data")["notifies_no_one"]
    with patch("sys.stdin", Terminal("n\n")):
        assert teams.site.command("series", "set", "load", "--notify", "") == (1, "nothing was changed")
    teams.command("series", "monitor", "load", "--update", "--notify", "", "--yes")  # The last resort remains.
    run(teams, "load")
    assert_failure_notifies(teams, "load")

    teams.command("contracts", "set", "load", "--notify", "#all")
    assert not teams.command("series", "set", "load", "--notify", "")["notifies_no_one"]
    teams.site.wait(5)
    found = teams.request("acme", "series/audience", {"tenant": "acme", "contract": "load", "notify": []})
    assert ("'load'" in found["warning"], found["is_caused_by_change"]) == (True, True)
    teams.command("contracts", "set", "load", "--notify", "")  # A script is only warned.
    assert "'loader'" in teams.command("series", "rename", "load", "loader")["audience"]["warning"]


def delete(teams):
    teams.apply("acme", "trial", expect=EVERY_5_MINUTES)
    teams.command("series", "set", "trial", "--owner", "me", "--notify", "#data")
    teams.command("series", "share", "trial", "--with", "beta")
    run(teams, "trial", "FAILED", message="only a test")
    kept = run(teams, "real")
    namesake = run(teams, "trial", tenant="beta")
    tokens = [add_token(teams, role) for role in ("reader", "operator")]
    teams.site.wait(10)
    assert [status_of(teams, one, "series/delete", tenant="acme", name="trial") for one in tokens] == [403, 403]
    assert status_of(teams, teams.tokens["beta"], "series/delete", tenant="acme", name="trial") == 404

    code, text = teams.site.command("series", "delete", "trial", "--tenant", "acme")
    assert code == 0
    assert "The certified log and reports keep its runs" in text
    teams.site.wait(600)
    assert (teams.command("contracts", "list")["contracts"], teams.request("acme", "job-alerts")) == ([], [])
    assert (
        list(series_by_name(teams)),
        list(series_by_name(teams, "retired=true")),
        teams.request("beta", "series/shared"),
    ) == (
        ["real"],
        [],
        [],
    )
    for query in ("", "?tenant=acme", "?order=time", "?text=canonical"):
        assert [job["key"] for job in teams.request("acme", f"jobs{query}")["jobs"]] == [kept], query
    for path in ("jobs?text=only+a+test", "jobs?series=trial", "jobs?unmet=true", "summary", "causes"):
        assert "trial" not in json.dumps(teams.request("acme", path)), path
    assert b"trial" not in teams.site.request("GET", "/api/v1/jobs.csv", teams.tokens["acme"], b"")[1]
    for selection in ({}, {"pattern": "*/run/*"}):
        found = teams.request("acme", "operations/jobs/list", {"selection": selection})
        assert [job["key"] for job in found["jobs"]] == [kept]
        assert found["total"] == 1
    assert {job["key"] for job in teams.command("jobs", "list")["jobs"]} == {kept, namesake}
    assert (
        teams.site.request("GET", "/api/v1/series/detail?tenant=acme&name=trial", teams.tokens["acme"], b"")[0] == 404
    )
    assert "no series 'trial'" in rejection_message(teams, "show", "trial", "--tenant", "acme")
    assert list(series_by_name(teams, tenant="beta")) == ["trial"]
    assert [
        row["missed"] > 0 for row in teams.request("acme", "report")["contracts"] if row["contract"] == "trial"
    ] == [True]
    assert "deleted" in audit_trail(teams)

    run(teams, "trial")
    back = series_by_name(teams)["trial"]
    assert back["status"] == "ok"
    assert back["owner"] == ""
    assert back["contract"] == ""
    assert back["retired"] is None
    teams.command("series", "set", "trial", "--tenant", "acme", "--notify", "#data")
    assert_failure_notifies(teams, "trial")

    teams.request("acme", "series/delete", {"tenant": "acme", "name": "trial"})
    teams.apply("acme", "trial", expect=EVERY_5_MINUTES)
    teams.site.wait(600)
    assert series_by_name(teams)["trial"]["status"] == "late", "a new contract is not left without effect"


def maintenance(teams):
    teams.apply("acme", "sync", expect=EVERY_5_MINUTES)
    teams.command("series", "set", "sync", "--notify", "#data")
    wait_for_next_slot(teams)
    start = datetime.fromtimestamp(teams.site.wall_ns() // 10**9 + 300 + 9 * 3600, UTC)
    window = ("--every", f"{start:%a %H:%M}", "--zone", "Asia/Tokyo", "--for", "10m")
    run(teams, "sync")
    for arguments, text in [
        (("--every", "Someday 25:00", "--for", "1h"), "not a valid recurring time"),
        (("--every", "22:00", "--for", "1d"), "would never end"),
        (("--every", "22:00", "--zone", "Mars/Base", "--for", "1h"), "time zone database"),
        (("--zone", "UTC", "--for", "1h"), "add --every"),
    ]:
        assert text in rejection_message(teams, "pause", "sync", *arguments)
    for every in (window, ("--every", "10:01", "--for", "3m")):
        assert teams.site.command("alerts", "silence", "--series", "sync", *every, "--reason", every[1])[0] == 0
    teams.site.wait(5)
    silences = {row["reason"]: row for row in teams.request("acme", "silences")}
    command = f"finality series pause sync --every '{window[1]}' --for 10m --zone Asia/Tokyo"
    assert silences[window[1]]["advice"].endswith(command)
    assert silences["10:01"]["advice"] == ""
    for row in silences.values():
        assert teams.site.command("alerts", "unsilence", row["id"])[0] == 0

    teams.command("series", "pause", "sync", *window, "--reason", "backup of the CRM")
    teams.site.wait(5)
    after = datetime.fromisoformat(series_by_name(teams)["sync"]["next_expected"])
    assert after.timestamp() == start.timestamp() - 9 * 3600 + 600
    wait_for_next_slot(teams)
    wait_for_next_slot(teams)
    assert series_by_name(teams)["sync"]["paused"]["every"] == window[1]
    wait_for_next_slot(teams)
    run(teams, "sync")
    teams.site.wait(150)
    assert (channel(teams), teams.sent("acme"), series_by_name(teams)["sync"]["paused"]) == ([], [], None)
    (row,) = teams.request("acme", "report")["contracts"]
    assert row["met"] == 2
    assert row["missed"] == 0
    assert [one["reason"] for one in row["pauses"]] == ["backup of the CRM"]
    teams.site.wait(300)
    assert ["missed" in message.text for message in channel(teams)] == [True], "a slot after the window is expected"
    assert teams.command("series", "resume", "sync")["repeating_pause"]
    assert teams.command("series", "resume", "sync", "--repeating")["repeating_pause"] is None
    assert "Asia/Tokyo for 10m" in audit_trail(teams)


def replaced_host(teams):
    def run_on(*hosts):
        wait_for_next_slot(teams)
        for host in hosts:
            run(teams, "backup", labels={"host": host})
        teams.site.wait(150)

    teams.apply("acme", "backup", splitBy=["host"], expect=EVERY_5_MINUTES | {"per": "series"})
    teams.command("series", "set", "backup", "--notify", "#data")
    run_on("db1", "db2")
    run_on("db4", "db2")
    assert [message.colour for message in channel(teams)] == ["red"]
    retire = ("retire", "backup", "--reason", "replaced by db4", "--label")
    assert "choose among host=db1; host=db2; host=db4" in rejection_message(teams, *retire, "host=db9")
    (member,) = teams.command("series", *retire, "host=db1")["retired_members"]
    assert (member["labels"], "member.host=db1" in audit_trail(teams)) == ({"host": "db1"}, True)
    run_on("db4", "db2")
    run_on("db4", "db2")
    detail = teams.request("acme", "series/detail?tenant=acme&name=backup")
    assert detail["series"]["status"] == "ok"
    assert detail["series"]["retired"] is None
    assert teams.request("acme", "job-alerts") == []
    assert sorted(row["labels"]["host"] for row in detail["members"]) == ["db2", "db4"]
    assert [message.colour for message in channel(teams)] == ["grey"]
    run_on("db4")
    assert series_by_name(teams)["backup"]["member"] == "host=db2"
    assert channel(teams)[-1].colour == "red"
    run_on("db1", "db2", "db4")
    assert series_by_name(teams)["backup"]["retired_members"] == []
    run_on("db2", "db4")
    assert series_by_name(teams)["backup"]["status"] == "late"
    assert series_by_name(teams)["backup"]["member"] == "host=db1"


STORIES = {
    one.__name__: one
    for one in (
        rename,
        rename_out_of_a_pattern,
        host_keeps_the_old_name,
        pause_set_within_its_window,
        contract_in_a_rollout,
        destinations_of_both_names,
        no_one_to_notify,
        delete,
        maintenance,
        replaced_host,
    )
}

if __name__ == "__main__":
    load_product()
    with tempfile.TemporaryDirectory() as folder:
        STORIES[sys.argv[1]](SlackTeams(Path(folder)))
