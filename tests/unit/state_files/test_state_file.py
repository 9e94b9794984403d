"""A replica computes the same with a state file as without one, whatever happens to the file."""

import json
import os
import random
import shutil
import sqlite3
from contextlib import closing

import pytest
from msgspec.structs import replace

from finality.core.errors import CacheDamaged
from finality.core.jobs import finished_jobs, key_index
from finality.core.log.accept_blocks import encode_log_record
from finality.core.log.genesis import Parameters, decode_genesis, encode_genesis
from finality.core.quorum.check_local_copy import start_from_copy
from finality.core.quorum.replica import Replica
from finality.core.records import EVENT, GENESIS, KIND, Record
from finality.state_files import database
from finality.state_files.state_file import FileInUse, StateFile
from finality.state_files.temporary import temporary_records
from support.histories.logs import PRIMARY, LogWriter, two_sites

GENESIS_VALUE = encode_genesis(
    replace(decode_genesis(two_sites()), parameters=Parameters(digest_every=20, max_finished=300))
)


@pytest.fixture(autouse=True)
def _small_pages(monkeypatch):
    monkeypatch.setattr(finished_jobs, "_FULL", 8)
    monkeypatch.setattr(finished_jobs, "_OPEN", 2)
    monkeypatch.setattr(key_index, "_BUCKET_MASK", 7)
    monkeypatch.setattr(database, "_MAX_CHANGES", 16)


def inputs(count, seed=1):
    """Jobs start and end. Some get a late event, which may come after they were forgotten."""
    dice = random.Random(seed)
    yield Record(0, 0, None, GENESIS_VALUE, ((KIND, GENESIS),))
    for offset in range(1, count):
        number = offset // 2
        phase = "SUCCEEDED" if offset % 2 else "RUNNING"
        if dice.random() < 0.1:
            number = dice.randrange(number + 1)
            phase = "FAILED"
        value = {"job": f"t/s/i/k/{number}", "at": str(offset * 10**9), "phase": phase}
        yield Record(0, offset, None, json.dumps(value).encode(), ((KIND, EVENT),))


class History:
    """The input, the certified log and the hashes of a replica that keeps everything in memory."""

    def __init__(self, count=1_600, seed=1):
        self.inputs = list(inputs(count, seed))
        self.log = []
        self.markers = {}
        self.replica = Replica(GENESIS_VALUE, 0, PRIMARY)
        writer = LogWriter(self.replica)
        for record in self.inputs:
            self.replica.feed(record)
            if not self.log:
                self._append(writer.leader(PRIMARY))
            if record.offset % 10 == 9:
                while (block := writer.block(100)) is not None:
                    self._append(block)
            if self.replica.marker is not None:
                self.markers[self.replica.marker.position] = self.replica.marker

    def _append(self, value):
        self.log.append(Record(0, len(self.log), None, encode_log_record(value), ()))
        assert self.replica.read_log(self.log[-1])

    def fold_into(self, file, count):
        replica = Replica(GENESIS_VALUE, 0, PRIMARY, file)
        for record in self.log:
            replica.read_log(record)
        for record in self.inputs[:count]:
            replica.feed(record)
        return replica

    def write(self, path, count):
        with closing(StateFile(path)) as file:
            self.fold_into(file, count)

    def start(self, file, saved_at, log_end=None):
        def log_from(offset):
            return self.log[offset:log_end]

        return start_from_copy(file, GENESIS_VALUE, PRIMARY, self.markers[saved_at], log_from, self.inputs.__getitem__)

    def finish(self, start):
        """Check that a replica that resumes here ends with the same chain and the same finished jobs."""
        replica = Replica.restore(GENESIS_VALUE, 0, PRIMARY, start)
        for record in self.inputs[start.marker.offset + 1 :]:
            replica.feed(record)
        assert replica.chain == self.replica.chain
        assert list(replica.fold.state.tombstones.items()) == list(self.replica.fold.state.tombstones.items())


@pytest.fixture
def history():
    return History()


@pytest.mark.parametrize("saved_at", [960, 1_000, 1_020])
def test_a_replica_resumes_at_the_last_digest_in_its_file(history, tmp_path, saved_at):
    history.write(tmp_path / "own", 1_013)
    with closing(StateFile(tmp_path / "own")) as file:
        start = history.start(file, saved_at)
        assert start.marker == history.markers[1_000]
        assert start.is_unsaved == (saved_at < 1_000)
        history.finish(start)
    with closing(StateFile(tmp_path / "own")) as file:
        assert history.start(file, 1_600).marker == history.markers[1_600]


def test_a_stale_or_uncertified_or_foreign_file_is_not_used(history, tmp_path):
    history.write(tmp_path / "own", 1_013)
    with closing(StateFile(tmp_path / "own")) as file:
        assert history.start(file, 1_600) is None
        assert history.start(file, 960, log_end=history.markers[1_000].block_offset) is None
        assert History(seed=2).start(file, 1_000) is None


