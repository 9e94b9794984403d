"""A drill in memory with the figures that its report must have, worked out by hand.

`primary` takes events 0 to 13 in; `dr` has a copy up to event 11 when it is told to lead. It takes the rest from the
sources, and passes the lead on to the second generation at `primary`, which takes event 15.
"""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from finality.core.log.accept_input import Home
from finality.core.records import COMMAND, COPY, FORCED, GENESIS, KIND, Record
from support.histories.drill_folder import DrillFolder
from support.histories.fork_reports import GENESIS_VALUE
from support.histories.parted import SOURCE_TOPIC, MemorySite, TwoSites

__all__ = ["BEGAN", "EVENTS", "drilled"]

BEGAN = 1_700_000_000_000
EVENTS = 16
_FORCED_AT, _BACK_AT = BEGAN + 150, BEGAN + 400


def drilled(path: Path) -> tuple[DrillFolder, dict[str, Any]]:
    """The folder with its raw files, and the right figures."""
    there, back = _play()
    folder = DrillFolder(path)
    epochs = [row.value for row in back.commands]
    folder.topic("dr", "control", _control((_FORCED_AT, epochs[0], True), (_BACK_AT, epochs[1], False)))
    folder.topic("primary", "control", _control((_FORCED_AT + 90, epochs[0], False), (_BACK_AT + 5, epochs[1], False)))
    for name, site in (("", there.old), ("", there.new), (".g2", back.new)):
        folder.topic(site.home.site, f"input{name}", site.inputs)
        folder.topic(site.home.site, f"log{name}", _a_second_later(site.log))
    sources = [Record(0, offset, None, b"{}", (), BEGAN + 10 * offset + 5) for offset in range(EVENTS)]
    folder.topic("primary", "raw.a", sources)
    folder.rows("jobs.ndjson.gz", [[f"t/s/i/run/{number}", "SUCCEEDED", "SATISFIED"] for number in range(EVENTS)])
    folder.journal(
        [
            {"at": BEGAN, "do": "begin"},
            {"at": BEGAN, "do": "around", "when": "before", "site": "dr", "seen": {"topics": ["orders"]}},
            {"at": BEGAN, "do": "settings", "site": "dr", "values": {"min.insync.replicas": "1", "a": "1"}},
            {"at": BEGAN, "do": "settings", "site": "primary", "values": {"min.insync.replicas": "2", "a": "1"}},
            {"at": BEGAN + 1, "do": "topics", "site": "primary", "ids": {"raw.a": SOURCE_TOPIC}},
            {"at": BEGAN + 140, "do": "kill", "what": "primary", "fault": True},
            {"at": _FORCED_AT - 1, "do": "takeover", "to": "dr", "kind": "forced"},
            {"at": BEGAN + 300, "do": "start", "what": "primary"},
            {"at": BEGAN + 2_000, "do": "around", "when": "after", "site": "dr", "seen": {"topics": ["orders"]}},
            {"at": BEGAN + 2_000, "do": "left", "site": "dr", "names": []},
            {"at": BEGAN + 2_100, "do": "end", "trouble": ""},
        ]
    )
    return folder, _figures(back.new.replica.tip.chain.hex())


def _play() -> tuple[TwoSites, TwoSites]:
    there = TwoSites.begin(GENESIS_VALUE)
    for offset in range(10):
        there.old.ingest(offset)
    there.old.publish()
    there.copy()
    for offset in range(10, 14):
        there.old.ingest(offset)
    there.old.publish()
    there.copy(inputs=2, blocks=0)
    there.force()
    for offset in range(12, 15):
        there.new.ingest(offset, opens=offset == 12)
    there.new.publish()
    back = TwoSites(there.new, MemorySite(GENESIS_VALUE, Home("primary", 2)), there.commands)
    back.copy()
    back.plan()
    back.new.ingest(15, opens=True)
    back.new.publish()
    return there, back


def _control(*epochs: tuple[int, bytes, bool]) -> Iterable[Record]:
    yield Record(0, 0, None, GENESIS_VALUE, ((KIND, GENESIS),), BEGAN)
    for offset, (at, value, is_forced) in enumerate(epochs, 1):
        forced = ((FORCED, b"power off"),) if is_forced else ()
        yield Record(0, offset, None, value, ((KIND, COMMAND), *forced), at)


def _a_second_later(records: Iterable[Record]) -> list[Record]:
    """What a site wrote itself; a copy keeps its time."""
    return [
        record if COPY in dict(record.headers) else replace(record, timestamp=record.timestamp + 1_000)
        for record in records
    ]


def _figures(chain: str) -> dict[str, Any]:
    """By hand: each service writes every ten milliseconds, and logs are a second late."""
    first = {"led_ms": 900, "certified_ms": 910}  # records 5 and 6 of the log at `dr`
    second = {"led_ms": 710, "certified_ms": 720}  # records 11 and 12 at `primary`
    zero = {"wanted": 0, "found": 0, "met": True}
    return {
        "began": BEGAN,
        "ended": BEGAN + 2_100,
        "verdict": "met",
        "trouble": "",
        "goals": [
            {"figure": "certified_ms", "wanted": 10_000, "found": 910, "met": True},
            {"figure": "missed", "wanted": 5, "found": 2, "met": True},
            *[{"figure": name, **zero} for name in ("lost", "doubled", "wrong", "equal", "untouched", "clean")],
        ],
        "events": [
            {"at": BEGAN + 140, "what": "kill primary", "fault": True},
            {"at": BEGAN + 300, "what": "start primary", "fault": False},
        ],
        "takeovers": [
            {
                **{"epoch": 2, "kind": "forced", "from": "primary", "to": "dr", "generation": 1},
                **{"command_at": _FORCED_AT, "fault_ms": 10, "missed": 2, "missed_ms": 20, "unread": 1},
                **first,
                "partitions": [{"partition": 0, **first}],
            },
            {
                **{"epoch": 3, "kind": "planned", "from": "dr", "to": "primary", "generation": 2},
                **{"command_at": _BACK_AT, "fault_ms": None, "missed": 0, "missed_ms": 0, "unread": 0},
                **second,
                "partitions": [{"partition": 0, **second}],
            },
        ],
        "leads": {"site": "primary", "generation": 2},
        "load": {"records": EVENTS, "jobs": EVENTS},
        "lost": 0,
        "doubled": 0,
        "wrong": 0,
        "wrong_jobs": [],
        "equal": True,
        "partitions": [{"partition": 0, "index": 22, "chain": chain, "shared": 21}],
        "seconds": {
            "dr": {"events": [3, 0, 0], "certified": [0, 9, 0]},
            "primary": {"events": [15, 0, 0], "certified": [0, 18, 0]},
        },
        "settings": [{"name": "min.insync.replicas", "values": {"dr": "1", "primary": "2"}}],
        "untouched": True,
        "clean": True,
    }
