"""The alerts, the status and the report that a `WatchedSite` produces for the series `db`."""

from types import SimpleNamespace
from unittest.mock import patch

from finality.features.objectives import counted_runs
from finality.features.objectives.counted_runs import ContractRuns
from finality.index.report_queries import PeriodJobs
from finality.site.contract_changes import ContractHistory
from support.across_runs.watched_site import DAY, MIDNIGHT


def report_categories(site):
    """The categories of a report that is made once the reports in transit have arrived."""
    inputs = SimpleNamespace(facts=SimpleNamespace(excuse=lambda run: None), contracts=ContractHistory({}))
    versions = {one.version: one for one in site._contracts}
    with site.jobs.snapshot(10) as base, patch.object(counted_runs, "version_of", lambda _, one: versions.get(one)):
        runs = ContractRuns(
            PeriodJobs(base, (MIDNIGHT, MIDNIGHT + DAY), site.time + 31 * 10**9), ("default", "db"), inputs
        )
        return sorted(run.category for run in (*runs.others(), *runs.plain()))


def alerts_status_and_report(site):
    return site.sent(), site.series("db").status, report_categories(site)
