"""Ingest writes the same input records with and without the accelerator."""

from __future__ import annotations

import json
import os
from collections import Counter
from itertools import islice
from random import Random

import pytest

from accelerator.test_same_fold import damaged
from finality.core.interfaces import RawRecord, SourcePartition
from finality.core.records import TRACE, Record
from finality.options import RedactOptions
from finality.sources.event_rules import RuleSettings, with_rules
from finality.sources.registry import source_by_name
from finality.workers.ingest.delays import Delays
from finality.workers.ingest.map_batch import BatchMapper, Session, by_job, by_root
from support.histories.borg_history import SAMPLE
from support.histories.plain_jobs import event, python_alone

NOW = 1_790_000_000 * 10**9
PLACE = SourcePartition("raw", "id", 0)
SEEDS = range(2 * (int(os.environ.get("FINALITY_EFFORT", "0")) or 1))


def written(name, values, rng, redact=None, damage=0.1):
    """The share of the records that the accelerator mapped."""
    source = with_rules(source_by_name(name), RuleSettings(redact or RedactOptions()))
    records, offset = [], 0
    for value in values:
        offset += rng.choice((1,) * 30 + (0, 2_000))
        headers = ((TRACE, b"00-ab-cd-01"),) if rng.random() < damage / 10 else ()
        stored = NOW // 10**6 - (700_000 if rng.random() < damage / 10 else 0)
        value = damaged(value, rng) if rng.random() < damage else value
        records.append(RawRecord(PLACE, Record(0, offset, None, value, headers, stored, offset // 9_000)))
    keys = {"raw": rng.choice((by_job, by_root))}

    def mapped():
        counts, sessions, delays = Counter(), {PLACE: Session(0)}, Delays(lambda: NOW, lambda: True)
        mapper = BatchMapper(2, lambda *_: source, keys, 10**6, counts, delays=delays)
        outs = [
            out for at in range(0, len(records), 2_500) for out in mapper.map(records[at : at + 2_500], sessions, True)
        ]
        return counts.pop("accelerated", 0), (sorted(outs, key=lambda out: out.partition), +counts)

    accelerated, fast = mapped()
    with python_alone():
        assert mapped() == (0, fast)
    return accelerated / len(records)


def own_events(rng, count):
    for number in range(count):
        fields = event(rng, number, NOW) | rng.choice(({}, {}, {"precision": rng.choice(("ns", "ms", "days"))}))
        fields |= (
            {"url": rng.choice(("https://a/b", "", "HTTP://a", "http:///", "https://a b"))} if "url" in fields else {}
        )
        fields |= rng.choice(({"name": "finality-1"}, {"labels": {"finality_order": "a" * 32}}, *[{}] * 60))
        yield json.dumps(fields, ensure_ascii=False).encode()


@pytest.mark.parametrize("seed", SEEDS)
def test_own_events(seed):
    rng = Random(seed)
    assert written("canonical", own_events(rng, 3_000), rng) > 0.03
    assert written("canonical", own_events(rng, 500), rng, RedactOptions(drop_messages=True)) > 0
    assert written("canonical", own_events(rng, 100), rng, RedactOptions(mask_labels=("team",))) == 0


@pytest.mark.parametrize("seed", SEEDS)
def test_borg_rows(seed):
    rng, rows = Random(seed), [row.value for row in islice(source_by_name("google-borg").read(SAMPLE), 5_000)]
    assert written("google-borg", rows, rng, damage=0) > 0.9
    times = (0, 5, 2**58, 2**63 // 1_000, 2**63 // 1_000 + 1, 2**63 - 1, *range(6_000, 6_030))
    wide = [
        rng.choice(
            (
                f"{time},,{job},{code},u+=,{job % 4},n,finality-{job}"[: 30 + 3 * job],
                f"{time},,{job},3,{job or ''},{code},,1,9,,,0.5,0",
            )
        )
        for time, job, code in ((rng.choice(times), rng.randrange(9), rng.randrange(10)) for _ in range(2_000))
    ]
    assert written("google-borg", [row.encode() for row in wide], rng) > 0.1


def test_a_pack_of_large_events_ends_where_python_ends_it():
    rng = Random(0)
    values = [json.dumps({"job": f"a/b/c/d/{n}", "message": "x" * rng.randrange(1_000)}).encode() for n in range(900)]
    assert written("canonical", values, rng, damage=0.01) > 0.7
