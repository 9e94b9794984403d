"""The tables depend neither on how the log was divided into reads and transactions, nor on crashes between them."""

import json
import random
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from functools import cache
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from finality.core.interfaces import End
from finality.core.log.read_entries import CertifiedEntry
from finality.index import follow_log, run_merging
from finality.index.find_runs import RunQuery, find_runs
from finality.index.packed_entries import unpack
from finality.index.partial_entry_decoder import decode_head
from finality.index.tables import open_tables
from finality.index.write_index import IndexWriter
from finality.runtime.telemetry.health import HANGS_S, Pulse
from finality.site import log_reader
from finality.site.log_reader import LogRecord
from support.api.written_runs import HOUR, T0, run_entry
from support.histories.timed_runs import timed_history

TABLES = {
    "jobs": "select key, kinds.tenant, source, kinds.contract, outcome, flags, phase, place, ended, at, jobs.state, "
    "took, name, tags, jobs.text, member, missed, counted, irregular "
    "from jobs join kinds on kinds.id = kind left join series on series.id = series",
    "kinds": "select tenant, source, contract, outcome, flags, phase, jobs from kinds where jobs > 0",
    "series": "select tenant, name, key, series.state, rank, contract, members "
    "from series join jobs on jobs.id = latest",
    "members": "select key, members.at, members.place, members.member, members.state, started, until, members.missed, "
    "met from members join jobs on jobs.id = job",
    "days": "select contract, outcome, flags, phase, day, days.jobs from days join kinds on kinds.id = kind",
    "hours": "select * from hours",
    "seconds": "select * from seconds",
    "reruns": "select reruns.key, jobs.key from reruns join jobs on jobs.id = original",
    "marks": "select * from marks",
}


class Crash(Exception):
    pass


class Log:
    """Blocks of entries in several partitions. It hands out `size()` records at a time."""

    def __init__(self, blocks, positions, size):
        self._blocks = blocks
        self._positions = {partition: positions.get(partition, 0) for partition in blocks}
        self._size = size

    def poll(self, limit, timeout_s):
        unread = [record for partition, at in self._positions.items() for record in self._blocks[partition][at:]]
        records = sorted(unread, key=lambda record: record.offset)[: self._size()]
        self._positions |= {record.partition: record.offset + 1 for record in records}
        return records

    def position(self, partition):
        return self._positions[partition]

    def end(self, partition):
        return End(len(self._blocks[partition]), 1)

    def close(self):
        pass


@pytest.fixture(autouse=True)
def unchecked_blocks(monkeypatch):
    def certify(views, records):
        return (
            LogRecord(record, record.entries, SimpleNamespace(index=record.entries[-1].number)) for record in records
        )

    monkeypatch.setattr(log_reader, "certify", certify)
    monkeypatch.setattr(follow_log, "encode_checkpoint", lambda checkpoint: b"%d" % checkpoint.offset)


def blocks_of(entries, partition, size):
    certified = [
        CertifiedEntry(number, number, 0, json.dumps(entry).encode(), b"p", b"c", 0, 1, 1, ("r1",))
        for number, entry in enumerate(entries, 1)
    ]
    return [
        SimpleNamespace(partition=partition, offset=offset, timestamp=10**9 + offset, entries=certified[at : at + size])
        for offset, at in enumerate(range(0, len(certified), size))
    ]


@cache
def folded_blocks(seed):
    """Two partitions with retries, reruns, amendments and misses from the real fold. Each has a tenant of its own."""
    blocks = {}
    for partition in range(2):
        text = json.dumps(timed_history(seed + 100 * partition, 160, version=4, first=4 - (seed % 4 == 0))[1])
        blocks[partition] = blocks_of(json.loads(text.replace('"default/', f'"t{partition}/')), partition, 1)
    return blocks


def follower_of(base, log, told=None):
    view = SimpleNamespace(tip=SimpleNamespace(index=0))
    return follow_log.LogFollower(IndexWriter(base), dict.fromkeys(log._blocks, view), log, told or Mock())


def positions_in(base):
    return {partition: int(mark) for partition, mark in base.execute("select partition, mark from marks")}


def index_all(path, blocks, size):
    base = open_tables(path, "h")
    with closing(follower_of(base, Log(blocks, positions_in(base), size))) as follower:
        while follower.step(0):
            pass
        return follower.rows


def given_in(inherited):
    return {name: value for name, value in json.loads(inherited or "{}").items() if value}


def contents(path):
    with closing(open_tables(path, "h")) as base:
        found = {name: Counter(base.execute(sql).fetchall()) for name, sql in TABLES.items()}
        for table in ("entries", "past", "undone"):
            rows = base.execute(f"select key, number, entry, inherited from {table} join jobs using (id)").fetchall()
            found[table] = {row[:2]: (unpack(base, row[2]), given_in(row[3])) for row in rows}
        for label in ("quality=ok", "quality=bad"):
            labelled = find_runs(base, RunQuery("t0", 1_000, series="b", labels=(label,)))
            found[label] = {key for _, key in labelled}
        return found


