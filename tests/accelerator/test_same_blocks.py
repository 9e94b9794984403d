"""Blocks and output records are the same bytes with and without the accelerator."""

from __future__ import annotations

import json
import os
from hashlib import sha256
from random import Random
from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from accelerator.plain_jobs import plain_history, python_alone
from accelerator.test_same_fold import damaged
from finality.accelerator import ACCELERATOR
from finality.core.errors import Rejected
from finality.core.hashing import chain_next
from finality.core.heartbeat_probe import PROBE_PREFIX
from finality.core.interfaces import NoStepHook, SinkReport
from finality.core.log import read_entries
from finality.core.log.accept_blocks import (
    Leader,
    OwnEntry,
    VoterRow,
    accept_log,
    block_row,
    decode_log_record,
    encode_log_record,
    packed_rows_of,
    read_log_record,
)
from finality.core.log.packed_blocks import RecentBlocks
from finality.core.log.packs import STEPS, TRACES, read_pack, read_usual_pack
from finality.core.log.read_entries import CheckedBlocks, LogView, PackedEntries, entries_of
from finality.core.quorum.replica import Replica
from finality.core.records import COPY, SOURCE, Record
from finality.workers.projector import Projector, ProjectorOptions
from support.histories.drawn import HOME
from support.histories.retried_runs import retried_history
from support.histories.verifier_log import verifier_log

EFFORT = int(os.environ.get("FINALITY_EFFORT", "0")) or 1
SEEDS = range(12 * EFFORT)
ODD_MEMBERS = [
    *(f'"job":{json.dumps(job)}' for job in ("", 'a/b/c/d/"', f"{PROBE_PREFIX}a/b/c", "a/b/c/d/é")),
    *(f'"message":"{text}"' for text in ("é" * 200, "x\\n" * 200, "x" * 256, "x" * 257, "\\u0001", "\\u00e9")),
    *(f'"marks":{marks}' for marks in ('["RERUN"]', '["A","RERUN"]', "[ ]", '["A", "B"]', "[]")),
    *(f'"delta":{delta}' for delta in ('{"b":"1","a":"2"}', '{"a":"1","a":"2"}', '{"a": "1"}', "{ }", "{}")),
    *(f'"kind":"{kind}"' for kind in ("outcome", "delta", "amendment", "command", "digest", "other")),
    *('"outcome":"A\\nB"', '"outcome":""', '"outcome":"NEW"', '"end":""', '"code":"X"', '"url":"https://a"'),
    *('"more":[1.5,null]', '"more":{"a":[true,false,null,-1]}', f'"more":{"[" * 40}{"]" * 40}', '"attempt_history":[]'),
]


@pytest.fixture(autouse=True)
def _nothing_is_shared(monkeypatch):
    monkeypatch.setattr(read_entries, "CHECKED", CheckedBlocks(0))
    monkeypatch.setattr(read_entries, "RECENT", RecentBlocks(0))


def certified(history, seed):
    """The log that one voter writes for a history, in blocks of varying size."""
    rng = Random(seed)
    replica = Replica(history.genesis, 0, HOME)
    voters = replica.tip.voters_of(HOME.site).voters
    log = []

    def append(value):
        log.append(Record(0, len(log), None, value, ()))
        assert replica.read_log(log[-1])

    append(encode_log_record(Leader("boot", "build", 1, HOME.generation, None, voters[0], "s", HOME.site, 1)))
    for record in history.all:
        replica.feed(record)
        while replica.window and (rng.random() < 0.15 or record is history.all[-1]):
            append(replica.offer(replica.block(replica.number, tuple(VoterRow(name, "boot") for name in voters))))
    return log


def history_of(seed):
    return retried_history(seed)[0] if seed % 3 == 0 else plain_history(seed)


def with_odd_entries(genesis, log, rng):
    """A valid log, some of whose entries have members that the fold would not write in this form."""
    view = LogView(genesis, 0, HOME)
    for record in log:
        block = decode_log_record(record.value)
        if not isinstance(block, Leader):
            rows = []
            for row in block.entries:
                entry = bytes(row.entry)
                if rng.random() < 0.1 and json.loads(entry)["kind"] in ("delta", "outcome"):
                    entry = entry[:-1] + b",%b}" % rng.choice(ODD_MEMBERS).encode()
                rows.append(block_row(row.position, row.ordinal, entry))
            block = replace(block, entries=rows, previous=view.tip.chain.hex())
            block = replace(block, chain=entries_of(block, view.tip.stream, 0)[-1].chain.hex())
        changed = replace(record, value=encode_log_record(block))
        view.read(changed)
        assert not view.ignored
        yield changed


