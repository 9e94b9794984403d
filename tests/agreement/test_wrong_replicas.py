"""Replicas that compute something else than the others: outvoted, named with the right index and cause, not followed.

Each voter is a process of its own with its own Redis user. Where the first difference must be is computed here, from
the certified log and the input.
"""

from __future__ import annotations

import json
import re
import time
from collections.abc import Callable

import pytest

from finality.core.log.read_entries import CertifiedEntry, LogView
from finality.core.records import EVENT, KIND, TICK
from finality.kafka.alerts_topic import read_alerts
from support.cases.fault_case import Case
from support.cases.voters import Voters
from support.cases.workload import Workload, borg_rows
from support.waiting import until

CONTRACT = """
apiVersion: finality.dev/v1alpha1
kind: StatefulJob
metadata: {name: any}
spec:
  selector: {source: google-borg}
  targetState: {phase: SUCCEEDED}
  deadline: %dd
  settle: none
"""


def certified(here: Case, partition: int) -> list[CertifiedEntry]:
    """Every certified entry of a partition."""
    view = LogView(here.site.genesis_value, partition, here.site.home)
    return [row for record in here.records("log", partition) for row in view.read(record)]


def ticks(here: Case) -> list[int]:
    """The moments of log time in the input."""
    return [int(json.loads(row.value or b"")["at"]) for row in here.records("input", 0) if (KIND, TICK) in row.headers]


def test_wrong_replicas_are_outvoted_and_named(case: Callable[..., Case]) -> None:
    """Five voters: two sound, one with a clock an hour ahead, one that orders contracts wrongly, one with bad input."""
    names = ("r1", "r2", "r3", "r4", "r5")
    work = Workload(borg_rows(300))
    here = case(voters=names, partitions=1)
    with Voters(here, names) as voters:
        voters.start_all(names, {"r3": ["clock:3600"], "r4": ["contracts"], "r5": ["input:150"]})
        for days in (3_000, 3_600):
            path = here.folder / f"{days}.yaml"
            path.write_text(CONTRACT % days)
            here.finality("contracts", "apply", str(path), "--wait", "120").assert_exits(0)
        here.await_outcomes(work, here.feed_load(work))
        orders = voters.await_alert("QUARANTINED", "r4").alert
        reads = voters.await_alert("QUARANTINED", "r5").alert
        assert voters.await_alert("CLOCK", "r3").alert.cause == "FAST"
        assert {key for key in voters.alerts() if key[0] == "QUARANTINED"} == {
            ("QUARANTINED", "r4"),
            ("QUARANTINED", "r5"),
        }
        until(lambda: ticks(here), "log time to go on")
    here.judge(work)
    rows = certified(here, 0)
    newest = next(row.decoded()["version"] for row in reversed(rows) if row.decoded().get("op") == "contract")
    first = next(row for row in rows if row.decoded().get("contract") == ["any", newest])
    assert orders.cause == "FOLD"
    assert orders.index == first.number
    assert orders.position == first.position
    inputs = here.records("input", 0)
    bad = next(row.offset + 1 for row in inputs[149:] if dict(row.headers)[KIND] == EVENT)
    before = sum(row.position < bad for row in rows)
    assert reads.cause == "INPUT"
    assert reads.index == before + 1
    assert reads.position == bad
    assert max(ticks(here)) <= time.time_ns(), "no fast clock moved it"


def test_diverging_learner_alerts_at_the_first_different_entry(case: Callable[..., Case]) -> None:
    """It takes the older of two contract versions, never votes, and goes on after the first difference."""
    work = Workload(borg_rows(300))
    here = case(partitions=1)
    here.launch("reconciler").wait_for_line("ready")
    for days in (3_000, 3_600):
        path = here.folder / f"{days}.yaml"
        path.write_text(CONTRACT % days)
        here.finality("contracts", "apply", str(path), "--wait", "120").assert_exits(0)
    here.await_outcomes(work, here.feed_load(work))
    sound = here.launch("learner", "--replica", "sound")
    wrong = here.launch("learner", "--replica", "wrong", "--plant", "contracts")
    wrong.wait_for_line("DIFFERS: primary partition 0, wrong")
    wrong.wait_for_line("wrong compared ")
    sound.wait_for_line("sound compared ")
    said = next(row for row in sound.output.splitlines() if row.startswith("sound compared "))
    assert re.fullmatch(r"sound compared ([0-9,]+) entries with the quorum's: EQUAL \1", said), said
    here.judge(work)
    (only,) = [told for told in read_alerts(here.kafka, here.site.names).values() if told.open]
    rows = certified(here, 0)
    newest = next(row.decoded()["version"] for row in reversed(rows) if row.decoded().get("op") == "contract")
    first = next(row for row in rows if row.decoded().get("contract") == ["any", newest])
    assert only.alert.name == "DIFFERS"
    assert only.alert.replica == "wrong"
    assert only.alert.index == first.number
    assert only.alert.cause.endswith(": contract")


def test_correct_minority_is_quarantined_and_verify_finds_the_fault(case: Callable[..., Case]) -> None:
    """Two are wrong alike: they are the quorum. The third is quarantined, and told that the majority may be wrong; the
    refold finds out who is."""
    names = ("r1", "r2", "r3")
    work = Workload(borg_rows(300))
    here = case(voters=names, partitions=1)
    load = here.feed_load(work, each=5)
    with Voters(here, names) as voters:
        voters.start_all(names, {"r1": ["fold:100"], "r2": ["fold:100"]})
        alert = voters.await_alert("QUARANTINED", "r3", load).alert
        load.each = 50
        load.finish()
        here.flush()
    assert "majority may be wrong" in alert.text
    first = next(row for row in certified(here, 0) if row.position >= 100)
    assert alert.cause == "FOLD"
    assert alert.index == first.number
    assert alert.position == first.position
    verify = here.finality("verify")
    verify.assert_exits(4)
    assert f"index {first.number} (input position {first.position})" in verify.output


@pytest.mark.parametrize("fault", ["stuck:200", "slow:200", "fold:200", "forger", "liar"])
def test_faulty_leader_is_replaced(case: Callable[..., Case], fault: str) -> None:
    """It renews its lease, but its reader is stuck, its fold lags or is wrong, or nobody accepts its blocks, even where
    they name a quorum: that one signed something else."""
    names = ("r1", "r2", "r3")
    work = Workload(borg_rows(400))
    here = case(voters=names, partitions=1, signed=fault == "liar")
    load = here.feed_load(work, each=2)
    with Voters(here, names) as voters:
        voters.start("r1", "--plant", fault)
        until(lambda: voters.leader() == "r1", lambda: f"{voters.running['r1']} to lead")
        voters.start_all(names[1:])
        began = time.monotonic()
        until(lambda: voters.leader() in ("r2", "r3"), "another leader", voters.throttled_step(load), 180)
        print(f"{fault}: another led after {time.monotonic() - began:.1f} s")
        voters.await_blocks(3, load, "of the next leader")
        load.each = 50
        here.await_outcomes(work, load, 180)
        if fault == "fold:200":
            assert voters.await_alert("QUARANTINED", "r1").alert.cause == "FOLD"
        assert all(process.code is None for process in voters.running.values())
    verdict = here.judge(work)
    if fault == "forger":
        assert {"CHAIN", "QUORUM"} <= set(verdict.ignored)
    if fault == "liar":
        assert verdict.ignored["SIGNATURE"] >= 3
