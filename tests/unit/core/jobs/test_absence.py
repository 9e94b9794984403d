"""What both implementations of the fold conclude from silence while a source is behind, and after a gap."""

import json

import pytest

from finality.core.log.cross_run_evidence import MAY_BE_LOST
from finality.core.records import EVENT, EVIDENCE, TICK
from finality.index.miss_definition import miss_cause
from support.histories.long_partition import HOUR, MINUTE, SECOND, START, LongPartition, key

JOB = key(1)


def site(on="EXPIRED", **spec):
    actions = [{"on": on, "action": "again", "budget": 2}]
    return LongPartition({"settle": "5s", "deadline": "10m", "compensations": actions, **spec})


def wait(part, duration, behind=(), is_gap=False):
    for step in (1, duration):
        gaps = [[str(part.time), str(part.time + step)]] * is_gap
        part.time += step
        part.record(TICK, json.dumps({"at": str(part.time), "behind": behind, "gaps": gaps}).encode())
    part.restart()


def requests(part):
    return [row["job"] for row in part.entries if row["kind"] == "command"]


def test_a_source_that_is_behind_delays_only_its_own_deadlines():
    part = site()
    for job in (JOB, key("hung"), key("hung", "other")):
        part.event("RUNNING", job, at=START)
    part.event("SUCCEEDED", key("ended"), at=START)
    wait(part, HOUR, ["default/s", "beta/"])
    assert requests(part) == [key("hung", "other")]
    assert part.last(key("ended"))["outcome"] == "SATISFIED"
    part.event("SUCCEEDED", JOB, at=START + MINUTE)
    wait(part, 5 * SECOND)
    assert part.last(JOB)["outcome"] == "SATISFIED"
    assert requests(part) == [key("hung", "other"), key("hung")]


def test_a_request_waits_while_a_retry_may_be_unread():
    part = site("VIOLATED")
    part.event("FAILED", JOB, at=START)
    wait(part, MINUTE, ["default/"])
    wait(part, MINUTE, ["*"])
    assert requests(part) == []
    wait(part, MINUTE)
    assert requests(part) == [JOB]


def test_a_run_that_was_open_in_a_gap_expires_without_an_action():
    part = site()
    part.event("RUNNING", JOB, at=START)
    wait(part, MINUTE, is_gap=True)
    part.event("RUNNING", key("later"), at=part.time + 1)
    wait(part, HOUR)
    assert part.last(JOB)["outcome"] == "EXPIRED"
    assert part.last(JOB)["marks"] == ["GAP_IN_REPORTS"]
    assert requests(part) == [key("later")]
    assert part.result("SUCCEEDED", JOB, at=START + SECOND) == "SATISFIED"
    assert "marks" not in part.last(JOB)


@pytest.mark.parametrize("is_gap", [False, True])
def test_no_second_request_follows_one_whose_rerun_could_not_report(is_gap):
    part = site("VIOLATED", settle="none")
    part.event("FAILED", JOB, at=START)
    wait(part, HOUR, is_gap=is_gap)
    wait(part, HOUR)
    assert len(requests(part)) == (1 if is_gap else 2)


@pytest.mark.parametrize("is_gap", [False, True])
@pytest.mark.parametrize("actions", [[], [{"on": "UNPROVEN", "action": "again"}]])
def test_a_run_whose_start_may_be_lost_is_marked_and_starts_no_action(is_gap, actions):
    part = site(settle="none", limits={"runTime": "5m"}, compensations=actions)
    wait(part, MINUTE, is_gap=is_gap)
    part.event("SUCCEEDED", JOB, at=part.time)
    assert part.last(JOB).get("marks") == (["GAP_IN_REPORTS"] if is_gap else None)
    assert len(requests(part)) == (0 if is_gap else len(actions))


def test_run_waits_for_a_down_validator_and_is_marked_with_a_report_gap():
    part = site("UNPROVEN", settle="none", after=[{"series": "load"}])
    part.event("SUCCEEDED", JOB, start=START, at=START)
    wait(part, HOUR, ["validator"])
    assert part.last(JOB)["marks"] == ["AWAITING_EVIDENCE"]
    items = {"after.load": {"actual": MAY_BE_LOST, "job": "", "verdict": "UNKNOWN"}}
    record = {"basis": part.last(JOB)["basis"], "items": items, "job": JOB, "number": 1}
    part.record(EVIDENCE, json.dumps(record).encode())
    assert (part.last(JOB)["outcome"], part.last(JOB)["marks"], requests(part)) == ("UNPROVEN", ["GAP_IN_REPORTS"], [])


def test_a_run_that_started_while_no_tick_was_written_keeps_its_deadline():
    part = site()
    part.event("RUNNING", JOB, at=part.time + MINUTE)
    part.time += 6 * MINUTE
    wait(part, 5 * MINUTE - SECOND)
    assert requests(part) == []
    wait(part, 2 * SECOND)
    assert requests(part) == [JOB]


def test_a_run_that_ran_out_of_time_while_no_tick_was_written_expires_half_a_minute_later():
    part = site()
    part.event("RUNNING", JOB, at=part.time + MINUTE)
    part.time += 20 * MINUTE
    wait(part, SECOND)
    wait(part, 28 * SECOND)
    assert requests(part) == []
    wait(part, 2 * SECOND)
    assert requests(part) == [JOB]