class MemorySink:
    """Confirms each batch at the next poll. It starts with the records up to the index `tail`."""

    ready = True

    def __init__(self, tail):
        self.records = []
        self._reports = [SinkReport(tail, True)]

    def submit(self, records):
        self.records += records
        self._reports.append(SinkReport(self.records[-1].place, False))

    def poll(self):
        reports = self._reports
        self._reports = []
        return reports


def projected(genesis, log, tail, home=HOME):
    """The records of each output topic, and the projector's counts."""
    sinks = {}
    unread = iter(log)
    projector = Projector(
        {0: LogView(genesis, 0, home)},
        Mock(poll=lambda *_: [record for _, record in zip(range(3), unread, strict=False)], end=lambda _: None),
        lambda topic, _: sinks.setdefault(topic, MemorySink(tail)),
        lambda *place: Record(0, 0, None, repr(place).encode(), ()),
        Mock(monotonic_ns=lambda: 1, wall_ns=lambda: 1),
        NoStepHook(),
        ProjectorOptions(batch=7),
    )
    timed = []
    while projector.step() or not projector.drained():
        timed.append([target.timed for target in projector._targets[0].values()])
    counts = (projector.counts, dict(projector.outcomes), projector.codes, timed)
    return {topic: sink.records for topic, sink in sinks.items()}, counts


def entries_in(genesis, log):
    view = LogView(genesis, 0, HOME)
    return [entry for record in log for entry in view.read(record)], view.tip


@pytest.mark.parametrize("seed", SEEDS)
def test_a_replica_writes_the_same_blocks(seed):
    history = history_of(seed)
    log = certified(history, seed)
    with python_alone():
        assert certified(history, seed) == log


@pytest.mark.parametrize("seed", SEEDS)
def test_readers_get_the_same_entries_and_records(seed):
    genesis = history_of(seed).genesis
    log = list(with_odd_entries(genesis, certified(history_of(seed), seed), Random(seed)))
    tail = seed % 2 * 11
    entries = entries_in(genesis, log)
    records = projected(genesis, log, tail)

    assert any(packed_rows_of(read_log_record(record.value)) for record in log)
    assert records[0]["deltas"]
    with python_alone():
        assert entries_in(genesis, log) == entries
        assert projected(genesis, log, tail) == records


@pytest.mark.parametrize("version", [5, 6])
def test_a_standby_publishes_the_same_records_whose_ids_have_a_hash_from_version_6(version):
    history = plain_history(1, version=version)
    log = verifier_log(history)
    copy = [replace(record, headers=((COPY, b"%d 0" % place),)) for place, record in enumerate(log, 1)]
    standby = HOME._replace(site="dr")
    chains = {entry.number: entry.chain for entry in entries_in(history.genesis, log)[0]}

    records, _ = projected(history.genesis, copy, 0, standby)

    with python_alone():
        assert projected(history.genesis, copy, 0, standby)[0] == records
    assert len(records["outcomes"]) > 10
    for record in (*records["outcomes"], *records["deltas"]):
        headers = dict(record.headers)
        suffix = f"-{chains[record.place].hex()[:16]}" if version == 6 else ""
        assert headers["ce_id"].decode()[16:] == f"-0-{record.place}{suffix}"
        assert headers["fn-standby"] == b"true"


def changed_blocks(value, rng):
    """Damaged copies of an encoded block, and some with other rows or with a repeated member."""
    block = decode_log_record(value)
    rows = block.entries
    first = rows[0]
    other_rows = (
        rows[::-1],
        [],
        [replace(first, ordinal=first.ordinal + 1), *rows[1:]],
        [replace(first, position=0), *rows[1:]],
        [replace(first, position=-1), *rows[1:]],
        [*rows, block_row(2**53, 0, b"{}")],
        [*rows, block_row(2**40, 0, b'"%b"' % (b"x" * 65_535))],
    )
    yield from (encode_log_record(replace(block, entries=entries)) for entries in other_rows)
    yield from (value[:-1] + b',"%b":[]}' % name for name in (b"entries", b"entri\\u0065s"))
    yield from (value.replace(old, new) for old, new in ((b"],[", b"] , [ "), (b"}]", b"} ]"), (b",{", b", {")))
    yield from (damaged(value, rng) for _ in range(25))


