"""The simulated company on two real sites for 45 minutes, with a fault every 35 seconds.

A process that restarts loses whatever it has leaked. The only kill therefore comes first and the only failover last,
and the two processes are measured in between. The soak fails if the judge finds a violation, or if a resource's median
in the last third of the run exceeds that in the middle third by more than `levels.py` allows.

Run it on an otherwise idle machine. FINALITY_SOAK_MINUTES (8 or more) and FINALITY_SOAK_SEED change the run.
"""

from __future__ import annotations

import json
import os
import shutil
import time
from itertools import chain, cycle
from math import ceil
from random import Random

from promises.day import Day
from promises.judge import Judge
from promises.model import Fault
from promises.narrative import describe, describe_all
from promises.plan import CHANNELS, draw_company
from promises.receivers import RECEIVERS
from release.levels import levels
from release.measured_installation import MeasuredInstallation
from serve.conftest import serve
from support.tree import ROOT

__all__ = ["serve"]

RECURRING = ("switchover", "second-validator", "receiver-503", "pause", "lost-response", "redis", "source", "kafka")
EVERY_S = 35
LENGTH_S = (10, 20)
FAILOVER_S = 60  # before the end of the day
# The judge expects a failover to lose only the last few seconds, so ingest must have caught up from earlier faults.
QUIET_PERIOD_S = 90
FEWEST_MINUTES = 8  # Every fault then happens at least once.


def draw_faults(company):
    dice = Random(f"{company.seed}/soak")
    last = company.end - FAILOVER_S
    faults = [Fault("stop", "serve", company.begin + 5, company.begin + 15)]
    # A process opens further Kafka clients when it first takes each role, so the warm-up switches there and back.
    kinds = chain(["switchover"], cycle(RECURRING))
    for begin, kind in zip(range(company.begin + 45, last - QUIET_PERIOD_S, EVERY_S), kinds, strict=False):
        is_receiver = kind in ("receiver-503", "lost-response")
        target = dice.choice(list(RECEIVERS)) if is_receiver else "serve" * (kind == "pause")
        faults.append(Fault(kind, target, begin, begin + (0 if kind == "switchover" else dice.uniform(*LENGTH_S))))
    return [*faults, Fault("failover", "", last, last + 20)]


def measure(installation, company):
    """Start when the restart has really ended, which can be later than planned."""
    restart = company.faults[0]
    failover = company.faults[-1]
    while installation.now() <= restart.end:
        yield installation.now() + 1
    yield from installation.measure(failover.begin - 5)


def show_progress(installation, company):
    for minute, moment in enumerate(range(company.begin + 60, company.end, 60), 1):
        yield moment
        for last in installation.samples[-1:]:
            figures = ", ".join(f"{name} {value:.0f}" for name, value in last._asdict().items() if name != "at")
            print(f"minute {minute}: {figures}", flush=True)


def play(installation, folder, seed, minutes):
    day = Day(None, installation, folder)
    installation.serve = day.serve
    started = time.time()
    installation.run(day.connect())
    setup_s = max(60, 6 * (time.time() - started))  # The contracts take longer to apply on a busy machine.
    company = day.company = draw_company(seed, 60 * ceil((time.time() + setup_s) / 60), 60, minutes)
    company.quiet = installation.quiet
    company.faults = draw_faults(company)
    installation.spawn(installation.kill_hung_scripts())
    installation.spawn(measure(installation, company))
    installation.spawn(show_progress(installation, company))
    installation.run(day.play(tail_s=120))
    if installation.errors:
        raise installation.errors[0]
    return Judge(company, day.seen)


def save_records(installation, judge, folder):
    """Other runs of pytest delete the temporary folder as soon as this one has ended."""
    kept = ROOT / "build" / "soak" / time.strftime("%Y%m%d-%H%M%S")
    kept.mkdir(parents=True, exist_ok=True)
    (kept / "samples.json").write_text(json.dumps([sample._asdict() for sample in installation.samples]))
    (kept / "timeline.txt").write_text(describe_all(judge))
    for log in folder.glob("*.log"):
        shutil.copy(log, kept)
    return kept


def test_a_soak_breaks_no_promise_and_its_resources_level_off(serve, stack1, tmp_path):
    minutes = int(os.environ.get("FINALITY_SOAK_MINUTES", "45"))
    seed = int(os.environ.get("FINALITY_SOAK_SEED", "19"))
    assert minutes >= FEWEST_MINUTES, f"FINALITY_SOAK_MINUTES must be at least {FEWEST_MINUTES}"
    installation = MeasuredInstallation(tmp_path, stack1, serve)
    try:
        judge = play(installation, tmp_path, seed, minutes)
    finally:
        installation.close()

    print(f"The samples, the timeline and the logs are in {save_records(installation, judge, tmp_path)}.")
    company = judge.company
    stories = [describe(judge, one) for one in judge.violations()]
    causes = [*(miss.at for miss in judge.misses), *(fault.begin for fault in company.faults)]
    found = levels(installation.samples, causes)
    counts = f"{len(company.runs)} runs, {len(judge.misses)} true misses, {len(company.faults)} faults"
    print(f"Seed {seed}, {minutes} minutes: {counts}, {len(stories)} violations", *found, sep="\n")
    print("Notes:", ", ".join(f"{kind} {count}" for kind, count in installation.notes.kinds().most_common()))
    problems = [*stories, *(str(level) for level in found if level.grows)]
    assert not problems, "\n\n".join(problems)

    satisfied = [run for run in company.runs if [one[-1].outcome for one in judge.histories(run)] == ["SATISFIED"]]
    assert len(satisfied) > len(company.runs) / 2
    assert {run.series.channel for run in satisfied} == set(CHANNELS)
    assert {one.receiver for one in judge.seen.notifications} == set(RECEIVERS)
    assert installation.notes.kinds()["alert-miss"], "The notes were not read."
