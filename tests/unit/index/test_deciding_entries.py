"""Judging a job again reads only the entries that can decide its verdicts, and gives the verdicts of all of them."""

from contextlib import closing
from random import Random
from unittest.mock import patch

import pytest

from finality.core.jobs.attempts import judging
from finality.index import deciding_entries, rows
from finality.index.tables import open_tables
from finality.index.write_index import IndexWriter
from support.api.written_runs import Versions, change_of_entry, run_entry
from support.many_attempts import fold_attempts, index_entries


@pytest.mark.slow
def test_ten_times_the_attempts_cost_ten_times_the_work(tmp_path):
    def work(attempts):
        with patch.object(judging, "_load_evidence", side_effect=judging._load_evidence) as judged:
            entries = fold_attempts(attempts)
        with patch.object(rows, "unpack", side_effect=rows.unpack) as read:
            index_entries(tmp_path / str(attempts), entries)
        return judged.call_count, read.call_count

    (judged, read), (more_judged, more_read) = work(60), work(600)
    assert more_judged <= 12 * judged
    assert more_read <= 12 * read


def random_entries(dice):
    """Yield the entries of one key, which is amended, rerun and used again."""
    reruns = []
    is_over = False
    for number in range(120):
        outcome = dice.choice(["SATISFIED", "SATISFIED", "UNPROVEN", "UNPROVEN", "VIOLATED", "EXPIRED"])
        kind = "amendment" if is_over and dice.random() < 0.95 else dice.choice(["outcome", "delta"])
        reruns = (
            reruns + [f"acme/airflow/prod/run/rerun-{number}"] * (dice.random() < 0.1) if kind == "amendment" else []
        )
        is_over = kind != "delta"
        delta = {dice.choice(["runTime", "metrics.rows"]): "UNKNOWN"} if outcome == "UNPROVEN" else {}
        marks = ["GAP_IN_REPORTS"] * (dice.random() < 0.5)
        fields = {"kind": kind, "series": "load", "reruns": reruns, "delta": delta, "marks": marks}
        yield run_entry("one", number, outcome if is_over else "", **fields)


def verdicts_after_each_write(file, entries, is_backfilled):
    base = open_tables(file, "test")
    changes = [change_of_entry(entry, number) for number, entry in enumerate(entries, 1)]
    earlier = changes[:40] if is_backfilled else []
    with closing(IndexWriter(base, Versions([]))) as writer:
        for at, change in enumerate(changes[len(earlier) :]):
            writer.write([change], {}, past=earlier[::-1] if at == 40 else ())
            yield base.execute("select * from verdicts order by job, number").fetchall()


@pytest.mark.parametrize("seed", range(6))
@pytest.mark.slow
def test_the_verdicts_are_those_of_all_entries(tmp_path, monkeypatch, seed):
    entries = list(random_entries(Random(seed)))
    found = []
    for many in (2, len(entries) + 1):
        monkeypatch.setattr(deciding_entries, "_MANY", many)
        found.append(list(verdicts_after_each_write(tmp_path / str(many), entries, is_backfilled=seed % 2)))
    assert found[0] == found[1]
