"""A run that is being retried while its site leaves fold version 4 counts as it would at a new site."""

import json
from contextlib import closing
from random import Random

import pytest

from finality.core.hashing import encode
from finality.core.log.genesis import FOLD_VERSION
from finality.index.run_merging import decode_run, inherit, merge_entries
from finality.index.timeline.adapter.version_4.inherited_results import apply_earlier_result
from finality.index.waiting_reasons import standing_miss
from support.across_runs.indexed_site import IndexedSite
from support.contract_documents import contract
from support.histories.long_partition import HOUR, SECOND, START
from support.histories.small_partition import JOB

ENDINGS = ("FAILED", "FAILED", "SUCCEEDED", "CANCELLED", "CANCELLED")


def reports_of(endings, pauses_s, is_numbered=True):
    """The start and the ending of each attempt, which takes ten seconds."""
    reports = []
    start = START + SECOND
    for number, (ending, pause_s) in enumerate(zip(endings, pauses_s, strict=True), 1):
        attempt = {"job": JOB, "start": str(start), "attempt": number if is_numbered else 0}
        reports.append(attempt | {"phase": "RUNNING", "at": str(start)})
        reports.append(attempt | {"phase": ending, "at": str(start + 10 * SECOND), "message": f"attempt {number}"})
        start += (10 + pause_s) * SECOND
    return reports


def indexed(file, settle, reports, switch_before=None):
    """The indexed run and its entries. With `switch_before`, the site has version 4 until that report."""
    version = FOLD_VERSION if switch_before is None else 4
    with closing(IndexedSite(file, [contract({"settle": settle})], 1, version)) as site:
        site.tick(START)
        for number, report in enumerate(reports):
            site.tick(int(report["at"]) - 1)
            site.tick(int(report["at"]))
            if number == switch_before:
                site.parts[0].command(op="fold", fold=FOLD_VERSION)
            site.event(report)
        for _ in range(2):
            site.tick(site.time + HOUR)
        return site.jobs.job(JOB).run, list(map(encode, site.entries))


def result_of(run):
    """Whether the run is a miss, and whether it has met its contract."""
    return run.miss, run.outcome == "SATISFIED" or run.standing_success is not None


def read_backwards(entries):
    run, *earlier = map(decode_run, reversed(entries))
    for entry in earlier:
        inherit(run, entry)
    apply_earlier_result(run)
    return run


@pytest.mark.parametrize("settle", ["none", "30s"])
def test_a_failure_stays_a_miss_when_its_retry_is_cancelled_after_the_switch(tmp_path, settle):
    run, entries = indexed(tmp_path / "index", settle, reports_of(["FAILED", "CANCELLED"], [1, 1]), switch_before=3)
    assert [attempt["number"] for attempt in json.loads(entries[-1])["attempt_history"]] == [2]
    assert run.miss == "VIOLATED"
    assert run.message == "attempt 1"
    assert standing_miss(run).startswith("an earlier attempt failed")


@pytest.mark.parametrize("seed", range(60))
def test_a_random_retried_run_counts_the_same_wherever_the_switch_falls(tmp_path, seed):
    rng = Random(seed)
    count = rng.choice((2, 2, 3, 4))
    settle = rng.choice(("none", "30s"))
    reports = reports_of(rng.choices(ENDINGS, k=count), rng.choices((1, 45), k=count), rng.random() < 0.7)
    reports = reports[: len(reports) - (rng.random() < 0.2)]
    wanted = result_of(indexed(tmp_path / "new", settle, reports)[0])
    for place in range(1, len(reports)):
        run, entries = indexed(tmp_path / str(place), settle, reports, place)
        assert result_of(run) == wanted, place
        assert result_of(read_backwards(entries)) == wanted, place
        if reports[-1]["phase"] != "RUNNING":
            assert result_of(merge_entries(entries)) == wanted, place
