"""Series whose names have pattern characters or commas are monitored on the real services in virtual time."""

import json
import tempfile
from pathlib import Path

from promises.configuration import Setup
from promises.managed_series import Teams
from promises.receivers import system_receiver, usual_receivers
from promises.virtual.substitution import load_product

BY_COMMAND = ("[stage] export", "star*name", "*")
BY_API = ("why?", "load, then check", "a[1]]b[")
NEVER_RAN = "[new] *"
PAUSED = "[paused]"
LOOKALIKES = ("s export", "star-name", "whyx")  # The names above would match these if they were taken as patterns.
CRON = "*/5 * * * *"


def run_at_next_slot(teams, *names):
    slot_s = (teams.site.now() // 300 + 1) * 300
    teams.site.wait(slot_s - teams.site.now())
    times = dict.fromkeys(("start", "end"), str(teams.site.wall_ns()))
    for number, name in enumerate(names):
        event = {"job": f"acme/canonical/prod/run/{slot_s:.0f}-{number}", "series": name, "phase": "SUCCEEDED"}
        teams.request("acme", "events/canonical", event | times)
    teams.site.wait(200)


def statuses(teams):
    return {row["name"]: row["status"] for row in teams.request("acme", "series")["series"]}


def take_messages(teams):
    found = sorted((row["type"].rpartition(".")[2], row["data"]["series"]) for row in teams.sent("acme"))
    teams.posts.clear()
    return found


def monitor(teams, name, *options):
    return teams.command("series", "monitor", name, "--tenant", "acme", *options, "--yes")


def missed_slots_are_noticed(teams):
    known = (*BY_COMMAND, *BY_API)
    run_at_next_slot(teams, *known, PAUSED, *LOOKALIKES)
    for name in (*BY_COMMAND, NEVER_RAN, PAUSED):
        monitor(teams, name, "--cron", CRON, "--zone", "UTC", "--grace", "1m")
    for name in BY_API:
        body = {"tenant": "acme", "name": name, "cron": CRON, "grace": "1m", "wait": 0}
        teams.request("acme", "monitors/apply", body)
        teams.site.wait(5)
    assert NEVER_RAN in json.dumps(teams.request("acme", "series"))
    teams.command("series", "pause", PAUSED, "--for", "1d")
    run_at_next_slot(teams, *LOOKALIKES)
    missed = sorted((*known, NEVER_RAN))
    wanted = dict.fromkeys(missed, "late") | dict.fromkeys((*LOOKALIKES, PAUSED), "ok")
    assert statuses(teams) == wanted, statuses(teams)
    assert teams.sent("operations") == []
    assert take_messages(teams) == [("opened", name) for name in missed]
    run_at_next_slot(teams, *missed)
    assert {statuses(teams)[name] for name in missed} == {"ok"}


def an_upstream_name_is_taken_whole(teams):
    upstream = ["load, then check", "[stage] export"]
    found = monitor(teams, "why?", "--update", *(f"--after={name}" for name in upstream))
    assert found["after"] == upstream
    teams.site.wait(10)
    assert teams.outcome(teams.run("acme", "why?", "dependant")) == "SATISFIED"


def a_selector_that_matches_nothing_gets_no_schedule(teams):
    document = {
        "apiVersion": "finality.dev/v1alpha1",
        "kind": "StatefulJob",
        "metadata": {"name": "x", "tenant": "acme"},
    }
    document["spec"] = {"selector": {"series": "[z-a]"}, "expect": {"cron": CRON}}
    body = json.dumps({"text": json.dumps(document)}).encode()
    status, response = teams.site.request("PUT", "/api/v1/contracts", teams.tokens["acme"], body)
    assert status == 400, response
    assert b"needs a name for its missed runs" in response


if __name__ == "__main__":
    load_product()
    with tempfile.TemporaryDirectory() as folder:
        site = Teams(Path(folder), [], Setup([*usual_receivers(), system_receiver()]))
        missed_slots_are_noticed(site)
        an_upstream_name_is_taken_whole(site)
        a_selector_that_matches_nothing_gets_no_schedule(site)
