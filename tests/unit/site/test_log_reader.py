"""The shared reader of the certified log, and the loops that use it, on a log in memory."""

from __future__ import annotations

from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Any

import pytest

from finality.core.errors import DependencyError
from finality.core.log.genesis import decode_genesis
from finality.core.log.read_entries import CertifiedEntry, LogStart, LogView
from finality.core.names import Names
from finality.core.records import Record
from finality.features.drills.run import Followed
from finality.index import follow_log
from finality.lab.demo import Tally
from finality.site import await_command, jobs, log_reader
from finality.site.audit.control_tail import ControlTail
from finality.site.log_reader import LogReader, PartitionScan, open_log, view_of
from support.api.api_case import CONTRACT, model_events
from support.histories.borg_history import HOME
from support.histories.log_history import MemoryLog, certified_log

HALF = 4  # records


@cache
def history() -> tuple[bytes, list[Record], list[CertifiedEntry]]:
    genesis, records = certified_log(model_events(), 5, CONTRACT)
    assert len(records) > HALF + 1
    view = LogView(genesis, 0, HOME)
    return genesis, records, [entry for record in records for entry in view.read(record)]


class Site:
    """An `OpenSite` of one partition. Like a mirrored site's, its readers start at the first record until they seek."""

    def __init__(self) -> None:
        self.genesis_value, self._records, self.entries = history()
        self.genesis = decode_genesis(self.genesis_value)
        self.home = HOME
        self.names = Names.of("finality")
        self.kafka = None
        self.is_mirrored = True
        self.log = self._records[:HALF]
        self.readers: list[MemoryLog] = []

    def grow(self) -> None:
        self.log += self._records[HALF:]

    def reader(self, kind: str, starts: dict[int, int]) -> MemoryLog:
        self.readers.append(MemoryLog(self.log if kind == "log" else []))
        return self.readers[-1]

    def records(self, kind: str, partition: int, start: int = 0) -> Iterator[Record]:
        return iter(self.log[start:])


@pytest.fixture
def site() -> Any:
    return Site()


def outcomes(entries: list[CertifiedEntry]) -> dict[str, tuple[str, str]]:
    said = [entry.decoded() for entry in entries]
    return {str(row["job"]): (str(row["phase"]), str(row["outcome"])) for row in said if row.get("outcome")}


def test_a_scan_continues_where_its_last_pass_ended(site: Any) -> None:
    scan = PartitionScan(site, 0)
    first = list(scan.entries())
    assert list(scan.entries()) == []
    assert scan.position.offset == HALF
    assert scan.position.tip.index == first[-1].number
    site.grow()
    assert first + list(scan.entries()) == site.entries


def test_a_scan_includes_the_earlier_blocks_that_its_start_lists(site: Any) -> None:
    scan = PartitionScan(site, 0)
    list(scan.entries())
    site.grow()
    found = list(PartitionScan(site, 0, scan.position._replace(earlier=frozenset([HALF - 2]))).entries())
    assert found == [entry for entry in site.entries if entry.offset == HALF - 2 or entry.offset >= HALF]


def test_a_reader_seeks_to_its_start_and_reports_the_tip_after_each_record(site: Any) -> None:
    scan = PartitionScan(site, 0)
    first = list(scan.entries())
    site.grow()
    reader = LogReader(*open_log(site, {0: scan.position}))
    assert reader.lag() == len(site.log) - HALF
    read = list(reader.poll(1_000, 0))
    assert [one.record for one in read] == site.log[HALF:]
    assert first + [entry for one in read for entry in one.entries] == site.entries
    assert [one.tip.index for one in read if one.entries] == [one.entries[-1].number for one in read if one.entries]
    assert reader.lag() == 0
    assert reader.ends_fetched_at() > 0


def test_a_reader_survives_an_outage_and_claims_no_lag_without_an_end(
    site: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    def unavailable(limit: int, timeout_s: float) -> list[Record]:
        raise DependencyError("no broker")

    reader = LogReader(*open_log(site, {0: None}))
    with monkeypatch.context() as patch:
        patch.setattr(site.readers[0], "poll", unavailable)
        patch.setattr(site.readers[0], "end", lambda partition: None)
        with pytest.raises(DependencyError):
            reader.poll(10, 0)
        assert reader.lag() is None
        assert reader.ends_fetched_at() == 0
    assert [one.record for one in reader.poll(10, 0)] == site.log


def test_the_index_resumes_from_its_file(site: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(follow_log, "end_offsets", lambda *_: {0: len(site.log)})
    monkeypatch.setattr(follow_log, "describe", lambda *_: ("a-topic-id", 1))
    monkeypatch.setattr(follow_log.AliasFollower, "read", lambda _: None)
    monkeypatch.setattr(ControlTail, "read", lambda *_: [])
    counts = []
    for _ in range(2):
        follower = follow_log.follow_site(site, tmp_path / "index.sqlite", lambda changes, numbers: None)
        counts.append((follower.behind(), follower.step(0), follower.behind()))
        numbers = follower.numbers()
        follower.close()
        if len(site.log) == HALF:
            site.grow()
    rest = len(site.log) - HALF
    assert counts == [(HALF, HALF, 0), (rest, rest, 0)]
    assert numbers == {0: site.entries[-1].number}


def test_a_feed_continues_a_listing(site: Any) -> None:
    listed = jobs.latest_entries(site)
    assert listed.resume[0] == LogStart(listed.resume[0].tip, HALF)
    site.grow()
    news = jobs.JobFeed(site, listed).poll(0)
    assert news
    assert min(word.index for _, _, word in news) > listed.coverage[0].end
    assert listed.jobs | {job: (partition, word) for job, partition, word in news} == jobs.latest_entries(site).jobs
    assert list(jobs.certified_entries(site, 0)) == site.entries


def test_await_command_finds_an_entry_that_arrives_later(site: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    starts: list[int] = []

    def read_to_end(kafka: None, topic: str, partition: int, start: int) -> list[Record]:
        starts.append(start)
        return site.log[start:] if start else site.log[:1]  # the first pass finds only the LEADER record

    monkeypatch.setattr(await_command, "start_offsets", lambda *_: {0: 0})
    monkeypatch.setattr(await_command, "end_offsets", lambda *_: {0: len(site.log)})
    monkeypatch.setattr(log_reader, "read_to_end", read_to_end)
    answer = await_command.await_command(site, (1, 1), 600)[0]
    assert answer["kind"] == "control"
    assert answer["number"] == 1
    assert starts == [0, 1]


def test_a_drill_and_a_tally_see_every_outcome(site: Any) -> None:
    truth = outcomes(site.entries)
    followed = Followed(site, truth, {})
    tally = Tally({0: view_of(site, 0)})
    followed.step()
    assert followed.missing
    site.grow()
    followed.step()
    assert followed.missing == set()
    assert tally.read(site.log)
    assert {job: (row["phase"], row["outcome"]) for job, row in tally.jobs.items() if job in truth} == truth
    assert tally.published == {0: site.entries[-1].position}
