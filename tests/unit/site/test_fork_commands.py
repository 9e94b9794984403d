"""Commands that only the old site had taken: given again, overruled, or owed."""

from __future__ import annotations

from finality.core.hashing import encode
from finality.core.log.control_topic import Numbered
from finality.core.records import COMMAND
from support.histories.fork_reports import GENESIS_VALUE, fates, forked, report
from support.histories.parted import TwoSites


def test_unreplicated_command_is_reapplied_overridden_or_open() -> None:
    """What the takeover gave again held before; it does not overrule what the old site took last."""

    def said(epoch: int, number: int, job: int, op: str) -> Numbered:
        body = {"epoch": epoch, "job": f"t/s/i/run/{job}", "number": number, "op": op}
        return Numbered((epoch, number), encode(body), 7)

    before = [said(1, job, job, "quarantine") for job in range(1, 6)]
    last = [said(1, 5 + job, job, "release") for job in range(1, 6)]
    sites = forked(copied=4)
    for row in last:
        sites.old.write(COMMAND, row.value)
    given = [
        said(2, 1, 1, "quarantine"),  # given again by the takeover, and nothing since
        said(2, 2, 2, "quarantine"),
        said(2, 3, 2, "quarantine"),  # somebody decided so
        said(2, 4, 3, "release"),
        said(2, 5, 5, "quarantine"),
        said(2, 6, 5, "release"),
    ]
    rows = report(sites, before=[*before, *last], given=given)["orphans"]
    assert [(row["fate"], row["command"]) for row in rows] == [
        ("OPEN", None),
        ("COMMAND", [2, 3]),
        ("COMMAND", [2, 4]),
        ("OPEN", None),
        ("COMMAND", [2, 6]),
    ]


def test_reapplied_older_command_does_not_override_newer_ones() -> None:
    def said(epoch: int, number: int, name: str) -> Numbered:
        return Numbered(
            (epoch, number), encode({"epoch": epoch, "namespace": name, "number": number, "op": "namespace"}), 7
        )

    rows = [said(1, number, name) for number, name in enumerate("abc", 1)]
    sites = forked(copied=4)
    for row in rows[1:]:
        sites.old.write(COMMAND, row.value)
    given = [said(2, 1, "a")]
    assert [fate for fate, _ in fates(report(sites, before=rows, given=given))] == ["OPEN", "OPEN"]
    given.append(said(2, 2, "c"))
    assert [fate for fate, _ in fates(report(sites, before=rows, given=given))] == ["COMMAND", "COMMAND"]


def test_command_written_twice_is_reported_as_repeat() -> None:
    sites = TwoSites.begin(GENESIS_VALUE)
    value = encode({"epoch": 1, "job": "t/s/i/run/1", "number": 1, "op": "quarantine"})
    sites.old.write(COMMAND, value)
    sites.old.publish()
    sites.copy()
    sites.old.write(COMMAND, value)
    sites.force()
    assert fates(report(sites)) == [("REPEAT", 2)]
