"""Draws the faults of a day, and makes them happen."""

from __future__ import annotations

from random import Random

from promises.model import Fault
from promises.receivers import RECEIVERS
from promises.reporters import repeat_topic_report

KINDS = ("stop", "pause", "second-validator", "kafka", "redis", "receiver-503", "lost-response", "source")
TAKEOVERS = ("switchover", "failover")
_SERVICES = ("serve", "serve", "serve", "api", "ingest", "reconciler", "validator", "executor")
_UNREPLICATED_S = 6  # A report that arrived this shortly before replication stopped may be lost too.


def draw_faults(company):
    """Up to three faults, one after the other. A day has at most one takeover."""
    dice, faults = Random(f"{company.seed}/faults"), []
    share = (company.end - company.begin - company.period) / 3
    kinds = [*dice.choices(("stop", *KINDS), k=2), dice.choice((*TAKEOVERS, "failover", "source", None))]
    for number, kind in enumerate(dice.sample(kinds, 3)):
        targets = {"stop": _SERVICES, "pause": _SERVICES, "receiver-503": RECEIVERS, "lost-response": RECEIVERS}
        begin = company.begin + (number + dice.uniform(0.05, 0.25)) * share
        length = 0 if kind == "switchover" else dice.choice((0.05, 0.2, 0.45, 0.68)) * share
        if kind:
            faults.append(Fault(kind, dice.choice(list(targets.get(kind, [""]))), begin, begin + length))
    return faults


def strike(day):
    """Play the faults. Each one gets the times at which it really began and ended."""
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
        if fault.kind in TAKEOVERS:
            fenced = ("--fenced", "powered off") if fault.kind == "failover" else ()
            yield from day.command("site", fault.kind, "--to", finality.standby, *fenced)
            finality.use_standby()
        fault.end, day.current_fault = finality.now(), None


def _lose_reports(company, since):
    for report in (report for run in company.runs for attempt in run.attempts for report in attempt.reports):
        report.is_lost |= report.delivered is not None and report.delivered >= since
