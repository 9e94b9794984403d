"""A run's page lists its attempts. The server has the runs of `support/api/retried_runs.py`. It saves screenshots."""

from __future__ import annotations

import re

from dashboard_visitor import Principal
from playwright.sync_api import Browser, expect

RUNS = "/jobs/acme/canonical/nightly/training"


def attempts(browser: Browser, base: str) -> list[str]:
    """One run's retry was cancelled, one has more attempts than its entry lists, and one has a single attempt."""
    visitor = Principal(browser, base)
    page = visitor.page
    rows = page.locator("#attempts tbody tr")

    visitor.open(f"{RUNS}/retried")
    expect(rows).to_have_text(
        [
            re.compile(r"Attempt 1Failedfailed.*\d\d:00:002\smin.*KeyError: '<b>id'"),
            re.compile(r"Attempt 2FailedDecides the outcomesucceeded.*accuracy: 0.5, required at least 0.92"),
            re.compile(r"Attempt 3Cancelledcancelled"),
        ]
    )
    expect(rows.first.locator("time")).to_have_attribute("datetime", re.compile("T08:00:00"))
    expect(page.locator("#attempts b")).to_have_count(0)
    expect(page.locator("#attempts caption")).not_to_contain_text("not listed")
    expect(page.locator("#history").get_by_text(re.compile(r"Attempt \d started"))).to_have_count(3)
    expect(page.locator("#history li").last).to_contain_text("Attempt 3 reported cancelled")
    expect(page.locator("#history")).not_to_contain_text("Later events added details")
    visitor.look_at_both_widths("attempts")

    visitor.open(f"{RUNS}/many")
    expect(rows).to_have_count(11)
    expect(rows.first).to_contain_text("Decides the outcome")
    expect(page.locator("#attempts caption")).to_contain_text("2 other attempts are not listed.")

    visitor.open(f"{RUNS}/single")
    expect(page.locator("#attempts")).to_have_count(0)
    return visitor.wrong
