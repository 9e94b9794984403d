"""The fork report of simulated takeovers: the product's own services wrote both histories, and nothing is owed in the
end."""

from __future__ import annotations

from functools import partial
from typing import Any

import pytest

from finality.core.log.control_topic import ControlLog
from finality.lab.simulation import run
from finality.lab.simulation.places import Place
from finality.lab.simulation.simulated_site import SimulatedSite
from finality.lab.simulation.workload import Work
from finality.site.fork.report import Histories, report_of, takeover_of
from finality.verify import CheckFailure
from support.command import faults_of
from support.histories.parted import MemoryPartition


def report(site: SimulatedSite) -> dict[str, Any]:
    """The report on a site that was taken over from."""

    def stretch(place: Place, kind: str, partition: int) -> MemoryPartition:
        return MemoryPartition(place.cluster.topics[kind][partition].records)

    old, new = site.places
    control = ControlLog()
    records = new.cluster.topics["control"][0].records
    for record in records:
        control.read(record)
    histories = Histories(
        site.genesis, partial(stretch, new), partial(stretch, old), lambda partition, job: "", lambda: (), records[-1]
    )
    return report_of(takeover_of(site.genesis, control.commands), histories)


def test_fork_report_has_no_open_records_after_switchover_or_failover(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    judged: list[SimulatedSite] = []
    judge = run.judge

    def look(site: SimulatedSite, work: Work) -> list[CheckFailure]:
        judged.append(site)
        return judge(site, work)

    monkeypatch.setattr(run, "judge", look)
    found: dict[str, dict[str, Any]] = {}
    seeds = iter(range(100))
    while not found.keys() >= {"planned", "cut"}:
        assert run.run_seed(next(seeds), kinds=()).findings == []  # every site has come to its end
        site = judged[-1]
        if len(site.takeovers) == 1 and not site.is_series:
            found[site.takeover] = report(site)
    planned = found["planned"]
    cut = found["cut"]
    assert (planned["kind"], planned["fork"], planned["sums"]["fates"]["OPEN"]) == ("planned", False, 0)
    assert (cut["kind"], cut["fork"], cut["sums"]["fates"]["OPEN"]) == ("forced", True, 0)
    assert cut["sums"]["fates"]["OFFERED"] > 10
    assert {row["verdict"] for row in cut["outcomes"]} <= {"same", "other"}
    assert faults_of("site-fork", planned) == faults_of("site-fork", cut) == []