def assert_same(path, expected):
    for name, rows in contents(path).items():
        assert rows == expected[name], name


def crash_at_a_statement(base, rng):
    """Sooner or later, a statement of a transaction fails."""
    executemany = base.executemany

    def failing(sql, rows):
        if rng.random() < 0.01:
            raise Crash
        return executemany(sql, rows)

    base.executemany = failing


@pytest.mark.parametrize("seed", [*range(6), 11, 18, 22, 25, 26, 35, 40, 44, 49])
def test_any_batches_and_crashes_give_the_same_tables(tmp_path, monkeypatch, seed):
    rng = random.Random(seed)
    blocks = folded_blocks(seed)
    single_writes = index_all(tmp_path / "single", blocks, lambda: 1)
    monkeypatch.setattr(follow_log, "_BACKLOG_ENTRIES", 1)
    monkeypatch.setattr(follow_log, "_MIN_ENTRIES", rng.choice([1, 3]))
    monkeypatch.setattr(follow_log, "_PARTITION_ENTRIES", rng.choice([8, 20, 1_000]))
    monkeypatch.setattr(follow_log, "_MAX_ENTRIES", rng.choice([12, 1_000]))
    assert index_all(tmp_path / "held", blocks, lambda: rng.randint(1, 30)) < single_writes
    for _ in range(6):
        base = open_tables(tmp_path / "crashed", "h")
        log = Log(blocks, positions_in(base), lambda: rng.randint(1, 30))
        crash_at_a_statement(base, rng)
        with closing(follower_of(base, log)) as follower:
            with suppress(Crash):
                for _ in range(rng.randrange(6)):
                    follower.step(0)
            keys = {key for (key,) in base.execute("select key from jobs")}
            passed = [block for partition, at in positions_in(base).items() for block in blocks[partition][:at]]
        entries = [block.entries[0].decoded() for block in passed]
        assert keys == {entry["job"] for entry in entries if entry["kind"] in ("delta", "outcome", "amendment")}
    index_all(tmp_path / "crashed", blocks, lambda: rng.randint(1, 30))
    expected = contents(tmp_path / "single")
    assert len(expected["jobs"]) > 20
    assert_same(tmp_path / "held", expected)
    assert_same(tmp_path / "crashed", expected)

    with closing(IndexWriter(open_tables(tmp_path / "held", "h"))) as writer:
        writer.forget(0)
    index_all(tmp_path / "held", blocks, lambda: 1_000)
    assert_same(tmp_path / "held", expected)


def backlog(count):
    """All runs start before the first one has its outcome."""
    starts = [run_entry(str(number), 0, "") for number in range(count)]
    return {0: blocks_of(starts + [run_entry(str(number), 0) for number in range(count)], 0, 100)}


def test_a_slow_write_does_not_look_stuck_to_the_watchdog(tmp_path):
    ages_s = []
    pulse = Pulse(lambda: 20.0 * len(ages_s))  # Each bulk statement takes 20 seconds.

    def slowed(statement):
        def run(sql, rows):
            result = statement(sql, rows)
            ages_s.append(pulse.age_s + 20)
            return result

        return run

    def write_one_batch():
        pulse.bind_to_thread()
        base = open_tables(tmp_path / "i", "h")
        base.executemany = slowed(base.executemany)
        base.execute_each = slowed(base.execute_each)
        with closing(follower_of(base, Log(backlog(10), {0: 0}, lambda: 1))) as follower:
            assert follower.step(0) == 1

    with ThreadPoolExecutor() as pool:
        pool.submit(write_one_batch).result()
    assert 20 * len(ages_s) > 2 * HANGS_S
    assert max(ages_s) < HANGS_S


def test_a_run_in_a_backlog_is_written_once(tmp_path, monkeypatch):
    monkeypatch.setattr(follow_log, "_BACKLOG_ENTRIES", 100)
    assert index_all(tmp_path / "i", backlog(1_000), lambda: 2) == 1_000


@pytest.mark.parametrize(
    ("limit", "value"), [("_PARTITION_ENTRIES", 500), ("_MAX_ENTRIES", 500), ("_MAX_BYTES", 150_000)]
)
def test_no_more_than_the_limit_stays_in_memory(tmp_path, monkeypatch, limit, value):
    monkeypatch.setattr(follow_log, limit, value)
    with closing(follower_of(open_tables(tmp_path / "i", "h"), Log(backlog(1_000), {}, lambda: 2))) as follower:
        written = [follower.step(0) and follower.rows for _ in range(3)]
    assert written == [0, 0, 600]


