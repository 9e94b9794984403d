"""The slots of dialects that have no package to compare with, and of intervals, holidays and pauses."""

from __future__ import annotations

import sys
from datetime import UTC, datetime, timedelta
from itertools import islice
from zoneinfo import ZoneInfo

import pytest
from cronsim import CronSim

from finality.calendar.in_words import next_runs_in_words
from finality.features.schedules.validation_and_slots import fault_of, next_slots
from support.contract_documents import contract

ROME = {"cron": "0 7 * * 1-5", "zone": "Europe/Rome"}


def ns(text):
    return int(datetime.fromisoformat(f"{text}Z").timestamp()) * 10**9


def parsed(expect):
    return contract({"expect": expect}).expect


def times(expect, after, count):
    found = next_slots(parsed(expect), ns(after), count)
    return " ".join(f"{datetime.fromtimestamp(at // 10**9, UTC):%m-%dT%H:%M}" for at in found)


@pytest.mark.parametrize(
    ("expect", "after", "right"),
    [
        ({"cron": "0 5 * * *\n0 5,17 * * 5"}, "2026-05-01T00:00", "05-01T05:00 05-01T17:00 05-02T05:00"),
        ({"cron": "cron(15 10 ? * 6L 2026)", "dialect": "aws"}, "2026-11-01T00:00", "11-27T10:15 12-25T10:15"),
        ({"cron": "0 8 ? * 2-3 *", "dialect": "aws"}, "2026-05-01T00:00", "05-04T08:00 05-05T08:00 05-11T08:00"),
        ({"cron": "0 0 13 * 5", "dialect": "jenkins"}, "2026-01-01T00:00", "02-13T00:00 03-13T00:00 11-13T00:00"),
        ({"every": "90m", "startAt": "2026-05-01T06:00"}, "2026-01-01T00:00", "05-01T06:00 05-01T07:30 05-01T09:00"),
        ({"every": "2d", "startAt": "2026-05-01"}, "2026-05-03T00:00", "05-05T00:00 05-07T00:00 05-09T00:00"),
        (ROME | {"holidays": ["IT"]}, "2026-05-29T00:00", "05-29T05:00 06-01T05:00 06-03T05:00"),
        (ROME | {"holidays": ["DE-BY", "01-07"]}, "2026-01-05T00:00", "01-05T06:00 01-08T06:00 01-09T06:00"),
        (ROME | {"holidays": ["NYSE"]}, "2026-04-02T00:00", "04-02T05:00 04-06T05:00 04-07T05:00"),
        (
            ROME | {"pauses": [{"from": "2026-05-05", "until": "2026-05-06"}, {"from": "2026-05-08T07:00"}]},
            "2026-05-04T00:00",
            "05-04T05:00 05-07T05:00",
        ),
        ({"cron": "0 5 25 12 *", "holidays": ["12-25"]}, "2026-01-01T00:00", ""),
    ],
)
def test_the_next_three_slots_match_the_expected_times(expect, after, right):
    assert times(expect, after, 3) == right


@pytest.mark.parametrize(
    ("cron", "job", "right"),
    [
        ("H 17 * * *", "stuff", "03-21T17:56 03-22T17:56"),
        ("@hourly", "junk", "03-21T17:20 03-21T18:20"),
        ("H H(12-13) * * *", "stuff", "03-22T13:56 03-23T13:56"),
        ("H/15 * * * *", "stuff", "03-21T16:26 03-21T16:41"),
        ("H * * * *\nH * * * *", "seed", "03-21T16:35 03-21T16:56"),
    ],
)
def test_h_has_the_values_that_jenkins_gives_it(cron, job, right):
    """The expected times are those in Jenkins' own CronTabTest."""
    assert times({"cron": cron, "dialect": "jenkins", "jenkinsJob": job}, "2013-03-21T16:21", 2) == right


@pytest.mark.parametrize("cron", ["30 2 * * *", "*/20 1-3 * * *", "0,30 1,2,3 * * *"])
@pytest.mark.parametrize("day", ["2026-03-27", "2026-10-23"])
def test_five_fields_keep_their_slots_from_any_start_around_a_clock_change(cron, day):
    begin = datetime.fromisoformat(f"{day}T00:00Z")
    every = [int(at.timestamp()) * 10**9 for at in islice(CronSim(cron, begin.astimezone(ZoneInfo("Europe/Rome"))), 80)]
    expect = parsed({"cron": cron, "zone": "Europe/Rome"})
    for step in range(100):
        after = int((begin + timedelta(minutes=53 * step)).timestamp()) * 10**9
        assert next_slots(expect, after, 3) == sorted({at for at in every if at > after})[:3]


def test_without_the_package_a_country_is_rejected_and_dates_work(monkeypatch):
    monkeypatch.setitem(sys.modules, "holidays", None)
    assert "finality[holidays]" in fault_of(parsed(ROME | {"holidays": ["PT"]}))[2]
    assert times(ROME | {"holidays": ["PT"]}, "2026-05-01T00:00", 1) == ""
    assert times(ROME | {"holidays": ["2026-05-01"]}, "2026-05-01T00:00", 1) == "05-04T05:00"


def test_the_next_runs_are_described_in_plain_text():
    now = ns("2026-03-28T00:00")
    assert next_runs_in_words(parsed({"cron": "0 22 * * *", "zone": "Europe/Rome", "finishBy": "06:00"}), now)[:2] == [
        "next run: Saturday 28 March 2026 at 22:00 Europe/Rome, to finish by Sunday at 06:00",
        "then: Sunday 29 March 2026 at 22:00 Europe/Rome, to finish by Monday at 06:00",
    ]
    assert "succeed at least every 6h" in next_runs_in_words(parsed({"successEvery": "6h"}), now)[0]
    assert next_runs_in_words(parsed(ROME | {"pauses": [{"from": "2026-01-01"}]}), now) == [
        "no further run is expected"
    ]
