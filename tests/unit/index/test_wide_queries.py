"""A query about one contract does no work for the other contracts of its tenant."""

from contextlib import closing

import pytest

from finality.index.read_index import IndexReader
from finality.index.report_queries import PeriodJobs
from support.wide_site import PERIOD, build_index

pytestmark = pytest.mark.slow
PLACE = ("t1", "load-1")


def steps_of_a_report_row(file):
    """Count the instructions that SQLite runs, which does not depend on the machine's speed."""
    steps = []
    with closing(IndexReader(file)) as jobs, jobs.snapshot(60) as base:
        period = PeriodJobs(base, (PERIOD.since, PERIOD.until))
        list(period.others(PLACE))  # This also reads what all contracts share.
        base.set_progress_handler(lambda: steps.append(1), 1)
        assert period.series(PLACE) == {"load-1"}
        assert period.count_plain(PLACE, period.span, ())
        list(period.others(PLACE))
    return len(steps)


def test_the_row_of_a_contract_costs_the_same_at_a_wider_site(tmp_path):
    for series in (2, 100):
        build_index(tmp_path / str(series), series)
    assert steps_of_a_report_row(tmp_path / "100") < 1.3 * steps_of_a_report_row(tmp_path / "2")
