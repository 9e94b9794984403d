"""The fork report of two sites in memory: where they part, and what became of each record that one of them lacks."""

from __future__ import annotations

from hashlib import sha256

import pytest

from finality.core.errors import Failed, IntegrityFault, UsageError
from finality.core.log.accept_input import Home
from finality.core.records import COMMAND, COPY, EVENT, KIND, Out
from finality.kafka.unread_sources import UnreadSource
from finality.site.fork.report import Histories, ProgressLines, report_of, takeover_of
from finality.site.fork.unreplicated_records import FATES
from support.histories.fork_reports import GENESIS_VALUE, fates, forked, report
from support.histories.logs import DR, PRIMARY
from support.histories.parted import SOURCE_TOPIC, MemoryPartition, TwoSites


def test_fork_point_is_the_last_replicated_record() -> None:
    sites = forked()
    found = report(sites)
    [row] = found["partitions"]
    behind = sites.new.replica.input
    assert (found["epoch"], found["kind"], found["fork"], found["complete"]) == (2, "forced", True, True)
    assert found["from"]["site"] == "primary"
    assert found["to"]["site"] == "dr"
    # genesis is position 1 at offset 0
    assert row["position"] == 13
    assert row["copied"] == 12
    assert behind.position == 14  # the epoch command
    fresh = TwoSites.begin(GENESIS_VALUE)
    for offset in range(12):
        fresh.old.ingest(offset)
    assert row["input_chain"] == fresh.old.replica.input.chain.hex()
    assert row["chain"] == fresh.old.replica.chain.hex()
    assert row["index"] == fresh.old.replica.number
    assert row["beyond"] == {"old_records": 2, "old_entries": 2, "new_entries": 1}


def test_reingested_records_are_offered_and_the_rest_stay_open() -> None:
    sites = forked()
    assert fates(report(sites)) == [("OPEN", None), ("OPEN", None)]
    sites.new.ingest(11, opens=True)  # the new site had this one
    sites.new.ingest(12)
    kept: list[bytes | None] = []
    found = report(sites, keep=lambda orphan, record: kept.append(record.value))
    assert fates(found) == [("OFFERED", 16), ("OPEN", None)]
    assert found["sums"]["fates"] == {"OFFERED": 1, "REPEAT": 0, "OPEN": 1, "TICK": 0, "COMMAND": 0}
    assert kept == [record.value for record in sites.old.inputs[13:]]
    last = found["orphans"][-1]
    assert last["sha256"] == sha256(kept[-1] or b"").hexdigest()
    assert (last["offset"], last["job"], last["counted"]) == (14, "t/s/i/run/13", True)
    assert last["source"] == {"topic": SOURCE_TOPIC, "partition": 0, "offset": 13, "ordinal": 0}
    assert found["recovery_point"] == {"records": 2, "ms": 20}


def test_record_after_an_ingest_gap_stays_open() -> None:
    """The fold does not take it, so it will be given again."""
    sites = forked()
    sites.new.ingest(10, opens=True)
    sites.old.ingest(14)  # moves nothing at the new site
    lost = sites.new._before
    sites.new._before = sites.old._before  # what it sent just before never landed
    sites.new.ingest(15)
    assert lost is not None
    assert [fate for fate, _ in fates(report(sites))] == ["OPEN"] * 3


def test_duplicate_record_shows_its_position_at_the_new_site() -> None:
    sites = forked()
    sites.old.ingest(5, opens=True)
    assert fates(report(sites))[-1] == ("REPEAT", 7)


def test_ticks_do_not_count_as_lost_records() -> None:
    sites = forked(copied=4)
    sites.old.tick()
    found = report(sites)
    assert fates(found) == [("TICK", None)]
    assert found["recovery_point"] == {"records": 0, "ms": 10}


def test_old_site_only_outcome_is_compared_with_new_site_state() -> None:
    sites = forked()
    sites.new.ingest(12, phase="FAILED", opens=True)
    sites.new.publish()
    rows = report(sites)["outcomes"]
    assert [(row["job"], row["outcome"], row["now"], row["verdict"]) for row in rows] == [
        ("t/s/i/run/12", "SATISFIED", "VIOLATED", "other"),
        ("t/s/i/run/13", "SATISFIED", None, "open"),
    ]
    assert [row["index"] for row in rows] == [sites.old.replica.number - 1, sites.old.replica.number]


