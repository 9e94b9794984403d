"""`jobs list` and `jobs show` say what the log says, with a job index that is current, behind or missing."""

from __future__ import annotations

import json
import signal
from collections.abc import Callable
from contextlib import closing

import redis

from finality.index.follow_log import follow_site
from finality.index.job_history import history_of
from finality.index.read_index import IndexReader
from finality.lab.stack import Stack
from finality.site.open_site import vote_store_names
from support.cases.fault_case import Case
from support.cases.workload import Workload, borg_rows
from support.waiting import until

PARTITIONS = [0, 1]


def test_a_follower_and_a_history_match_the_log(case: Callable[..., Case], stack1: Stack, monkeypatch) -> None:
    here = case()
    work = Workload(borg_rows(300))
    client = redis.Redis.from_url(stack1.redis_url)
    old_tables = [vote_store_names(here.site).redis("primary", partition, "jobs") for partition in PARTITIONS]
    for key in old_tables:
        client.hset(key, "mark", "of release 1.3")
    here.launch("reconciler", "--lease-ms", "1000")
    here.launch("projector")
    load = here.feed_load(work, each=20)
    follower = here.finality("jobs", "list", "google", "--follow", "--limit", "0", "--json")
    until(lambda: follower.output, f"a job that has ended; {follower}", load.step)
    path = here.folder / "index.sqlite"
    with closing(follow_site(here.site, path, lambda changes, numbers: None)) as indexing:
        until(lambda: indexing.step(0.1) == 0 and indexing.behind() == 0, "an index of the log so far")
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
    assert not client.exists(*old_tables)

    ended = [job for job, (_, outcome) in work.outcomes.items() if outcome]
    scanned = {key: history_of(here.site, None, key, PARTITIONS) for key in (ended[0], ended[-1], "a/b/c/d/unknown")}
    assert [bool(entries) for _, entries in scanned.values()] == [True, True, False]
    monkeypatch.delattr("finality.index.job_history.entries_left")  # With an index, nothing scans the log.
    with closing(IndexReader(path)) as index:
        assert {key: history_of(here.site, index, key, PARTITIONS) for key in scanned} == scanned
