"""After an outage, several upstream runs wait for their outcomes at once."""

from contextlib import closing

from finality.features.alerts.rules.upstream import upstream_of
from support.across_runs.dependent_runs import MINUTE, SECOND, contract, key, run
from support.across_runs.indexed_site import IndexedSite

START = 20_000 * 24 * 60 * MINUTE
CONTRACTS = {
    "import": contract("import", {"settle": "30s"}),
    "report": contract("report", {"settle": "none", "after": [{"series": "import", "within": "10m"}]}),
}


def test_a_later_success_without_times_does_not_hide_the_cancelled_root(tmp_path):
    with closing(IndexedSite(tmp_path / "index", list(CONTRACTS.values()), 1, fold=4)) as site:
        started, cancelled = run("import", 1, START, START + 2 * MINUTE, "CANCELLED")
        site.tick(START)
        site.event(started)
        site.tick(START + SECOND)
        _, later = run("import", 2, START + 3 * MINUTE, START + 4 * MINUTE)
        del later["start"]
        for event in (cancelled, later, *run("report", 1, START + MINUTE, START + 2 * MINUTE, "FAILED")):
            site.event(event)
        dependant = site.jobs.job(key("report", 1)).run
        chain = upstream_of(dependant, site.jobs, lambda run: CONTRACTS[run.contract[0]])
        assert [one.row.run.job for one in chain] == [key("import", 1)]
