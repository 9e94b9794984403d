"""The topic watches of a process share their requests, but not each other's errors."""

from concurrent.futures import Future
from types import SimpleNamespace

import pytest
from confluent_kafka import KafkaError, KafkaException

from finality.kafka.client import recent_end, shared_requests, watch
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.watch import TopicWatch

NOWHERE = KafkaSettings.of({"bootstrap.servers": "127.0.0.1:1"})


class Cluster:
    """Answers at once, in simulated time. A request for ends fails as a whole if it names a forbidden topic."""

    def __init__(self):
        self.now = 10**9
        self.ends = dict.fromkeys("abcd", 10)
        self.forbidden = set()
        self.requests = []
        self.watches = {}

    def monotonic_ns(self):
        self.now += 1
        return self.now

    def list_places(self, admin, places, edge, isolation, timeout_s):
        self.requests.append("ends")
        futures = {place: Future() for place in places}
        for (topic, _), future in futures.items():
            if self.forbidden & {name for name, _ in places}:
                future.set_exception(KafkaException(KafkaError(KafkaError.TOPIC_AUTHORIZATION_FAILED)))
            else:
                future.set_result(SimpleNamespace(offset=self.ends[topic]))
        return futures

    def describe(self, admin, topics, timeout_s):
        self.requests.append("ids")
        futures = {topic: Future() for topic in topics}
        for topic, future in futures.items():
            future.set_result(SimpleNamespace(topic_id=topic * 22, partitions=[0]))
        return futures

    def run(self, seconds, growth=0):
        """Each reader is at the end of its topic. Returns the first fault of each."""
        faults = {}
        for _ in range(seconds * 4):
            for topic, one in self.watches.items():
                self.now += 10**9 // 16
                self.ends[topic] += growth
                if fault := one.tick({0: max(10, self.ends[topic])}):
                    faults.setdefault(topic, fault)
        return faults


@pytest.fixture
def cluster(monkeypatch):
    made = Cluster()
    monkeypatch.setattr(watch, "shared_admin", lambda settings: made)
    monkeypatch.setattr(watch, "_list_places", made.list_places)
    monkeypatch.setattr(watch, "_describe_topics", made.describe)
    for module in (watch, shared_requests):
        monkeypatch.setattr(module, "monotonic_ns", made.monotonic_ns)
    made.watches = {topic: TopicWatch(NOWHERE, topic, [0], made, "read_uncommitted") for topic in made.ends}
    made.run(3)
    made.requests.clear()
    return made


def test_one_request_serves_all_watches_and_growing_topics_are_no_fault(cluster):
    assert cluster.run(20, growth=1) == {}
    assert 18 <= cluster.requests.count("ends") <= 21
    assert 9 <= cluster.requests.count("ids") <= 11
    assert all(cluster.now - one.ends[0].fetched_at < 1.3e9 for one in cluster.watches.values())


def test_a_topic_that_has_shrunk_is_found(cluster):
    cluster.ends["b"] = 9
    assert {topic: fault.name for topic, fault in cluster.run(4).items()} == {"b": "LOG_SHRUNK"}


def test_an_error_about_one_topic_is_no_fault_of_the_others(cluster):
    cluster.forbidden.add("c")
    assert cluster.run(70).keys() == {"c"}
    assert all(cluster.now - cluster.watches[topic].ends[0].fetched_at < 1.3e9 for topic in "abd")


def test_hurried_watch_gets_a_fresh_end_offset(cluster):
    one = cluster.watches["a"]
    cluster.now += 2 * 10**9
    cluster.watches["b"].tick({0: 10})
    cluster.ends["a"] = 20
    one.hurry()
    one.tick({0: 10})
    assert one.ends[0].offset == 20


def test_hurry_during_pending_request_sends_no_second_request(cluster, monkeypatch):
    answers = []

    def list_slowly(admin, places, *options):
        answers.append(Future())
        return dict.fromkeys(places, answers[-1])

    monkeypatch.setattr(watch, "_list_places", list_slowly)
    one = cluster.watches["a"]
    for _ in range(2):
        cluster.now += 2 * 10**8
        one.hurry()
        one.tick({0: 10})
    answers[0].set_result(SimpleNamespace(offset=20))
    one.tick({0: 10})
    assert one.ends[0].offset == 20
    assert len(answers) == 1


@pytest.fixture
def polled(cluster, monkeypatch):
    """Asks for the end of a topic as a polling thread does. A request of its own is answered with 99."""
    monkeypatch.setattr(recent_end, "shared_admin", watch.shared_admin)
    monkeypatch.setattr(recent_end, "monotonic_ns", cluster.monotonic_ns)
    monkeypatch.setattr(recent_end, "end_offsets", lambda *_, **__: {0: 99})
    return lambda topic: recent_end.recent_end(NOWHERE, topic, 1)


def test_a_polling_thread_uses_a_recent_request_but_no_older_one(cluster, polled):
    assert polled("a") == 10
    cluster.ends["a"] = 11
    assert polled("a") == 10
    assert cluster.requests.count("ends") == 1
    cluster.now += recent_end.RECENT_NS
    assert polled("a") == 11
    assert cluster.requests.count("ends") == 2


def test_polling_thread_queries_alone_after_error_and_unshares_its_topic(cluster, polled):
    cluster.forbidden = {"a"}
    assert polled("a") == 99
    cluster.now += recent_end.RECENT_NS
    assert polled("b") == 10
