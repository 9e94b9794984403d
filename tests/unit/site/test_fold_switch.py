"""Nothing is lost at a site that has been upgraded but has not switched its fold version yet."""

from __future__ import annotations

import json
from collections import Counter
from itertools import islice
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from finality.core.errors import DependencyError, UsageError
from finality.core.interfaces import Delivery, NoStepHook, RawRecord, SourcePartition
from finality.core.log.genesis import FOLD_VERSION
from finality.core.names import Names
from finality.core.records import HISTORY, KIND, REJECTED, Record
from finality.kafka import event_writer
from finality.runtime.build_ingest import chooser, sources_of
from finality.settings import Context
from finality.site import internal_events, replay
from finality.site.changes import fold_switch
from finality.sources.registry import source_by_name
from finality.workers.ingest import Ingest, IngestOptions
from finality.workers.ingest.delays import Delays
from finality.workers.ingest.map_batch import BatchMapper, Session
from support.histories.small_partition import Partition
from support.records.ingest_output import unpacked
from support.records.mapped_files import DATA
from support.records.source_digest import FILES

NOW_MS = 1_900_000_000_000
JOB = "default/s/i/run/1"
EVENT = {"job": JOB, "phase": "FAILED", "series": "nightly", "message": "boom"}
OWN_EVENTS = [
    EVENT | {"at": str(NOW_MS * 10**6), "metrics": {"loss": "NaN"}, "url": "https://ci.example/1"},
    {"job": JOB, "ends_children": True},
    {"job": "default/s/i/run/2", "phase": "RUNNING", "labels": {"finality.dev/order": "a" * 32}},
    {"job": "default/s/i/run/3", "phase": "SUCCEEDED", "conditions": {"finality.fills_slot": False}},
]
SAMPLES = FILES | {
    "dbt": ("dbt/structured-logs.jsonl.gz",),
    "google-borg": ("google-borg-2011/task-events.csv.gz",),
    "openlineage": ("openlineage/events.ndjson.gz",),
}


class Site:
    """A site that began with version 2. folds: the version of each partition, or None while Kafka is down."""

    def __init__(self, monkeypatch, folds):
        self.kafka = None
        self.names = Names()
        self.context = Context(sites={})
        self.genesis = SimpleNamespace(fold_version=2)
        self.folds = folds
        self.questions = 0
        self.sent = []
        monkeypatch.setattr(fold_switch, "tips_of", self.tips)
        for module in (event_writer, replay):
            monkeypatch.setattr(module, "describe", lambda *_: ("", 1))
            monkeypatch.setattr(module, "KafkaAppender", lambda *_, **__: self)

    def tips(self, site):
        self.questions += 1
        if self.folds is None:
            raise DependencyError("no broker responds")
        return {number: SimpleNamespace(fold=fold) for number, fold in enumerate(self.folds)}

    def append(self, partition, key, value, headers):
        self.sent.append((json.loads(value), tuple(headers)))

    def flush(self, timeout_s):
        return 0

    def poll(self):
        return []

    def close(self): ...


def ingested(name, readings, partitions=1):
    """What ingest writes for the values and headers of a source's records, which have waited for a day."""
    site = SimpleNamespace(names=Names(), context=Context(sites={}))
    place = SourcePartition(site.names.raw(name), "A" * 22, 0)
    delays = Delays(lambda: (NOW_MS + 86_400_000) * 10**6)
    mapper = BatchMapper(partitions, chooser(site, sources_of(site.context)), {}, 10**6, Counter(), delays=delays)
    batch = [RawRecord(place, Record(0, offset, None, *one, NOW_MS)) for offset, one in enumerate(readings)]
    return [out for out in mapper.map(batch, {place: Session(0)}) if (KIND, REJECTED) not in out.headers]


def samples_of(name, headers=()):
    if name == "canonical":
        return [(json.dumps(event).encode(), headers) for event in OWN_EVENTS]
    readings = [reading for file in SAMPLES[name] for reading in islice(source_by_name(name).read(DATA / file), 150)]
    return [(reading.value, (*reading.headers, *headers)) for reading in readings]


