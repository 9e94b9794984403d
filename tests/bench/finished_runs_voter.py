"""The voter that `bench_finished_runs.py` measures. It also runs on the source of the commit that it is compared with.

It has a real replica and flusher, starts from real topics, and certifies its own entries. Each run has three events of
the realistic workload, and one run in a hundred gets a late failure. The partition is at its limit, so it forgets runs
as fast as they finish. The measured saves are hashed instead of sent, so that every process finds the same topics.
"""

from __future__ import annotations

import ctypes
import gc
import json
import time
from collections.abc import Iterator
from functools import cache
from hashlib import sha256
from importlib.util import find_spec
from pathlib import Path
from random import Random
from uuid import UUID

import yaml
from msgspec.structs import replace

from bench import workloads
from finality.core.event import Event, encode_event
from finality.core.interfaces import NoStepHook, SinkReport
from finality.core.log.accept_blocks import Leader, VoterRow, encode_log_record
from finality.core.log.packs import Pack, encode_pack
from finality.core.quorum.replica import Replica
from finality.core.records import CHECKPOINT, KIND, TICK, Coordinate, Record, SourceMark
from finality.kafka.client.appender import KafkaAppender, append_waiting
from finality.kafka.client.read_to_end import read_to_end
from finality.kafka.load_state import recover
from finality.kafka.log_start import resume_log
from finality.runtime.build import state_sink_of
from finality.runtime.run_loop import spare_collector
from finality.runtime.snapshot_keeper import keep_snapshot
from finality.settings import load_context
from finality.site.open_jobs.current_state import current_state
from finality.site.open_site import OpenSite, open_site
from finality.sources.base import SourceSettings
from finality.sources.canonical import Canonical
from finality.workers.reconciler.flusher import Flusher
from support.histories.borg_history import command

_HAS_FILES = find_spec("finality.state_files") is not None
_BATCH = 150  # runs in one input record
_BATCH_NS = 5 * 10**9
_PATTERNS = 2_000


@cache
def _patterns() -> list[list[Event]]:
    source = Canonical(SourceSettings())
    documents = map(workloads._canonical, workloads._runs(_PATTERNS))
    return [[source.map(json.dumps(one).encode(), ()).events[0] for one in run] for run in documents]


def _run(number: int, began_ns: int) -> list[Event]:
    """A run's events, with an ID and times of its own, so that they compress as real ones do."""
    dice = Random(number)
    name = str(UUID(int=dice.getrandbits(128), version=4))
    end = began_ns + number // _BATCH * _BATCH_NS - dice.randrange(10**6) * 1_000
    start = end - dice.randrange(900 * 10**6) * 1_000
    pending, running, ending = _patterns()[number % _PATTERNS]
    own = {"job": f"{pending.job.rpartition('/')[0]}/{name}", "url": f"{pending.url.rpartition('/')[0]}/{name}"}
    return [
        replace(pending, at=str(start - 2 * 10**9), **own),
        replace(running, at=str(start), start=str(start), **own),
        replace(ending, at=str(end), **own),
    ]