@pytest.mark.parametrize("seed", SEEDS)
def test_a_changed_block_is_accepted_or_rejected_for_the_same_reason(seed):
    rng = Random(seed)
    history = history_of(seed)
    view = LogView(history.genesis, 0, HOME)
    reasons = set()
    for record in certified(history, seed):
        for value in changed_blocks(record.value, rng) if record.offset else ():
            answer = accept_log(value, view.tip, HOME)
            with python_alone():
                assert accept_log(value, view.tip, HOME) == answer
            reasons.add(answer if isinstance(answer, str) else "accepted")
        view.read(record)
    assert reasons >= {"accepted", "UNREADABLE", "CHAIN", "ORDER", "EMPTY", "ENTRY_SIZE"}


@pytest.mark.parametrize("field", [{"position": -1}, {"position": 2**70}, {"index": -1}, {"chain": b"x"}])
def test_a_tip_from_a_damaged_block_gives_the_same_answer(field):
    history = history_of(1)
    view = LogView(history.genesis, 0, HOME)
    for record in certified(history, 1):
        if packed_rows_of(read_log_record(record.value)):
            tip = replace(view.tip, **field)
            value = encode_log_record(
                replace(decode_log_record(record.value), first=tip.index + 1, previous=tip.chain.hex())
            )
            answer = accept_log(value, tip, HOME)
            with python_alone():
                assert accept_log(value, tip, HOME) == answer
        view.read(record)


def test_packed_rows_compare_and_slice_like_a_list():
    records = certified(history_of(1), 1)
    value = next(record.value for record in records if packed_rows_of(read_log_record(record.value)))
    packed = read_log_record(value)
    plain = decode_log_record(value)
    assert packed == plain
    assert packed == read_log_record(value)
    assert packed.entries[1:] == plain.entries[1:]
    assert packed.entries[::-1] == plain.entries[::-1]
    assert packed.entries != plain.entries[1:]


def test_small_blocks_count_with_their_memory_against_the_limit():
    recent = RecentBlocks(25_000)
    for number in range(100):
        recent.keep(number, Mock(value=b"x"))
    assert [number for number in range(100) if recent.find(number, b"x")] == list(range(92, 100))


@pytest.mark.parametrize("count", [1, 2, 3, 15, 16, 17, 300])
def test_entries_of_every_length_get_the_chain_values_of_the_specification(count):
    rng = Random(count)
    stream = sha256(b"stream").digest()
    chain = bytes(32)
    made = [Mock(index=8 + at, ordinal=at, kind="delta", entry=rng.randbytes(at * 301 % 700)) for at in range(count)]
    window = ACCELERATOR.module.Window(OwnEntry)
    window.extend_chain((stream, 5, 7, chain), made, 2**40, bytes(32))
    for one, own in zip(made, window, strict=True):
        chain = chain_next(stream, one.index, chain, 2**40, one.ordinal, 5, one.entry)
        assert own.chain == chain


def test_readers_in_one_process_read_a_recent_block_once(monkeypatch):
    history = history_of(1)
    log = certified(history, 1)
    monkeypatch.setattr(read_entries, "RECENT", RecentBlocks())
    first, second = (LogView(history.genesis, 0, HOME) for _ in range(2))
    shared = 0
    for record in log:
        entries = first.read_block(record)
        if isinstance(entries, PackedEntries):
            forged = replace(record, value=record.value.replace(b'"job":"', b'"job":"x', 1))
            assert forged == record or not second.read_block(forged)
            assert second.read_block(record).rows is entries.rows
            assert not second.read_block(record)
            shared += 1
        else:
            assert second.read_block(record) == entries
    assert shared > 0
    assert second.tip == first.tip


def test_a_pack_is_split_as_python_splits_it():
    rng = Random(0)
    read = 0
    for _ in range(2_000 * EFFORT):
        count = rng.randrange(1, 5)
        steps = rng.choices((b"1", b"1", b"1", b"007", b"999999999", b"0", b"0.1", b"+1", b"", b"9" * 18), k=count - 1)
        offset = rng.choice((0, 5, 10**18 - 3))
        headers = [(SOURCE, rng.choice((b"topic 0 0 %d.2 ^0" % offset,) * 9 + (b"x",))), (STEPS, b" ".join(steps))]
        headers += rng.choice(([], [], [(TRACES, b"- " * rng.randrange(4) + b"-")], [(STEPS, b"1")]))
        value = b"\n".join(rng.choices((b"{}", b"", b"event"), k=count + (rng.random() < 0.1)))
        if (usual := read_usual_pack(value, headers)) is None:
            continue
        try:
            pack = read_pack(value, headers)
        except Rejected:
            pytest.fail(f"Python rejects {headers}")
        assert usual.first == pack.first
        assert usual.last == pack.places[-1]
        assert list(usual.values) == pack.values
        assert sorted(set(pack.places)) == pack.places
        read += 1
    assert read > 100
