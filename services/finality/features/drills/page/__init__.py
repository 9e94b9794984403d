"""Renders a drill's `report.json` as `report.html`, a single file that loads no other resources."""

from finality.features.drills.page.whole_page import page_of

__all__ = ["page_of"]
