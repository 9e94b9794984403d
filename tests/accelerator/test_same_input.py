"""Ingest writes the same input records with and without the accelerator."""

from __future__ import annotations

import json
import os
from collections import Counter
from itertools import islice
from random import Random

import pytest

from accelerator.plain_jobs import event, python_alone
from accelerator.test_same_fold import damaged
from bench.workloads import write_workload
from finality.core.interfaces import RawRecord, SourcePartition
from finality.core.records import HISTORY, SENDER, TRACE, Record
from finality.options import RedactOptions
from finality.sources.canonical_parsing.times import TIMES
from finality.sources.event_rules import RuleSettings, with_rules
from finality.sources.registry import source_by_name
from finality.workers.ingest import map_batch
from finality.workers.ingest.delays import Delays
from finality.workers.ingest.identify_senders import Senders
from finality.workers.ingest.map_batch import BatchMapper, Session, by_job, by_root
from support.histories.borg_history import SAMPLE

NOW = 1_790_000_000 * 10**9
PLACE = SourcePartition("raw", "id", 0)
SEEDS = range(2 * (int(os.environ.get("FINALITY_EFFORT", "0")) or 1))


def written(name, values, rng, redact=None, damage=0.1):
    """The share of the records that the accelerator mapped."""
    source = with_rules(source_by_name(name), RuleSettings(redact or RedactOptions()))
    records = []
    offset = 0
    for value in values:
        offset += rng.choice((1,) * 30 + (0, 2_000))
        headers = ((TRACE, b"00-ab-cd-01"),) if rng.random() < damage / 10 else ()
        headers += rng.choice(((), (), ((HISTORY, b"true"),)))
        headers += ((HISTORY, rng.choice((b"false", None))),) if rng.random() < damage / 10 else ()
        headers += ((SENDER, rng.choice((b"token a", b"token b", b""))),) if rng.random() < 0.2 else ()
        stored = NOW // 10**6 - (700_000 if rng.random() < damage / 10 else offset // 7 % 3)
        stored = -1 if rng.random() < damage / 5 else stored
        value = damaged(value, rng) if rng.random() < damage else value
        records.append(RawRecord(PLACE, Record(0, offset, None, value, headers, stored, offset // 9_000)))
    keys = {"raw": rng.choice((by_job, by_root))}
    senders = Senders(lambda signed: [raw.record.headers[-1][1] for raw in signed], rng.choice((None, lambda: NOW)))

    def mapped():
        counts = Counter()
        sessions = {PLACE: Session(0)}
        delays = Delays(lambda: NOW)
        mapper = BatchMapper(
            2,
            lambda *_: source,
            keys,
            10**6,
            counts,
            delays=delays,
            senders=senders,
        )
        outs = [out for at in range(0, len(records), 2_500) for out in mapper.map(records[at : at + 2_500], sessions)]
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
        fields |= rng.choice(({"history": True}, {"history": True}, {"history": False}, *[{}] * 12))
        yield json.dumps(fields, ensure_ascii=False).encode()


@pytest.mark.parametrize("seed", SEEDS)
def test_canonical_events_give_identical_input_records(seed):
    rng = Random(seed)
    assert written("canonical", own_events(rng, 3_000), rng) > 0.03
    assert written("canonical", own_events(rng, 500), rng, RedactOptions(drop_messages=True)) > 0
    assert written("canonical", own_events(rng, 100), rng, RedactOptions(mask_labels=("team",))) == 0


def some_time(rng):
    """JSON of a time as programs write it. Some are no valid time."""
    if rng.random() < 0.3:
        return rng.choice(("", "", "", "-", "0")) + str(rng.randrange(10 ** rng.choice((9, 10, 10, 13, 16, 19, 20))))
    year = rng.choice((1970, 1971, 2000, 2024, 2026, 2100, 2199, 2200, 2300))
    day = f"{year}-{rng.choice((2, 2, 12, rng.randrange(14))):02}-{rng.choice((1, 28, 29, rng.randrange(33))):02}"
    clock = f"{rng.randrange(25):02}:{rng.randrange(61):02}:{rng.randrange(61):02}"
    fraction = rng.choice(("", "." + "".join(rng.choices("0123456789", k=rng.randrange(11)))))
    return f'"{day}T{clock}{fraction}{rng.choice(("Z", "Z", "Z", "+00:00", "-23:59", "+05:30", "+24:00", ""))}"'


def some_number(rng):
    digits = "".join(rng.choices("00123456789", k=rng.choice((1, 2, 3, 8, 15, 16, 17, 19, 41))))
    cut = rng.randrange(2 * len(digits))
    number = rng.choice(("", "", "-")) + (f"{digits[:cut]}.{digits[cut:]}" if cut < len(digits) else digits)
    return rng.choice((number, number, f'"{number}"'))


@pytest.mark.parametrize("seed", SEEDS)
def test_varied_time_and_number_formats_give_identical_input_records(seed, monkeypatch):
    monkeypatch.setattr(map_batch, "_UNUSUAL", 1)  # The accelerator then tries every record.
    rng = Random(seed)
    values = []
    for value in own_events(rng, 12_000):
        fields = {name: one for name, one in json.loads(value).items() if name not in TIMES or rng.random() < 0.05}
        fields = {"job": "a/b/c/d/e"} if rng.random() < 0.5 else fields
        fields |= rng.choice(({"reason": rng.choice(("A__B", "_A", "A_B"))}, {"revision": ""}, *[{}] * 20))
        texts = {name: json.dumps(one, ensure_ascii=False) for name, one in fields.items()}
        texts |= {name: some_time(rng) for name in rng.sample(TIMES, rng.randrange(3))}
        texts |= rng.choice(({}, {"metrics": f'{{"rows":{some_number(rng)}}}'}))
        values.append(("{" + ",".join(f'"{name}":{text}' for name, text in texts.items()) + "}").encode())
    assert written("canonical", values, rng, damage=0.05) > 0.15


def test_the_benchmark_events_take_the_fast_path(tmp_path):
    events = write_workload("realistic", tmp_path, 300).events.read_bytes().splitlines()
    assert written("canonical", events, Random(0), damage=0) > 0.9


@pytest.mark.parametrize("seed", SEEDS)
def test_borg_rows_give_identical_input_records(seed):
    rng = Random(seed)
    rows = [row.value for row in islice(source_by_name("google-borg").read(SAMPLE), 5_000)]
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
