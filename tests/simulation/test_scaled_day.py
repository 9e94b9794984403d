"""What `docs/reference/EVIDENCE.md` says of two days of real jobs, played again in the model."""

from __future__ import annotations

import re

import pytest

from support.api.modelled_fleet import by_contracts, by_cpu, by_lag, day_of_jobs, simulate_day
from support.drawn_scaling import PICTURE, render_svg
from support.tree import ROOT

RULES = {
    "met contracts": by_contracts,
    "70 % CPU": lambda: by_cpu(0.7),
    "1 job a worker": lambda: by_lag(1),
    "0.85 jobs a worker": lambda: by_lag(0.85),
    "0.7 jobs a worker": lambda: by_lag(0.7),
}
SLACK_S = 60
PAGE = (ROOT / "docs/reference/EVIDENCE.md").read_text("utf-8")
TOLD = {name: days for name, *days in re.findall(r"^\| (.+?) \| ([\d.]+ %, \d+) \| ([\d.]+ %, \d+) \|$", PAGE, re.M)}


def test_the_page_has_a_line_for_each_rule() -> None:
    assert TOLD.keys() == RULES.keys()
    assert PICTURE.read_text("utf-8") == render_svg(TOLD)


QUICK = (("met contracts", 1), ("70 % CPU", 1))
DAYS = [
    pytest.param(name, day, marks=() if (name, day) in QUICK else pytest.mark.release)
    for name in RULES
    for day in (0, 1)
]


@pytest.mark.parametrize(("name", "day"), DAYS)
def test_simulated_day_matches_the_documented_results(name: str, day: int) -> None:
    found = simulate_day(day_of_jobs(day), RULES[name](), SLACK_S)
    assert f"{found.missed:.2f} %, {found.hours:.0f}" == TOLD[name][day]
