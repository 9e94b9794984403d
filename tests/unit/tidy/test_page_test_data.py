"""The manual lists the data sets that tests read from outside the repository."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from support.tree import ROOT, python_files, text_of

PAGE = (ROOT / "docs/internals/TEST-DATA.md").read_text("utf-8")
ROWS = re.findall(r"^\| (`.*?) \|(.*)$", PAGE, re.M)
USE = re.compile(r'(?:outside_data(\.parent)?|"FINALITY_DATA", ""\)\)) / "([\w-]+)')


def test_every_folder_that_a_test_reads_is_listed() -> None:
    uses = [use for path in python_files() for use in USE.findall(text_of(path) or "")]
    used = {f"../{folder}/" if is_beside else f"{folder}/" for is_beside, folder in uses}
    listed = {folder for folders, _ in ROWS for folder in re.findall(r"`(.*?)`", folders)}
    assert "slurm-xdmod/" in used
    assert used - listed == set()


@pytest.mark.outside_data
def test_the_listed_files_exist(outside_data: Path) -> None:
    assert ROWS
    for folders, origin in ROWS:
        for folder in re.findall(r"`(.*?)`", folders):
            assert (outside_data / folder).is_dir()
            for name in re.findall(r"`([\w.-]+\.(?:gz|tgz|ndjson))`", origin):
                assert list((outside_data / folder).rglob(name)), name
