"""A closed component must release its consumers and threads itself, even if something still refers to it."""

import threading
from contextlib import closing

from confluent_kafka import Consumer

from finality.components import engine
from finality.components.launch import Launch
from finality.host.shared_resources import Shared
from finality.kafka.client import connection
from finality.settings import load_context
from support.waiting import until

WATCHES = {"lag-watch", "topics-lag", "intake-watch"}


def track_consumers(monkeypatch, namespace):
    """A live view of the open consumers' names, without those for short requests, which the whole process shares."""
    names = {}

    class Tracked(Consumer):
        def __init__(self, config, **options):
            super().__init__(config, **options)
            name = config["client.id"]
            if name.startswith(namespace) and not name.endswith((".offsets", ".tail")):
                names[self] = name

        def close(self):
            super().close()
            names.pop(self, None)

    monkeypatch.setattr(connection, "Consumer", Tracked)
    return names.values()


def test_the_engine_leaves_no_consumer_open_and_no_watch_running(sites, monkeypatch):
    config = sites(partitions=1).config
    config.write_text(config.read_text() + '\n[topics.allow]\nacme = ["acme.*"]\n')
    launch = Launch(Shared(load_context(str(config)), "primary"))
    consumers = track_consumers(monkeypatch, launch.shared.context.namespace)
    earlier = set(threading.enumerate())

    def watches():
        return {thread.name for thread in set(threading.enumerate()) - earlier} & WATCHES

    with (
        closing(engine.ingest(launch)) as ingest,
        closing(engine.voter(launch)) as voter,
        closing(engine.projector(launch)) as projector,
    ):
        until(lambda: watches() == WATCHES, "the watches", lambda: (ingest.step(), voter.step(), projector.step()))
        assert consumers
    until(lambda: not watches() and not consumers, lambda: f"the end of {[*watches(), *consumers]}")
