"""Plays stories on the virtual site, and prints what each observed as JSON: `python -m operations.stories`.

With `--pin`, it stores the answers of all route pairs in `pinned_answers.json` instead.
"""

import json
import multiprocessing
import os
import re
import sys
import tempfile
from functools import partial
from pathlib import Path

from operations.route_pairs import CHANGES, PAIRS, QUERIES, Request
from operations.team_site import CALLERS, FAILED, TeamSite, contract_file
from promises.model import Fault
from promises.virtual import installation
from promises.virtual.substitution import MissingSubstitute, load_product

PINNED = Path(__file__).with_name("pinned_answers.json")
OUTAGE_S = 300
STALE_HEADER = "finality-stale-seconds"
_SIDES = ("dashboard", "command")
_RANDOM_ID = re.compile(r"\b[0-9a-f]{24,}\b")
_KAFKA_DOWN = Fault("kafka", "", 0, 0)


def ids_of(site):
    """The values for the fields in braces of a `Request`."""
    return {
        "alert": site.ok("GET", "job-alerts")[0]["id"],
        "silence": site.ok("GET", "silences")[0]["id"],
        "request": site.ok("GET", "approvals")[0]["id"],
    }


def send(site, caller, request, ids):
    body = request.body
    if body is not None:
        body = {name: ids.get(str(value).strip("{}"), value) for name, value in body.items()}
    return site.request(caller, request.method, request.path.format(**ids), body)


def answers(site, side):
    """The status and the body of each route of one side, for each caller. The one who may change things comes last."""
    ids = ids_of(site)
    found = {}
    for name, pair in PAIRS.items():
        request = getattr(pair, side)
        for caller in sorted(CALLERS, key="operator".__eq__) if request else ():
            response = send(site, caller, request, ids)
            text = _RANDOM_ID.sub("ID", response.text).replace(ids["silence"], "SILENCE")
            body = json.loads(text or "null")
            if name == "alerts silence" and response.is_success:
                body["id"] = "SILENCE"
            found[f"{name}, {side}, {caller}"] = [response.status_code, body]
    return found


def calls(site):
    """The operations' functions that each route reaches, and the requests that read the notes topic from its start."""
    ids = ids_of(site)
    seen = {"functions": {}, "rereads": []}
    further = {path: Request("POST", f"operations/{path}", {}) for path in ("audit", "sources/show", "jobs/limits")}
    files = [contract_file("load", after=[{"series": "sync"}], compensations=[{"on": "VIOLATED", "action": "rerun"}])]
    further |= {
        path: Request("POST", f"operations/{path}", {"files": files}) for path in ("folders/diff", "contracts/diff")
    }
    routes = {f"{name}, {side}": getattr(pair, side) for name, pair in PAIRS.items() for side in _SIDES}
    for name, request in (further | routes).items():
        if request is None:
            continue
        reached = set()

        def trace(frame, event, argument, reached=reached):
            reached.add((frame.f_globals.get("__name__", ""), frame.f_code.co_qualname))

        sys.settrace(trace)
        response = send(site, "operator", request, ids)
        sys.settrace(None)
        seen["functions"][name] = sorted(
            f"{module.rpartition('.')[2]}.{function}"
            for module, function in reached
            if module.startswith("finality.api.operations.") and not module.endswith(".caller")
        )
        if name.partition(",")[0] not in CHANGES:
            assert response.is_success, (name, response.text)
            if ("finality.kafka.notes_topic", "_read_all") in reached:
                seen["rereads"].append(name)
    return seen


def outage(site):
    """What queries, commands and changes get while Kafka is down, and afterwards."""
    ids = ids_of(site)

    def ask_all(pairs):
        found = {}
        for name, pair in pairs.items():
            for side, request in zip(_SIDES, pair, strict=True):
                if request is not None:
                    response = send(site, "operator", request, ids)
                    stale_s = response.headers.get(STALE_HEADER)
                    found[f"{name}, {side}"] = {"status": response.status_code, "stale_s": stale_s}
        return found

    changes = site.ok("POST", "operations/audit", {})["total"]
    site.installation.begin_fault(_KAFKA_DOWN)
    site.wait(OUTAGE_S)
    seen = {"during": ask_all(PAIRS)}
    lines = ("jobs list", f"jobs show {FAILED}", "alerts list", f"alerts why {FAILED}", "contracts list")
    lines += ("contracts expected", "rollouts status", "series list", "report --check")
    seen["commands"] = {line: site.command(line) for line in lines}
    site.installation.end_fault(_KAFKA_DOWN)
    site.wait(60)
    seen["after"] = ask_all(QUERIES)
    seen["changes"] = site.ok("POST", "operations/audit", {})["total"] - changes
    return seen


