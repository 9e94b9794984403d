"""The stored verdicts and standing misses depend only on the entries, and not on how they were written."""

import json
import random
from contextlib import closing

import pytest

from finality.core.contracts.contract import compile_contract
from finality.index.find_series import SeriesQuery, merged_jobs
from finality.index.read_index import IndexReader
from finality.index.rows import rows_by_key
from finality.index.tables import open_tables
from finality.index.timeline.standing import recovers
from finality.index.verdict_table import verdicts_of
from finality.index.write_index import IndexWriter, Mark
from support.api.written_runs import HOUR, T0, Versions, change_of_entry, run_entry

MINUTE = HOUR // 60
SCHEDULES = {"cron": "0 * * * *", "every": "1h", "successEvery": "1h"}


def contract(rule):
    spec = {"selector": {"series": "load"}, "expect": {rule: SCHEDULES[rule], "grace": "10m"}}
    head = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob"}
    return compile_contract(
        json.dumps(head | {"metadata": {"name": "nightly", "tenant": "acme"}, "spec": spec}).encode()
    )


def history(chance, terms):
    """Return the entries of each job. Some slots are missed, and some runs are amended to another start or outcome."""
    shared = {"series": "load", "contract": ["nightly", terms.version], "time": str(T0 + 100 * HOUR)}
    jobs = []
    for hour in range(1, 9):
        slot = str(T0 + hour * HOUR)
        if chance.random() < 0.4:
            key = f"acme/airflow/expected/run/nightly@{hour}"
            fields = {"job": key, "reason": "NEVER_BEGAN", "slot": slot, "start": "", "created": slot}
            fields["metrics"] = {"finality.needs_scheduler": "1"}
            jobs.append([run_entry("", hour, "VIOLATED", end=str(int(slot) + 10 * MINUTE), **shared | fields)])
        for number in range(chance.randrange(3)):
            fields = {"job": f"acme/airflow/{chance.choice(['prod', 'prod', 'staging'])}/run/{hour}-{number}"}
            fields["labels"] = {"trigger": chance.choice(["scheduled", "scheduled", "push", "backfill"])}
            fields |= {"slot": slot} if chance.random() < 0.6 else {}
            entries = []
            for kind in ("outcome", "amendment")[: chance.choice([1, 1, 2])]:
                start = int(slot) + chance.randrange(-70, 30) * MINUTE + len(jobs)
                times = {"start": str(start), "end": str(start + 5 * MINUTE), "kind": kind}
                outcome = chance.choice(["SATISFIED", "VIOLATED", "VIOLATED", "CANCELLED"])
                entries.append(run_entry("", hour, outcome, **shared | fields | times))
            jobs.append(entries)
    return jobs


def write(path, terms, entries, size):
    with closing(IndexWriter(open_tables(path, "h"), Versions([terms]))) as writer:
        changes = [change_of_entry(entry, number) for number, entry in enumerate(entries, 1)]
        for first in range(0, len(changes), size):
            writer.write(changes[first : first + size], {0: Mark(b"", first, first)})


def answers(path, keys):
    """Return what the views read, after comparing the stored standing misses with the rule itself."""
    with closing(IndexReader(path)) as jobs:
        with jobs.snapshot(10) as base:
            verdicts = verdicts_of(base, rows_by_key(base, keys))
            standing = {
                key for (key,) in base.execute("select key from verdicts join jobs on id = job where stands > 0")
            }
        ((series,), _) = jobs.series(SeriesQuery(), 1)
        counts = jobs.outcomes_since(("acme", "nightly"), [0], 2**62)[0]
        merged = jobs.ask(merged_jobs, "acme", "load", 100)
    assert set(keys) - set(merged) == {run.key for run in series.runs}
    assert set(merged.values()) == {one.execution.job for one in verdicts if one.partner and one.is_counted}
    successes = [one.success for one in verdicts if one.success]
    misses = [one.miss for one in verdicts if one.miss]
    assert standing == {miss.job for miss in misses if not any(recovers(success, miss) for success in successes)}
    assert (series.worst.state in ("failed", "missed")) == bool(standing)
    missed = sum(one.category == "missed" and one.is_counted for one in verdicts)
    assert sum(run.is_miss for run in series.runs) == missed == sum(n for kind, n in counts.items() if kind.is_miss)
    return [(one.category, one.is_counted, one.partner) for one in verdicts], standing, counts


@pytest.mark.parametrize("rule", SCHEDULES)
@pytest.mark.parametrize("seed", range(8))
def test_any_order_and_batch_size_gives_the_same_verdicts(tmp_path, rule, seed):
    chance = random.Random(seed)
    terms = contract(rule)
    jobs = history(chance, terms)
    keys = [entries[0]["job"] for entries in jobs]
    write(tmp_path / "whole", terms, [entry for entries in jobs for entry in entries], 100)
    turns = [job for job, entries in enumerate(jobs) for _ in entries]
    chance.shuffle(turns)
    waiting = [iter(entries) for entries in jobs]
    write(tmp_path / "shuffled", terms, [next(waiting[job]) for job in turns], chance.choice([1, 1, 3]))
    assert answers(tmp_path / "shuffled", keys) == answers(tmp_path / "whole", keys)


def test_the_writer_judges_again_what_an_earlier_release_has_written(tmp_path):
    terms = contract("cron")
    jobs = history(random.Random(1), terms)
    keys = [entries[0]["job"] for entries in jobs]
    write(tmp_path / "i", terms, [entry for entries in jobs for entry in entries], 100)
    expected = answers(tmp_path / "i", keys)
    assert any(partner for _, _, partner in expected[0])
    base = open_tables(tmp_path / "i", "h")
    with base.writing():
        base.execute("delete from verdicts")
        base.execute("update marks set number = number + 1")
    with closing(IndexWriter(base, Versions([terms]))) as writer:
        writer.restore_verdicts(0)
    assert answers(tmp_path / "i", keys) == expected


@pytest.mark.parametrize("rule", SCHEDULES)
@pytest.mark.parametrize("time", [-(2**63) + 1, 0, 2**63 - 1])
def test_no_time_of_a_slot_or_a_run_stops_the_writer(tmp_path, rule, time):
    terms = contract(rule)
    fields = dict.fromkeys(("slot", "start", "created", "end"), str(time))
    fields |= {"series": "load", "contract": ["nightly", terms.version]}
    entries = [
        run_entry("", 0, "VIOLATED", job="acme/airflow/expected/run/nightly@0", **fields),
        run_entry("rerun", 0, "VIOLATED", marks=["RERUN"], **fields),
        run_entry("failed", 0, "VIOLATED", **fields),
        run_entry("met", 0, attempts=2, **fields | {"start": ""}),
    ]
    write(tmp_path / "i", terms, entries, 1)
    with closing(IndexReader(tmp_path / "i")) as jobs:
        assert all(jobs.job(entry["job"]) for entry in entries)
