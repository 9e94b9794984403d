"""The source of an earlier release, which runs with today's packages."""

from __future__ import annotations

import io
import os
import subprocess
import sys
import tarfile
from pathlib import Path

from support.cases.running import Running
from support.tree import ROOT

LAST_RELEASE = "e615541a"


def unpack_source(commit: str, folder: Path, *more: str) -> Path:
    """Write the source of a commit, and `more` of its paths, below the folder, and return its root."""
    words = ["git", "archive", commit, "services", "deploy", *more]  # The package links to a file in `deploy`.
    with tarfile.open(fileobj=io.BytesIO(subprocess.check_output(words, cwd=ROOT))) as archive:
        archive.extractall(folder / commit, filter="data")
    return folder / commit


def start_released(source: Path, log: Path, config: Path, *words: str) -> Running:
    """Start a command of the release whose source `unpack_source` has returned."""
    command = [sys.executable, "-m", "finality", "--config", str(config), *words]
    variables = {**os.environ, "PYTHONPATH": str(source / "services")}
    return Running(f"{words[0]} of {source.name}", command, log, variables=variables, fresh=True)
