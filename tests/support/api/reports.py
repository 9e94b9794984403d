"""Makes compliance reports from a job index, without a site."""

from __future__ import annotations

from finality.core.notes import Notes
from finality.features.objectives.compliance import compliance_report
from finality.features.objectives.documents import ReportScope
from finality.features.objectives.report_files import FILES, report_file
from finality.features.objectives.report_inputs import NotedFacts, ReportInputs
from finality.index.report_queries import PeriodJobs
from finality.site.contract_commands import ContractChange, ContractHistory


def report_and_files(index, span, changes=(), notes=None, notices=None):
    """The report at the end of its period. `changes` are times with a version of acme/nightly, or None to remove it."""
    history = [ContractChange(at, contract.document if contract else b"") for at, contract in changes]
    contracts = ContractHistory({("acme", "nightly"): history} if history else {})
    facts = NotedFacts(Notes() if notes is None else notes, span[1], notices or {})
    inputs = ReportInputs("primary", ReportScope(), contracts, facts, span[1])
    with index.snapshot(60) as base:
        report = compliance_report(jobs := PeriodJobs(base, span, inputs.now), inputs)
        files = {kind: b"".join(report_file(kind, report, jobs, inputs, "https://f.example/")) for kind in FILES}
    return report, {kind: content.decode() for kind, content in files.items()}