EDITS = {
    "a page is missing": "delete from pages where key = (select max(key) - 5 from pages)",
    "a page is duplicated": "insert into pages select key + 1, value from pages order by key desc limit 1",
    "the pages are reordered": "update pages set key = 9999 where key = (select min(key) from pages)",
    "a page is garbage": "update pages set value = x'00ff' where key = (select max(key) from pages)",
    "a page is text": "update pages set value = 'text' where key = (select max(key) from pages)",
    "an item is missing": "delete from items where key = (select min(key) from items)",
    "an item is renamed": "update items set key = 'x' where key = (select min(key) from items)",
    "the commit record is cut": "update commits set value = substr(value, 1, 100)",
    "a table is missing": "drop table pages",
    "a table has other columns": "drop table items; create table items (other)",
}


@pytest.mark.parametrize("edit", EDITS)
def test_an_edited_file_is_rebuilt(history, tmp_path, edit):
    path = tmp_path / "own"
    history.write(path, 1_013)
    with closing(sqlite3.connect(path)) as connection:
        connection.executescript(EDITS[edit])
    with closing(StateFile(path)) as file:
        assert history.start(file, 1_000) is None
        file.discard()
        assert history.fold_into(file, 1_600).chain == history.replica.chain
    with closing(StateFile(path)) as file:
        assert history.start(file, 1_600) is not None


def test_the_stored_keys_are_not_trusted(history, tmp_path):
    history.write(tmp_path / "own", 1_013)
    with closing(sqlite3.connect(tmp_path / "own")) as connection, connection:
        assert connection.execute("update buckets set value = zeroblob(64)").rowcount == 8
    with closing(StateFile(tmp_path / "own")) as file:
        history.finish(history.start(file, 1_000))


@pytest.mark.slow
def test_no_damage_to_the_bytes_changes_a_result(history, tmp_path):
    history.write(tmp_path / "whole", 1_013)
    whole = (tmp_path / "whole").read_bytes()
    dice = random.Random(126)
    rejected = 0
    for number in range(120):
        damaged = bytearray(whole)
        if number % 4 == 0:
            del damaged[dice.randrange(len(whole)) :]
        for _ in range(number % 4):
            damaged[dice.randrange(len(whole))] ^= 1 << dice.randrange(8)
        path = tmp_path / f"damaged-{number}"
        path.write_bytes(damaged)
        with closing(StateFile(path)) as file:
            start = history.start(file, 1_000)
            rejected += start is None
            try:
                start is None or history.finish(start)
            except CacheDamaged:
                rejected += 1
    assert 40 < rejected < 120


@pytest.mark.parametrize("how", ["truncated", "replaced by an older version"])
def test_damage_under_a_running_replica_is_noticed_and_the_file_is_deleted(history, tmp_path, how):
    path = tmp_path / "own"
    history.write(tmp_path / "older", 900)
    file = StateFile(path)
    replica = history.fold_into(file, 1_000)
    connection = file._database.open()
    connection.executescript("pragma wal_checkpoint(truncate); pragma cache_size = 0; pragma shrink_memory")
    if how == "truncated":
        os.truncate(path, 8_192)
    else:
        shutil.copyfile(tmp_path / "older", path)

    def fold_on():
        for record in history.inputs[1_000:]:
            replica.feed(record)
            assert replica.quarantine is None

    with pytest.raises(CacheDamaged, match=f"the state file {path} is damaged"):
        fold_on()
    file.close()
    assert not path.exists()


def test_a_full_disk_loses_nothing_and_the_file_catches_up(history, tmp_path, monkeypatch):
    monkeypatch.setattr(database, "_RETRY_S", 0)
    reports = []
    file = StateFile(tmp_path / "own", reports.append)
    replica = history.fold_into(file, 200)
    file._database.open().execute("pragma max_page_count = 1")
    for record in history.inputs[200:1_400]:
        replica.feed(record)
    assert reports[-1].sqlite_errorcode == sqlite3.SQLITE_FULL
    file._database.open().execute("pragma max_page_count = 1000000")
    for record in history.inputs[1_400:]:
        replica.feed(record)
    assert reports[-1] is None
    assert replica.chain == history.replica.chain
    file.close()
    with closing(StateFile(tmp_path / "own")) as file:
        assert history.start(file, 1_600) is not None


def test_a_file_in_use_is_left_alone(history, tmp_path):
    history.write(tmp_path / "own", 1_013)
    with closing(StateFile(tmp_path / "own")) as file:
        with pytest.raises(FileInUse):
            StateFile(tmp_path / "own")
        history.finish(history.start(file, 1_000))
    assert (tmp_path / "own").exists()


@pytest.mark.parametrize("folder", [".", "missing"])
def test_a_temporary_table_behaves_like_a_dict_even_without_a_folder(tmp_path, monkeypatch, folder):
    monkeypatch.setattr(database, "_MAX_WAITING_BYTES", 3_000)
    dice = random.Random(7)
    table = temporary_records(tmp_path / folder)
    plain = {}
    for number in range(3_000):
        key = b"k\0%d" % dice.randrange(900)
        if dice.random() < 0.6:
            table[key] = plain[key] = dice.choice((0, -number, b"", b"value %d" % number))
        else:
            assert table.pop(key, None) == plain.pop(key, None)
    assert sorted(table.items()) == sorted(plain.items())
    assert (len(table._waiting) < 30) == (folder == ".")
    assert list(tmp_path.iterdir()) == []
