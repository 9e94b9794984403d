"""A job with terms across runs waits for the validator's evidence. Both implementations fold every record."""

from __future__ import annotations

import json
import random

import pytest

from finality.core.hashing import encode
from finality.core.log.accept_blocks import MAX_ENTRY_BYTES
from finality.core.log.genesis import encode_genesis
from finality.core.records import EVENT, EVIDENCE
from finality.sources.registry import source_by_name
from finality.verify.refold.restore_snapshot import restored
from support.histories.long_partition import HOUR, MINUTE, SECOND, LongPartition, key

JOB = key(1)
ITEM = "after.import"
AFTER = {"after": [{"series": "import"}], "settle": "none"}


def ended(contract=AFTER, phase="SUCCEEDED"):
    part = LongPartition(contract, digest_every=1)
    part.event(phase, JOB, at=part.time, start=part.time - SECOND, attempt=1, name="report")
    return part


def evidence(part, verdict, number=1, job=JOB, basis=None, item=ITEM):
    items = {item: {"actual": verdict.lower(), "job": key("import"), "verdict": verdict}}
    basis = part.last(job).get("basis", "") if basis is None else basis
    return part.record(EVIDENCE, json.dumps({"basis": basis, "items": items, "job": job, "number": number}).encode())


def restart(part):
    part.restart()
    part.second = restored(json.loads(encode_genesis(part.genesis)), list(part.state.items()), part.state.index)


@pytest.mark.parametrize(
    ("verdict", "outcome", "marks"),
    [
        ("MET", "SATISFIED", None),
        ("UNMET", "VIOLATED", None),
        ("UNKNOWN", "UNPROVEN", None),
        ("NO_HISTORY", "SATISFIED", ["NO_HISTORY"]),
    ],
)
def test_an_ended_job_waits_and_its_outcome_shows_the_evidence(verdict, outcome, marks):
    part = ended()
    waiting = part.last(JOB)
    assert waiting["class"] == "pending"
    assert waiting["marks"] == ["AWAITING_EVIDENCE"]
    assert waiting["delta"] == {ITEM: "UNKNOWN"}
    restart(part)
    evidence(part, verdict)
    said = part.last(JOB)
    assert (part.outcomes(JOB), said.get("marks"), said["actual"][ITEM]) == (
        [f"outcome {outcome}"],
        marks,
        verdict.lower(),
    )
    assert said["evidence"]["items"][ITEM]["job"] == key("import")


@pytest.mark.parametrize(
    ("more", "wait"),
    [({}, 10), ({"evidenceWait": "1m"}, 1), ({"followedBy": [{"series": "b", "within": "1h"}]}, 70)],
)
def test_without_evidence_it_ends_unproven_at_the_limit(more, wait):
    part = ended({**AFTER, **more})
    part.wait(1)
    restart(part)
    part.wait(wait * MINUTE - 1)
    assert part.outcomes(JOB) == []
    part.wait(1)
    assert (part.outcomes(JOB), part.last(JOB).get("marks")) == (["outcome UNPROVEN"], None)


def test_the_greatest_number_counts_and_late_evidence_amends():
    part = ended()
    part.wait(1)
    part.wait(HOUR)
    for verdict, number in (("UNMET", 2), ("MET", 1), ("MET", 2), ("UNMET", 3), ("MET", 9)):
        restart(part)
        evidence(part, verdict, number)
    assert part.outcomes(JOB) == ["outcome UNPROVEN", *["amendment VIOLATED"] * 2, "amendment SATISFIED"]
    assert [row["class"] for row in part.entries if row["kind"] == "amendment"] == ["outcome", "evidence", "outcome"]


def test_a_failed_job_does_not_wait():
    assert ended(phase="FAILED").outcomes(JOB) == ["outcome VIOLATED"]


def test_evidence_about_an_earlier_attempt_does_not_count():
    part = ended({**AFTER, "settle": "30s"})
    first = part.last(JOB)["basis"]
    evidence(part, "MET")
    part.event("SUCCEEDED", JOB, at=part.time + 5, start=part.time + 1, attempt=2)
    evidence(part, "MET", 2, basis=first)
    part.wait(1)
    part.wait(MINUTE)
    assert (part.outcomes(JOB), part.last(JOB)["delta"]) == ([], {ITEM: "UNKNOWN"})
    evidence(part, "UNMET", 3)
    assert part.outcomes(JOB) == ["outcome VIOLATED"]


def test_an_unmet_term_requests_an_action():
    part = ended({**AFTER, "compensations": [{"on": "VIOLATED", "action": "again"}]})
    assert "command" not in [row["kind"] for row in part.entries]
    assert "command" in [row["kind"] for row in evidence(part, "UNMET")]


def test_a_producer_cannot_send_evidence():
    part = ended()
    finding = {ITEM: {"actual": "", "job": "", "verdict": "MET"}}
    forged = {"basis": part.last(JOB)["basis"], "items": finding, "job": JOB, "number": 1}
    for record in (forged, {"job": JOB, "evidence": forged}):
        with pytest.raises(Exception, match="is no field of an event"):
            source_by_name("canonical").map(json.dumps(record).encode(), [("fn-kind", EVIDENCE)])
        assert part.record(EVENT, json.dumps(record).encode())[0]["code"] == "BAD_EVENT"
    part.event("SUCCEEDED", JOB, at=part.time, attempt=1, metrics={ITEM: "1"}, conditions={ITEM: True})
    assert part.outcomes(JOB) == []


