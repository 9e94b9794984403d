"""What a stranger does with the folder of a drill's report: he computes it again, and finds whatever was changed."""

from __future__ import annotations

import gzip
import shutil
from pathlib import Path

from support.command import faults_of, finality

__all__ = ["a_changed_byte_is_found", "is_proved"]


def is_proved(folder: Path, key: str, around: Path) -> None:
    """`drills verify` accepts a copy, where nothing else of the drill is."""
    away = around / "away"
    shutil.copytree(folder, away / "copy")
    done = finality("drills", "verify", away / "copy", "--key", key, "--json", folder=away, seconds=900)
    assert done.code == 0, done
    assert faults_of("drills-verify", done.document) == []


def a_changed_byte_is_found(folder: Path, key: str, around: Path) -> None:
    """One byte of a raw record is changed: its file is named, exit 4."""
    raw = folder / "raw" / "dr" / "log.ndjson.gz"
    packed = raw.read_bytes()
    rows = gzip.decompress(packed)
    raw.write_bytes(gzip.compress(rows[:-20] + bytes([rows[-20] ^ 1]) + rows[-19:]))
    found = finality("drills", "verify", folder, "--key", key, folder=around)
    assert (found.code, "raw/dr/log.ndjson.gz" in found.err) == (4, True), found
    raw.write_bytes(packed)
