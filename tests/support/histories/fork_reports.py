"""Two sites with a fork between them, and the report on it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from finality.core.log.accept_input import Home
from finality.core.log.control_topic import Numbered
from finality.kafka.unread_sources import UnreadSource
from finality.site.fork.report import Histories, Keep, Progress, report_of, takeover_of
from support.command import faults_of
from support.histories.logs import two_sites
from support.histories.parted import MemoryPartition, TwoSites

GENESIS_VALUE = two_sites()


def forked(copied: int = 2) -> TwoSites:
    """Both sites have ten events with their outcomes. The old site has four more, of which `copied` were copied."""
    sites = TwoSites.begin(GENESIS_VALUE)
    for offset in range(10):
        sites.old.ingest(offset)
    sites.old.publish()
    sites.copy()
    for offset in range(10, 14):
        sites.old.ingest(offset)
    sites.old.publish()
    sites.copy(inputs=copied, blocks=0)
    sites.force()
    return sites


def report(
    sites: TwoSites,
    epoch: int = 0,
    *,
    before: Sequence[Numbered] = (),
    given: Sequence[Numbered] = (),
    away: bool = False,
    unread: Sequence[UnreadSource] = (),
    words: str = "",
    keep: Keep = lambda orphan, record: None,
    starts: Mapping[Home, int] | None = None,
    progress: Progress = lambda done, total: None,
) -> dict[str, Any]:
    """The fork report, validated against its schema. starts: the first offsets of inputs that retention has cut."""
    stretches = {
        site.home: {
            "input": MemoryPartition(site.inputs, (starts or {}).get(site.home, 0)),
            "log": MemoryPartition(site.log),
        }
        for site in (sites.old, sites.new)
    }
    takeover = takeover_of(GENESIS_VALUE, [*sites.commands, *given], epoch)
    old = stretches[takeover.sides.old]
    new = stretches[takeover.sides.new]
    histories = Histories(
        GENESIS_VALUE,
        lambda kind, partition: new[kind],
        None if away else lambda kind, partition: old[kind],
        lambda partition, job: words,
        lambda: unread,
        sites.order,
        before,
    )
    found = report_of(takeover, histories, keep, progress)
    assert faults_of("site-fork", found) == []
    return found


def fates(found: dict[str, Any]) -> list[tuple[str, int | None]]:
    """Fate and position of each orphan."""
    return [(row["fate"], row["position"]) for row in found["orphans"]]