@pytest.mark.parametrize(
    "value",
    [
        b"",
        b"[]",
        b'{"basis":"","items":{},"job":"x","number":0}',
        b'{"basis":"","items":{},"job":"x","number":9007199254740992}',
        b'{"basis":"","items":{},"job":"x","number":1.0}',
        b'{"basis":"","items":{},"job":"x"}',
        b'{"basis":"\\u00e9","items":{},"job":"x","number":1}',
        b'{"basis":"","items":{"a":{"actual":"","job":"","verdict":"YES"}},"job":"x","number":1}',
        b'{"basis":"","items":{},"job":"x","number":1}' + b" " * 16_384,
    ],
    ids=lambda value: value[:70].decode(),
)
def test_an_invalid_record_is_rejected(value):
    assert ended().record(EVIDENCE, value)[0]["code"] == "BAD_EVIDENCE"


@pytest.mark.parametrize(
    "spec",
    [
        {"relative": {"runTime": {}}},
        {"relative": {"runTime": {"atMost": "10%"}}},
        {"relative": {"retries": {"atMost": "2x"}}},
        {"relative": {"runTime": {"atMost": "2x", "of": "previous", "last": 2}}},
        {"relative": {"runTime": {"atMost": "2x", "minRuns": 11}}},
        {"after": [{"series": "a", "within": "1h", "period": "day"}]},
        {"after": [{"series": "a"}, {"series": "a"}]},
        {"followedBy": [{"series": "a", "within": "1m", "when": "1 +"}]},
        {"after": [{"series": "é" * 250 + str(number)} for number in range(2)]},
        {"evidenceWait": "1m"},
        {"objective": {"met": "100%"}},
        {"objective": {"met": "99%", "over": "367d"}},
        {**AFTER, "predicates": [{"name": f"p{n}", "cel": f"name != '{'x' * 1010}'"} for n in range(16)]},
    ],
    ids=lambda spec: json.dumps(spec)[:70],
)
def test_both_implementations_reject_contradictory_terms(spec):
    assert LongPartition().contract(spec)[0]["error"] == "BAD_CONTRACT"


def test_the_largest_contract_and_evidence_fit_into_an_entry():
    names = [f"{number:x}" * 170 for number in range(12)]
    metrics = {f"{number:02}" * 64: ">= " + "9" * 39 for number in range(32)}
    spec = {
        "targetState": {"metrics": metrics},
        "after": [{"series": name} for name in names[:8]],
        "followedBy": [{"series": name, "within": "1m"} for name in names[8:]],
        "relative": {f"metrics.{name}": {"atMost": "999999.999999x"} for name in list(metrics)[:4]},
        "predicates": [{"name": f"p{number}", "cel": f"name != '{'x' * 1010}'"} for number in range(6)],
    }
    part = LongPartition(spec)
    (delta,) = part.event("SUCCEEDED", JOB, word="\x01" * 256, metrics=dict.fromkeys(metrics, "-" + "1" * 39))
    finding = {"actual": '"' * 200, "job": "j" * 350, "verdict": "UNKNOWN"}
    items = {item: finding for item in delta["expected"] if item.startswith(("after", "followedBy", "relative"))}
    (entry,) = part.record(EVIDENCE, encode({"basis": delta["basis"], "items": items, "job": JOB, "number": 1}))
    assert len(entry["evidence"]["items"]) == 16
    assert 50_000 < len(encode(entry)) <= MAX_ENTRY_BYTES


def random_step(part, rng, contract):
    job = key(rng.randrange(3))
    choice = rng.random()
    if choice < 0.4:
        phase = rng.choice(("RUNNING", "SUCCEEDED", "SUCCEEDED", "SUCCEEDED", "FAILED", ""))
        fields = {"at": part.time + rng.randrange(3), "attempt": rng.randrange(3), "revision": rng.randrange(1, 9)}
        fields |= {"metrics": {"rows": rng.choice("12")}, "labels": {"a": rng.choice("xy")}, "slot": part.time}
        part.event(phase, job, **{name: value for name, value in fields.items() if rng.random() < 0.5})
    elif choice < 0.65 and any(row.get("job") == job for row in part.entries):
        verdict = rng.choice(("MET", "MET", "UNMET", "UNKNOWN", "NO_HISTORY"))
        item = rng.choice(("after.%C3%A9%20%2B%7E", "after.%C3%A9%20%2B%7E", "phase"))
        evidence(part, verdict, part.position - rng.choice((0, 0, 20)), job, rng.choice((None, None, "old")), item)
    elif choice < 0.9:
        part.wait(rng.choice((1, 20 * SECOND, 3 * MINUTE, 11 * MINUTE)))
    elif choice < 0.94:
        part.command(op=rng.choice(("quarantine", "release", "close")), job=job)
    elif choice < 0.96:
        part.contract({name: value for name, value in contract.items() if rng.random() < 0.7})
    else:
        restart(part)


@pytest.mark.parametrize("seed", [*range(25), *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(25, 120))])
def test_both_implementations_agree_on_random_records(seed):
    rng = random.Random(seed)
    options = {
        "settle": "none",
        "deadline": "5m",
        "follow": "latest",
        "ordering": {"revisions": "contiguous"},
        "reconcilePolicy": "strict",
        "compensations": [{"on": on, "action": "again"} for on in ("VIOLATED", "UNPROVEN")],
    }
    contract = {"after": [{"series": "é +~"}], **{name: row for name, row in options.items() if rng.random() < 0.4}}
    part = LongPartition(contract, **({"digest_every": 1} if seed % 3 else {"log_time": "events"}))
    for _ in range(40):
        random_step(part, rng, contract)
