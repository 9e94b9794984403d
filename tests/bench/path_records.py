"""The records that `bench_paths.py` gives to each build. The logs have fold version 3, the release's newest."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterator, Sequence
from itertools import count, islice
from pathlib import Path
from random import Random
from typing import Any

from msgspec.structs import replace

from finality.core.event import Event, encode_event
from finality.core.log.accept_blocks import Leader, VoterRow, encode_log_record
from finality.core.log.genesis import FOLD_VERSION, Genesis, Parameters, Voters, encode_genesis
from finality.core.quorum.replica import Replica
from finality.core.records import BLOCK, KIND, LEADER, TICK, Record
from finality.sources.reading.times import iso
from finality.sources.registry import source_by_name
from support.histories.borg_history import (
    CONTRACT,
    HOME,
    EncodedEvent,
    command,
    initial_records,
    pack_records,
    sample_events,
)
from support.tree import ROOT

_SECOND = 10**9
_START = 1_800_000_000 * _SECOND
_PACK = 100  # events between two ticks
_UUID_START = re.compile(rb"[0-9a-f]{8}(?=(?:-[0-9a-f]{4}){3}-)")
Log = tuple[bytes, Any, list[Record], list[Record], int]  # genesis, home, input, certified log, number of events


def lineage_records(how_many: int) -> list[tuple[bytes, int]]:
    """Copies of the real events, each with its own run IDs, and the time in ms at which a prompt sender stores it."""
    outside = os.environ.get("FINALITY_DATA")
    path = Path(outside, "openlineage/events.ndjson") if outside else ROOT / "tests/data/openlineage/events.ndjson.gz"
    values = [row.value for row in source_by_name("openlineage").read(path)]
    rows = [(value, int(iso(json.loads(value)["eventTime"])[0] or _START) // 10**6) for value in values]
    copies = ((_UUID_START.sub(b"%08x" % copy, value), stored) for copy in count() for value, stored in rows)
    return list(islice(copies, how_many))


def site_log(series: int, runs: int) -> Log:
    """Each series has a contract with a schedule and limits. Runs have names and four labels, and 3 % fail."""
    contracts = [
        CONTRACT | {"metadata": {"name": f"load-{number}"}, "spec": _suggested(number)} for number in range(series)
    ]
    rng = Random(1)
    events = [event for number in range(runs) for event in _run(number, number % series, rng.random() < 0.03)]
    return _log(contracts, _written(sorted(events, key=lambda event: event.at)))


def borg_log(events: int) -> Log:
    """The first events of the Borg sample."""
    return _log([CONTRACT], sample_events()[:events])


def retried_log(attempts: int) -> Log:
    """Jobs that all have this many attempts, and 4,000 attempts together."""
    events = []
    for number in range(4_000):
        job, attempt = divmod(number, attempts)
        at = _START + 2 * number * _SECOND
        begun = Event(job=f"default/batch/main/run/{job}", attempt=attempt + 1, phase="RUNNING", start=str(at))
        phase = "SUCCEEDED" if attempt + 1 == attempts else "RETRYING"
        events += [replace(begun, at=str(at)), replace(begun, at=str(at + _SECOND), phase=phase)]
    return _log([], _written(events))


def _suggested(series: int) -> dict[str, Any]:
    return {
        "selector": {"source": "batch", "series": f"load_{series}"},
        "targetState": {"phase": "SUCCEEDED"},
        "expect": {"cron": f"{series % 60} * * * *"},
        "deadline": "1h",
        "limits": {"runTime": "20m"},
    }


def _run(number: int, series: int, fails: bool) -> Iterator[Event]:
    start = _START + number * 7 * _SECOND
    name = f"load_{series}"
    labels = {"team": f"team-{series % 7}", "env": "prod", "node": f"node-{number % 40}", "trigger": "scheduled"}
    job = f"default/batch/main/run/{number}"
    end = str(start + (60 + number % 300) * _SECOND)
    begun = Event(job=job, at=str(start), start=str(start), phase="RUNNING", name=name, series=name, labels=labels)
    yield begun
    if fails:
        yield replace(begun, at=end, end=end, phase="FAILED", reason="ERROR", message="the table is locked")
    else:
        yield replace(begun, at=end, end=end, phase="SUCCEEDED", metrics={"rows": str(number)})


def _written(events: Sequence[Event]) -> list[EncodedEvent]:
    return [EncodedEvent(event.job.encode(), encode_event(event)) for event in events]


def _log(contracts: Sequence[object], events: Sequence[EncodedEvent]) -> Log:
    """The input, in packs with a tick before each, and the blocks that one voter certifies for it."""
    voters = (Voters(1, HOME.site, ("r1",)),)
    genesis = encode_genesis(Genesis(1, "0", "bench", Parameters(log_time="ticks"), 1, HOME.site, voters, FOLD_VERSION))
    inputs = [*initial_records(genesis), *(command(number, one) for number, one in enumerate(contracts, 1))]
    for event, pack in zip(events[::_PACK], pack_records(events, _PACK), strict=True):
        tick = json.dumps({"at": json.loads(event.value).get("at", "0")}).encode()
        inputs += [Record(0, 0, None, tick, [(KIND, TICK)]), pack]
    inputs = [replace(record, offset=offset) for offset, record in enumerate(inputs)]
    replica = Replica(genesis, 0, HOME)
    log = []

    def append(record: Any, kind: bytes) -> None:
        log.append(Record(0, len(log), None, encode_log_record(record), ((KIND, kind),)))
        assert replica.read_log(log[-1])

    append(Leader("boot", "build", 1, 1, None, "r1", "s", HOME.site, 1), LEADER)
    for record in inputs:
        replica.feed(record)
        if replica.window:
            append(replica.block(replica.number, (VoterRow("r1", "boot"),)), BLOCK)
    return genesis, HOME, inputs, log, len(events)
