"""The index says where a job's entries are, and a history is the same with any index or none."""

from contextlib import closing
from functools import partial

import pytest

from finality.core.event import Event
from finality.core.log.genesis import decode_genesis
from finality.core.log.read_entries import LogView
from finality.core.names import Names
from finality.index import job_history
from finality.index.follow_log import LogFollower
from finality.index.read_index import IndexReader
from finality.index.tables import open_tables
from finality.index.write_index import IndexWriter
from finality.kafka import read_backwards
from support.histories.borg_history import HOME, encoded_event
from support.histories.log_history import MemoryLog, certified_log

SHORT = "acme/canonical/prod/run/short"
RETRIED = "acme/canonical/prod/run/retried"
UNKNOWN = "acme/canonical/prod/run/unknown"


def events():
    yield Event(job=SHORT, phase="RUNNING", at="1", labels={"job": RETRIED, "error": "NO_SUCH_JOB"})
    for number in range(1, 91):
        yield Event(job=f"acme/canonical/prod/run/{number}", phase="SUCCEEDED", at=str(number))
        if number > 10:
            yield Event(job=RETRIED, phase="FAILED", at=str(number), attempt=number - 10)
    yield Event(job=SHORT, phase="SUCCEEDED", at="99")


GENESIS, LOG = certified_log(map(encoded_event, events()), 1, settle="0")


class Site:
    """One partition. `reads` counts the records that were fetched."""

    genesis_value = GENESIS
    genesis = decode_genesis(GENESIS)
    home = HOME
    names = Names.of("finality")
    kafka = None
    is_mirrored = False

    def __init__(self, path):
        self.path = path
        self.reads = 0

    def records(self, kind, partition, start=0):
        return self.read(None, kind, partition, start, upto=len(LOG))

    def read(self, kafka, topic, partition, start, upto):
        self.reads += upto - start
        return LOG[start:upto]

    def index(self, upto=None):
        writer = IndexWriter(open_tables(self.path, "history"))
        log = MemoryLog(LOG[:upto])
        with closing(LogFollower(writer, {0: LogView(GENESIS, 0, HOME)}, log, lambda *_: None)) as follower:
            while follower.step(0):
                pass

    def change(self, sql):
        with closing(open_tables(self.path, "history")) as base:
            base.execute(sql)

    def history(self, key):
        self.reads = 0
        with closing(IndexReader(self.path)) as index:
            return job_history.history_of(self, index, key, [0])[1]


@pytest.fixture
def site(tmp_path, monkeypatch):
    site = Site(tmp_path / "index.sqlite")
    for module in (job_history, read_backwards):
        monkeypatch.setattr(module, "read_to_end", site.read)
        monkeypatch.setattr(module, "start_offsets", lambda *_: {0: 0})
    monkeypatch.setattr(job_history, "end_offsets", lambda *_: {0: len(LOG)})
    monkeypatch.setattr("finality.site.jobs.saved_state", lambda *_: None)
    return site


def entries_of(key):
    read = partial(LogView.read, LogView(GENESIS, 0, HOME))
    return [entry for records in map(read, LOG) for entry in records if entry.decoded().get("job") == key]


def test_a_current_index_leads_to_the_blocks_of_a_job_and_no_others(site):
    site.index()
    assert site.history(SHORT) == entries_of(SHORT)
    assert site.reads == len(entries_of(SHORT)) == 2
    assert site.history(UNKNOWN) == []
    assert site.reads == 0


@pytest.mark.parametrize("upto", [3, 40, None])
@pytest.mark.parametrize("key", [SHORT, RETRIED])
def test_the_log_supplies_what_the_index_has_not_read(site, key, upto):
    site.index(upto)
    assert site.history(key) == entries_of(key)


def test_the_offsets_of_a_job_with_many_blocks_take_little_room(site):
    site.index()
    assert len(entries_of(RETRIED)) > 64
    with closing(IndexReader(site.path)) as index:
        assert index.ask(lambda base: base.execute("select max(length(blocks)) from entries").fetchone()[0]) < 20


@pytest.mark.parametrize(
    "sql",
    [
        "update entries set blocks = null",
        f"update entries set blocks = '1:{len(LOG) - 1}'",
    ],
    ids=["an earlier release has stored the job", "an earlier release has changed it"],
)
def test_unknown_offsets_lead_to_a_scan(site, sql):
    site.index()
    site.change(sql)
    assert site.history(SHORT) == entries_of(SHORT)


def test_a_job_that_the_index_no_longer_keeps_is_found_in_the_log(site):
    site.index()
    with closing(IndexWriter(open_tables(site.path, "history"))) as writer:
        assert writer.prune(-(10**9), 0, 1_000)
        writer.note_loss(1)
    assert site.history(SHORT) == entries_of(SHORT)
