"""A disk that takes no more ends a drill with its report, or with one line and without half a folder."""

from __future__ import annotations

import errno
import json
from pathlib import Path

import pytest

from finality.core.errors import DependencyError
from finality.features.drills.journal import Journal
from finality.features.drills.report import new_folder


def full() -> OSError:
    return OSError(errno.ENOSPC, "No space left on device")


def begin_and_fail(out: Path) -> None:
    with new_folder(out, "a") as folder:
        (folder / "raw").mkdir(parents=True)
        (folder / "report.json").write_text("{")
        raise full()


def test_a_full_disk_leaves_no_partial_drill_folder(tmp_path: Path) -> None:
    with pytest.raises(DependencyError, match=r"No space left on device\); free some disk space"):
        begin_and_fail(tmp_path)
    assert list(tmp_path.iterdir()) == []


def test_the_folder_of_another_drill_is_left_alone(tmp_path: Path) -> None:
    with new_folder(tmp_path, "a") as folder:
        folder.mkdir()
        with pytest.raises(FileExistsError), new_folder(tmp_path, "a"):
            folder.mkdir()
    assert folder.is_dir()


def test_journal_lines_that_hit_a_full_disk_are_written_at_the_end(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "journal.ndjson"
    journal = Journal(path, lambda line: None)
    journal.note("begin")

    def no_room(*words: object, **more: object) -> None:
        raise full()

    with monkeypatch.context() as patch:
        patch.setattr(Path, "open", no_room)
        journal.note("takeover", to="dr", kind="planned")
    journal.end("dr did not answer")
    rows = [json.loads(line) for line in path.read_text().splitlines()]
    assert [row["do"] for row in rows] == ["begin", "takeover", "end"]
    assert rows[-1]["trouble"].startswith("dr did not answer; ")
    assert "No space left on device" in rows[-1]["trouble"]
