"""The line on real servers: what each service makes of a CPU second, beside Kafka Streams, and how old an outcome is.

One broker with a full JVM, one Redis, four partitions, one voter; all 158,120 Borg events, against the built-in
contract. In each round every service of ours works alone through a namespace of its own that was filled before, then
the others do with the same events; so all of a round is measured within the same minutes. CPU seconds are those of the
process that is measured, its client's threads included. Each is compared twice: new processes, whose start counts (a
JVM compiles what it runs), over four times the events; and such that have long been running.

| who | reads |
| --- | --- |
| ingest, reconciler, projector | raw rows; the input log; the certified log. The *line* is all three |
| Kafka Streams, same work (`peer/SameWork.java`) | the very input log that the reconciler has just read |
| Kafka Streams, last phase only (`peer/MinimalFold.java`), and the bare loop | a topic with one record for each event |
"""

from __future__ import annotations

import resource
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Iterable
from contextlib import ExitStack, closing
from pathlib import Path

import msgspec
from confluent_kafka import Message, TopicPartition

from bench.bench_latency import latency
from bench.bench_rounds import BARE, INGEST, MINIMAL, RECONCILER, SAME, TOPICS, WARM_ROUNDS, Rounds
from bench.bench_rows import Table
from bench.bench_site import PARTITIONS, Follower, Spent, drive, new_site
from bench.peer.bench_bare import BareLoop
from bench.peer.bench_streams import StreamsPeer, compile_peers, new_topic
from finality.core.job_key import partition_of
from finality.kafka.client.appender import KafkaAppender
from finality.kafka.client.connection import KafkaSettings, open_consumer, open_producer
from finality.kafka.client.read_to_end import end_offsets, read_to_end
from finality.kafka.client.reader import CONSUMER
from finality.lab.stack import Stack
from finality.lab.stack.broker import LARGE_JVM
from finality.runtime.build import ingest_of, reconciler_of
from finality.runtime.build_projector import plain_projector_of
from finality.site.open_site import OpenSite
from finality.site.replay import send_files
from support.histories.borg_history import SAMPLE, event_records, sample_events

OUTCOMES = {"SATISFIED": 29_782, "CANCELLED": 19_570, "VIOLATED": 682}
_ROUNDS = 5
_RATE = 1_000  # events a second, while ages of outcomes are measured


class _Said(msgspec.Struct):
    """What Kafka Streams wrote of a job."""

    job: str
    phase: str = ""
    outcome: str = ""


def fold_line(site: OpenSite, rounds: Rounds, contracts: int = 0) -> None:
    """One round of our own services on filled raw topics. With contracts, it lasts until all jobs have settled."""
    project(site, reconcile(site, rounds, contracts), rounds, contracts)


def reconcile(site: OpenSite, rounds: Rounds, contracts: int) -> dict[int, int]:
    """Run ingest and then the reconciler. Return the index of each partition's last entry."""
    ingest_all(site, rounds)
    return fold_input(site, rounds, contracts)


def ingest_all(site: OpenSite, rounds: Rounds) -> None:
    """Run ingest until it has written all events of a round."""
    ingest = ingest_of(site)
    rounds.add(INGEST, drive(ingest.step, lambda: ingest.counts["events"] >= rounds.events, "ingest"))
    ingest.close()
    assert ingest.counts["rejected"] == 0


def fold_input(site: OpenSite, rounds: Rounds, contracts: int) -> dict[int, int]:
    """Run the reconciler to the end of its input. Return the index of each partition's last entry."""
    ends = end_offsets(site.kafka, site.names.topic("input"), list(range(site.genesis.partitions)))
    loop = reconciler_of(site, "r1", "0/1")
    replicas = [seat.replica for seat in loop.seats.values()]

    def done() -> bool:
        if contracts and any(replica.fold.state.jobs for replica in replicas):
            return False
        return all(replica.input.position >= ends[replica.partition] and not replica.window for replica in replicas)

    rounds.add(RECONCILER, drive(loop.step, done, "the reconciler"))
    loop.close()
    return {replica.partition: replica.tip.index for replica in replicas}


def project(site: OpenSite, ends: dict[int, int], rounds: Rounds, contracts: int) -> None:
    """The published log as output topics, in transactions."""
    loop = plain_projector_of(site, "0/1")

    def done() -> bool:
        written = sum(count for name, count in loop.counts.items() if name.startswith("written."))
        is_at_end = all(max(tails.values()) >= ends[partition] for partition, tails in loop.marks.items())
        return is_at_end and written >= sum(ends.values()) - contracts * len(ends)  # Control entries go to no topic.

    rounds.add(TOPICS, drive(loop.step, done, "the projector"))
    loop.close()


def check_log(site: OpenSite, expected: Counter[str]) -> None:
    """The outcomes in the certified log must be the known ones."""
    with closing(Follower(site)) as follower:
        found = follower.count()
    assert found == expected, f"the outcomes of the reconciler are not the known ones: {found}"


def _said(kafka: KafkaSettings, topic: str) -> Iterable[_Said]:
    """What Kafka Streams wrote last about each job."""
    decode = msgspec.json.Decoder(_Said).decode
    words = {}
    for partition in range(PARTITIONS):
        for record in read_to_end(kafka, topic, partition, isolation="read_committed"):
            one = decode(record.value or b"")
            words[one.job] = one
    return words.values()


def outcomes_in(kafka: KafkaSettings, topic: str) -> Counter[str]:
    """How many jobs ended how, according to Kafka Streams."""
    return Counter(one.outcome for one in _said(kafka, topic) if one.outcome)


