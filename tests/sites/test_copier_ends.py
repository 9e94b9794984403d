"""A copier ends where its site becomes the active one, by plan or by force; nothing is copied behind that."""

from __future__ import annotations

from collections.abc import Callable

from finality.core.hashing import encode
from finality.core.records import COMMAND, KIND
from finality.kafka.client.appender import KafkaAppender
from finality.kafka.client.read_to_end import end_offsets
from support.cases.site_case import SiteCase
from support.cases.workload import Workload, borg_rows
from support.waiting import until

TAKE_OVER = encode({"epoch": 2, "generation": 1, "number": 0, "op": "epoch", "site": "dr"})


def test_copier_exits_after_copying_the_switchover(sites: Callable[..., SiteCase]) -> None:
    here = sites(log_time="events")
    work = Workload(borg_rows(100))
    here.launch("reconciler", "--lease-ms", "1000")
    copier = here.copier()
    here.await_outcomes(work, here.feed_load(work, each=50))
    here.write_input(0, TAKE_OVER, ((KIND, COMMAND),))
    until(lambda: here.compare("log", 0).places[1] > 1, lambda: f"the log; {copier}")
    assert copier.code is None, "the other partition is still to be copied"
    here.write_input(1, TAKE_OVER, ((KIND, COMMAND),))
    copier.assert_exits(5)
    assert "the target site is now active" in copier.output
    assert here.differences() == [], "what was said before the takeover is there, its own entry too"
    here.write_input(0, b"too late", ((KIND, COMMAND),))
    before = end_offsets(here.dr.kafka, here.dr.names.topic("input"))
    here.copier().assert_exits(5)
    assert end_offsets(here.dr.kafka, here.dr.names.topic("input")) == before


def test_forced_failover_stops_the_copier_immediately(sites: Callable[..., SiteCase]) -> None:
    here = sites(log_time="events")
    copier = here.copier()
    copier.wait_for_line("ready")
    until(lambda: not here.differences(), "the genesis")
    appender = KafkaAppender(here.dr.kafka, here.dr.names.topic("input"))
    for partition in range(2):
        appender.append(partition, None, TAKE_OVER, ((KIND, COMMAND),))
    until(lambda: appender.flush(1.0) == 0, "the command")
    appender.close()
    copier.assert_exits(5)
    assert "the target site is now active" in copier.output
