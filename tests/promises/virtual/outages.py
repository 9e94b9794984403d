"""Breaks one part of an idle installation in virtual time, and prints what the operator and the heartbeat URL got."""

import json
import multiprocessing
import sys
import tempfile
from pathlib import Path
from types import SimpleNamespace

import msgspec

from finality.runtime.failure_alerts import FAILURES
from finality.site.changes.process_reports import EVERY_S, ProcessReport
from promises.configuration import Setup
from promises.day import Day
from promises.model import Fault
from promises.receivers import RECEIVERS, system_receiver, usual_receivers
from promises.virtual import installation
from promises.virtual.substitution import load_product

BEFORE_S = 150
OUTAGE_S = 330
AFTER_S = 420


def report_processes(installation, site):
    """Publish the reports of the executor and the running projector, which virtual services do not do themselves."""
    (projector,) = site.named("projector")
    while True:
        now_ms = installation.wall_ns() // 10**6
        running = {"executor": "actions"} | ({} if projector.is_held else {"projector": "outputs"})
        for service, section in running.items():
            report = ProcessReport(f"{service}@host:1", site.name, now_ms, 0, "", {section: ""})
            site.kafka.append("processes", 0, report.process.encode(), msgspec.json.encode(report), ())
        yield installation.now() + EVERY_S


def play(name):
    """`name` is the fault's kind and target. Times in the result count from the start of the fault."""
    kind, _, target = name.partition(" ")
    begin = installation._BEGIN
    seen = {"beats": [], "alerts": []}
    fault = Fault("stop" if kind == "restart" else kind, target, begin, begin)
    site_switches = [Fault("switchover", "", 0, 0)] if name in ("switchover", "pause serve") else []
    company = SimpleNamespace(seed=1, begin=begin, quiet="", faults=site_switches)
    setup = Setup([system_receiver(), *usual_receivers()])

    def serve(url, headers, body):
        at = site.now() - start
        if url.endswith("/operations"):
            message = json.loads(body)
            seen["alerts"].append({**message["data"], "at": at, "type": message["type"].rpartition(".")[2]})
        elif url.endswith("/heartbeat"):
            seen["beats"].append(at)
        is_broken = 0 <= at < OUTAGE_S and url.endswith(
            {"receiver": f"/{receiver}", "url": "/heartbeat"}.get(kind, "?")
        )
        return int(target) if is_broken else 200, b""

    with tempfile.TemporaryDirectory() as folder:
        site = installation.VirtualInstallation(company, Path(folder), False, setup)
        receiver, tenant = next((name, tenant) for name, (tenant, team) in RECEIVERS.items() if not team)
        site.serve, start, primary = serve, site.now() + BEFORE_S, site.sites["primary"]
        for one in site.sites.values():
            one.is_quiet = False
        if target == "projector":
            site.spawn(report_processes(site, primary))
        site.wait(BEFORE_S)
        if kind == "receiver":
            event = {"job": f"{tenant}/cron/host/run/1", "phase": "failed"}
            primary.kafka.append("finality.raw.canonical", 0, None, json.dumps(event).encode(), ())
        elif kind == "switchover":
            site.run(Day(company, site, Path(folder)).command("site", "switchover", "--to", "dr"))
            site.use_standby()
        site.begin_fault(fault)
        site.wait(40 if kind == "restart" else OUTAGE_S)
        seen["status"] = [row.name for row in FAILURES.current()]
        site.end_fault(fault)
        site.wait(AFTER_S)
        rows = [row for topic in ("outcomes", "deltas") for one in primary.kafka.topics[topic] for row in one.records]
        seen["published"] = [row.key.decode() for row in rows if row.key]
        seen["indexed"] = primary._shared.index().metrics()[0].value
    return name, seen


if __name__ == "__main__":
    load_product()
    with multiprocessing.get_context("fork").Pool(1, maxtasksperchild=1) as pool:
        print(json.dumps(dict(pool.imap(play, sys.argv[1:]))))