@pytest.mark.parametrize("terms", [{"deadline": "2m"}, {"limits": {"runTime": "1m"}}])
@pytest.mark.parametrize(("is_sent_late", "seconds"), [(False, 30), (True, 60)])
def test_hung_run_with_unread_start_waits_less_than_one_sent_late(terms, is_sent_late, seconds):
    part = LongPartition(terms)
    wait(part, 5 * MINUTE, ["default/s"])
    part.event("RUNNING", JOB, start=START, at=START, **({"stored": str(part.time)} if is_sent_late else {}))
    wait(part, (seconds - 1) * SECOND)
    assert not miss_cause(part.last(JOB).get("outcome", ""), "RUNNING", "c", part.last(JOB).get("marks", ()))
    wait(part, 2 * SECOND)
    assert miss_cause(part.last(JOB).get("outcome", ""), "RUNNING", "c", part.last(JOB).get("marks", ()))


HOURLY = {"cron": "0 * * * *"}


def scheduled(on, settle, **expect):
    spec = {"settle": settle, "expect": HOURLY | expect, "compensations": [{"on": on, "action": "again"}]}
    return LongPartition(spec if "finishBy" in expect else spec | {"deadline": "10m"})


def from_validator(part, **fields):
    part.record(EVENT, json.dumps({"job": JOB, **fields}).encode())
    wait(part, MINUTE)


@pytest.mark.parametrize("settle", ["none", "2s", "30s"])
@pytest.mark.parametrize("scope", ["validator", "*"])
def test_a_run_waits_for_its_finish_time_while_that_cannot_arrive(settle, scope):
    part = scheduled("UNPROVEN", settle, finishBy="09:00")
    part.event("SUCCEEDED", JOB, start=START, at=START)
    part.event("FAILED", key("failed"), start=START, at=START)
    wait(part, 8 * SECOND)  # A leader needs this long to notice that the validator has stopped.
    wait(part, HOUR, [scope])
    assert part.last(key("failed"))["outcome"] == "VIOLATED"
    from_validator(part, metrics={"finality.finish_by": str((START + MINUTE) // SECOND)})
    assert [row["outcome"] for row in part.entries if row.get("job") == JOB and "outcome" in row] == ["SATISFIED"]
    assert requests(part) == []


def test_a_run_that_gets_no_finish_time_from_a_running_validator_is_unproven():
    part = scheduled("VIOLATED", "none", finishBy="09:00")
    part.event("SUCCEEDED", JOB, start=START, at=START)
    wait(part, 11 * SECOND)
    assert part.last(JOB)["outcome"] == "UNPROVEN"


@pytest.mark.parametrize("settle", ["none", "2s", "30s"])
@pytest.mark.parametrize(("slot", "expired"), [(5 * MINUTE, False), (0, True)])
def test_a_run_that_started_early_waits_for_the_slot_from_which_its_deadline_counts(settle, slot, expired):
    part = scheduled("EXPIRED", settle)
    part.event("RUNNING", JOB, start=START, at=START)
    wait(part, 12 * MINUTE, ["validator"])
    part.event("SUCCEEDED", JOB, at=part.time)
    part.event("SUCCEEDED", key("brief"), start=part.time - 1, at=part.time)
    wait(part, HOUR, ["validator"])
    assert part.last(key("brief"))["outcome"] == "SATISFIED"
    assert requests(part) == []
    from_validator(part, slot=str(START + slot))
    assert (requests(part), part.last(JOB).get("outcome")) == (([JOB], None) if expired else ([], "SATISFIED"))


def test_a_hung_run_that_has_waited_for_its_slot_does_not_wait_another_minute():
    part = scheduled("EXPIRED", "none")
    part.event("RUNNING", JOB, start=START, at=START)
    wait(part, HOUR, ["validator"])
    part.record(EVENT, json.dumps({"job": JOB, "slot": str(START)}).encode())
    wait(part, 6 * SECOND)
    assert requests(part) == [JOB]


@pytest.mark.parametrize("settle", ["none", "30s"])
@pytest.mark.parametrize(("slot", "outcome"), [(START - 11 * MINUTE, "EXPIRED"), (START - MINUTE, "SATISFIED")])
def test_a_run_that_reports_only_its_ending_is_not_satisfied_before_its_slot_is_known(settle, slot, outcome):
    part = scheduled("VIOLATED", settle, reports="end")
    part.event("SUCCEEDED", JOB, at=START)
    wait(part, HOUR, ["validator"])
    from_validator(part, slot=str(slot))
    assert [row["outcome"] for row in part.entries if row.get("job") == JOB and "outcome" in row] == [outcome]


def test_a_slot_that_arrives_after_the_outcome_still_makes_a_cancelled_run_a_miss():
    part = scheduled("VIOLATED", "none")
    part.event("CANCELLED", JOB, start=START, at=START)
    wait(part, HOUR, ["validator"])
    from_validator(part, slot=str(START))
    assert part.last(JOB)["class"] == "outcome"
    assert part.last(JOB)["marks"] == ["CUT_SHORT"]


@pytest.mark.parametrize("scope", ["collector:default/s", "collector:*/s"])
def test_a_collector_that_is_behind_delays_the_deadlines_of_its_source(scope):
    part = site()
    for job in (JOB, key("hung", "other")):
        part.event("RUNNING", job, at=START)
    wait(part, HOUR, [scope, "collector:beta/other"])
    part.event("SUCCEEDED", JOB, at=START + MINUTE)
    wait(part, MINUTE)
    assert part.last(JOB)["outcome"] == "SATISFIED"
    assert requests(part) == [key("hung", "other")]


def test_a_run_waits_for_evidence_while_a_collector_of_its_tenant_is_behind():
    part = site("UNPROVEN", settle="none", after=[{"series": "load"}])
    part.event("SUCCEEDED", JOB, start=START, at=START)
    wait(part, HOUR, ["collector:default/slurm"])
    assert (part.last(JOB)["marks"], requests(part)) == (["AWAITING_EVIDENCE"], [])