def folded(version, written):
    """The jobs that a partition knows after these records, and its rejections. Below 6, the verifier folds them."""
    part = Partition(None, version)
    for out in written:
        part.record(dict(out.headers)[KIND], out.value, out.headers)
    jobs = {item.partition(b"\0")[0] for item in part.fold.state.items() if item.startswith(b"j/")}
    return jobs, [entry for entry in part.entries if entry["kind"] == "rejected"]


@pytest.mark.parametrize("headers", [(), ((HISTORY, b"true"),)], ids=["live", "imported"])
@pytest.mark.parametrize("name", ["canonical", *SAMPLES])
def test_versions_4_and_5_accept_everything_that_ingest_writes(name, headers):
    written = ingested(name, samples_of(name, headers))
    jobs, _ = folded(FOLD_VERSION, written)
    assert jobs
    for version in (4, 5):
        assert folded(version, written) == (jobs, [])


def test_version_3_would_reject_what_ingest_writes():
    _, rejections = folded(3, ingested("canonical", samples_of("canonical")))
    assert {entry["code"] for entry in rejections} == {"BAD_EVENT"}


@pytest.mark.parametrize("folds", [[1, 1], [3, 3], [7, 3], None])
def test_ingest_reads_nothing_until_the_last_partition_has_switched_and_logs_why(monkeypatch, folds):
    site = Site(monkeypatch, folds)
    place = SourcePartition("raw.canonical", "A" * 22, 0)
    record = RawRecord(place, Record(0, 0, None, json.dumps(EVENT).encode(), ()))
    group = Mock(poll=Mock(return_value=[record]), opened=lambda: [(place, 0)], closed=list)
    appender = Mock(poll=lambda: [Delivery(0, 0, 0, "")])
    clock = Mock(monotonic_ns=Mock(return_value=0), wall_ns=lambda: 0)
    log = Mock()
    options = IngestOptions(is_accepted=fold_switch.FoldSwitch(site, clock.monotonic_ns).is_done)
    source = source_by_name("canonical")
    ingest = Ingest(group, appender, 1, lambda *_: source, clock, NoStepHook(), options=options, log=log)
    assert [ingest.step() for _ in range(3)] == [0, 0, 0]
    assert not group.poll.called
    assert not group.commit.called
    (warning,) = log.event.call_args_list
    assert "the records stay in their topics" in warning.args[1]

    site.folds = [7, 7]
    clock.monotonic_ns.return_value = 10**9
    assert ingest.step() == 1
    assert json.loads(appender.append.call_args.args[2]) == EVENT
    assert [call.args[0] for call in log.event.call_args_list] == ["ingest_awaits_switch", "ingest_switched"]


def test_imports_and_own_events_wait_unchanged_in_the_source_topic(monkeypatch, tmp_path):
    site = Site(monkeypatch, [2, 2])
    (tmp_path / "events").write_text(json.dumps(EVENT))
    internal_events.OwnEvents(site).send([EVENT])
    list(replay.send_files(site, "canonical", [tmp_path / "events"], history=True))
    assert site.sent == [(EVENT, ()), (EVENT, ((HISTORY, b"true"),))]


def test_an_event_that_ends_children_reaches_every_partition():
    written = ingested("canonical", [(json.dumps(OWN_EVENTS[1]).encode(), ())], partitions=3)
    assert [(partition, json.loads(value)["ends_children"]) for partition, value in unpacked(written)] == [
        (partition, True) for partition in range(3)
    ]


def test_fold_version_is_polled_rarely_and_not_after_the_switch(monkeypatch):
    site = Site(monkeypatch, [2])
    now = [0]
    switch = fold_switch.FoldSwitch(site, lambda: now[0])
    assert not switch.is_done()
    site.folds = [4]
    assert not switch.is_done()
    for now[0] in (2 * 10**9, 9 * 10**9):
        assert switch.is_done()
    site.genesis.fold_version = 4
    assert fold_switch.FoldSwitch(site).is_done()
    assert site.questions == 2


def test_a_command_that_the_fold_may_not_know_is_not_sent(monkeypatch):
    with pytest.raises(UsageError, match="a rollout must wait until the upgrade of this site is complete"):
        fold_switch.require_switch(Site(monkeypatch, [7, 2]), "a rollout")
    fold_switch.require_switch(Site(monkeypatch, [4, 4]), "a rollout")
