"""What the alerts, the status and the report of a `WatchedSite` say about the series `db`."""

from types import SimpleNamespace

from finality.features.objectives.run_categories import ContractRuns
from finality.index.report_queries import PeriodJobs
from finality.site.contract_changes import ContractHistory
from support.across_runs.watched_site import DAY, MIDNIGHT


def counted(site):
    inputs = SimpleNamespace(facts=SimpleNamespace(excuse=lambda run: None), contracts=ContractHistory({}))
    with site.jobs.snapshot(10) as base:
        runs = ContractRuns(PeriodJobs(base, (MIDNIGHT, MIDNIGHT + DAY)), ("default", "db"), inputs)
        return sorted(run.category for run in (*runs.others(), *runs.plain()))


def seen(site):
    return site.sent(), site.series("db").status, counted(site)
