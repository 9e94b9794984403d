"""Prints the answer to `finality --version`."""

from __future__ import annotations

import sys

from finality import __version__
from finality.accelerator import ACCELERATOR


def show_version() -> None:
    """Print the version, and on standard error whether the accelerator is in use."""
    sys.stdout.write(f"finality {__version__}\n")
    sys.stdout.flush()
    sys.stderr.write(f"accelerator: {ACCELERATOR.status}\n")
