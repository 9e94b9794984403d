"""Who asks for some jobs gets these and no other, and is told when no job can fit."""

from __future__ import annotations

import pytest

from finality.core.errors import UsageError
from finality.core.job_key import job_key
from finality.core.results.job_filter import JobFilter, find_jobs
from finality.core.results.latest_entry import LatestEntry

HOUR = 3_600 * 10**9
JOBS = {
    key: (0, LatestEntry(1, phase, outcome, "c", {}, (), ended))
    for key, phase, outcome, ended in (
        ("acme/dbt/prod/model/churn", "SUCCEEDED", "SATISFIED", str(5 * HOUR)),
        ("acme/dbt/prod/model/churn-2", "FAILED", "VIOLATED", str(3 * HOUR)),
        ("acme/airflow/prod/run/churn", "RUNNING", "", ""),
        ("acme/airflow/prod/run/old", "SUCCEEDED", "SATISFIED", None),
        (job_key("big corp", "dbt", "prod", "model", "fraud"), "SUCCEEDED", "VIOLATED", ""),
    )
}


def found(*words: str, **more: object) -> list[str]:
    """The last parts of the keys that are found."""
    return [job.key.rpartition("/")[2] for job in find_jobs(JOBS, JobFilter(*words, **more))]  # type: ignore[arg-type]


@pytest.mark.parametrize(
    ("pattern", "names"),
    [
        ("", ["churn", "old", "churn", "churn-2", "fraud"]),
        ("churn", ["churn", "churn", "churn-2"]),
        ("*/churn", ["churn", "churn"]),
        ("acme/dbt/*", ["churn", "churn-2"]),
        ("acme/*/run/*", ["churn", "old"]),
        ("acme/dbt/prod/model/churn", ["churn"]),
        ("dbt/*", []),
        ("CHURN", []),
    ],
)
def test_a_pattern_must_match_the_whole_key(pattern: str, names: list[str]) -> None:
    assert found(pattern) == names


def test_tenant_and_source_match_whole_key_parts_encoded_or_not() -> None:
    assert found(tenant="acme", source="dbt") == ["churn", "churn-2"]
    assert found(tenant="big corp") == found(tenant="big%20corp") == ["fraud"]
    assert found(tenant="acm") == found(source="acme") == []


def test_since_filters_by_known_end_time() -> None:
    assert found(since=3 * HOUR) == ["churn", "churn-2"]
    assert found(since=3 * HOUR + 1) == ["churn"]
    assert found(outcome="violated", since=1) == ["churn-2"]
    assert found(outcome="open") == ["churn"]


def test_a_pattern_of_many_stars_costs_little() -> None:
    key = "/".join(["a" * 100] * 5)
    assert find_jobs({key: (0, LatestEntry(1, "", "", "", {}))}, JobFilter("*a" * 250 + "*b")) == []


@pytest.mark.parametrize(
    ("words", "says"),
    [
        ({"outcome": "violted"}, "did you mean VIOLATED"),
        ({"outcome": "open", "since": 1}, "open jobs have no end time"),
        ({"pattern": "x" * 513}, "512"),
        ({"tenant": "x" * 600}, "no job has this tenant"),
    ],
)
def test_a_filter_that_cannot_match_is_rejected(words: dict[str, object], says: str) -> None:
    with pytest.raises(UsageError, match=says):
        JobFilter(**words)  # type: ignore[arg-type]
