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

from operations.route_pairs import PAIRS, QUERIES
from operations.team_site import CALLERS, FAILED, TeamSite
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
    site.ok("PUT", f"job-alerts/{alert}/acknowledgement", {"comment": "on it"})
    seen["alerts"] = site.command("alerts list")
    seen["alerts json"] = site.command("alerts list --json")
    seen["dashboard alerts"] = site.ok("GET", "job-alerts")
    return seen


STORIES = {
    "dashboard": partial(answers, side="dashboard"),
    "command": partial(answers, side="command"),
    "outage": outage,
    "triage": triage,
}


def _with_approval(write_configuration, folder, *arguments):
    path = write_configuration(folder, *arguments)
    ticket = folder / "actions" / "acme-ticket.yaml"
    action = json.loads(ticket.read_text())
    action["spec"]["approval"] = {"expires": "30m"}
    ticket.write_text(json.dumps(action))
    return path


def _play(name):
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        try:
            site = TeamSite(Path(folder))
            site.populate()
            return name, STORIES[name](site)
        except MissingSubstitute as error:  # The pool would wait forever for a worker that dies of it.
            raise RuntimeError(f"The story {name} needs a substitute.") from error


def main(words):
    load_product()
    installation.write_configuration = partial(_with_approval, installation.write_configuration)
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
