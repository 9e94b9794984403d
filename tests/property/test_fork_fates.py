"""Whatever two sites did before and after a forced takeover: each record that only the old one has is named once, and
is owed exactly while the new site's own fold has not taken it."""

from __future__ import annotations

from random import Random
from typing import Any

from hypothesis import given
from hypothesis import strategies as st

from finality.core.records import SOURCE, decode_place
from finality.site.fork.report import Histories, report_of, takeover_of
from support.histories.effort import search_settings
from support.histories.logs import two_sites
from support.histories.parted import MemoryPartition, MemorySite, TwoSites

GENESIS_VALUE = two_sites()


def ingest(rng: Random, site: MemorySite, offset: int) -> int:
    """Some source records, now and then read again after a restart; the next offset."""
    opens = rng.random() < 0.2
    offset = max(0, offset - rng.randrange(4)) if opens else offset
    for number in range(rng.randrange(1, 6)):
        site.ingest(offset, opens=opens and not number)
        offset += 1
    return offset


def play(rng: Random) -> TwoSites:
    """A life of both sites, with a forced takeover in the middle."""
    sites = TwoSites.begin(GENESIS_VALUE)
    sites.copy()
    offset = 0
    for _ in range(rng.randrange(1, 9)):
        offset = ingest(rng, sites.old, offset)
        if rng.random() < 0.3:
            sites.old.tick()
        if rng.random() < 0.5:
            sites.old.publish(rng.randrange(1, 9))
        if rng.random() < 0.6:
            sites.copy(rng.randrange(1, 9), 0)
        if rng.random() < 0.3:
            sites.copy()
    sites.force()
    folded = [at.offset for at in sites.new.replica.fold.state.marks.values()]  # of the one source partition
    again = max(0, max(folded, default=-1) + 1 - rng.randrange(4))
    sites.new.ingest(again, opens=True)
    again += 1
    for _ in range(rng.randrange(3)):
        offset = ingest(rng, sites.old, offset)
        again = ingest(rng, sites.new, again)
    return sites


def report(sites: TwoSites, most: int = 100_000) -> dict[str, Any]:
    """The report, with a list of so many records."""
    histories = Histories(
        GENESIS_VALUE,
        lambda kind, partition: MemoryPartition(sites.new.of(kind)),
        lambda kind, partition: MemoryPartition(sites.old.of(kind)),
        lambda partition, job: "",
        lambda: (),
        sites.order,
        most=most,
    )
    return report_of(takeover_of(GENESIS_VALUE, sites.commands), histories)


@search_settings(100)
@given(st.integers(0, 2**32 - 1))
def test_record_is_open_exactly_while_the_new_site_has_not_folded_it(seed: int) -> None:
    sites = play(Random(seed))
    found = report(sites)
    copied = found["partitions"][0]["copied"]
    assert [row["offset"] for row in found["orphans"]] == list(range(copied + 1, len(sites.old.inputs)))
    assert sites.old.inputs[copied].value == sites.new.inputs[copied].value
    marks = sites.new.replica.fold.state.marks
    for row in found["orphans"]:
        if row["source"] is None:
            assert row["fate"] == "TICK"
            continue
        place, at, _ = decode_place(dict(sites.old.inputs[row["offset"]].headers)[SOURCE] or b"")
        assert (row["fate"] == "OPEN") == (place not in marks or at > marks[place])
        if row["fate"] == "OFFERED":
            there = dict(sites.new.inputs[row["position"] - 1].headers)[SOURCE] or b""
            assert decode_place(there)[:2] == (place, at)


@search_settings(100)
@given(st.integers(0, 2**32 - 1), st.integers(1, 9))
def test_truncated_fork_report_has_the_same_totals(seed: int, most: int) -> None:
    sites = play(Random(seed))
    whole = report(sites)
    short = report(sites, most)
    for name in ("sums", "recovery_point", "partitions", "fork"):
        assert short[name] == whole[name], name
    assert short["orphans"] == whole["orphans"][:most]
    assert short["outcomes"] == whole["outcomes"][:most]
