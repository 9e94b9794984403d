"""Generates the random faults of a day, and injects them."""

from __future__ import annotations

from random import Random

from promises.model import Fault
from promises.receivers import RECEIVERS
from promises.reporters import repeat_topic_report

KINDS = ("stop", "pause", "second-validator", "kafka", "redis", "receiver-503", "lost-response", "source")
SITE_SWITCHES = ("switchover", "failover")
_SERVICES = ("serve", "serve", "serve", "api", "ingest", "reconciler", "validator", "executor")
_UNREPLICATED_S = 6  # A report that arrived this shortly before replication stopped may be lost too.


def draw_faults(company):
    """Return up to three consecutive faults, of which at most one is a switchover or a failover."""
    rng = Random(f"{company.seed}/faults")
    faults = []
    share = (company.end - company.begin - company.period) / 3
    kinds = [*rng.choices(("stop", *KINDS), k=2), rng.choice((*SITE_SWITCHES, "failover", "source", None))]
    for number, kind in enumerate(rng.sample(kinds, 3)):
        targets = {"stop": _SERVICES, "pause": _SERVICES, "receiver-503": RECEIVERS, "lost-response": RECEIVERS}
        begin = company.begin + (number + rng.uniform(0.05, 0.25)) * share
        length = 0 if kind == "switchover" else rng.choice((0.05, 0.2, 0.45, 0.68)) * share
        if kind:
            faults.append(Fault(kind, rng.choice(list(targets.get(kind, [""]))), begin, begin + length))
    return faults


def inject_faults(day):
    """Inject the day's faults, and update each with its actual start and end times."""
    finality = day.finality
    for fault in day.company.faults:
        yield fault.begin
        fault.begin, length = finality.now(), fault.end - fault.begin
        fault.end = float("inf")
        day.current_fault = fault
        finality.begin_fault(fault)
        if fault.kind == "source":
            finality.spawn(repeat_topic_report(day))
        yield finality.now() + length
        finality.end_fault(fault)
        if fault.kind == "failover":
            _lose_reports(day.company, fault.begin - _UNREPLICATED_S)
        if fault.kind in SITE_SWITCHES:
            fenced = ("--fenced", "powered off") if fault.kind == "failover" else ()
            yield from day.command("site", fault.kind, "--to", finality.standby, *fenced)
            finality.use_standby()
        fault.end = finality.now()
        day.current_fault = None


def _lose_reports(company, since):
    for report in (report for run in company.runs for attempt in run.attempts for report in attempt.reports):
        report.is_lost |= report.delivered is not None and report.delivered >= since
