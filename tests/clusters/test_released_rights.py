"""Separate services with the Kafka ACLs of release 5c6b0b2b, each under its own user.

Later releases granted more, and `test_rights.py` covers today's ACLs.
"""

from __future__ import annotations

import time
import tomllib
from pathlib import Path

from clusters.test_rights import PRINCIPALS, _written
from finality.components.serve.first_start import require_permissions
from finality.components.serve.site_role import Kind, role_of
from finality.core.interfaces import ActiveSite
from finality.features.drills.production.lifecycle import readiness_problems
from finality.host.active_site import Epoch
from finality.kafka.send_command import read_control
from finality.kafka.setup import permissions
from finality.kafka.setup.acls import add_missing, grants_of
from finality.settings import load_context
from finality.site.changes.process_reports import processes_of
from finality.site.open_site import open_site
from serve.own_topics import apply_source, command, without_standby
from serve.served import OPTIONS, Served
from support.command import finality
from support.waiting import until
from support.web.alert_receivers import SECRET, WebhookServer

RELEASED = tomllib.loads(Path(__file__).with_name("rights-5c6b0b2b.toml").read_text())
HEAD = "apiVersion: finality.dev/v1alpha1\nmetadata: {name: mend, tenant: acme}\n"
CONTRACT = """kind: StatefulJob
spec:
  selector: {source: canonical}
  targetState: {phase: SUCCEEDED}
  settle: none
  compensations: [{on: VIOLATED, action: mend, budget: 1, expires: 10m}]
"""
JOB = "acme/canonical/prod/nightly/7"


def now_ms():
    return time.time_ns() // 10**6


def test_services_keep_working_and_status_lists_missing_acls(secured, sites, monkeypatch, request):
    here = sites(sources=("google-borg", "canonical"))
    receiver = WebhookServer(now_ms)
    request.addfinalizer(receiver.close)
    # A site of that release runs no indexer, which is off until it is configured.
    principals = {service: user for service, user in PRINCIPALS.items() if service != "indexer"}
    current = [grant for grant in grants_of(here.site.names, PRINCIPALS) if grant.principal in principals.values()]
    with monkeypatch.context() as patch:
        patch.setattr(permissions, "_table", lambda: RELEASED)
        released = grants_of(here.site.names, principals)
    added = set(current) - set(released)
    of_executor = {grant for grant in added if grant.principal == PRINCIPALS["executor"]}
    assert {grant.right.name for grant in of_executor} == {here.site.names.topic(kind) for kind in ("input", "log")}
    (new,) = added - of_executor  # A further permission needs a message in `site status` too.
    for site in (here.site, here.dr):
        add_missing(site.kafka, released)
    (here.folder / "actions").mkdir()
    action = f"kind: Action\nspec: {{rerun: false, command: {{run: [sh, -c, 'echo >> {here.folder}/ran; exit 1']}}}}"
    (here.folder / "actions" / "mend.yaml").write_text(HEAD + action)
    (here.folder / "contract.yaml").write_text(HEAD + CONTRACT)

    def config(user, more=""):
        path = _written(here.folder / f"{user or 'admin'}.toml", here.namespace, secured, user)
        more += '[actions]\ncommands = ["sh"]\n[archive]\nlocation = "archive"\ninterval = "5s"\n'
        more += f'[alerts.receivers.hook]\nkind = "webhook"\nurl = "{receiver.url}/hook"\nkey = "{SECRET}"\n'
        path.write_text(path.read_text() + more)
        return path

    executor = open_site(load_context(str(config("executor"))), "primary")
    require_permissions(executor, ["executor"])
    assert role_of(executor, Epoch(ActiveSite(2, "primary", 1), True, ())).kind is Kind.ACTIVE

    people = config("people")
    validator = config("validator")
    for user in ("reconciler", "ingest", "projector", "executor", "archive"):
        here.finality("run", user, *("--replica", "r1") * (user == "reconciler"), config=config(user))
    first, _ = (
        Served(here.finality("run", "validator", "--site", site, *OPTIONS, config=validator))
        for site in ("primary", "dr")
    )
    api = Served(here.finality("run", "api", *OPTIONS, config=config("api")))
    command(people, "contracts", "apply", "contract.yaml", "--wait", 180)
    first.logs("alerts_begin")
    api.send(JOB, "FAILED")
    until(lambda: any(body["data"]["cause"] == "VIOLATED" for body in receiver.bodies), "the notification")
    assert (here.folder / "ran").read_text() == "\n"
    until(lambda: read_control(here.dr.kafka, here.dr.names).commands, "the contract at the standby")
    reports = {site.name: processes_of(site, now_ms()) for site in (here.site, here.dr)}
    assert readiness_problems(reports, ()) == ["no running executor at dr reports the action acme/mend"]
    with without_standby(config("", '[topics.allow]\nacme = ["runs"]\n')) as alone:
        apply_source(alone, "runs", "topics: [runs]")

    def status():
        return finality("--config", people, "site", "status", "--json", folder=here.folder).out

    until(lambda: str(new.right) in (text := status()) and "validator DESCRIBE" in text, status)
    assert list((here.folder / "archive" / "input").iterdir())
    add_missing(here.site.kafka, [new])
    until((here.folder / "archive" / "notes").exists, "the archived notes")
