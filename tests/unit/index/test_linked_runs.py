"""The index divides linked jobs into the same runs, whatever the order and the batches in which they arrive."""

import random
from contextlib import closing

import pytest

from finality.core.contracts.read_yaml import load_contract
from finality.index.read_index import IndexReader
from finality.index.run_jobs import jobs_of_run
from finality.index.tables import open_tables
from finality.index.write_index import IndexWriter
from support.api.written_runs import HOUR, T0, Versions, change_of_entry, run_entry

NAME = {"finality.continues": "the-run"}
ORDERS = [("forward", 1), ("reverse", 1), (1, 1), (2, 7), (3, 1_000)]


def contract_with(spec):
    head = "apiVersion: finality.dev/v1alpha1\nkind: StatefulJob\nmetadata: {name: nightly, tenant: acme}\n"
    return load_contract(f"{head}spec: {{selector: {{series: load}}, {spec}}}", "test")[0]


def job(number, hour, outcome="VIOLATED", labels=NAME, **more):
    return run_entry(f"r{number}", hour, outcome, series="load", labels=labels, **more)


def ident_of(key):
    return int(key.rpartition("/r")[2])


def write(path, entries, order="forward", size=1, spec="settle: 30s"):
    contract = contract_with(spec)
    entries = [entry | {"contract": ["nightly", contract.version]} for entry in entries]
    if order == "reverse":
        entries.reverse()
    elif order != "forward":
        random.Random(order).shuffle(entries)
    changes = [change_of_entry(entry, number) for number, entry in enumerate(entries, 1)]
    with closing(IndexWriter(open_tables(path, "h"), Versions([contract]))) as writer:
        for first in range(0, len(changes), size):
            writer.write(changes[first : first + size], {})


def runs_in(path, entries):
    """Return the jobs and the outcome of each run that counts."""
    with closing(IndexReader(path)) as index:
        runs = [index.job(entry["job"]).run for entry in entries]
        counted = [run for run in runs if not run.is_rerun]
        return [(sorted(map(ident_of, index.ask(jobs_of_run, run.job).keys)), run.outcome) for run in counted]


@pytest.mark.parametrize(("order", "size"), ORDERS)
@pytest.mark.parametrize("link", ["the-run", "predecessor", "r0"])
@pytest.mark.parametrize(("retries", "outcome"), [(58, "VIOLATED"), (59, "SATISFIED")])
def test_every_retry_of_a_long_run_is_counted(tmp_path, retries, outcome, link, order, size):
    names = [f"r{number - 1}" if link == "predecessor" else link for number in range(60)]
    entries = [
        job(number, number / 30, "SATISFIED" if number == 59 else "VIOLATED", {"finality.continues": name})
        for number, name in enumerate(names)
    ]
    write(tmp_path / "index", entries, order, size, f"limits: {{retries: {retries}}}")
    assert runs_in(tmp_path / "index", entries) == [(list(range(60)), outcome)]


@pytest.mark.parametrize(("order", "size"), ORDERS)
def test_a_name_that_is_used_every_night_joins_only_the_restarts(tmp_path, order, size):
    """Twenty nights in a row fail, and only night 45 is restarted."""
    outcomes = ["VIOLATED" if 10 <= night < 30 or night in (40, 45) else "SATISFIED" for night in range(70)]
    entries = [job(night, 24 * night, outcome) for night, outcome in enumerate(outcomes)]
    entries.insert(46, job(100, 24 * 45 + 2, "SATISFIED"))
    write(tmp_path / "index", entries, order, size)
    expected = [([night], outcome) for night, outcome in enumerate(outcomes)]
    expected[45] = ([45, 100], "SATISFIED")
    assert runs_in(tmp_path / "index", entries) == expected


@pytest.mark.parametrize(("order", "size"), ORDERS)
@pytest.mark.parametrize("schedule", ["cron: '0 0 * * *'", "every: 1d"])
def test_a_schedule_separates_the_first_nights_under_one_name(tmp_path, schedule, order, size):
    entries = [job(1, 0), job(2, 24), job(3, 26, "SATISFIED")]
    write(tmp_path / "index", entries, order, size, f"expect: {{{schedule}}}")
    assert runs_in(tmp_path / "index", entries) == [([1], "VIOLATED"), ([2, 3], "SATISFIED")]


