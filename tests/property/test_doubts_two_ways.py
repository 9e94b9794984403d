"""The fold and the verifier agree about successes that prove nothing, in any order of their events."""

import json
from itertools import permutations
from random import Random

import pytest
from msgspec.structs import replace

from finality.core.event import DETACHED, HAS_PROOF, NEEDS_PROOF, encode_event
from finality.core.records import EVENT, KIND
from finality.index.miss_definition import miss_of_entry
from finality.sources.base import SourceSettings
from finality.sources.openlineage import OpenLineage
from support.histories.drawn import History
from support.histories.long_partition import MINUTE, START, LongPartition, key
from support.histories.retried_runs import retried_history
from support.histories.three_ways import compare
from support.records.spark_recordings import recording

JOB = key(1)
RULES = [{"on": outcome, "action": outcome.lower()} for outcome in ("VIOLATED", "UNPROVEN")]


def application_events(name):
    source = OpenLineage(SourceSettings("acme", "prod"))
    records = recording(name, START).events
    events = [event for record in records for event in source.map(json.dumps(record).encode(), ()).events]
    return [replace(event, job=JOB) for event in events if event.job == events[0].job and not event.ends_children]


def final_entry(events, pause=0, **options):
    part = LongPartition({"settle": "none", "compensations": RULES}, **options)
    for event in events:
        part.record(EVENT, encode_event(event))
        part.wait(pause)
        part.restart()
    part.wait(1)  # This tick starts the timers.
    part.wait(MINUTE)
    assert [row for row in part.entries if row["kind"] == "command"] == []
    return part.last(JOB)


@pytest.mark.parametrize("pause", [0, MINUTE])
def test_a_query_proves_its_application_in_any_order(pause):
    start, proof, *_, complete = application_events("wrapped-caught")
    for events in permutations([start, proof, complete, complete]):
        entry = final_entry(events, pause)
        assert (entry["outcome"], entry["end"], entry.get("marks")) == ("SATISFIED", complete.at, None), events


@pytest.mark.parametrize(("version", "outcome", "reason"), [(6, "SATISFIED", None), (7, "VIOLATED", "NO_QUERY")])
def test_an_application_without_a_query_misses_from_version_7(version, outcome, reason):
    entry = final_entry(application_events("wrapped-missing"), fold=version)
    assert (entry["outcome"], entry.get("reason")) == (outcome, reason)


@pytest.mark.parametrize(("version", "outcome"), [(6, "SATISFIED"), (7, "UNPROVEN")])
def test_a_detached_launcher_is_no_miss(version, outcome):
    ending = replace(application_events("wrapped-missing")[-1], conditions={}, reason=DETACHED)
    entry = final_entry([ending], fold=version)
    assert (entry["outcome"], miss_of_entry(entry)) == (outcome, "")


def with_doubt(record, rng):
    if (KIND, EVENT) not in record.headers or rng.random() < 0.4:
        return record
    event = json.loads(record.value)
    if event.get("phase") != "SUCCEEDED":
        event["conditions"] = {HAS_PROOF: rng.random() < 0.3}
    elif rng.random() < 0.3:
        event["reason"] = DETACHED
    else:
        event |= {"conditions": {NEEDS_PROOF: True}, "revision": event.get("revision") or str(rng.randint(1, 9))}
    return replace(record, value=json.dumps(event).encode())


def test_both_implementations_doubt_alike_in_runs_with_attempts_and_reruns():
    items = set()
    for seed in range(30):
        rng = Random(seed)
        history = retried_history(seed, 150, "ticks")[0]
        items |= compare(History(history.genesis, [with_doubt(record, rng) for record in history.records]), 23)
    assert sum('"NO_QUERY"' in str(item) for item in items) > 10
    assert sum('"INCONCLUSIVE","DETACHED"' in str(item) for item in items) > 10
