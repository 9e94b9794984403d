"""The counts that the index keeps equal those of its jobs, whatever was written, in whatever batches."""

import random
from collections import Counter
from contextlib import closing

import pytest

from finality.index import find_jobs
from finality.index.job_query import JobQuery
from finality.index.packed_entries import Packer, unpack
from finality.index.period_time import period_time
from finality.index.read_index import IndexReader
from finality.index.report_queries import PeriodJobs
from finality.index.series_members import DAY
from finality.index.tables import open_tables
from finality.index.write_index import IndexWriter, count_ended
from support.api.written_runs import HOUR, T0, change_of_entry, downgrade_to_schema_4, index_runs, run_entry

CONTRACT = ("acme", "nightly")


def write_history(path, seed, batch):
    """Runs end, are amended, move in time and are forgotten with their partition."""
    rng = random.Random(seed)
    changes = []
    for number in range(1, 400):
        job = rng.randrange(200)
        outcome = rng.choice(["SATISFIED"] * 5 + ["VIOLATED", "CANCELLED", ""])
        tenant = ("acme", "other")[job % 5 == 0]
        series = f"s{job % 40}"
        entry = run_entry(str(job), rng.uniform(0, 120), outcome, tenant, series=series, labels={"env": "prod"})
        changes.append(change_of_entry(entry, number, partition=job % 3))
    with closing(IndexWriter(open_tables(path, "h"))) as writer:
        for first in range(0, len(changes), batch):
            writer.write(changes[first : first + batch], {})
        writer.forget(2)


def check_counts(jobs, rng):
    rows = jobs.page(JobQuery(), 1_000)[0]
    assert len(rows) > 90
    for _ in range(20):
        since, until = sorted(T0 + rng.choice([rng.randrange(130 * HOUR), rng.randrange(6) * DAY]) for _ in range(2))
        own = [row for row in rows if row.run.job.startswith("acme/")]
        ended = Counter(row.run.outcome for row in own if since <= (row.run.ended or 0) < until)
        assert jobs.counts(JobQuery(frozenset({"acme"}), since=since, until=until)) == ended
        within = [row for row in own if since <= period_time(row.run) < until]
        with jobs.snapshot(60) as base:
            period = PeriodJobs(base, (since, until))
            plain = [one.rows[-1] for one in period.plain(CONTRACT)]
            assert {row.id for row in within} - {one.id for one in period.others(CONTRACT)} == {row.id for row in plain}
            counted = period.count_plain(CONTRACT, period.span, [row.id for row in plain[:2]])
            by_day = Counter(period_time(row.run) // DAY for row in plain[2:])
            assert {time // DAY: count for time, _, count in counted} == by_day
            assert period.series(CONTRACT) == {row.run.series for row in within}


@pytest.mark.parametrize(("seed", "batch"), [(1, 7), (2, 1_000)])
def test_hourly_and_daily_counts_follow_every_change(tmp_path, seed, batch):
    write_history(tmp_path / "i", seed, batch)
    with closing(IndexReader(tmp_path / "i")) as jobs:
        check_counts(jobs, random.Random(seed))


@pytest.mark.sqlite_only
def test_upgrade_from_schema_4_adds_counts(tmp_path):
    write_history(tmp_path / "i", 3, 50)
    downgrade_to_schema_4(tmp_path / "i")
    index_runs(tmp_path / "i", [])
    with closing(IndexReader(tmp_path / "i")) as jobs:
        check_counts(jobs, random.Random(3))


@pytest.mark.parametrize("limit", ["_MAX_KINDS", "_COMMON"])
def test_every_query_plan_returns_the_same_page(tmp_path, monkeypatch, limit):
    write_history(tmp_path / "i", 4, 50)
    queries = [JobQuery(frozenset({"acme"})), JobQuery(unmet=True), JobQuery(text="run/1", labels=("env=prod",))]
    with closing(IndexReader(tmp_path / "i")) as jobs:
        expected = [jobs.page(query, 20) for query in queries]
        assert all(rows for rows, _ in expected)
        monkeypatch.setattr(find_jobs, limit, 1)
        monkeypatch.setattr(find_jobs, "_LOOKED_AT", 1)
        assert [jobs.page(query, 20) for query in queries] == expected
        assert jobs.page(JobQuery(frozenset()), 20) == ([], None)


def test_a_stored_entry_stays_readable():
    entry = (
        b'{"actual":{"phase":"FAILED"},"attempts":2,"job":"default/canonical/prod/run/7","kind":"outcome",'
        b'"marks":["OVERDUE"],"time":"1700000000012"}'
    )
    stored = bytes.fromhex("208bf5000030375d3132227d07000c434b3239030ed17743c7f8261504e605c99c0002")
    assert unpack(None, stored) == unpack(None, Packer().pack(entry)) == unpack(None, entry) == entry


def test_reread_partition_is_not_counted_twice_in_achievement(tmp_path):
    time = {"time": str(T0 + HOUR)}
    entries = [
        (0, run_entry("a", 0, **time)),
        (0, run_entry("b", 0, "VIOLATED", **time)),
        (0, run_entry("b", 0, kind="amendment")),
        (1, run_entry("c", 0, **time)),
    ]
    with closing(IndexWriter(open_tables(tmp_path / "i", "h"))) as writer:
        for read in (entries, entries[:3]):
            writer.forget(0)
            changes = [change_of_entry(entry, number, partition) for number, (partition, entry) in enumerate(read, 1)]
            ended = {}
            for change in changes:
                count_ended(ended, change.run)
            writer.write(changes, {}, ended)
    with closing(IndexReader(tmp_path / "i")) as jobs:
        assert list(jobs.achieved(0, 2**40).values()) == [(2, 1)]