@pytest.mark.parametrize(("last", "waits_s"), [("", 3), ("SATISFIED", 0), ("VIOLATED", 0)])
def test_only_a_burst_of_open_runs_waits_at_the_end_of_the_log(tmp_path, monkeypatch, last, waits_s):
    entries = [*(run_entry(str(number), 0, "") for number in range(600)), run_entry("last", 0, last)]
    clock = SimpleNamespace(monotonic=Mock())
    monkeypatch.setattr(follow_log, "time", clock)
    told = Mock()
    log = Log({0: blocks_of(entries, 0, 100)}, {}, lambda: 100)
    with closing(follower_of(open_tables(tmp_path / "i", "h"), log, told)) as follower:
        for second in range(waits_s):
            clock.monotonic.return_value = second
            follower.step()
            assert (follower.is_holding, follower.behind(), follower.numbers(), told.called) == (True, 7, {0: 0}, False)
        clock.monotonic.return_value = waits_s
        follower.step()
        assert (follower.is_holding, follower.behind(), follower.numbers()) == (False, 0, {0: 601})
    assert len(told.call_args.args[0]) == 601


def test_a_busy_partition_delays_only_its_own_timers_and_only_until_it_is_written(tmp_path, monkeypatch):
    """Two partitions get a burst of open runs for minutes, and are written at different times. The third is idle."""
    clock = SimpleNamespace(monotonic=Mock())
    monkeypatch.setattr(follow_log, "time", clock)
    monkeypatch.setattr(follow_log, "_BURST_ENTRIES", 100)
    blocks = {0: [], 1: [], 2: []}
    fired = {partition: [] for partition in blocks}

    def mark_overdue(writer, partitions, now_ns):
        for partition in partitions:
            assert follower.numbers()[partition] == 100 * len(blocks[partition]), "it has no unwritten entry"
            fired[partition].append(second)

    monkeypatch.setattr(IndexWriter, "mark_overdue", mark_overdue)
    monkeypatch.setattr(follow_log.LogFollower, "heard_s", lambda follower: second)
    waiting = {
        partition: iter(blocks_of([run_entry(f"{partition}-{n}", 0, "") for n in range(13_000)], partition, 100))
        for partition in (0, 1)
    }
    with closing(follower_of(open_tables(tmp_path / "i", "h"), Log(blocks, {}, lambda: 100))) as follower:
        for second in range(1, 130):
            clock.monotonic.return_value = second
            for partition in (0, 1) if second > 10 else (0,):
                blocks[partition].append(next(waiting[partition]))
            follower.step()
            assert follower.is_holding
            follower.fire_timers(second, 0)
    assert fired == {0: [31, 62, 93, 124], 1: [41, 72, 103], 2: list(range(31, 130, 5))}


def test_a_backlog_in_one_partition_delays_no_timer_of_another(tmp_path, monkeypatch):
    fired = Mock()
    monkeypatch.setattr(IndexWriter, "mark_overdue", fired)
    monkeypatch.setattr(follow_log.LogFollower, "heard_s", lambda follower: 100)
    blocks = {0: blocks_of([run_entry(str(number), 0) for number in range(500)], 0, 1), 1: []}
    with closing(follower_of(open_tables(tmp_path / "i", "h"), Log(blocks, {}, lambda: 1))) as follower:
        for second in (50, 100):
            follower.step()
            follower.fire_timers(second, 0)
    assert [call.args[0] for call in fired.call_args_list] == [{1}]


def test_pruned_runs_are_not_counted_again_when_their_partition_is_rebuilt(tmp_path):
    entries = [run_entry(str(day), 24 * day, time=str(T0 + 24 * day * HOUR)) for day in range(4)]
    blocks = {0: blocks_of(entries, 0, 1)}
    for day, block in enumerate(blocks[0]):
        block.timestamp = (T0 + 24 * day * HOUR) // 10**6
    index_all(tmp_path / "i", blocks, lambda: 10)
    expected = contents(tmp_path / "i")
    with closing(IndexWriter(open_tables(tmp_path / "i", "h"))) as writer:
        assert writer.prune(86_400_000, 2**50, 100) == 2
        writer.forget(0)
    index_all(tmp_path / "i", blocks, lambda: 10)
    assert contents(tmp_path / "i")["seconds"] == expected["seconds"]


def test_each_inheritable_field_has_a_distinct_bit():
    values = {"labels": {"a": "b"}, "metrics": {"a": "1"}, "attempts": 1, "fold": 7}
    names = (*run_merging._DESCRIPTIVE, *run_merging._OF_ONE_RUN)
    bits = [decode_head(json.dumps({name: values.get(name, "1")})).given_fields() for name in names]
    assert sorted(bits) == [2**number for number in range(len(names))]
    assert decode_head(b'{"labels":{},"metrics":{},"attempts":0,"start":null}').given_fields() == 0
