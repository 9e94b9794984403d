"""Visits quotas and placement decisions at the API of `support/placement/served_placer.py`."""

from __future__ import annotations

from dashboard_visitor import RANKING, Principal
from open_pages import SCREENS
from playwright.sync_api import Browser, expect


def placement(browser: Browser, base: str) -> list[str]:
    """An engineer sees who borrows quota, and why a job did not get a node."""
    found = []
    for width, scheme, _ in SCREENS:
        visitor = Principal(browser, base, width, scheme)
        page = visitor.page
        visitor.open("/placement")
        expect(page.locator("#quotas tbody th")).to_have_text(["<b>batchBronze", "labSilver", "shopGold"])
        expect(page.locator("#quotas .over")).to_have_count(1)
        expect(page.locator("#placements .timeline > li")).to_contain_text(["Granted on node-5", "Rejected"])
        visitor.look()
        page.screenshot(path=f"placement-{width}-{scheme}.png", full_page=True)
        visitor.open(RANKING)
        expect(page.locator("#placements")).to_contain_text("node-4: the last 3 runs of this series missed")
        visitor.look()
        found += [f"{width}: {one}" for one in visitor.wrong]
        visitor.context.close()
    return found
