"""Ten minutes of the simulated company on two real sites, with every kind of fault.

FINALITY_GAME_DAY selects variants, separated by commas: `three-voters` and `partition`.
"""

from __future__ import annotations

import os
import time
from math import ceil

import pytest

from finality.lab.proxy import FaultProxy
from finality.lab.stack import Stack
from promises.day import Day
from promises.judge import Judge
from promises.kinds import kind_of
from promises.model import Fault
from promises.narrative import describe
from promises.plan import draw_company
from support.servers.stack_fixture import DEADLINE_S, FEW_THREADS
from systems.game_day.real_installation import RealInstallation

# In this seed, a run with a rerun action fails before the first outage.
SEED = 19
MINUTES = 8
FAULTS = (  # the kind, its target, the second of the day at which it begins, and its length
    ("second-validator", "", 20, 40),
    ("receiver-503", "acme", 65, 20),
    ("lost-response", "beta", 90, 20),
    ("source", "", 115, 40),
    ("stop", "serve", 175, 15),
    ("pause", "serve", 220, 10),
    ("redis", "", 245, 10),
    ("kafka", "", 270, 10),
    ("switchover", "", 310, 0),
    ("failover", "", 380, 20),
)
PARTITION = (30, 150)  # It excuses no violation, so the judge is not told of it.
VARIANTS = set(filter(None, os.environ.get("FINALITY_GAME_DAY", "").split(",")))


@pytest.fixture
def links():
    assert {"three-voters", "partition"} >= VARIANTS, "FINALITY_GAME_DAY takes three-voters and partition"
    with FaultProxy(0) as primary, FaultProxy(0) as dr:
        yield {"primary": primary, "dr": dr} if "partition" in VARIANTS else {}


@pytest.fixture
def stack1(request, links, tmp_path):
    """A partition needs brokers with a second listener, behind a proxy."""
    if not links:
        yield request.getfixturevalue("stack1")
        return
    far = {f"{site}-1": link.port for site, link in links.items()}
    with Stack.start(
        tmp_path / "stack", "apart", far=far, overrides=FEW_THREADS, deadline_s=DEADLINE_S, tied=True
    ) as stack:
        for site, link in links.items():
            link.target = stack.plan.of_site(site)[0].far_port
        yield stack


def test_a_real_day_has_only_known_violations(serve, stack1, links, tmp_path):
    voters = ("r1", "r2", "r3") if "three-voters" in VARIANTS else ("r1",)
    installation = RealInstallation(tmp_path, stack1, serve, voters, links)
    try:
        day = Day(None, installation, tmp_path)
        installation.serve = day.serve
        started = time.time()
        installation.run(day.connect())
        setup_s = max(60, 6 * (time.time() - started))  # The contracts take longer to apply on a busy machine.
        begin = 60 * ceil((time.time() + setup_s) / 60)
        company = day.company = draw_company(SEED, begin, 60, MINUTES)
        company.quiet = installation.quiet
        company.faults = [Fault(kind, target, begin + at, begin + at + length) for kind, target, at, length in FAULTS]
        installation.spawn(installation.partition(*(begin + at for at in PARTITION)))
        installation.run(day.play(tail_s=120))
        if installation.errors:
            raise installation.errors[0]
    finally:
        installation.close()

    judge = Judge(company, day.seen)
    found = [(kind_of(judge, one), describe(judge, one)) for one in judge.violations()]
    print(f"{len(company.runs)} runs, {len(judge.misses)} true misses", *sorted(kind for kind, _ in found), sep="\n")
    assert not found, "\n\n".join(story for _, story in found)

    satisfied = [run for run in company.runs if [one[-1].outcome for one in judge.histories(run)] == ["SATISFIED"]]
    assert len(satisfied) > len(company.runs) / 2
    assert len({run.series.channel for run in satisfied}) == 5
    assert any(run.started_by("action") for run in company.runs)
    assert {one.receiver for one in day.seen.notifications} == {"acme", "analytics", "beta"}
