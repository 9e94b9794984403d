"""`finality series monitor` on the real services in virtual time."""

import io
import json
import os
import tempfile
from pathlib import Path
from unittest.mock import patch

import yaml

from promises.receivers import system_receiver
from promises.team_channel import SlackTeams
from promises.virtual.substitution import load_product

HOURLY = ("--cron", "0 * * * *", "--zone", "UTC")


def monitor(teams, name, *arguments):
    return teams.site.command("series", "monitor", name, "--tenant", "acme", *arguments)


def wait_for_minute(teams, minute):
    teams.site.wait((minute * 60 - teams.site.wall_ns() // 10**9) % 3600)


def bad_input_changes_nothing(teams):
    for arguments, text in [
        ((), "has not run yet"),
        (("--cron", "61 * * * *"), "cron"),
        (("--cron", "0 " * 3000), "at most 4,000"),
        ((*HOURLY, "--deadline", "soon"), "deadline"),
        (("--cron", "@daily", "--zone", "Mars/Base"), "time zone"),
        ((*HOURLY, "--notify", "#other"), "may not notify #other"),
        ((*HOURLY, "--notify", "data"), "not a destination"),
        ((*HOURLY, "--grace", "none"), "every schedule has a grace period"),
        ((*HOURLY, "--grace", "10m", "--deadline", "90s"), "longer than the grace"),
        ((*HOURLY, "--run-time", "0s"), "at least 1s"),
        ((*HOURLY, "--metric", "rows"), "needs a name and a bound"),
        ((*HOURLY, "--metric", "rows >= many"), "of the metric rows"),
        ((*HOURLY, "--metric", "r'ows >= 1"), "letters, digits"),
        ((*HOURLY, *(f"--metric=m{number}>0" for number in range(65))), "at most 64"),
        ((*HOURLY, "--split-by", "a,b,c,d,e"), "at most 4"),
        (("--update", "--deadline", "1h"), "leave out --update"),
    ]:
        code, line = monitor(teams, "backup", *arguments, "--yes")
        assert code == 2, (arguments, line)
        assert text in line, (arguments, line)
        assert "\n" not in line, (arguments, line)
    assert monitor(teams, "backup", *HOURLY) == (
        1,
        "nothing was applied; repeat the command with --yes to apply this proposal",
    )
    body = {"tenant": "acme", "name": "backup", "cron": "@daily"}
    for caller, more, status in (("acme", {"version": "0" * 12}, 400), ("beta", {}, 403)):
        content = json.dumps(body | more).encode()
        assert teams.site.request("POST", "/api/v1/monitors/apply", teams.tokens[caller], content)[0] == status
    assert teams.command("contracts", "list")["contracts"] == []


def a_new_job_is_monitored(teams):
    wait_for_minute(teams, 25)
    arguments = ("series", "monitor", "backup", "--tenant", "acme", *HOURLY, "--notify", "#data", "--yes")
    arguments += ("--deadline", "10m")
    first = teams.command(*arguments)
    assert (first["is_applied"], first["has_run"], first["blind_spots"]) == (True, False, [])
    assert teams.command(*arguments)["version"] == first["version"], "repeating it is harmless"
    code, line = monitor(teams, "backup", "--cron", "@daily", "--yes")
    assert code == 2
    assert "already has the contract backup" in line

    channel = teams.slack.channels["#data"]
    by_hand = teams.run("acme", "backup", "by-hand")
    assert teams.outcome(by_hand) == "SATISFIED", "a run outside the schedule is not late"
    assert channel == [], "a run outside the schedule is not late"
    wait_for_minute(teams, 8)
    assert ["missed" in message.text for message in channel] == [True], [message.text for message in channel]
    return first


def a_job_with_history_is_monitored(teams):
    teams.run("acme", "load", 1)
    teams.run("acme", "load", 2, "FAILED", message="disk full")
    found = teams.request("acme", "monitors/propose", {"tenant": "", "name": "load"})
    assert found["history"] == "In the last 30 days, it would have reported 1 of 2 runs."
    assert [miss["what"] for miss in found["misses"]] == ["failed: disk full"]
    assert found["notify"] == ["#data"]
    assert "never starts" in found["blind_spots"][0]
    teams.command("series", "set", "load", "--notify", "#all")
    code, text = monitor(teams, "load", "--notify", "#data", "--yes")
    assert code == 0
    assert text == found["text"]
    assert teams.command("series", "show", "load")["notify"] == ["#all", "#data"]


class Terminal(io.StringIO):
    def isatty(self):
        return True


def a_terminal_prompts_and_supplies_the_zone(teams):
    for answer, expected in (("n", 1), ("y", 0)):
        with patch("sys.stdin", Terminal(f"{answer}\n")), patch.dict(os.environ, TZ="Europe/Rome"):
            assert monitor(teams, "asked", "--cron", "0 3 * * *")[0] == expected
        assert teams.site.command("contracts", "show", "asked", "--tenant", "acme")[0] == 2 * expected
    shown = teams.command("contracts", "show", "asked", "--tenant", "acme")
    assert shown["document"]["spec"]["expect"]["zone"] == "Europe/Rome"


def a_wider_contract_is_not_overridden(teams):
    teams.apply("acme", "exports", selector={"series": "export-*"})
    teams.run("acme", "export-a", 3)
    for name in ("export-a", "export-new"):
        code, line = monitor(teams, name, *HOURLY, "--yes")
        assert code == 2, line
        assert "already has the contract exports" in line, line
    code, line = monitor(teams, "export-a", "--update", "--deadline", "1h", "--yes")
    assert code == 2, line
    assert "can select other series too" in line, line


def update(teams, name, *arguments):
    return teams.command("series", "monitor", name, "--tenant", "acme", "--update", *arguments, "--yes")


def messages_about(teams, name):
    """Return the colour and the text of each message about a series in the team's channel."""
    return [(one.colour, str(one.arguments)) for one in teams.slack.channels["#data"] if name in one.text]


def guessed_bounds_are_off_until_chosen(teams):
    for number in range(6):
        teams.run("acme", "orders", f"orders-{number}", metrics={"rows": str(12_000 + 10 * number)})
    arguments = ("--cron", "0 3 1 1 *", "--zone", "Asia/Tokyo", "--deadline", "90s", "--yes")
    made = teams.command("series", "monitor", "orders", "--tenant", "acme", *arguments)
    assert made["metrics"] == {}
    assert made["offered_metrics"] == {"rows": ">= 10000"}
    assert made["grace"] == "45s"
    assert teams.outcome(teams.run("acme", "orders", "few", metrics={"rows": "9400"})) == "SATISFIED"

    changed = update(teams, "orders", "--metric", "rows >= 10000", "--cron", "0 4 1 1 *")
    assert changed["changes"] == ["expect.cron: 0 3 1 1 * → 0 4 1 1 *", "targetState.metrics.rows: none → >= 10000"]
    assert changed["zone"] == "Asia/Tokyo"
    assert changed["warnings"] == []
    assert changed["history"] == "In the last 30 days, it would have reported 1 of 7 runs."
    teams.run("acme", "orders", "few-again", metrics={"rows": "9400"})
    assert [(colour, "9,400" in text) for colour, text in messages_about(teams, "orders")] == [("red", True)]
    assert "0 4 1 1 *" in json.dumps(teams.command("audit"))
    changed = update(teams, "orders", "--metric", "rows=none", "--notify", "#all")
    assert changed["changes"] == ["targetState.metrics.rows: >= 10000 → none", "destinations: #data → #all"]
    assert teams.command("series", "show", "orders")["notify"] == ["#all"]


def an_update_keeps_what_was_written_by_hand(teams):
    spec = {"owner": "billing", "limits": {"retries": 0}, "after": [{"series": "orders"}], "deadline": "1h"}
    teams.apply("acme", "invoices", **spec)
    for deadline in ("2h", "3h"):
        changed = update(teams, "invoices", "--deadline", deadline)
        assert "If a repository holds it" in changed["warnings"][0]
    shown = yaml.safe_load(teams.site.command("contracts", "show", "invoices", "--tenant", "acme")[1])
    assert shown["spec"] == spec | {"selector": {"series": "invoices"}, "settle": "none", "deadline": "3h"}
    assert yaml.safe_load(changed["text"]) == shown
    assert changed["notify"] == []

    body = {"tenant": "acme", "name": "invoices", "update": True, "deadline": "4h"}
    seen = teams.request("acme", "monitors/propose", body)["version"]
    update(teams, "invoices", "--run-time", "1h")
    content = json.dumps(body | {"version": seen}).encode()
    status, answer = teams.site.request("POST", "/api/v1/monitors/apply", teams.tokens["acme"], content)
    assert status == 400
    assert b"changed since the preview" in answer
    content = json.dumps({"tenant": "acme", "contract": "invoices"}).encode()
    assert teams.site.request("POST", "/api/v1/monitors/terms", teams.tokens["beta"], content)[0] == 403


def run_in_next_slot(teams, name, **phases):
    """Wait for the next five-minute slot, and report one run from each given host, 15 seconds apart."""
    teams.site.wait(300 - teams.site.wall_ns() // 10**9 % 300)
    for host, phase in phases.items():
        start = teams.site.wall_ns()
        teams.site.wait(15)
        event = {"job": f"acme/canonical/prod/run/{name}-{start}", "series": name, "phase": phase}
        event |= {"start": str(start), "end": str(start + 5 * 10**9), "labels": {"host": host}}
        teams.request("acme", "events/canonical", event)
    teams.site.wait(200)


def one_of_three_hosts_fails_and_then_stops(teams):
    healthy = {"db1": "SUCCEEDED", "db2": "SUCCEEDED", "db3": "SUCCEEDED"}
    for _ in range(6):
        run_in_next_slot(teams, "pg-dump", **healthy)
    made = teams.command("series", "monitor", "pg-dump", "--tenant", "acme", "--notify", "#data", "--yes")
    assert made["cron"] == "*/5 * * * *"
    assert made["split_by"] == ["host"]
    assert made["misses"] == []
    run_in_next_slot(teams, "pg-dump", **healthy)
    assert messages_about(teams, "pg-dump") == []
    for _ in range(3):
        run_in_next_slot(teams, "pg-dump", **healthy | {"db2": "FAILED"})
        assert [(colour, "db2" in text) for colour, text in messages_about(teams, "pg-dump")] == [("red", True)]
    for _ in range(2):
        run_in_next_slot(teams, "pg-dump", db1="SUCCEEDED", db3="SUCCEEDED")
        assert [colour for colour, _ in messages_about(teams, "pg-dump")] == ["red"]
    jobs = teams.request("acme", "jobs?series=pg-dump")["jobs"]
    assert [job["labels"]["host"] for job in jobs if job["state"] == "missed"] == ["db2", "db2"]
    run_in_next_slot(teams, "pg-dump", **healthy)
    assert [colour for colour, _ in messages_about(teams, "pg-dump")] == ["green"]
    teams.command("series", "retire", "pg-dump", "--label", "host=db3", "--reason", "replaced")
    for _ in range(3):
        run_in_next_slot(teams, "pg-dump", db1="SUCCEEDED", db2="SUCCEEDED")
    preview = teams.request("acme", "monitors/propose", {"tenant": "acme", "name": "pg-dump", "update": True})
    assert preview["history"].endswith(", and 2 missing runs."), preview["history"]
    assert {miss["what"].partition(":")[0] for miss in preview["misses"]} == {"host=db2"}, preview["misses"]
    teams.command("contracts", "remove", "pg-dump", "--tenant", "acme")


def a_job_gains_a_host(teams):
    run_in_next_slot(teams, "sync", web1="SUCCEEDED")
    monitor(teams, "sync", "--cron", "*/5 * * * *", "--notify", "#data", "--yes")
    scope = {"tenant": "acme", "contract": "sync", "series": "sync"}
    for _ in range(3):
        assert teams.request("acme", "monitors/terms", scope)["offered_split"] is None
        run_in_next_slot(teams, "sync", web1="SUCCEEDED", web2="SUCCEEDED")
    assert teams.request("acme", "monitors/terms", scope)["offered_split"]["label"] == "host"
    for _ in range(3):
        run_in_next_slot(teams, "sync", web1="SUCCEEDED")
    detail = teams.request("acme", "series/detail?tenant=acme&name=sync")
    assert [job["labels"]["host"] for job in detail["stopped_hosts"]] == ["web2"]
    assert detail["series"]["status"] == "ok"
    for recent_runs in (1_000, 3):  # The second number leaves out every run of the stopped host.
        with patch("finality.api.operations.monitors._RECENT_RUNS", recent_runs):
            assert teams.request("acme", "monitors/terms", scope)["offered_split"]["label"] == "host"
    assert update(teams, "sync")["changes"] == [], "an update splits only on request"
    changes = update(teams, "sync", "--split-by", "host")["changes"]
    assert changes == ["expect.per: none → series", "splitBy[0]: none → host"]
    assert teams.request("acme", "monitors/terms", scope)["offered_split"] is None
    assert messages_about(teams, "sync") == []
    run_in_next_slot(teams, "sync", web1="SUCCEEDED")
    assert [("missed" in text, "web2" in text) for _, text in messages_about(teams, "sync")] == [(True, True)]


def removing_the_last_destination_leaves_the_last_resort(teams):
    body = {"tenant": "acme", "name": "sync", "update": True, "notify": []}
    assert teams.request("acme", "monitors/propose", body)["warnings"] == []
    teams.site.setup.receivers = [system_receiver()]
    teams.site.reload([])
    found = teams.request("acme", "monitors/propose", body)
    assert found["warnings"] == []
    assert found["audience"] == "Alerts go to #data."
    teams.command("contracts", "set", "sync", "--notify", "#all")
    teams.site.wait(10)
    found = teams.request("acme", "monitors/propose", body)
    assert found["warnings"] == []
    assert found["audience"] == "Alerts go to #all."


if __name__ == "__main__":
    load_product()
    with tempfile.TemporaryDirectory() as folder:
        teams = SlackTeams(Path(folder))
        bad_input_changes_nothing(teams)
        applied = a_new_job_is_monitored(teams)
        a_job_with_history_is_monitored(teams)
        a_terminal_prompts_and_supplies_the_zone(teams)
        a_wider_contract_is_not_overridden(teams)
        guessed_bounds_are_off_until_chosen(teams)
        an_update_keeps_what_was_written_by_hand(teams)
        one_of_three_hosts_fails_and_then_stops(teams)
        a_job_gains_a_host(teams)
        removing_the_last_destination_leaves_the_last_resort(teams)
    print(json.dumps(applied))
