"""The figures of simulated takeovers: the product's own services wrote both histories, in several partitions, and the
simulator's judge has found nothing wrong."""

from __future__ import annotations

import json
from hashlib import sha256
from pathlib import Path
from typing import Any

import pytest

from finality.core.log.accept_blocks import Block, decode_log_record
from finality.features.drills.measurements import figures_of
from finality.features.drills.topic_dumps import Raw
from finality.lab.simulation import run
from finality.lab.simulation.failures.plan import Fault
from finality.lab.simulation.scheduler import MS
from finality.lab.simulation.simulated_site import SimulatedSite
from finality.lab.simulation.workload import RAW, Work
from finality.verify import CheckFailure
from finality.verify.drill_report import check_report
from finality.verify.drill_report.measurements import compute
from finality.verify.drill_report.read_report_folder import Folder
from support.histories.drill_folder import SIGNER, DrillFolder

BEGAN = 1_700_000_000_000  # when simulated brokers begin to tell the time
TOPICS = ("control", "input", "log", "outcomes", *RAW)
TAKES_OVER_AT = 5.0
SEED = 1  # has two sites


def played(kind: str, monkeypatch: pytest.MonkeyPatch) -> tuple[SimulatedSite, Work]:
    judged: list[tuple[SimulatedSite, Work]] = []
    judge = run.judge

    def look(site: SimulatedSite, work: Work) -> list[CheckFailure]:
        judged.append((site, work))
        return judge(site, work)

    monkeypatch.setattr(run, "judge", look)
    assert run.run_seed(SEED, faults=[Fault(TAKES_OVER_AT, "takeover", "", 0.0, kind)], jobs=20).findings == []
    return judged[-1]


def report(drill: DrillFolder, site: SimulatedSite, work: Work) -> dict[str, Any]:
    """Write the folder; the figures."""
    for place in site.places:
        for topic in TOPICS:
            if topic in place.cluster.topics:
                records = [record for partition in place.cluster.topics[topic] for record in partition.records]
                drill.topic(place.home.site, topic, records)
    drill.rows("jobs.ndjson.gz", [[job, *ending] for job, ending in work.wanted.items()])
    ids = {topic: f"id-{topic}" for topic in RAW}
    drill.journal(
        [
            {"at": BEGAN, "do": "begin"},
            {"at": BEGAN, "do": "topics", "site": "primary", "ids": ids},
            {"at": BEGAN + round(TAKES_OVER_AT * 1000), "do": "takeover", "to": "dr"},
            {"at": BEGAN + site.world.now // MS, "do": "end", "trouble": ""},
        ]
    )
    folder = Folder(drill.path)
    folder.list_raw()
    return compute(folder, [])


@pytest.mark.parametrize("kind", ["planned", "cut"])
def test_report_of_a_simulated_failover_has_correct_measurements(
    kind: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    site, work = played(kind, monkeypatch)
    drill = DrillFolder(tmp_path)
    found = report(drill, site, work)
    [takeover] = found["takeovers"]
    assert takeover["from"] == "primary"
    assert takeover["to"] == "dr"
    assert found["leads"]["site"] == "dr"
    assert [found[name] for name in ("lost", "doubled", "wrong")] == [0, 0, 0]
    assert found["load"]["records"] == len(work.sends)
    assert found["load"]["jobs"] == len(work.wanted)
    assert 0 < takeover["led_ms"] < takeover["certified_ms"] < takeover["published_ms"] == takeover["recovery_ms"]
    assert bool(takeover["pause_ms"]) == (kind == "planned")
    journal = list(Folder(tmp_path).rows("raw/journal.ndjson"))
    assert figures_of(Raw(tmp_path), journal, None, (BEGAN, found["ended"]))["takeovers"] == [takeover]
    assert (takeover["missed"] == 0) == (kind == "planned")
    assert found["equal"]
    drill.sign(found)
    assert check_report(tmp_path, SIGNER.key)["ok"]


def test_a_failover_has_no_recovery_time_until_every_partition_has_certified(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    drill = DrillFolder(tmp_path)
    found = report(drill, *played("cut", monkeypatch))
    raw = Raw(tmp_path)
    log = [(record, decode_log_record(record.value)) for record in raw.records("dr", "log")]
    kept = [record for record, row in log if record.partition or not (isinstance(row, Block) and row.epoch == 2)]
    drill.topic("dr", "log", kept)
    folder = Folder(tmp_path)
    folder.list_raw()
    [takeover] = compute(folder, [])["takeovers"]
    assert takeover["partitions"][1]["certified_ms"] > 0
    assert takeover["led_ms"] > 0
    assert takeover["certified_ms"] is takeover["recovery_ms"] is None
    journal = list(folder.rows("raw/journal.ndjson"))
    assert figures_of(raw, journal, None, (BEGAN, found["ended"]))["takeovers"] == [takeover]


def test_both_implementations_judge_what_the_consumer_did(tmp_path, monkeypatch):
    drill = DrillFolder(tmp_path)
    found = report(drill, *played("cut", monkeypatch))
    raw = Raw(tmp_path)
    blocks = [(record.partition, decode_log_record(record.value)) for record in raw.records("dr", "log")]
    right = sorted(
        {
            (partition, index, sha256(bytes(row.entry)).hexdigest()[:16])
            for partition, block in blocks
            if isinstance(block, Block)
            for index, row in enumerate(block.entries, block.first)
            if json.loads(bytes(row.entry))["kind"] in ("outcome", "amendment")
        }
    )
    upto = [row["index"] for row in found["partitions"]]
    first, *others = Folder(tmp_path).rows("raw/journal.ndjson")
    began = {"at": BEGAN, "do": "consumer", "after": [0] * len(upto)}
    ended = {"at": BEGAN, "do": "consumed", "upto": upto}

    def missed_and_extra(rows, lines=(began, ended)):
        journal = [first, *lines, *others]
        drill.journal(journal)
        drill.rows("consumer.ndjson.gz", rows)
        folder = Folder(tmp_path)
        folder.list_raw()
        verified = {row["figure"]: row["found"] for row in compute(folder, [])["goals"] if "consumer" in row["figure"]}
        assert figures_of(raw, journal, None, (BEGAN, found["ended"]))["consumer"] == verified
        return list(verified.values())

    withdrawn = (0, upto[0] + 5, "0" * 16)
    assert len(right) > 10
    assert missed_and_extra(right) == [0, 0]
    assert missed_and_extra([withdrawn, (0, 0), *right]) == [0, 0]
    assert missed_and_extra([withdrawn, *right]) == [0, 1]
    assert missed_and_extra([*right, right[3]]) == [0, 1]
    assert missed_and_extra(right[2:]) == [2, 0]
    assert missed_and_extra([(*right[0][:2], "0" * 16), *right[1:]]) == [1, 1]
    assert missed_and_extra(right, [began]) == [None, None]
