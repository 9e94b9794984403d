"""A rerun with a key of its own is the next attempt of the job it repairs. Both implementations fold every record."""

from __future__ import annotations

import json
from itertools import permutations
from typing import Any

import pytest

from finality.core.hashing import encode
from finality.core.log.accept_blocks import MAX_ENTRY_BYTES
from finality.core.log.genesis import encode_genesis
from finality.core.log.reissued_commands import to_give_again
from finality.verify.refold.restore_snapshot import restored
from support.histories.long_partition import DAY, HOUR, MINUTE, SECOND, LongPartition, key
from support.histories.small_partition import kinds

JOB = key(1)
FIRST = key("first", "other")
SECOND_RERUN = key("second", "other")
RULE = {"on": "VIOLATED", "action": "again", "budget": 2, "expires": "5m", "backoff": "1s"}
CONTRACT = {"settle": "none", "compensations": [RULE]}


def requests(part: LongPartition) -> list[str]:
    return [entry["id"] for entry in part.entries if entry["kind"] == "command"]


def failed(contract: dict[str, Any] = CONTRACT, **fields: Any) -> LongPartition:
    part = LongPartition(contract, digest_every=1)
    part.event("FAILED", **{"at": part.time, "revision": 900, "name": "load", **fields})
    return part


def report(part: LongPartition, phase: str, rerun: str = FIRST, number: int = -1, **fields: Any) -> list[Any]:
    entries = part.event(phase, rerun, **{"repairs": requests(part)[number], "at": part.time, **fields})
    return [entry for entry in entries if entry["kind"] != "digest"]


def wait(part: LongPartition, duration: int) -> None:
    """The first tick starts the timers. Both implementations then continue from a snapshot."""
    part.wait(1)
    part.restart()
    part.second = restored(json.loads(encode_genesis(part.genesis)), list(part.state.items()), part.state.index)
    part.wait(duration)


def ask(part: LongPartition, job: str = JOB, name: str = "again\nann", upto: int = 900) -> str:
    return str(part.command(op="rerun", job=job, name=name, upto=upto)[0].get("error", ""))


def test_a_running_rerun_keeps_the_request_from_expiring_and_its_success_ends_the_chain() -> None:
    part = failed()
    (delta,) = report(part, "RUNNING", revision=3, start=part.time, name="finality-1")
    assert delta["job"] == JOB
    assert delta["phase"] == "RUNNING"
    assert delta["reruns"] == [FIRST]
    assert delta["name"] == "load"
    wait(part, DAY)
    part.event("FAILED", revision=901, deleted=True)
    (outcome,) = report(part, "SUCCEEDED", revision=4)
    assert outcome["outcome"] == "SATISFIED"
    assert outcome["attempts"] == 2
    assert outcome["reruns"] == [FIRST]
    assert len(requests(part)) == 1
    assert part.outcomes() == ["outcome SATISFIED"]


def test_one_budget_covers_reruns_that_always_fail() -> None:
    part = failed()
    for rerun in (FIRST, SECOND_RERUN):
        part.event("FAILED", rerun, at=part.time, labels={"finality.dev/order": requests(part)[-1]})
        report(part, "FAILED", rerun)
        assert (part.last(rerun)["marks"], part.last(rerun)["contract"][0]) == (["RERUN"], "c")
        wait(part, MINUTE)
    outcome = part.last(JOB)
    assert outcome["outcome"] == "VIOLATED"
    assert outcome["attempts"] == 3
    assert outcome["reruns"] == [FIRST, SECOND_RERUN]
    assert len(requests(part)) == 2


def test_the_events_of_a_rerun_count_in_any_order() -> None:
    for phases in permutations(("PENDING", "RUNNING", "SUCCEEDED")):
        part = failed(CONTRACT | {"settle": "1s"})
        wait(part, MINUTE)
        for phase in phases * 2:
            report(part, phase)
        wait(part, MINUTE)
        assert (part.outcomes(), part.last(JOB)["attempts"]) == (["outcome SATISFIED"], 2)


def test_a_repeated_ending_of_the_original_does_not_end_the_wait() -> None:
    """dbt reports the end of a command twice, and Kubernetes reports a failed Job whenever it changes."""
    part = failed({"settle": "none", "compensations": [RULE | {"budget": 1}]})
    part.event("FAILED", revision=901)
    report(part, "SUCCEEDED")
    assert part.outcomes() == ["outcome SATISFIED"]


