"""The browser in which pages are tried."""

from __future__ import annotations

import shutil

from support.engine.installing import install_packages

__all__ = ["chromium"]


def chromium() -> str:
    """Its path; it is installed where there is none."""
    if not shutil.which("chromium"):
        install_packages(["chromium"])
    found = shutil.which("chromium")
    assert found, "the package chromium has no such program"
    return found
