"""Opens a compliance report for the route and for the command. It is not an `Operation`, because it streams files."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from finality.api.operations.scope import Scope
from finality.features.alerts.outbox.notified import notices_in
from finality.features.objectives.compliance import compliance_report
from finality.features.objectives.documents import ReportScope
from finality.features.objectives.inputs import NotedFacts, ReportInputs
from finality.features.objectives.report_files import Format, report_file
from finality.index.period_jobs import PeriodJobs, Span
from finality.site.contract_commands import ContractHistory

__all__ = ["open_report"]


@contextmanager
def open_report(
    scope: Scope, site: str, contracts: ContractHistory, span: Span, tenant: str, contract: str, max_s: float
) -> Iterator[Callable[[Format, str], Iterator[bytes]]]:
    """A function that writes the report in a format, given the dashboard's address. All files show one state."""
    tenants = None if scope.caller.tenants is None else sorted(scope.caller.tenants)
    if tenant:
        tenants = [tenant] if scope.caller.sees(tenant) else []
    index, notes, now = scope.jobs, scope.notes, time.time_ns()
    facts = NotedFacts(notes, now, notices_in(notes, now))
    inputs = ReportInputs(site, ReportScope(tenants=tenants, contract=contract), contracts, facts, now - now % 10**9)
    with index.snapshot(max_s) as base:
        jobs = PeriodJobs(base, span)
        report = compliance_report(jobs, inputs)
        yield lambda kind, link: report_file(kind, report, jobs, inputs, link)