def _batch(site: OpenSite, first: int, remembered: int) -> Iterator[tuple[bytes, object]]:
    """The input records of some runs. Late events concern the latest `remembered` runs."""
    began_ns = int(site.genesis.log_time)
    numbers = range(first, first + _BATCH)
    events = [event for stage in zip(*(_run(one, began_ns) for one in numbers), strict=True) for event in stage]
    for number in numbers if remembered else ():
        if number % 100 == 0:
            ending = _run(first - 1 - Random(number).randrange(remembered), began_ns)[-1]
            events.append(replace(ending, at=str(int(ending.at) + 10**9), phase="FAILED", message="found later"))
    places = [Coordinate(first * 4 + one, 0) for one in range(len(events))]
    mark = SourceMark("raw", 0, 0, places[0], None, 0)
    yield encode_pack(Pack(mark, places, list(map(encode_event, events))))
    for wait_ns in (0, 2 * 10**9):  # The second tick ends the time in which the runs settle.
        yield b'{"at":"%d"}' % (began_ns + first // _BATCH * _BATCH_NS + wait_ns), [(KIND, TICK)]


class _SoleVoter:
    """Folds input, certifies the entries, and steps a flusher. With `appenders`, it also writes both logs."""

    def __init__(self, replica: Replica, offsets: list[int], open_sink, appenders=()) -> None:
        self.replica = replica
        self.flusher = Flusher(replica, open_sink, NoStepHook(), 0)
        self._offsets = offsets
        self._appenders = appenders

    def _append(self, topic: int, value: bytes, headers) -> Record:
        if self._appenders:
            append_waiting(self._appenders[topic], 0, None, value, headers)
            self._appenders[topic].poll()
        self._offsets[topic] += 1
        return Record(0, self._offsets[topic] - 1, None, value, headers)

    def certify(self, value: bytes) -> None:
        assert self.replica.read_log(self._append(1, value, ()))

    def fold(self, value: bytes, headers) -> None:
        self.replica.feed(self._append(0, value, headers))
        while (block := self.replica.block(self.replica.number, (VoterRow("r1", "bench"),))) is not None:
            self.certify(self.replica.offer(block))

    def save(self) -> None:
        while self.replica.marker is not None and self.flusher.flushed < self.replica.marker.position:
            self.flusher.step(True, 0)
            if not self.flusher.is_comparing:
                time.sleep(0.005)


class _HashingSink:
    """Opens the real sink, which reads the topic, and then keeps the last value of each key instead of writing it."""

    def __init__(self, real) -> None:
        self.submitted = []
        self.ready = False
        self._real = real
        self._reports = []

    def poll(self) -> list[SinkReport]:
        if not self.ready:
            self._reports = self._real.poll()
            self.ready = bool(self._reports)
        found = self._reports
        self._reports = []
        return found

    def submit(self, records) -> None:
        self.submitted += records
        self._reports = [SinkReport(self.submitted[-1].place, False)]

    def close(self) -> None:
        self._real.close()


def fill(config: str, runs: int, new_replica=Replica) -> None:
    """Write the input, the certified log and the saved state of a partition with so many finished runs."""
    site = open_site(load_context(config), "primary")
    spare_collector()
    replica = new_replica(site.genesis_value, 0, site.home)
    replica.feed(next(read_to_end(site.kafka, site.names.topic("input"), 0)))
    appenders = [KafkaAppender(site.kafka, site.names.topic(kind), linger_ms=50) for kind in ("input", "log")]
    voter = _SoleVoter(replica, [1, 0], lambda partition, tell: state_sink_of(site, partition, tell), appenders)
    voter.certify(encode_log_record(Leader("bench", "", 1, 1, None, "r1", "", site.name, 1)))
    for number, (team, rows) in enumerate(workloads._TEAMS.items(), 1):
        record = command(number, yaml.safe_load(workloads._CONTRACT.format(team=team, rows=rows, longest=3_600)))
        voter.fold(record.value, record.headers)
    for first in range(0, runs, _BATCH):
        for record in _batch(site, first, 0):
            voter.fold(*record)
        voter.flusher.step(True, 0)
    voter.fold(b"", [(KIND, CHECKPOINT)])
    assert not any(appender.flush(120) for appender in appenders)
    voter.save()
    voter.flusher.close()
    assert len(replica.fold.state.tombstones) == runs


def _megabytes(field: str) -> float:
    return int(Path("/proc/self/status").read_text().partition(f"{field}:")[2].split()[0]) * 1_024 / 10**6


def peak_mb() -> float:
    """The peak memory of this process, without the files that it has mapped."""
    return _megabytes("VmHWM") - _megabytes("RssFile")


def read_whole_state(config: str, purpose: str) -> float:
    """Write a snapshot, or load the state as `finality jobs close` does. Return the peak memory."""
    site = open_site(load_context(config), "primary")
    {"snapshot": keep_snapshot, "jobs close": current_state}[purpose](site, 0)
    return peak_mb()


def _pad_keys(state, keys: int) -> None:
    """Give the index of keys as many rows as a full partition has. They name a page that is never read."""
    jobs = state.tombstones
    jobs.begin_loading()
    for first in range(len(jobs), keys, 10_000):
        jobs._index.add([str(number) for number in range(first, first + 10_000)], jobs._next - 1, jobs._first)
    jobs.end_loading()


def measure(config: str, runs: int, folder: str, more: int, keys: int) -> dict[str, object]:
    """Start, save as a new leader, and fold `more` runs. With none, only leave a state file in the folder."""
    site = open_site(load_context(config), "primary")
    spare_collector()
    place = (site.kafka, site.names, site.genesis_value, site.home)
    files = None
    if _HAS_FILES:
        from finality.runtime.state_folder import StateFolder

        files = StateFolder(Path(folder), site, "r1")
    began_s = time.process_time()
    loaded = recover(*place, [0], *([files.open] if files else []))[0]
    found = {"start_s": time.process_time() - began_s, "start_peak_mb": peak_mb()}
    replica = loaded.replica
    assert len(replica.fold.state.tombstones) == runs
    if not more:
        files.close()
        return found
    found["file_bytes"] = sum(path.stat().st_size for path in Path(folder).glob("*.sqlite"))
    sinks = []

    def open_sink(partition, tell):
        sinks.append(_HashingSink(state_sink_of(site, partition, tell, *([replica.journal] if files else []))))
        return sinks[-1]

    voter = _SoleVoter(replica, [loaded.input, loaded.log], open_sink)
    voter.fold(b"", [(KIND, CHECKPOINT)])
    began_s = time.process_time()
    voter.save()
    found["first_save_s"] = time.process_time() - began_s
    if keys:
        _pad_keys(replica.fold.state, keys)
    spent_s = 0.0
    saved = sha256()
    for first in range(runs, runs + more, _BATCH):
        records = list(_batch(site, first, runs - _BATCH))
        began_s = time.process_time()
        for record in records:
            voter.fold(*record)
            voter.flusher.step(True, 0)
        spent_s += time.process_time() - began_s
        saved.update(repr(sorted((row.key, row.value or b"") for row in sinks[0].submitted)).encode())
        sinks[0].submitted.clear()
    voter.flusher.close()
    gc.collect()
    ctypes.CDLL(None).malloc_trim(0)
    found |= {"runs_per_s": more / spent_s, "steady_mb": _megabytes("RssAnon")}
    found["result"] = f"{replica.chain.hex()} {saved.hexdigest()}"
    began_s = time.process_time()
    assert resume_log(*place, 0, [replica.number]) is not None
    return found | {"search_s": time.process_time() - began_s}
