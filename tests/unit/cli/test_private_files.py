"""Other users of the machine cannot read the files in which Finality saves jobs' records, whatever the umask is."""

import base64
import os
from unittest.mock import MagicMock

import pytest

from finality.cli import dead_letters, site_fork
from finality.cli.main import command_line
from finality.features.archive.store import FolderStore
from finality.features.drills.production import lifecycle


@pytest.fixture(autouse=True)
def open_umask():
    before = os.umask(0)
    yield
    os.umask(before)


def mode_of(path):
    return path.stat().st_mode & 0o777


def test_the_files_of_an_archive_are_private(tmp_path):
    FolderStore(tmp_path / "archive").put("notes/stream/0/first.ndjson.gz", b"the key that signs senders")
    assert mode_of(tmp_path / "archive/notes/stream/0/first.ndjson.gz") == 0o600


def test_the_folder_of_a_production_drill_is_private(tmp_path, monkeypatch):
    monkeypatch.setattr(lifecycle, "Journal", MagicMock(side_effect=InterruptedError))
    with pytest.raises(InterruptedError):
        lifecycle._report(MagicMock(), MagicMock(), tmp_path / "drills/one", print, "")
    assert mode_of(tmp_path / "drills/one") == 0o700


def test_a_saved_dead_letter_is_private(tmp_path, monkeypatch):
    monkeypatch.setattr(dead_letters, "_document", dict)
    monkeypatch.setattr(dead_letters.Target, "run", lambda *_: {"value": base64.b64encode(b"password=secret").decode()})
    words = ["dead-letters", "show", "0:1", "--json", "--save", str(tmp_path / "record.bin")]
    command_line("dead-letters")(words, standalone_mode=False)
    assert (tmp_path / "record.bin").read_bytes() == b"password=secret"
    assert mode_of(tmp_path / "record.bin") == 0o600


def test_the_saved_records_of_a_fork_are_private(tmp_path):
    with site_fork._open(tmp_path / "fork.ndjson") as file:
        file.write("é\n")
    assert (tmp_path / "fork.ndjson").read_text("utf-8") == "é\n"
    assert mode_of(tmp_path / "fork.ndjson") == 0o600