@pytest.mark.parametrize("order", ["forward", "reverse"])
@pytest.mark.parametrize(
    ("first", "second", "is_one_run"),
    [
        ({"slot": str(T0)}, {"slot": str(T0)}, True),
        ({"slot": str(T0)}, {}, True),
        ({"slot": str(T0)}, {"slot": str(T0 + HOUR)}, False),
        ({}, {"slot": str(T0 + HOUR)}, False),
        ({"slot": str(T0)}, {"slot": str(T0 + HOUR + 3 * 10**9)}, True),
        ({"slot": str(T0), "phase": "CONTINUED"}, {"slot": str(T0 + HOUR)}, True),
        ({"phase": "SUCCEEDED", "delta": {"rows": "UNMET"}}, {}, False),
        ({"phase": "SKIPPED"}, {}, True),
    ],
)
def test_a_job_is_no_successor_in_another_slot_or_after_completed_work(tmp_path, first, second, is_one_run, order):
    labels = {"finality.continues": "r1", "trigger": "scheduled"}
    entries = [job(1, 0, labels={}, **first), job(2, 1, "SATISFIED", labels, **second)]
    write(tmp_path / "index", entries, order)
    expected = [([1, 2], "SATISFIED")] if is_one_run else [([1], "VIOLATED"), ([2], "SATISFIED")]
    assert runs_in(tmp_path / "index", entries) == expected


def test_a_skipped_job_is_not_repaired_by_the_next_one_under_its_name(tmp_path):
    entries = [job(1, 0, phase="SKIPPED"), job(2, 24, "SATISFIED")]
    write(tmp_path / "index", entries)
    assert runs_in(tmp_path / "index", entries) == [([1], "VIOLATED"), ([2], "SATISFIED")]


def test_a_new_run_under_the_key_of_a_first_job_does_not_repair_its_retry(tmp_path):
    entries = [job(1, 0, labels={}), job(2, 1, labels={"finality.continues": "r1"}), job(1, 72, "SATISFIED", {})]
    write(tmp_path / "index", entries)
    assert runs_in(tmp_path / "index", entries[1:]) == [([2], "VIOLATED"), ([1], "SATISFIED")]


def test_a_job_that_starts_after_its_successor_was_queued_is_counted_once(tmp_path):
    queued = job(2, 0, "", phase="PENDING", created=str(T0), start="")
    entries = [job(1, 1), job(2, 2, "SATISFIED")]
    write(tmp_path / "index", [queued, *entries], spec="limits: {retries: 1}")
    assert runs_in(tmp_path / "index", entries) == [([1, 2], "SATISFIED")]


@pytest.mark.parametrize(("order", "size"), ORDERS)
def test_each_job_of_a_run_leads_to_its_successors_and_reruns(tmp_path, order, size):
    rerun = job(3, 2, labels={}, marks=["RERUN"])
    entries = [job(1, 0), job(2, 1, reruns=[rerun["job"]]), rerun]
    write(tmp_path / "index", [*entries, job(4, 3, labels={})], order, size)
    keys = [entry["job"] for entry in entries]
    with closing(IndexReader(tmp_path / "index")) as index:
        assert [index.ask(jobs_of_run, key).keys for key in keys] == [keys] * 3


@pytest.mark.parametrize("order", ["forward", "reverse"])
@pytest.mark.parametrize(
    ("start_s", "end_s", "more", "outcome"),
    [
        (49, 57, {}, "SATISFIED"),
        (49, 57, {"metrics.rows": "UNMET"}, "VIOLATED"),
        (49, 57, {"metrics.rows": "UNKNOWN"}, "UNPROVEN"),
        (49, 90, {}, "EXPIRED"),
        (20, 57, {}, "EXPIRED"),
    ],
    ids=["in-time", "bad-metric", "missing-metric", "too-slow", "within-settle"],
)
def test_a_retry_that_names_its_slot_has_its_own_deadline_after_settle(tmp_path, start_s, end_s, more, outcome, order):
    def times(start_s, end_s):
        start = str(T0 + start_s * 10**9)
        return {"slot": str(T0), "created": start, "start": start, "end": str(T0 + end_s * 10**9)}

    late = {"phase": "SUCCEEDED", "delta": {"deadline": "UNMET"} | more}
    entries = [
        job(1, 0, labels={}) | times(1, 12),
        job(2, 0, "EXPIRED", {"finality.continues": "r1"}) | times(start_s, end_s) | late,
    ]
    write(tmp_path / "index", entries, order, spec="deadline: 40s, settle: 30s, expect: {cron: '0 * * * *'}")
    assert runs_in(tmp_path / "index", entries) == [([1, 2], outcome)]
