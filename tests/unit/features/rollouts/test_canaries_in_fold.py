"""The rules of the fold for rollouts."""

from __future__ import annotations

import pytest

from finality.core.hashing import encode
from finality.core.log.commands import CommandRecord
from finality.core.log.reissued_commands import to_give_again
from support.histories.small_partition import BASE, JOB, Partition

RERUN = [{"on": "VIOLATED", "action": "rerun"}]
STABLE = {"settle": "none", "targetState": {"metrics": {"rows": ">= 10"}}, "compensations": RERUN}


def document(spec):
    return {**BASE, "metadata": {"name": "c"}, "spec": spec}


def rolling(rows=">= 10", percent=100, **more):
    part = Partition(STABLE, 3)
    spec = {**STABLE, "targetState": {"metrics": {"rows": rows}}, **more}
    (entry,) = part.command(op="rollout", document=document(spec), upto=percent)
    return part, part.entries[0]["version"], entry["version"]


def test_each_step_adds_runs_and_takes_none_away():
    chosen = []
    for percent in (5, 20, 50, 100):
        part = Partition({"settle": "none"}, 3)
        part.command(op="rollout", document=document({"settle": "none", "deadline": "1h"}), upto=percent)
        ends = [part.event("SUCCEEDED", f"{JOB}-{number}", at=1, end=1)[0] for number in range(1_000)]
        chosen.append({row["job"] for row in ends if row["contract"][1] != part.entries[0]["version"]})
        assert chosen[-1] == {row["job"] for row in ends if row.get("marks") == ["CANARY"]}
    assert chosen[0] < chosen[1] < chosen[2] < chosen[3]
    assert [len(jobs) for jobs in chosen] == pytest.approx([50, 200, 500, 1_000], abs=25)


def test_a_miss_that_only_the_new_version_finds_is_in_no_entry():
    part, stable, _ = rolling(">= 100")
    (entry,) = part.event("SUCCEEDED", metrics={"rows": "50"})
    assert entry["outcome"] == "SATISFIED"
    assert entry["contract"][1] == stable


def test_a_miss_under_both_versions_triggers_the_action_of_the_stable_one():
    part, stable, _ = rolling(">= 100", compensations=[{"on": "VIOLATED", "action": "other"}])
    command = part.event("SUCCEEDED", metrics={"rows": "5"})[-1]
    assert command["kind"] == "command"
    assert command["action"] == "rerun"
    assert command["contract"][1] == stable


def test_a_canary_gets_a_more_lenient_version_until_late_evidence_fails_it():
    part, stable, new = rolling(">= 1", limits={"retries": 0})
    (entry,) = part.event("SUCCEEDED", at=1, attempt=1, start=1, metrics={"rows": "5"})
    assert entry["outcome"] == "SATISFIED"
    assert entry["contract"][1] == new
    (late,) = part.event("SUCCEEDED", at=9, attempt=2, start=8, metrics={"rows": "50"})
    assert late["kind"] == "amendment"
    assert late["outcome"] == "SATISFIED"
    assert late["contract"][1] == stable


@pytest.mark.parametrize("change", [{"deadline": "5ns"}, {"settle": "1s"}, {"selector": {"job": "other"}}])
def test_a_canary_keeps_the_stable_version_unless_it_is_proven_to_satisfy_the_new_one(change):
    part, stable, _ = rolling(**change)
    (entry,) = part.event("SUCCEEDED", created=1, at=9, metrics={"rows": "50"})
    assert entry["outcome"] == "SATISFIED"
    assert entry["contract"][1] == stable


def test_a_run_that_was_open_before_the_rollout_is_no_canary():
    part = Partition({"settle": "none"}, 3)
    part.event("RUNNING", at=1)
    part.command(op="rollout", document=document({"settle": "none", "deadline": "1h"}), upto=100)
    assert "marks" not in part.event("SUCCEEDED", at=2)[0]


@pytest.mark.parametrize(
    "ending",
    [{"op": "rollout-end", "tenant": "default", "name": "c"}, {"op": "contract", "document": document(STABLE)}],
)
def test_no_run_gets_the_new_version_after_the_end(ending):
    part, stable, _ = rolling(">= 1")
    part.event("RUNNING", at=1)
    assert "error" not in part.command(**ending)[0]
    assert part.event("SUCCEEDED", at=2, metrics={"rows": "50"})[0]["contract"][1] == stable
    assert part.command(op="rollout-end", tenant="default", name="c")[0]["error"] == "NO_SUCH_ROLLOUT"


@pytest.mark.parametrize(
    ("version", "applied", "spec", "percent", "error"),
    [
        (2, STABLE, {}, 5, "UNKNOWN_OPERATION"),
        (3, None, {}, 5, "NO_SUCH_CONTRACT"),
        (3, STABLE, STABLE, 5, "BAD_ROLLOUT"),
        (3, STABLE, {}, 101, "BAD_ROLLOUT"),
        (3, STABLE, {"deadline": "soon"}, 5, "BAD_CONTRACT"),
    ],
)
def test_a_command_that_cannot_apply_changes_nothing(version, applied, spec, percent, error):
    part = Partition(applied, version)
    assert part.command(op="rollout", document=document(spec), upto=percent)[0]["error"] == error
    assert part.fold.state.rollouts == {}


def test_after_a_forced_failover_only_the_last_step_is_sent_again():
    def step(number, percent):
        return encode({"epoch": 1, "number": number, "op": "rollout", "document": document({}), "upto": percent})

    folded = {(1, 2): step(2, 5), (1, 3): step(3, 20)}
    assert [(row.op, row.upto) for row in to_give_again([], [folded, folded])] == [("rollout", 20)]
    folded[1, 4] = encode(CommandRecord(1, 4, "rollout-end", tenant="default", name="c"))
    assert [row.op for row in to_give_again([], [folded, folded])] == ["rollout-end"]
