"""`jobs list` and `jobs show` say what the log says, with a whole read model, half of one, none, and while it is built.

The answers are held against the log itself, read by acceptance without any model.
"""

from __future__ import annotations

import json
import signal
from collections.abc import Callable

import redis

from finality.core.results.job_table import latest_entry_of
from finality.lab.stack import Stack
from finality.settings import load_context
from finality.site.jobs import LatestEntries, certified_entries, history_of, latest_entries
from finality.site.open_site import open_site
from support.cases.fault_case import Case
from support.cases.workload import Workload, borg_rows
from support.waiting import until

PARTITIONS = [0, 1]


def said_by_the_log(case: Case) -> dict[str, tuple[int, int]]:
    """Partition and index of the latest word on each job."""
    words = [
        (latest_entry_of(row), partition) for partition in PARTITIONS for row in certified_entries(case.site, partition)
    ]
    return {job: (partition, word.index) for (job, word), partition in words if word is not None}


def told(words: LatestEntries) -> dict[str, tuple[int, int]]:
    return {job: (partition, word.index) for job, (partition, word) in words.jobs.items()}


def test_job_queries_match_the_log_in_any_state_of_the_job_table(case: Callable[..., Case], stack1: Stack) -> None:
    here = case()
    work = Workload(borg_rows(300))
    here.launch("reconciler", "--lease-ms", "1000")
    one = here.launch("projector")
    two = here.launch("projector")
    load = here.feed_load(work, each=20)
    client = redis.Redis.from_url(stack1.redis_url)

    def models() -> list[bytes]:
        return list(client.scan_iter(f"*{here.namespace}.*:jobs"))

    until(lambda: len(models()) == len(PARTITIONS), "a model of each partition", load.step)
    two.kill()
    client.delete(models()[0])  # and the projector is not told
    latest_entries(here.site)  # whatever it finds now, it must not fail
    follower = here.finality("jobs", "list", "google", "--follow", "--limit", "0", "--json")
    until(lambda: follower.output, f"a job that has ended; {follower}", load.step)
    here.await_outcomes(work, load)

    def followed() -> bool:
        whole = follower.output.rpartition("\n")[0].splitlines()
        rows = [json.loads(line) for line in whole if line.startswith("{")]
        assert all(int(row["ended"]) for row in rows)
        return {row["key"]: row["outcome"] for row in rows} == {
            job: outcome for job, (_, outcome) in work.outcomes.items() if outcome
        }

    until(followed, lambda: f"each outcome; {follower}")
    follower.signal(signal.SIGINT)
    follower.assert_exits(130)
    here.stop()
    late = told(latest_entries(here.site))  # the projector may have ended before the log did
    assert late == said_by_the_log(here)
    here.launch("projector")

    def is_whole() -> bool:
        words = latest_entries(here.site)
        return not words.trouble and all(row.true_to == row.end for row in words.coverage)

    until(is_whole, lambda: f"a whole model, not {latest_entries(here.site)[1:]}; {one}")
    assert told(latest_entries(here.site)) == said_by_the_log(here)

    key = next(job for job, outcome in work.outcomes.items() if outcome[1])
    by_model = history_of(here.site, key, PARTITIONS)
    away = open_site(load_context(str(here.context("away", "redis://127.0.0.1:1"))), "primary")
    by_log = history_of(away, key, PARTITIONS)
    assert by_model[:2] == by_log[:2]
    assert by_model[2] == ""
    assert "cannot be reached" in by_log[2]
    assert json.loads(by_model[1][-1].entry)["job"] == key
    assert "cannot be reached" in latest_entries(away).trouble
    assert told(latest_entries(away)) == said_by_the_log(here)
