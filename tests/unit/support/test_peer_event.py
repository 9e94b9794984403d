"""The Kafka Streams program of the benchmarks rejects unknown fields, so it must know those that ingest writes."""

import re

from finality.core.event import Event
from support.tree import ROOT

NOT_IN_WORKLOADS = {"ends_children", "repairs"}


def test_the_peer_reads_or_skips_every_field_of_an_event():
    known = set(
        re.findall(r'"(\w+)"|public \S+(?: String>)? (\w+)', (ROOT / "tests/bench/peer/Event.java").read_text())
    )
    assert set(Event.__struct_fields__) - {quoted or declared for quoted, declared in known} == NOT_IN_WORKLOADS
