"""The simulator's checks of the output topics across a takeover have forks to work on, and find planted bugs."""

from __future__ import annotations

import pytest

from finality.core.quorum.replica import Replica
from finality.core.records import Out
from finality.core.results import output_record
from finality.core.results.output_headers import CONTINUES_AFTER
from finality.core.results.output_record import PlainRecords
from finality.lab.simulation import run
from finality.lab.simulation.failures.plan import Fault
from finality.lab.simulation.scheduler import MS, SECOND
from finality.workers import projector
from finality.workers.copier.loop import Copier, _Lane

FORKING_SEEDS = (5, 15, 26)  # They are among CI's seeds, and their old site keeps publishing after a failover.
SEED = FORKING_SEEDS[0]
FAILOVER = Fault(6.0, "takeover", "", 0.0, "cut")


def stay_on_version(monkeypatch, version):
    monkeypatch.setattr(run, "FOLD_VERSIONS", (version,))


def findings_of_a_failover(monkeypatch):
    stay_on_version(monkeypatch, 6)
    monkeypatch.setattr(run, "_TIMEOUT_NS", 12 * SECOND)  # A run with a bug waits all this time for the bug to go away.
    return run.run_seed(SEED, faults=[FAILOVER], jobs=20).findings


def names(findings):
    return {finding.name for finding in findings}


@pytest.mark.parametrize("seed", FORKING_SEEDS)
@pytest.mark.parametrize("version", [5, 6])
def test_ids_collide_across_a_fork_only_before_version_6(monkeypatch, seed, version):
    stay_on_version(monkeypatch, version)
    outcome = run.run_seed(seed)
    assert outcome.findings == []
    assert outcome.steps["outputs.kept"] > 0
    assert outcome.steps[f"outputs.withdrawn.{version}"] > 0
    assert (outcome.steps["outputs.same_id"] > 0) == (version == 5)


@pytest.mark.release
def test_ids_without_a_hash_are_found(monkeypatch):
    monkeypatch.setattr(output_record, "_HASHED_IDS", 7)
    assert "SAME_ID" in names(findings_of_a_failover(monkeypatch))


def stall_the_copy_of_the_input(monkeypatch):
    """Let the copiers read only the certified log during the two seconds before the failover."""
    read_input = Copier._read_input

    def stalling(copier, limit, wait_s):
        world = copier._ports.clock.world
        if not (FAILOVER.at - 2) * SECOND < world.now < (FAILOVER.at + 2) * SECOND:
            return read_input(copier, limit, wait_s)
        world.sleep(10 * MS)
        return 0

    monkeypatch.setattr(Copier, "_read_input", stalling)


def test_a_standby_publishes_nothing_whose_input_it_lacks(monkeypatch):
    stall_the_copy_of_the_input(monkeypatch)
    assert findings_of_a_failover(monkeypatch) == []


@pytest.mark.release
def test_a_standby_that_publishes_what_it_then_loses_is_found(monkeypatch):
    """This takes two bugs. The copier releases the log before its input, and the standby takes over all the same."""
    agrees = Replica.agrees.fget
    monkeypatch.setattr(Replica, "agrees", property(lambda replica: replica.home.site == "dr" or agrees(replica)))
    stall_the_copy_of_the_input(monkeypatch)
    monkeypatch.setattr(_Lane, "hold", lambda lane, position, record: lane.held.append((0, record)))
    assert "WITHDRAWN" in names(findings_of_a_failover(monkeypatch))


@pytest.mark.parametrize(("shift", "detail"), [(1, "the histories already differ"), (-1, "instead of")])
@pytest.mark.release
def test_a_wrong_index_in_the_filler_is_found(monkeypatch, shift, detail):
    takeover = PlainRecords.takeover

    def shifted(*arguments):
        record = takeover(*arguments)
        headers = dict(record.headers)
        headers[CONTINUES_AFTER] = b"%d" % (int(headers[CONTINUES_AFTER]) + shift)
        return Out(record.place, record.key, record.value, list(headers.items()))

    monkeypatch.setattr(PlainRecords, "takeover", shifted)
    finding = findings_of_a_failover(monkeypatch)[0]
    assert finding.name == "CONTINUES_AFTER"
    assert detail in finding.detail


@pytest.mark.release
def test_a_missing_filler_is_found(monkeypatch):
    monkeypatch.setattr(projector, "is_takeover", lambda control: False)
    assert "FILLER" in names(findings_of_a_failover(monkeypatch))


@pytest.mark.release
def test_a_standby_that_does_not_mark_its_records_is_found(monkeypatch):
    monkeypatch.setattr(projector, "_is_replicated", lambda record: False)
    assert "STANDBY_HEADER" in names(findings_of_a_failover(monkeypatch))


def test_a_takeover_waits_for_its_step():
    outcome = run.run_seed(SEED, faults=[Fault(6.0, "takeover", "", 1.0, "lost at copy.submitted")], jobs=20)
    assert outcome.findings == []
    assert outcome.steps["takeover-at.copy.submitted"] == 1
    assert outcome.steps["takeover.lost"] == 1
