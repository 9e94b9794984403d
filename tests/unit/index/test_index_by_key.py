"""`jobs list` gets the same answer from the index as from the latest entries in the log."""

import itertools
import random
from collections import Counter
from contextlib import closing

import msgspec
import pytest

from finality.core.log.read_entries import CertifiedEntry
from finality.core.results.job_filter import JobFilter, find_jobs
from finality.core.results.latest_entry import latest_entry_of
from finality.index import jobs_by_key
from finality.index.jobs_by_key import count_by_origin, first_jobs, newest_first
from finality.index.read_index import IndexReader
from support.api.written_runs import HOUR, T0, index_runs, run_entry

FILTERS = [
    {},
    {"tenant": "a b"},
    {"tenant": "a%20b", "outcome": "violated"},
    {"tenant": "nobody"},
    {"source": "airflow", "outcome": "OPEN"},
    {"source": "dbt"},
    {"pattern": "Run1"},
    {"pattern": "run1"},
    {"pattern": "acme/*/run/*7"},
    {"pattern": "*[12]?"},
    {"pattern": "acme/airflow/prod/run/Run13"},
    {"name": "Load"},
    {"name": "*äß-?"},
    {"name": "s1"},
    {"since": T0 + 30 * HOUR},
    {"since": T0 + 30 * HOUR, "pattern": "Run2", "outcome": "SATISFIED"},
]


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    """An index, and the latest entry of each of its jobs."""
    rng = random.Random(1)
    entries = []
    latest = {}
    for number in range(1, 200):
        job = rng.randrange(120)
        outcome = rng.choice(["SATISFIED"] * 3 + ["VIOLATED", ""])
        more = {"name": f"Load äß-{job % 12}", "message": "x" * 300, "url": "https://example.com"} if job % 3 else {}
        more |= {"series": f"s{job % 20}", "marks": ["RERUN"] * (job % 7 == 0)}
        entries.append(run_entry(f"Run{job}", rng.uniform(0, 60), outcome, ("acme", "a%20b")[job % 4 == 0], **more))
        certified = CertifiedEntry(number, 0, 0, msgspec.json.encode(entries[-1]), b"", b"", 0, 0, 0, ())
        key, entry = latest_entry_of(certified)
        latest[key] = (0, entry)
    path = tmp_path_factory.mktemp("index") / "i"
    index_runs(path, entries)
    with closing(IndexReader(path)) as jobs:
        yield jobs, latest


@pytest.mark.parametrize("few", [0, 1_000])
@pytest.mark.parametrize("fields", FILTERS, ids=str)
def test_the_index_lists_what_the_log_lists(site, fields, few, monkeypatch):
    monkeypatch.setattr(jobs_by_key, "_FEW", few)
    (jobs, latest), wanted = site, JobFilter(**fields)
    for tenants, limit, ended_only in itertools.product((None, {"acme"}), (0, 3), (False, True)):
        seen = {key: row for key, row in latest.items() if tenants is None or key.startswith("acme/")}
        matches = [job for job in find_jobs(seen, wanted) if job.word.outcome or not ended_only]
        found = jobs.ask(first_jobs, wanted, tenants, limit, ended_only)
        assert found == (matches[: limit or None], len(matches))
        newest = jobs.ask(first_jobs, wanted, tenants, limit, ended_only, True)
        assert newest == (sorted(matches, key=newest_first)[: limit or None], len(matches))


def test_jobs_are_counted_by_the_start_of_their_keys(site):
    jobs, latest = site
    counts = Counter(key.partition("/prod/")[0] for key in latest)
    assert jobs.ask(count_by_origin, None) == counts
    assert jobs.ask(count_by_origin, {"a b"}) == {"a%20b/airflow": counts["a%20b/airflow"]}