def test_old_site_amendment_is_compared_with_the_shared_outcome() -> None:
    sites = forked(copied=4)
    sites.old.ingest(20, "t/s/i/run/3", "FAILED")
    sites.old.publish()
    [row] = report(sites, words="SATISFIED")["outcomes"]
    assert row["job"] == "t/s/i/run/3"
    assert row["outcome"] == "VIOLATED"
    assert row["now"] == "SATISFIED"
    assert row["verdict"] == "other"


def test_switchover_has_no_fork_and_late_records_are_listed() -> None:
    sites = TwoSites.begin(GENESIS_VALUE)
    for offset in range(5):
        sites.old.ingest(offset)
    sites.plan()
    found = report(sites)
    [row] = found["partitions"]
    assert (found["kind"], found["fork"], found["orphans"], found["outcomes"]) == ("planned", False, [], [])
    assert row["position"] == 7
    assert row["index"] == sites.old.replica.number
    assert (row["input_chain"], row["chain"]) == (
        sites.old.replica.input.chain.hex(),
        sites.old.replica.chain.hex(),
    )
    sites.old.ingest(5)  # an ingest that was held up: its record counts nowhere
    [late] = report(sites)["orphans"]
    assert (late["counted"], late["fate"]) == (False, "OPEN")
    assert report(sites)["fork"] is False


def test_entries_that_follow_a_switchover_are_no_difference() -> None:
    there = TwoSites.begin(GENESIS_VALUE)
    there.old.ingest(0)
    there.plan()
    there.new.ingest(1, opens=True)
    there.new.publish()
    back = there.with_roles_swapped()
    back.copy()
    [row] = report(back, 2)["partitions"]
    assert row["beyond"] == {"old_records": 0, "old_entries": 0, "new_entries": 0}


def test_switchover_and_later_failover_have_separate_reports() -> None:
    there = TwoSites.begin(GENESIS_VALUE)
    for offset in range(5):
        there.old.ingest(offset)
    there.plan()
    there.new.ingest(5, opens=True)
    there.new.publish()
    back = there.with_roles_swapped()
    back.copy()
    back.new.publish()
    back.old.ingest(6)
    back.force()
    assert report(back, 2)["kind"] == "planned"
    found = report(back)
    assert found["epoch"] == 3
    assert found["kind"] == "forced"
    assert found["to"]["site"] == "primary"
    assert [row["job"] for row in found["orphans"]] == ["t/s/i/run/6"]
    with pytest.raises(UsageError, match="epoch 4 did not start with a takeover: primary is active in epoch 3"):
        report(back, 4)


def test_report_exists_for_site_lost_right_after_becoming_active() -> None:
    """Nothing was certified in between, so the last common place is the command that made the old site lead."""
    back = TwoSites.begin(GENESIS_VALUE)
    back.old.ingest(0)
    back.plan()
    there = back.with_roles_swapped()
    there.copy()
    there.old.ingest(1, opens=True)
    there.force()
    found = report(there)
    assert found["kind"] == "forced"
    assert found["partitions"][0]["position"] == 3
    assert [row["job"] for row in found["orphans"]] == ["t/s/i/run/1"]


def test_partial_report_shows_fork_point_while_old_site_is_unreachable() -> None:
    sites = forked()
    whole = report(sites)
    half = report(sites, away=True)
    assert (half["complete"], half["orphans"], half["partitions"][0]["beyond"]) == (False, [], None)
    for name in ("position", "input_chain", "index", "chain", "copied"):
        assert half["partitions"][0][name] == whole["partitions"][0][name], name


def test_losses_at_an_unreachable_site_are_unknown() -> None:
    found = report(forked(), away=True)
    assert found["fork"] is None
    assert found["recovery_point"] == {"records": None, "ms": None}
    assert found["sums"] == {"fates": dict.fromkeys(FATES), "outcomes": None, "unread": None}


def test_time_span_is_unknown_if_nothing_was_replicated_since_the_last_takeover() -> None:
    first = TwoSites.begin(GENESIS_VALUE)
    first.copy()
    first.plan()
    sites = first.with_roles_swapped()
    sites.old.ingest(0, opens=True)
    sites.old.ingest(1)
    sites.force()
    assert report(sites)["recovery_point"] == {"records": 2, "ms": None}


def test_unread_source_records_are_reported() -> None:
    rows = [
        UnreadSource("finality.raw.slurm", SOURCE_TOPIC, 0, 14, 20),
        UnreadSource("finality.raw.dbt", "B" * 22, 3, 0, 0),
    ]
    found = report(forked(), unread=rows)
    assert found["unread"] == [row._asdict() for row in rows]
    assert found["sums"]["unread"] == 8