def test_a_rerun_that_reports_after_the_budget_is_used_amends_the_outcome_when_it_ends() -> None:
    part = failed({"settle": "none", "limits": {"runTime": "1h"}, "compensations": [RULE | {"budget": 1}]})
    wait(part, HOUR)
    assert report(part, "RUNNING", start=part.time) == []
    wait(part, MINUTE)
    (amendment,) = report(part, "SUCCEEDED")
    assert amendment["outcome"] == "SATISFIED"
    assert amendment["attempts"] == 2
    assert amendment["reruns"] == [FIRST]


def test_a_make_up_run_is_the_first_attempt_of_a_missed_job() -> None:
    part = failed(reason="NEVER_BEGAN", slot=7, series="nightly", labels={"team": "data"})
    request = next(entry for entry in part.entries if entry["kind"] == "command")
    assert request.items() >= {"name": "load", "series": "nightly", "slot": "7", "labels": {"team": "data"}}.items()
    (outcome,) = report(part, "SUCCEEDED")
    assert outcome["outcome"] == "SATISFIED"
    assert outcome["attempts"] == 1
    assert "reason" not in outcome


@pytest.mark.parametrize(("runs", "count"), [(30 * MINUTE, 1), (2 * HOUR, 2)])
def test_the_rerun_of_an_expired_job_gets_the_deadline_again(runs: int, count: int) -> None:
    part = LongPartition({"settle": "none", "deadline": "1h", "compensations": [RULE | {"on": "EXPIRED"}]})
    part.event("RUNNING", at=part.time)
    wait(part, 2 * HOUR)
    report(part, "RUNNING")
    wait(part, runs)
    wait(part, MINUTE)
    assert len(requests(part)) == count
    assert part.outcomes() == []


@pytest.mark.parametrize("sender", [key(9, tenant="rival"), JOB, SECOND_RERUN])
def test_other_tenants_the_job_itself_and_a_second_claimant_change_nothing(sender: str) -> None:
    part = failed()
    if sender == SECOND_RERUN:
        report(part, "RUNNING")
    before = [item for item in part.state.items() if item[:2] != b"h\0"]
    assert report(part, "SUCCEEDED", sender) == []
    assert [item for item in part.state.items() if item[:2] != b"h\0"] == before


def test_requests_are_limited_and_forgotten_with_their_job() -> None:
    part = failed({"settle": "none"})
    for _ in range(34):
        assert ask(part) == ""
        part.wait(MINUTE)
    assert report(part, "SUCCEEDED", number=1) == []
    assert kinds(report(part, "FAILED", number=2)) == ["amendment"]
    part.days(33)
    assert not [item for item in part.state.items() if item[:2] == b"r/"]
    assert report(part, "SUCCEEDED") == []


def test_an_operator_reruns_a_finished_job_once() -> None:
    part = failed({"settle": "none"})
    assert ask(part) == ""
    assert ask(part) == "RERUN_TOO_SOON"
    (request,) = [entry for entry in part.entries if entry["kind"] == "command"]
    assert request["action"] == "again"
    assert request["requested_by"] == "ann"
    assert request["expires_after"] == f"{900 * SECOND}"
    report(part, "SUCCEEDED")
    assert part.outcomes() == ["outcome VIOLATED", "amendment SATISFIED"]


def test_an_inapplicable_rerun_command_gets_an_error_code() -> None:
    part = failed()
    part.event("FAILED", FIRST, labels={"finality.dev/order": "a" * 32})
    assert [ask(part, job) for job in (JOB, FIRST, key(5))] == ["JOB_IS_OPEN", "JOB_IS_RERUN", "NO_SUCH_JOB"]
    assert {ask(part, name="again"), ask(part, name="a b\nann"), ask(part, upto=0)} == {"BAD_RERUN"}


def test_a_failover_does_not_repeat_a_rerun_command() -> None:
    command = encode({"epoch": 1, "number": 4, "op": "rerun", "job": JOB, "name": "again\nann", "upto": 9})
    assert to_give_again([], [{(1, 4): command}, {}]) == []


def test_the_largest_description_fits_into_a_request() -> None:
    labels = {f"{number:02}".ljust(128, '"'): "\x01" * 256 for number in range(32)}
    part = failed({"settle": "none"}, labels=labels, name="\x01" * 256, series="\x01" * 256)
    assert ask(part, name='"' * 253 + "\n" + "\x01" * 200) == ""
    request = part.last(JOB)
    assert (request["labels"], len(encode(request)) + 1_024 < MAX_ENTRY_BYTES) == (labels, True)
