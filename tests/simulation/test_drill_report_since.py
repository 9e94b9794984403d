"""A report whose records begin in the middle says the same of a takeover as one that has all, by both computations.

The product's own services wrote the histories, in simulation.
"""

from __future__ import annotations

import gzip
import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from finality.core.errors import Failed
from finality.core.log.accept_blocks import first_tip
from finality.core.log.genesis import decode_genesis
from finality.core.log.partition_copy import InputTail, LogTail
from finality.core.log.source_offsets import places_of
from finality.core.quorum.replica import Replica
from finality.core.records import Record
from finality.features.drills.measurements import figures_of
from finality.features.drills.report_start_checkpoint import row_of
from finality.features.drills.topic_dumps import Raw
from finality.lab.simulation import run
from finality.lab.simulation.failures.plan import Fault
from finality.lab.simulation.scheduler import MS
from finality.lab.simulation.simulated_site import SimulatedSite
from finality.lab.simulation.workload import RAW, Work
from finality.verify import CheckFailure
from finality.verify.drill_report.measurements import compute
from finality.verify.drill_report.read_report_folder import Folder
from support.histories.drill_folder import DrillFolder

BEGAN = 1_700_000_000_000  # when simulated brokers begin to tell the time
SEED = 1  # has two sites
BLOCKS = 5  # certified before the records begin; the takeover comes later
SAME = ("takeovers", "leads", "load", "lost", "doubled", "wrong", "wrong_jobs", "equal", "partitions", "seconds")

Rows = list[dict[str, Any]]


@pytest.fixture(scope="module")
def played() -> SimulatedSite:
    """Two sites; the second one takes over as planned."""
    judged: list[SimulatedSite] = []
    judge = run.judge

    def look(site: SimulatedSite, work: Work) -> list[CheckFailure]:
        judged.append(site)
        return judge(site, work)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(run, "judge", look)
        assert run.run_seed(SEED, faults=[Fault(5.0, "takeover", "", 0.0, "planned")], jobs=20).findings == []
    return judged[-1]


def cut(site: SimulatedSite, place: Any, partition: int, blocks: int) -> tuple[dict[str, Any], dict[str, list[Record]]]:
    """What acceptance holds behind some certified blocks, and what follows."""
    genesis = site.genesis
    log = LogTail(place.home, first_tip(genesis, decode_genesis(genesis), partition))
    inputs = InputTail(place.home)
    rest = {kind: list(place.cluster.topics[kind][partition].records) for kind in ("log", "input")}
    for _ in range(blocks):
        index = log.tip.index
        while log.tip.index == index:
            log.take(rest["log"].pop(0))
    while inputs.place < log.tip.position and blocks:
        inputs.take(rest["input"].pop(0))
    return row_of(inputs.tip, log.tip, log.place), rest


def read_before(site: SimulatedSite, blocks: int) -> set[tuple[str, int, int]]:
    """Source records that an input names before its part begins: (topic id, partition, offset)."""
    found = set()
    for place in site.places:
        for number, partition in enumerate(place.cluster.topics["input"]):
            kept = len(cut(site, place, number, blocks)[1]["input"])
            for record in partition.records[: len(partition.records) - kept]:
                found |= {(*source, at.offset) for source, at in places_of([record])}
    return found


