"""Four DAGs: one whose task succeeds at its second try only, two that keep failing, and one that nobody begins."""

from __future__ import annotations

from datetime import datetime
from typing import Any

from airflow.sdk import dag, task


@task(retries=0)
def load(**context: Any) -> None:
    """Needs somebody who lets it go again."""
    if context["ti"].try_number == 1:
        raise RuntimeError("on purpose")


@task(retries=0)
def fail() -> None:
    """Fails at every try."""
    raise RuntimeError("on purpose")


@task
def finish() -> None:
    """Succeeds."""


@task
def write(**context: Any) -> str:
    """Succeeds if its run has a logical date."""
    return context["ds"]


@dag(schedule=None, start_date=datetime(2026, 1, 1), catchup=False)
def nightly() -> None:
    """Fails first."""
    load() >> finish()


@dag(schedule=None, start_date=datetime(2026, 1, 1), catchup=False)
def hopeless() -> None:
    """Fails in each new run."""
    load()


@dag(schedule=None, start_date=datetime(2026, 1, 1), catchup=False)
def stubborn() -> None:
    """Fails again when it is cleared."""
    fail()


@dag(schedule=None, start_date=datetime(2026, 1, 1), catchup=False)
def report() -> None:
    """Has no schedule of its own."""
    write()


nightly()
hopeless()
stubborn()
report()