def triage(site):
    """An operator looks for the newest failure among more jobs than one table shows, and takes on its alert."""
    for number in range(60):
        site.send(f"a-{number:02}", "load", "SUCCEEDED")
    site.wait(20)
    site.send("z-newest", "load", "FAILED", name="The newest run")
    site.wait(60)
    alert = site.ok("GET", "job-alerts")[0]["id"]
    seen = {"table": site.command("jobs list"), "json": site.command("jobs list --json")}
    seen["dashboard jobs"] = site.ok("GET", "jobs")["jobs"]
    seen["as reader"] = site.command(f"alerts acknowledge {alert}", "reader")
    seen["as stranger"] = site.command(f"alerts acknowledge {alert}", "stranger")
    seen["acknowledge"] = site.command(f"alerts acknowledge {alert} --comment mine")
    seen["newest json"] = site.command("jobs list --json --order newest --limit 0")
    seen["newest of pattern"] = site.command("jobs list run --json --order newest --limit 0")
    seen["alerts"] = site.command("alerts list")
    seen["alerts json"] = site.command("alerts list --json")
    seen["dashboard alerts"] = site.ok("GET", "job-alerts")
    return seen


def gone_receiver(site):
    """The receiver `all` gets job alerts, changes and system alerts, until it responds with 410 to a job alert."""

    def causes(name):
        return sorted({body["data"].get("cause", "CHANGE") for receiver, body in site.received if receiver == name})

    seen = {"before": causes("all")}
    site.statuses["all"] = 410
    site.received.clear()
    site.send("other-1", "other", "FAILED")
    site.wait(60)
    site.apply("extra")
    site.wait(70)
    site.installation.begin_fault(_KAFKA_DOWN)
    site.wait(OUTAGE_S)
    seen["requests"] = [receiver for receiver, _ in site.received].count("all")
    seen["witness"] = causes("witness")
    return seen


def standby(site):
    """The API of the standby site is asked before and after the active site's Kafka has become unreachable."""
    site.installation.sites["dr"].is_quiet = False
    site.wait(120)
    site.asked_site = "dr"
    lines = ("jobs list", f"jobs show {FAILED}", "alerts list", "contracts list", "rollouts status", "audit")
    seen = {"before": {line: site.command(line) for line in lines}}
    site.installation.begin_fault(_KAFKA_DOWN)
    site.wait(OUTAGE_S)
    seen["during"] = {line: site.command(line) for line in lines}
    seen["dashboard"] = site.request("reader", "GET", "jobs").headers.get(STALE_HEADER)
    return seen


STORIES = {
    "dashboard": partial(answers, side="dashboard"),
    "command": partial(answers, side="command"),
    "calls": calls,
    "outage": outage,
    "triage": triage,
    "standby": standby,
    "gone receiver": gone_receiver,
}


def _configure(write_configuration, receivers, folder, sites, url, *further):
    """The action `ticket` needs approval, and the further receivers get every kind of message."""
    for name in receivers:
        sites += f'[alerts.receivers.{name}]\nkind = "webhook"\nurl = "{url}/receivers/{name}"\n'
        sites += f'key = "whsec_{"A" * 32}"\ncauses = ["VIOLATED", "CHANGE", "SYSTEM"]\n'
    path = write_configuration(folder, sites, url, *further)
    ticket = folder / "actions" / "acme-ticket.yaml"
    action = json.loads(ticket.read_text())
    action["spec"]["approval"] = {"expires": "30m"}
    ticket.write_text(json.dumps(action))
    return path


def _play(name):
    receivers = ("all", "witness") if name == "gone receiver" else ()
    installation.write_configuration = partial(_configure, installation.write_configuration, receivers)
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        try:
            site = TeamSite(Path(folder), has_standby=name == "standby")
            site.populate()
            return name, STORIES[name](site)
        except MissingSubstitute as error:  # The pool would wait forever for a worker that dies of it.
            raise RuntimeError(f"The story {name} needs a substitute.") from error


def main(words):
    load_product()
    names = _SIDES if words == ["--pin"] else words or STORIES
    with multiprocessing.get_context("fork").Pool(1, maxtasksperchild=1) as pool:
        seen = dict(pool.imap(_play, names))
    if words == ["--pin"]:
        pinned = sorted((seen["dashboard"] | seen["command"]).items())
        lines = [f"{json.dumps(name)}: {json.dumps(answer, sort_keys=True)}" for name, answer in pinned]
        PINNED.write_text("{\n" + ",\n".join(lines) + "\n}\n")
    else:
        print(json.dumps(seen))


if __name__ == "__main__":
    main(sys.argv[1:])