def written(path: Path, site: SimulatedSite, blocks: int) -> tuple[DrillFolder, Rows]:
    """The folder and its journal. blocks: that lie before its records, in each partition; the second site has one more,
    as sites save their states at different times."""
    drill = DrillFolder(path)
    before = read_before(site, blocks + 1) if blocks else set()
    journal: Rows = [{"at": BEGAN, "do": "begin", "real": True, "epoch": 1}]
    for more, place in enumerate(site.places):
        name = place.home.site
        topics = place.cluster.topics
        cuts = [cut(site, place, number, blocks + more if blocks else 0) for number in range(len(topics["log"]))]
        for kind in ("log", "input"):
            drill.topic(name, kind, [record for _, rest in cuts for record in rest[kind]])
        for topic in filter(topics.__contains__, ("control", "outcomes", *RAW)):
            records = [record for partition in topics[topic] for record in partition.records]
            rest = [row for row in records if (f"id-{topic}", row.partition, row.offset) not in before]
            drill.topic(name, topic, rest)
        if blocks:
            journal.append({"at": BEGAN, "do": "since", "site": name, "partitions": [row for row, _ in cuts]})
    journal.append({"at": BEGAN, "do": "topics", "site": "primary", "ids": {topic: f"id-{topic}" for topic in RAW}})
    journal.append({"at": BEGAN + 5_000, "do": "takeover", "to": "dr"})
    journal.append({"at": BEGAN + site.world.now // MS, "do": "end", "trouble": ""})
    drill.journal(journal)
    return drill, journal


def checked(path: Path) -> dict[str, Any]:
    folder = Folder(path)
    folder.list_raw()
    return compute(folder, [])


def change(drill: DrillFolder, name: str, edit: Callable[[list[Any]], object]) -> None:
    """Write the rows of a raw file again."""
    rows = [json.loads(line) for line in gzip.decompress((drill.path / "raw" / name).read_bytes()).splitlines()]
    edit(rows)
    drill.rows(name, rows)


def test_partial_history_gives_the_same_failover_report(played: SimulatedSite, tmp_path: Path) -> None:
    whole = checked(written(tmp_path / "whole", played, 0)[0].path)
    told = ("takeovers", "leads", "lost", "doubled", "equal", "partitions")
    drill, journal = written(tmp_path / "part", played, BLOCKS)
    part = checked(drill.path)
    assert {name: part[name] for name in told} == {name: whole[name] for name in told}
    assert (part["equal"], part["lost"], len(part["takeovers"]), part["wrong"]) == (True, 0, 1, None)
    assert part["takeovers"][0]["recovery_ms"] > 0
    assert 0 < part["load"]["records"] < whole["load"]["records"]
    assert [row["figure"] for row in part["goals"]] == [
        "unexpected_takeovers",
        "lost",
        "doubled",
        "equal",
        "untouched",
        "clean",
    ]
    own = figures_of(Raw(drill.path), journal, None, (journal[0]["at"], journal[-1]["at"]))
    assert {name: own[name] for name in SAME} == {name: part[name] for name in SAME}


def test_changed_input_or_start_position_is_reported_as_unequal(played: SimulatedSite, tmp_path: Path) -> None:
    """A changed input record behind it, or another place: whoever wrote the journal cannot choose."""
    drill, journal = written(tmp_path, played, BLOCKS)
    change(drill, "dr/input.ndjson.gz", lambda rows: rows[3].__setitem__(4, rows[3][4] + " "))
    assert checked(drill.path)["equal"] is False
    span = (journal[0]["at"], journal[-1]["at"])
    assert figures_of(Raw(drill.path), journal, None, span)["equal"] is False

    drill, journal = written(tmp_path, played, BLOCKS)
    for row in journal:
        if row["do"] == "since" and row["site"] == "dr":
            row["partitions"][0]["input"]["chain"] = "0" * 64
    drill.journal(journal)
    assert checked(drill.path)["equal"] is False


def state_of(site: SimulatedSite, blocks: int) -> list[list[Any]]:
    """The rows of the second site's state file, at the start of its kept input."""
    place = site.places[1]
    rows = []
    for number, partition in enumerate(place.cluster.topics["input"]):
        replica = Replica(site.genesis, number, place.home)
        for record in partition.records[: len(partition.records) - len(cut(site, place, number, blocks)[1]["input"])]:
            replica.feed(record)
        rows.append([number, replica.number, replica.chain.hex()])
        rows += [[number, item.decode()] for item in replica.fold.state.items()]
    return rows


def test_entries_are_recomputed_from_a_saved_state(played: SimulatedSite, tmp_path: Path) -> None:
    drill, journal = written(tmp_path, played, BLOCKS)
    span = (journal[0]["at"], journal[-1]["at"])
    rows = state_of(played, BLOCKS + 1)
    without_jobs = [row for row in rows if not str(row[1]).startswith("j/")]
    for state, is_equal in ((rows, True), (without_jobs, False)):
        drill.rows("dr/state.ndjson.gz", state)
        assert checked(drill.path)["equal"] is is_equal
        assert figures_of(Raw(drill.path), journal, None, span)["equal"] is is_equal
    for odd in ([], [None], [[0]], [[0, -1, ""]], [rows[0], [0, 5]], [rows[0], [0, "h\0[]"]]):
        drill.rows("dr/state.ndjson.gz", odd)
        with pytest.raises(Failed, match="valid state of partition 0"):
            checked(drill.path)


@pytest.mark.parametrize("odd", [None, "x", -5, 2**80, 1.5, True, ["a", "b"], {}, "\ud800"], ids=ascii)
def test_malformed_start_position_in_the_journal_is_rejected(odd: Any, played: SimulatedSite, tmp_path: Path) -> None:
    """A stranger may have written the journal."""
    drill, journal = written(tmp_path, played, BLOCKS)
    (since,) = [row for row in journal if row["do"] == "since" and row["site"] == "dr"]
    sound = json.dumps(since["partitions"][0])
    for part in ("input", "log"):
        for name in json.loads(sound)[part]:
            since["partitions"][0] = json.loads(sound)
            since["partitions"][0][part][name] = odd
            (drill.path / "raw" / "journal.ndjson").write_text("".join([json.dumps(row) + "\n" for row in journal]))
            with pytest.raises(Failed, match="journal"):
                checked(drill.path)
    since["partitions"] = odd
    (drill.path / "raw" / "journal.ndjson").write_text("".join([json.dumps(row) + "\n" for row in journal]))
    with pytest.raises(Failed, match="journal"):
        checked(drill.path)
