"""Promises 1 and 9 for the services that consume the output topic: each job's last outcome is the run's verdict."""

from __future__ import annotations

from promises.exemptions import exempt
from promises.judge.evidence import SKEW_S, Violation
from promises.judge.results import counts_as, is_settled, is_slot_of
from promises.receivers import MISS_OUTCOMES


def verdict_of(entry):
    """Return how a consumer counts an outcome, according to the specification's definition of a miss."""
    outcome = entry["outcome"]
    is_skipped = entry["phase"] == "SKIPPED" and not entry["contract"][1]
    is_miss = (outcome in MISS_OUTCOMES and not is_skipped) or "CUT_SHORT" in entry.get("marks", ())
    return "met" if outcome == "SATISFIED" else "missed" if is_miss else "neither"


def last_outcome_agrees_with_report(judge):
    """Each job's last outcome matches the report, except for the placeholder of a slot that a late run filled."""
    rows = {row.job: row for row in sorted(judge.seen.counted_runs, key=lambda row: row.at)}
    for key, row in rows.items():
        run = judge.run_of(key, row.at + SKEW_S)
        entry = judge.seen.outcomes.get(key)
        if run is None or entry is None or row.counts_as == "not_judged" or not is_settled(judge, run):
            continue
        if run is not judge.run_of(key) or exempt("older-fold-version", judge.company.predates_fold_switch(run)):
            continue
        published = verdict_of(entry)
        counted = counts_as(row).removesuffix(" without a contract")
        is_filled_slot = is_slot_of(key, run)
        is_skipped = entry["phase"] == "SKIPPED" and row.counts_as == "without_contract"
        if published != counted and not (is_filled_slot or is_skipped):
            detail = f"{key} is {entry['outcome']} on the topic, and {counted} in the report"
            yield Violation(9, "last outcome differs from the report", run, judge.seen.until, detail)


def misses_are_never_published_as_satisfied(judge):
    """A run that missed does not end up SATISFIED."""
    for run, truth in judge.truth.items():
        own = run.started_by("scheduler")
        entry = judge.seen.outcomes.get(own[0].key) if own and judge.run_of(own[0].key) is run else None
        if entry is not None and entry["outcome"] == "SATISFIED" and truth.verdict == "missed":
            is_old = exempt("older-fold-version", judge.company.predates_fold_switch(run))
            if is_settled(judge, run) and not is_old:
                yield Violation(1, "SATISFIED on the topic", run, truth.misses[-1].at)


CHECKS = (last_outcome_agrees_with_report, misses_are_never_published_as_satisfied)
