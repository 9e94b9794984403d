"""An in-memory drill, with expected measurements that are written out as constants.

`primary` ingests events 0 to 13. `dr` has a copy up to event 11 at the forced failover. It ingests the rest from the
sources, and then switches over to the second generation at `primary`, which ingests event 15. Events 14 and
15 are the only ones that were reported after the fault and after the second command.
"""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from finality.core.log.accept_input import Home
from finality.core.log.read_entries import LogView
from finality.core.records import COMMAND, COPY, FORCED, GENESIS, KIND, Record
from finality.core.results.output_record import project
from support.histories.drill_folder import DrillFolder
from support.histories.fork_reports import GENESIS_VALUE
from support.histories.parted import SOURCE_TOPIC, MemorySite, TwoSites

START_MS = 1_700_000_000_000
EVENTS = 16
_FORCED_AT = START_MS + 150
_BACK_AT = START_MS + 400


def build_drill(path: Path) -> tuple[DrillFolder, dict[str, Any]]:
    """Return the folder with the raw files, and the expected measurements."""
    there, back = _play()
    folder = DrillFolder(path)
    epochs = [row.value for row in back.commands]
    folder.topic("dr", "control", _control((_FORCED_AT, epochs[0], True), (_BACK_AT, epochs[1], False)))
    folder.topic("primary", "control", _control((_FORCED_AT + 90, epochs[0], False), (_BACK_AT + 5, epochs[1], False)))
    for name, site in (("", there.old), ("", there.new), (".g2", back.new)):
        folder.topic(site.home.site, f"input{name}", site.inputs)
        folder.topic(site.home.site, f"log{name}", _a_second_later(site.log))
        folder.topic(site.home.site, f"outcomes{name}", _outcomes(site))
    sources = [Record(0, offset, None, b"{}", (), START_MS + 10 * offset + 5) for offset in range(EVENTS)]
    sources[-1] = replace(sources[-1], timestamp=_BACK_AT - 50)
    folder.topic("primary", "raw.a", sources)
    folder.rows("jobs.ndjson.gz", [[f"t/s/i/run/{number}", "SUCCEEDED", "SATISFIED"] for number in range(EVENTS)])
    folder.journal(
        [
            {"at": START_MS, "do": "begin"},
            {"at": START_MS, "do": "around", "when": "before", "site": "dr", "seen": {"topics": ["orders"]}},
            {"at": START_MS, "do": "settings", "site": "dr", "values": {"min.insync.replicas": "1", "a": "1"}},
            {"at": START_MS, "do": "settings", "site": "primary", "values": {"min.insync.replicas": "2", "a": "1"}},
            {"at": START_MS + 1, "do": "topics", "site": "primary", "ids": {"raw.a": SOURCE_TOPIC}},
            {"at": START_MS + 140, "do": "kill", "what": "primary", "fault": True},
            {"at": _FORCED_AT - 8, "do": "takeover", "to": "dr", "kind": "forced"},
            {"at": START_MS + 300, "do": "start", "what": "primary"},
            {"at": _BACK_AT - 60, "do": "failback", "to": "primary", "kind": "planned"},
            {"at": START_MS + 2_000, "do": "around", "when": "after", "site": "dr", "seen": {"topics": ["orders"]}},
            {"at": START_MS + 2_000, "do": "left", "site": "dr", "names": []},
            {"at": START_MS + 2_100, "do": "end", "trouble": ""},
        ]
    )
    return folder, _expected_metrics(back.new.replica.tip.chain.hex())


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
    yield Record(0, 0, None, GENESIS_VALUE, ((KIND, GENESIS),), START_MS)
    for offset, (at, value, is_forced) in enumerate(epochs, 1):
        forced = ((FORCED, b"power off"),) if is_forced else ()
        yield Record(0, offset, None, value, ((KIND, COMMAND), *forced), at)


def _a_second_later(records: Iterable[Record]) -> list[Record]:
    """Delay the records that a site wrote itself by one second. Copied records keep their timestamps."""
    return [
        record if COPY in dict(record.headers) else replace(record, timestamp=record.timestamp + 1_000)
        for record in records
    ]


def _outcomes(site: MemorySite) -> list[Record]:
    """Return a site's output topic, which has each outcome 30 ms after its block."""
    view = LogView(GENESIS_VALUE, 0, site.home)
    records: list[Record] = []
    for block in _a_second_later(site.log):
        for topic, pending in [row for entry in view.read(block) for row in project(entry)]:
            if topic == "outcomes":
                out = pending.out(0, view.tip.stream, None)
                records.append(Record(0, len(records), out.key, out.value, tuple(out.headers), block.timestamp + 30))
    return records


def _expected_metrics(chain: str) -> dict[str, Any]:
    """The expected values, given that each service writes every ten milliseconds and the logs are a second late."""
    first = {"led_ms": 908, "certified_ms": 918, "published_ms": 978}  # records 5, 6 and 9 of the log at `dr`
    second = {"led_ms": 770, "certified_ms": 780, "published_ms": 810}  # records 11 and 12 at `primary`
    zero = {"wanted": 0, "found": 0, "met": True}
    return {
        "began": START_MS,
        "ended": START_MS + 2_100,
        "verdict": "met",
        "trouble": "",
        "goals": [
            {"figure": "certified_ms", "wanted": 10_000, "found": 918, "met": True},
            {"figure": "missed", "wanted": 5, "found": 2, "met": True},
            *[
                {"figure": name, **zero}
                for name in ("unexpected_takeovers", "lost", "doubled", "wrong", "equal", "untouched", "clean")
            ],
        ],
        "events": [
            {"at": START_MS + 140, "what": "kill primary", "fault": True},
            {"at": START_MS + 300, "what": "start primary", "fault": False},
        ],
        "takeovers": [
            {
                **{"epoch": 2, "kind": "forced", "from": "primary", "to": "dr", "generation": 1},
                **{"command_at": _FORCED_AT - 8, "epoch_at": _FORCED_AT, "fault_ms": 2, "recovery_ms": 980},
                **{"started_by": "command", "pause_ms": None},
                **{"missed": 2, "missed_ms": 20, "unread": 1, "stranded": 3, "stranded_ms": 20},
                **first,
                "partitions": [{"partition": 0, **first}],
            },
            {
                **{"epoch": 3, "kind": "planned", "from": "dr", "to": "primary", "generation": 2},
                **{"command_at": _BACK_AT - 60, "epoch_at": _BACK_AT, "fault_ms": None, "recovery_ms": 810},
                **{"started_by": "command", "pause_ms": 750},
                **{"missed": 0, "missed_ms": 0, "unread": 0, "stranded": 0, "stranded_ms": 0},
                **second,
                "partitions": [{"partition": 0, **second}],
            },
        ],
        "unexpected_takeovers": 0,
        "pause_ms": 750,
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
