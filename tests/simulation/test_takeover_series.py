"""The simulator plays takeovers in quick succession, and its checks find the faults that only those reveal."""

from __future__ import annotations

import pytest

from finality.lab.simulation import run, simulated_site
from finality.lab.simulation.failures.plan import Fault
from finality.lab.simulation.scheduler import SECOND
from finality.workers.reconciler.leader import Leadership, Role

SEED = 1  # It has two sites.


def series(*takeovers):
    return [Fault(at_s, "takeover", "", 0.0, kind) for at_s, kind in takeovers]


BACK_BEFORE_THE_COPY = series((6.0, "planned"), (6.1, "lost"))
BACK_WITH_STRANDED_EVENTS = [*series((3.0, "planned"), (9.0, "lost")), Fault(7.0, "pause", "b1", 3.0)]


def finding_names(monkeypatch, faults):
    monkeypatch.setattr(run, "_TIMEOUT_NS", 15 * SECOND)  # A run with a bug waits all this time for it to go away.
    return {finding.name for finding in run.run_seed(SEED, faults=faults, jobs=20).findings}


def test_a_site_takes_over_again_before_it_has_copied_its_successors_leader_record():
    outcome = run.run_seed(SEED, faults=BACK_BEFORE_THE_COPY, jobs=20)
    assert outcome.findings == []
    assert outcome.steps["takeover.lost.after.planned"] == 1
    assert outcome.steps["takeover.to_last_leader"] == 1


def test_each_failover_gives_the_old_site_new_topics_before_it_takes_over_again():
    outcome = run.run_seed(SEED, faults=series((3.0, "cut"), (4.0, "lost"), (5.0, "planned")), jobs=20)
    assert outcome.findings == []
    assert outcome.steps["takeover.new_topics"] == 2
    assert outcome.steps["takeover.planned.after.lost"] == 1


def test_ingest_waits_for_its_own_control_topic_in_a_switchover_back():
    """The old site's control topic names the new one before that site's input accepts events."""
    outcome = run.run_seed(SEED, faults=[*series((3.0, "planned"), (6.0, "planned")), Fault(5.9, "pause", "b1", 3.0)])
    assert outcome.steps["takeover.planned"] == 2
    assert outcome.findings == []


def test_ingest_resends_its_events_if_another_site_was_active_between_two_of_its_steps():
    """It wakes up, and appends a batch, after the command of the switchover and before that of the failover."""
    ingest = [Fault(3.0, "pause-at", name, 4.5, "ingest.append") for name in ("i1", "i2")]
    voters = [Fault(6.9, "pause", name, 2.5) for name in simulated_site.VOTERS]
    outcome = run.run_seed(SEED, faults=[*ingest, *voters, *series((5.0, "planned"), (7.0, "cut"))])
    assert outcome.steps["input.LOCAL_INTO_STANDBY"] > 0
    assert outcome.findings == []


@pytest.mark.release
def test_a_voter_that_keeps_its_last_term_in_a_new_epoch_is_found(monkeypatch):
    stand = Leadership.stand

    def keep_the_term(seat, now, epoch, proof=None):
        if seat.role is Role.FOLLOWER and seat.is_idle and seat.replica.tip.boot == seat._me.boot:
            seat.role = Role.LEADER
        else:
            stand(seat, now, epoch, proof)

    monkeypatch.setattr(Leadership, "stand", keep_the_term)
    assert "STUCK" in finding_names(monkeypatch, BACK_BEFORE_THE_COPY)


@pytest.mark.release
def test_events_are_lost_if_a_site_trusts_the_offsets_that_the_lost_site_committed(monkeypatch):
    assert finding_names(monkeypatch, BACK_WITH_STRANDED_EVENTS) == set()
    monkeypatch.setattr(simulated_site, "own_progress", lambda place, group: {})
    assert "LOST" in finding_names(monkeypatch, BACK_WITH_STRANDED_EVENTS)
