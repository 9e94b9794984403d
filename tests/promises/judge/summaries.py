"""Promises 8 and 9 for summaries: each period gets one, with the report's counts, and a duplicate has the same ID."""

from __future__ import annotations

from datetime import datetime

from promises.exemptions import exempt
from promises.judge.evidence import MINUTE, SKEW_S, Violation

_CATCH_UP_S = 3 * MINUTE  # After a long stop, up to seven summaries follow each other.


def each_period_is_summarized(judge):
    """Each period gets a summary. One may cover several periods only after an outage of more than a week."""
    company = judge.company
    if company.summary is None:
        return
    due = company.summary.periods(company.begin, judge.seen.until)
    sent = {summary.period for summary in judge.seen.summaries}
    for since, until in due:
        is_covered = any(first <= since and until <= last for first, last in sent)
        if not is_covered and judge.deadline_after(until, _CATCH_UP_S) < judge.seen.until:
            yield Violation(8, "summary not sent", None, until)
    for summary in judge.seen.summaries:
        since, until = summary.period
        own = [period for period in due if since <= period[0] and period[1] <= until]
        is_whole = bool(own) and (own[0][0], own[-1][1]) == summary.period and until <= summary.at
        overlaps = any(first < until and since < last != until for first, last in sent)
        if not is_whole or overlaps or (len(own) > 1 and summary.at - until < 5 * 86_400):
            yield Violation(8, "summary of a wrong period", None, summary.at, summary.data["summary"])


def repeats_keep_their_id(judge):
    """A summary is sent again only after a fault, and then with the same ID."""
    first = {}
    for summary in judge.seen.summaries:
        earlier = first.setdefault(summary.period[1], summary)
        if earlier is not summary and (
            earlier.id != summary.id or not judge.faults_between(earlier.at - MINUTE, summary.at)
        ):
            yield Violation(4, "second summary of a period", None, summary.at, summary.id)
    if len({summary.id for summary in first.values()}) < len(first):
        yield Violation(4, "two summaries with one ID", None, judge.seen.until)


def counts_equal_the_report(judge):
    for summary in judge.seen.summaries:
        counts = summary.data["runs"] | {"without_contract": summary.data["without_contract"]}
        counts = {name: count for name, count in counts.items() if count}
        readings = judge.seen.report_counts.get(summary.period, [])
        if readings and counts not in readings and not exempt("summary-without-api", _is_outdated(judge, summary)):
            yield Violation(9, "summary differs from the report", None, summary.at, f"{counts}, not {readings[-1]}")


def _is_outdated(judge, summary):
    """Whether the API was down when a summary was made, and took further reports before the manager could read it."""
    made = max(datetime.fromisoformat(summary.data["made"]).timestamp(), summary.at - SKEW_S)
    returns = [gap.end for gap in judge.gaps_between(made, summary.at)]
    reports = (report for run in judge.company.runs for attempt in run.attempts for report in attempt.reports)
    return bool(returns) and any(made < report.arrived <= max(returns) + 1 for report in reports)


CHECKS = (each_period_is_summarized, repeats_keep_their_id, counts_equal_the_report)
