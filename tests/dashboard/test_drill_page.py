"""The page of a drill in a real browser: it fits, loads nothing, can be printed and read out."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from finality.features.drills.page import page_of
from support.cases.drill_reports import REPORTS
from support.servers.environments import clean_variables, programs_of
from support.web.chromium import chromium

OPEN = Path(__file__).with_name("open_pages.py")
USUAL = ["missed", "hostile"]  # each page takes ten seconds
NEEDS_CHROMIUM = pytest.mark.skipif(
    not shutil.which("chromium") and not os.environ.get("CI"),
    reason="Chromium is not installed. Only CI installs it, because that needs root.",
)
BAD = """<!DOCTYPE html><html><title>Bad</title><body><img src="https://nowhere.invalid/x.png">
<p style="width: 2000px">wide</p><script>console.error("said")</script></body></html>"""


@pytest.mark.parametrize(
    "names",
    [
        pytest.param(USUAL, marks=NEEDS_CHROMIUM),
        pytest.param(sorted(REPORTS.keys() - USUAL), marks=pytest.mark.release),
    ],
)
def test_drill_page_passes_the_browser_checks(tmp_path: Path, names: list[str]) -> None:
    pages = {name.replace(" ", "-"): page_of(REPORTS[name]) for name in names} | {"bad": BAD}
    for name, text in pages.items():
        (tmp_path / f"{name}.html").write_text(text)
    command = [programs_of("browser") / "python", OPEN, chromium(), *sorted(tmp_path.glob("*.html"))]
    done = subprocess.run(command, env=clean_variables(), check=False, capture_output=True, text=True, timeout=540)
    assert done.returncode == 0, done.stderr
    troubles = json.loads(done.stdout)
    assert troubles.keys() == pages.keys()
    seen = " ".join(troubles.pop("bad"))  # what would be found, were it there
    assert [word for word in ("request: https", "too wide", "sideways", "said", "image-alt") if word not in seen] == []
    assert {name: said for name, said in troubles.items() if said} == {}