def test_tampered_history_at_either_site_is_an_integrity_fault() -> None:
    sites = forked()
    changed = sites.old.inputs[12]
    sites.old.inputs[12] = type(changed)(0, 12, None, b'{"job":"t/s/i/run/x"}', changed.headers, changed.timestamp)
    with pytest.raises(IntegrityFault, match="COPY_DIFFERS"):
        report(sites)
    sites = forked()
    del sites.old.inputs[12:]
    with pytest.raises(IntegrityFault, match="LOG_SHRUNK"):
        report(sites)
    sites = forked()
    record = sites.new.inputs[12]
    sites.new.inputs[12] = type(record)(0, 12, None, b"{}", record.headers, record.timestamp)
    with pytest.raises(IntegrityFault, match="CHAIN_DIFFERS"):
        report(sites)


@pytest.mark.parametrize(("home", "start"), [(DR, 13), (DR, 14), (PRIMARY, 13)])
def test_fork_point_lost_to_retention_is_an_integrity_fault(home: Home, start: int) -> None:
    with pytest.raises(IntegrityFault, match=f"RETENTION_OVERTOOK: the input of {home.site} does not reach back"):
        report(forked(), starts={home: start})


def test_report_fails_until_the_new_site_is_active() -> None:
    sites = TwoSites.begin(GENESIS_VALUE)
    with pytest.raises(UsageError, match="no site has taken over yet: primary is active"):
        report(sites)
    sites.copy()
    sites.new.write(COMMAND, sites.command())
    with pytest.raises(Failed, match="partition 0: dr has not certified the command of epoch 2 yet"):
        report(sites)


def test_duplicate_copies_and_stray_records_do_not_change_the_report() -> None:
    """Copiers overlap, and a service that was passed over still writes for a moment."""
    plain = TwoSites.begin(GENESIS_VALUE)
    noisy = TwoSites.begin(GENESIS_VALUE)
    for offset in range(30):
        for sites in (plain, noisy):
            sites.old.ingest(offset)
            if offset % 10 == 9:
                sites.old.publish()
                sites.copy()
        if offset % 10 == 9:
            for record in noisy.new.inputs[-7:-2]:
                noisy.new.take("input", Out(0, record.key, record.value, record.headers, record.timestamp))
            noisy.new.write(EVENT, b"{}")
    for sites in (plain, noisy):
        sites.old.ingest(30)
        sites.force()
    late = noisy.old.inputs[-1]
    noisy.new.take("input", Out(0, None, late.value, (*late.headers, (COPY, b"32 31")), late.timestamp))
    assert (KIND, EVENT) in late.headers
    assert report(noisy) == report(plain)


def test_a_long_history_is_not_read() -> None:
    sites = TwoSites.begin(GENESIS_VALUE)
    for offset in range(3_000):
        sites.old.ingest(offset)
        if offset % 100 == 99:
            sites.old.publish(50)
    sites.copy()
    sites.old.ingest(3_000)
    sites.force()
    stretches = [MemoryPartition(site.of(kind)) for site in (sites.new, sites.old) for kind in ("input", "log")]
    takeover = takeover_of(GENESIS_VALUE, sites.commands)
    histories = Histories(
        GENESIS_VALUE,
        lambda kind, partition: stretches[kind == "log"],
        lambda kind, partition: stretches[2 + (kind == "log")],
        lambda partition, job: "",
        lambda: (),
        sites.order,
    )
    assert [row["job"] for row in report_of(takeover, histories)["orphans"]] == ["t/s/i/run/3000"]
    assert stretches[0].read_count + stretches[2].read_count < 100


@pytest.mark.parametrize(
    ("seconds", "expected"), [(4.9, []), (5.0, ["comparing the logs of both sites: 1 of 1 partition"])]
)
def test_only_a_slow_report_shows_its_progress(seconds, expected) -> None:
    lines = []
    report(forked(), progress=ProgressLines(lines.append, iter([0.0, seconds]).__next__))
    assert lines == expected


def test_progress_lines_are_five_seconds_apart() -> None:
    lines = []
    progress = ProgressLines(lines.append, iter(range(0, 18, 2)).__next__)
    for done in range(1, 9):
        progress(done, 8)
    assert [line.partition(": ")[2] for line in lines] == ["3 of 8 partitions", "6 of 8 partitions"]
