"""An archive's files without servers: overlaps, missing files, accepted losses, bad locations and a failing store."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest
from msgspec.structs import replace

from aged.aged_history import HOME, AgedHistory
from finality.core.errors import DependencyError, IntegrityFault, UsageError
from finality.core.hashing import encode
from finality.core.log.input_loss import InputLoss
from finality.core.records import COMMAND, KIND, Record
from finality.features.archive.check import verify_archived
from finality.features.archive.layout import FORMAT, Span, Stream, Track, line_of, streams_in
from finality.features.archive.service import Archiver
from finality.features.archive.store import FolderStore, open_store
from finality.options import ArchiveOptions
from finality.runtime.service_log import SERVICE_LOG
from finality.settings import Context, Site
from support.command import finality
from support.waiting import until


class Archive:
    """The history in a folder, with the input in segments of 30 records."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.store = FolderStore(folder)
        self.history = AgedHistory()
        self.stream = Stream(FORMAT, *HOME, "0123abcd", 1, self.history.genesis.decode())
        self.stream.save(self.store)
        self.add("control", [self.history.input[0], Record(0, 1, None, self.history.command, ((KIND, COMMAND),))])
        self.add("log", self.history.log)
        for at in range(0, len(self.history.input), 30):
            self.add("input", self.history.input[at : at + 30])
        for snapshot in self.history.snapshots:
            self.track("snapshots").add_snapshot(snapshot, 1)

    def track(self, kind: str) -> Track:
        return Track(self.store, self.stream, kind, 0)

    def add(self, kind: str, records: list[Record]) -> None:
        self.track(kind).add_segment(Span(records[0].offset, records[-1].offset + 1), 1, list(map(line_of, records)))

    def file(self, kind: str, number: int) -> Path:
        return self.folder / self.track(kind).folder / self.track(kind).files[number].name

    def checks(self) -> list[str]:
        verdict = verify_archived(ArchiveOptions(str(self.folder)), self.stream, 0)
        return [row["check"] for row in verdict["ranges"]] if verdict["ok"] else [verdict["difference"]["class"]]


@pytest.fixture
def archive(tmp_path: Path) -> Archive:
    return Archive(tmp_path)


def test_any_bytes_and_nulls_are_read_back_as_they_were(archive: Archive) -> None:
    record = Record(0, 500, None, bytes(range(256)), [("é", None), ("a", b""), ("a", b"\n\xff")], 7)
    archive.add("log", [record])
    assert list(archive.track("log").records(500)) == [record]


def test_overlapping_files_of_two_writers_yield_each_record_once(archive: Archive) -> None:
    for first, end in ((0, 10), (20, 70), (35, 40)):
        archive.add("input", archive.history.input[first:end])
    assert [record.offset for record in archive.track("input").records(5)] == list(range(5, len(archive.history.input)))
    assert archive.checks() == ["recomputed"]
    archive.file("input", 4).write_bytes(b"a redundant file is checked too")
    with pytest.raises(IntegrityFault, match="does not match the hash"):
        archive.checks()


def test_old_files_may_expire_but_none_may_be_missing_in_between(archive: Archive) -> None:
    archive.file("input", 0).unlink()
    assert archive.checks() == ["chain", "recomputed"]
    archive.file("input", 1).unlink()
    with pytest.raises(IntegrityFault, match=r"ARCHIVE_DAMAGED.* no file for the offsets 60 to 89"):
        archive.checks()


def test_input_that_ends_before_the_log_is_a_difference(archive: Archive) -> None:
    archive.file("input", -1).unlink()
    assert archive.checks() == ["INPUT"]


def test_input_that_the_site_skipped_is_not_recomputed(archive: Archive) -> None:
    command = encode(InputLoss(HOME, 0, 45, 70, 50, 46).command(1, 2))
    archive.add("control", [Record(0, 2, None, command, ((KIND, COMMAND),))])
    assert archive.checks() == ["recomputed", "chain", "recomputed"]


def test_a_newer_format_is_refused(archive: Archive) -> None:
    replace(archive.stream, format=FORMAT + 1).save(archive.store)
    with pytest.raises(UsageError, match="has format 2"):
        streams_in(archive.store)


@pytest.mark.parametrize(
    ("words", "text"),
    [
        (("--archive", "nothing"), "there is no archive at nothing"),
        (("--archive", "gs://bucket"), "use a folder or s3://BUCKET/PREFIX"),
        (("--archive", ".", "--site", "there"), "has no site 'there'; it has here"),
        (("--archive", ".", "--partition", "1"), "there is no partition 1"),
        (("--archive", ".", "--against", "dr"), "cannot be combined"),
    ],
)
def test_wrong_usage_gives_a_one_line_error(archive: Archive, words: tuple[str, ...], text: str) -> None:
    done = finality("verify", *words, folder=archive.folder)
    assert done.code == 2, done
    assert text in done.err, done
    assert done.err.count("\n") == 1, done


def test_a_bucket_needs_a_name_and_the_extra(monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(UsageError, match="no valid bucket"):
        open_store(ArchiveOptions("s3:///prefix"))
    monkeypatch.setitem(sys.modules, "finality.features.archive.bucket", None)
    with pytest.raises(UsageError, match="needs the extra 's3'"):
        open_store(ArchiveOptions("s3://audit"))


def test_an_unusable_folder_is_reported_without_stopping_the_process(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    with pytest.raises(DependencyError, match="cannot write a/b"):
        FolderStore(tmp_path / "file").put("a/b", b"")
    archiver = Archiver(Context({"here": Site({})}, archive=ArchiveOptions(str(tmp_path / "file"))))
    try:
        until(lambda: archiver.step() or "not_archiving" in SERVICE_LOG.states, "the state not_archiving")
        assert "cannot list streams" in SERVICE_LOG.states["not_archiving"]
    finally:
        archiver.close()
        SERVICE_LOG.ends("not_archiving")
