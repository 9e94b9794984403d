"""Contracts that are suggested from two weeks of the company hold, unedited, for the next two weeks."""

import json
from collections import defaultdict

import pytest
from typer.testing import CliRunner

from finality.cli.contracts import app
from finality.core.contracts.quantity import parse_duration
from finality.core.contracts.read_yaml import load_contract
from finality.features.schedules.validation_and_slots import next_slots
from finality.index.miss_definition import miss_of_result
from promises.plan import GOOD_METRICS, draw_company

BEGIN = 1_699_833_600
HOUR = 3_600
FORTNIGHT = 14 * 86_400
PHASES = {"killed": "CANCELLED", "hung": "RUNNING"}


def key_of(run):
    return f"{run.series.tenant}/canonical/{run.instance}/run/{run.id}"


def events_of(run):
    """All runs travel as canonical events. Those of the OpenLineage channel carry their slot, as Airflow's do."""
    common = {"job": key_of(run), "series": run.series.name, "labels": {"host": run.host}}
    if run.trigger == "backfill":
        common["labels"]["trigger"] = "backfill"
    elif run.series.channel == "openlineage":
        common["slot"] = ns(run.due)
    for number, attempt in enumerate(run.attempts, 1):
        for report in attempt.reports:
            event = common | {"at": ns(report.at), "attempt": number, "phase": "RUNNING"}
            if run.series.terms.reports_start:
                event["start"] = ns(attempt.start)
            if report.kind == "end":
                metrics = {name: str(value) for name, value in attempt.metrics.items()}
                event |= {"phase": PHASES.get(attempt.ending, attempt.ending.upper()), "metrics": metrics}
            yield from [(report.at + report.delay, event)] * report.copies


def ns(seconds):
    return str(round(seconds * 1_000) * 10**6)


def recorded(path, runs):
    rows = sorted((row for run in runs for row in events_of(run)), key=lambda row: row[0])
    path.write_text("".join(json.dumps(event) + "\n" for _, event in rows))
    return path


def command(*words):
    return json.loads(CliRunner().invoke(app, [*map(str, words), "--json"], catch_exceptions=False).stdout)


def is_healthy(run):
    """Usual runs take at most 26 minutes, and the slow ones at least 29."""
    last = run.attempts[-1] if run.attempts else None
    return bool(last) and (last.ending, last.metrics) == ("succeeded", GOOD_METRICS) and last.seconds < 27 * 60


def has_schedule(contract, runs):
    """Each due time must have its slot, and no other slot may exist. Without starts, slots follow the endings."""
    if contract is None or contract.expect is None or not contract.expect.cron:
        return False
    allowed = 60 if runs[0].series.terms.reports_start else 20 * 60
    if contract.expect.per != "series":
        return fills_slots(contract.expect, sorted(run.due for run in runs), allowed)
    # Each host must fill every slot. The first one starts on time, and the others follow within the grace period.
    first, *others = sorted(sorted(run.due for run in runs if run.host == host) for host in {run.host for run in runs})
    grace = parse_duration(contract.expect.grace) / 1e9
    return fills_slots(contract.expect, first, allowed) and all(
        fills_slots(contract.expect, due, grace) for due in others
    )


def fills_slots(expect, due, allowed):
    found = next_slots(expect, int(due[0] - allowed) * 10**9, len(due))
    return all(abs(slot / 1e9 - at) <= allowed for slot, at in zip(found, due, strict=True))


@pytest.mark.release
def test_suggestions_from_two_weeks_find_the_schedules_and_leave_healthy_runs_alone(tmp_path):
    company = draw_company(1, BEGIN, HOUR, 2 * FORTNIGHT // HOUR)
    past = [run for run in company.runs if BEGIN <= run.due < BEGIN + FORTNIGHT and run.trigger != "import"]
    later = [run for run in company.runs if run.due >= BEGIN + FORTNIGHT]
    found = command("suggest", recorded(tmp_path / "past.ndjson", past), "--output", tmp_path / "contracts")
    contracts = {(one["tenant"], one["series"]): load_contract(one["text"], "")[0] for one in found["contracts"]}
    scheduled = defaultdict(list)
    for run in later:
        if run.trigger == "scheduled" and not run.series.name.startswith("ci."):
            scheduled[run.series.tenant, run.series.name].append(run)
    wrong = [place for place, runs in scheduled.items() if not has_schedule(contracts.get(place), runs)]
    assert len(wrong) <= 0.05 * len(scheduled) > 0.8, wrong

    results = command("dry-run", tmp_path / "contracts", recorded(tmp_path / "later.ndjson", later))["results"]
    misses = {row["job"] for row in results if miss_of_result(row)}
    healthy = {key_of(run) for run in later if is_healthy(run)}
    absent = sum(not run.attempts for runs in scheduled.values() for run in runs)
    reported = sum(row["reason"] == "NEVER_BEGAN" for row in results)
    assert len(healthy & {row["job"] for row in results}) > 0.99 * len(healthy) > 4_000
    assert len(healthy & misses) + max(0, reported - absent) < 0.01 * len(healthy)
    assert reported > 0.9 * absent
    hung = {key_of(run) for run in later if run.attempts and run.attempts[-1].ending == "hung"}
    assert len(hung & misses) > 0.9 * len(hung)
