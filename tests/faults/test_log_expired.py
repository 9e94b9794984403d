"""Retention has taken the first records of the attested log: what is derived from it goes on, or says what it lacks."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing

from finality.core.log.read_entries import CertifiedEntry, LogView
from finality.core.results.latest_entry import LatestEntry, latest_entry_of
from finality.index.follow_log import follow_site
from finality.index.job_history import history_of
from finality.index.read_index import IndexReader
from finality.site.jobs import latest_entries
from support.cases.fault_case import Case
from support.cases.plain_topics import expected_records, read_output_topics
from support.cases.workload import Load, Workload, borg_rows
from support.waiting import until

PARTITIONS = range(2)


def certified(here: Case, partition: int) -> list[CertifiedEntry]:
    """Every entry that was ever certified, those that are gone by now as well."""
    view = LogView(here.site.genesis_value, partition, here.site.home)
    return [row for record in here.records("log", partition) for row in view.read(record)]


def last_words(here: Case) -> dict[str, tuple[int, LatestEntry]]:
    """Partition and latest word of every job."""
    said = [(latest_entry_of(row), partition) for partition in PARTITIONS for row in certified(here, partition)]
    return {job: (partition, word) for (job, word), partition in said if word is not None}


def plain_end(here: Case, partition: int) -> int:
    """The index up to which every plain topic was written, 0 while one is empty."""
    return min(rows[-1].index if rows else 0 for rows in read_output_topics(here, partition).values())


def publish(here: Case, load: Load, upto: int) -> None:
    """Send the load up to there in portions, each of which becomes blocks of its own, however fast the services are."""
    while load.sent < upto:
        before = [here.watch.views[one].tip.index for one in PARTITIONS]
        load.step(upto)

        def is_published(before: list[int] = before) -> bool:
            here.watch.read()
            return all(here.watch.views[one].tip.index > before[one] for one in PARTITIONS)

        until(is_published, "a block in each partition")


def lose_beginning(here: Case) -> None:
    """The state was flushed behind what the plain topics hold, and retention takes what they have: of partition 0 no
    more than that, of partition 1 one block too many."""
    for one in PARTITIONS:
        end = plain_end(here, one)

        def is_past(partition: int = one, end: int = end) -> bool:
            marker = here.marker(partition)
            return marker is not None and marker.tip is not None and marker.tip.index > end + 20

        until(is_past, "a state that was flushed later")
        here.await_index(one, end + 20)
        offsets = sorted({row.offset for row in certified(here, one) if row.number > end})
        here.expire("log", one, offsets[one])


def test_output_topics_and_listings_continue_after_log_head_expires(case: Callable[..., Case], monkeypatch) -> None:
    here = case(digest_every=50)
    work = Workload(borg_rows(700))
    load = here.feed_load(work)
    here.launch("reconciler", "--lease-ms", "1000", "--flush-ms", "0")
    first = here.launch("projector")
    publish(here, load, 300)
    until(lambda: all(plain_end(here, one) for one in PARTITIONS), lambda: f"plain records of {first}")
    first.kill()
    publish(here, load, 600)
    lose_beginning(here)
    refused = here.launch("projector", "--slot", "1/2")
    refused.assert_exits(4)
    assert "RETENTION_OVERTOOK" in refused.output
    here.await_outcomes(work, load)
    here.judge(work)
    again = here.launch("projector", "--slot", "0/2")

    def is_projected() -> bool:
        there = {
            kind: [(row.index, row.type, row.entry or row.value) for row in rows]
            for kind, rows in read_output_topics(here, 0).items()
        }
        return there == expected_records(here, 0)

    until(is_projected, lambda: f"each entry once; {again}")
    must_list_all(here)
    must_find_every_history_without_a_scan(here, monkeypatch)


def must_list_all(here: Case) -> None:
    """Every job is listed as its last entry says. The saved state stands in for the expired records."""
    words = latest_entries(here.site)
    wanted = last_words(here)
    told = {job: (partition, word.phase, word.outcome, word.delta) for job, (partition, word) in words.jobs.items()}
    assert told == {job: (one, word.phase, word.outcome, word.delta) for job, (one, word) in wanted.items()}
    for partition in PARTITIONS:
        last = next(row for row in reversed(certified(here, partition)) if latest_entry_of(row)[0])
        found = history_of(here.site, None, latest_entry_of(last)[0], list(PARTITIONS))
        assert found[0] == partition
        assert found[1][-1].number == last.number


def must_find_every_history_without_a_scan(here: Case, monkeypatch) -> None:
    """A new index starts from the saved state, and learns where the entries are as it reads the log backwards."""
    path = here.folder / "index.sqlite"
    with closing(follow_site(here.site, path, lambda changes, numbers: None)) as indexing:
        until(lambda: indexing.step(0.1) == 0 and indexing.behind() == 0, "a complete index")
    newest = sorted(last_words(here).items(), key=lambda row: row[1][1].index)[-60::12]
    scanned = {key: history_of(here.site, None, key, [partition]) for key, (partition, _) in newest}
    assert all(entries for _, entries in scanned.values())
    monkeypatch.delattr("finality.index.job_history.entries_left")
    with closing(IndexReader(path)) as index:
        assert {key: history_of(here.site, index, key, list(PARTITIONS)) for key in scanned} == scanned
