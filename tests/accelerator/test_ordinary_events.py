"""Under suggested contracts, the accelerator leaves under 5 % of ordinary events to Python, and changes no byte."""

from __future__ import annotations

import json
from functools import cache

import pytest

from accelerator.ordinary_traffic import (
    Site,
    airflow,
    final_pings,
    hourly_runs,
    lineage,
    pings,
    reports_of,
    suggested_contracts,
    with_validator,
    wrapper,
)
from accelerator.plain_jobs import python_alone

SERIES = 6
HOURS = 24


@cache
def contracts_for(reporter):
    documents = suggested_contracts(reports_of(reporter, hourly_runs(SERIES, 0, HOURS)))
    assert len(documents) >= SERIES
    assert all({"expect", "deadline"} <= document["spec"].keys() for document in documents)
    return documents


@pytest.mark.parametrize("is_import", [False, True], ids=["live", "import"])
@pytest.mark.parametrize("reporter", [final_pings, pings, wrapper, lineage, airflow])
def test_few_events_fall_back_to_python(reporter, is_import):
    documents = contracts_for(reporter)
    reports = reports_of(reporter, hourly_runs(SERIES, HOURS, HOURS))

    def run():
        now = reports[-1].time + 86_400 if is_import else reports[0].time - 60
        site = Site(documents, now)
        if is_import:
            site.import_history(reports, now)
        else:
            site.follow(with_validator(reports, documents))
        return site

    site = run()
    with python_alone():
        reference = run()
    assert site.entries == reference.entries
    assert site.fold.state.digest() == reference.fold.state.digest()
    outcomes = [entry for entry in map(json.loads, site.entries) if entry["kind"] == "outcome"]
    assert len(outcomes) == len(documents) * HOURS
    assert all(entry["contract"][1] and ("HISTORY" in entry.get("marks", ())) == is_import for entry in outcomes)
    assert site.fold.fast.accelerated + site.fold.fast.fallbacks == site.counts["events"]
    assert site.fold.fast.fallbacks < 0.05 * site.counts["events"]
    if reports[0].source == "canonical":  # Python maps the other sources.
        assert site.counts["accelerated"] > 0.95 * site.counts["records"]