def _fill(kafka: KafkaSettings, topic: str) -> int:
    """One record for each event, as in an input log without packs; how many."""
    targets: list[list[object]] = [[] for _ in range(PARTITIONS)]
    for event in sample_events():
        targets[partition_of(event.key, PARTITIONS)].append(event)
    appender = KafkaAppender(kafka, topic, linger_ms=5, message_timeout_s=60)
    for partition, events in enumerate(targets):
        for number, record in enumerate(event_records(events)):
            appender.append(partition, record.key, record.value, record.headers)
            if number % 500 == 0:
                appender.poll()
    assert appender.flush(60) == 0
    appender.close()
    return sum(map(len, targets))


def _fold_bare(kafka: KafkaSettings, topic: str, into: str, events: int) -> Spent:
    """The bare loop, which does not ask whether its blocks arrive."""
    producer, _ = open_producer(kafka, "bench", {"enable.idempotence": True, "compression.type": "lz4"})
    consumer, _ = open_consumer(kafka, "bench", {**CONSUMER, "isolation.level": "read_uncommitted"})
    consumer.assign([TopicPartition(topic, partition, 0) for partition in range(PARTITIONS)])
    count = 0

    def append(block: bytes) -> None:
        producer.produce(into, block[:900_000], partition=0)
        producer.poll(0)

    loop = BareLoop(append)

    def step() -> None:
        nonlocal count
        pairs = _pairs(consumer.consume(1_000, 0.2))
        count += len(pairs)
        loop.feed(pairs)

    spent = drive(step, lambda: count >= events, "the bare loop")
    loop.publish()
    consumer.close()
    assert producer.flush(60) == 0
    return spent


def _pairs(messages: list[Message]) -> list[tuple[bytes, bytes]]:
    return [(message.value(), message.headers()[1][1]) for message in messages if message.error() is None]


def _start_of_ours() -> float:
    """CPU seconds until a service has loaded its code."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run([sys.executable, "-c", "import finality.cli.run, finality.runtime.build"], check=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


class _Peers:
    """Both applications of Kafka Streams. events: the topic with one record for each."""

    def __init__(self, classes: Path, kafka: KafkaSettings, events: str, rounds: Rounds) -> None:
        self._minimal = StreamsPeer("MinimalFold", classes, kafka)
        self._same = StreamsPeer("SameWork", classes, kafka)
        self._kafka = kafka
        self._events = events
        self._rounds = rounds
        self._phases = self._outcomes = ""  # where the last round was written to

    def warm_up(self, log: str) -> None:
        """Both at once, since that is not measured."""
        for _ in range(WARM_ROUNDS):
            self._minimal.begin(self._events, self._rounds.events)
            self._same.begin(log, self._rounds.events)
            self._minimal.end()
            self._same.end()

    def fold(self, log: str) -> None:
        """One round of each. log: the input log of this round."""
        self._phases = self._minimal.begin(self._events, self._rounds.events)
        self._end(MINIMAL, self._minimal)
        self._outcomes = self._same.begin(log, self._rounds.events)
        self._end(SAME, self._same)

    def _end(self, name: str, peer: StreamsPeer) -> None:
        spent, since_start, _ = peer.end()
        self._rounds.add(name, spent)
        self._rounds.starting.setdefault(name, since_start * 1e6 / (self._rounds.events * peer.rounds))

    def check(self) -> None:
        """What they wrote in the last round must be what is known."""
        phases = Counter(one.phase for one in _said(self._kafka, self._phases))
        assert phases["SUCCEEDED"] == OUTCOMES["SATISFIED"], f"the phases are not the known ones: {phases}"
        found = outcomes_in(self._kafka, self._outcomes)
        assert found == Counter(OUTCOMES), f"the outcomes of {SAME} are not the known ones: {found}"

    def close(self) -> None:
        """End them."""
        self._minimal.close()
        self._same.close()


def line() -> list[Table]:
    """The whole line. Starts a stack of its own and leaves nothing behind."""
    from bench.bench_floors import add_floors  # The last release also imports this module, but not that one.

    with (
        tempfile.TemporaryDirectory(prefix="finality-bench-") as folder,
        Stack.start(Path(folder), "bench", with_dr=False, jvm=LARGE_JVM, tied=True) as stack,
    ):
        quick, config = new_site(stack, "latency", log_time="ticks")
        kafka = quick.kafka
        events = new_topic(kafka, "events")
        rounds = Rounds(_fill(kafka, events))
        rounds.own_start = _start_of_ours()
        with ExitStack() as opened:
            classes = compile_peers(Path(folder))
            peers = opened.enter_context(closing(_Peers(classes, kafka, events, rounds))) if classes else None
            for number in range(_ROUNDS):
                print(f"line: round {number + 1} of {_ROUNDS}", flush=True)
                site, _ = new_site(stack, f"line{number}", log_time="ticks")
                *_, sent = send_files(site, "google-borg", [SAMPLE])
                assert sent == rounds.events
                log = site.names.topic("input")
                fold_line(site, rounds)
                add_floors(site, "google-borg", rounds)
                rounds.add(BARE, _fold_bare(kafka, events, new_topic(kafka, f"bare{number}"), sent))
                if peers and not number:
                    peers.warm_up(log)
                if peers:
                    peers.fold(log)
            check_log(site, Counter(OUTCOMES))
            if peers:
                peers.check()
        rows = latency(quick, config, event_records(sample_events()), _RATE)
    heading = "On a real broker, one voter, events per CPU second of our own process"
    return [Table(heading, [*rounds.rows(), *rows], tuple(rounds.ratios()))]
