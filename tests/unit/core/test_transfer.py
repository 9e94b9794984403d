"""A link hands over each record until the target holds it, and never what the target holds already."""

from __future__ import annotations

from collections.abc import Sequence

import pytest

from finality.core.errors import IntegrityFault
from finality.core.interfaces import SinkReport
from finality.core.records import Out
from finality.core.sink_buffer import Transfer


class Target:
    """A sink whose target keeps what it is given, until the test says otherwise."""

    def __init__(self, *held: int) -> None:
        self.held = list(held)
        self.reports = [SinkReport(max(held, default=0), True)]
        self.ready = True

    def poll(self) -> list[SinkReport]:
        reports, self.reports = self.reports, []
        return reports

    def submit(self, records: Sequence[Out]) -> None:
        self.held += [record.place for record in records]

    def close(self) -> None:
        self.ready = False


def out(place: int) -> Out:
    return Out(place, None, b"", ())


def test_a_transfer_resumes_after_the_last_record_of_the_target() -> None:
    target = Target(1, 2)
    link = Transfer("t", target, batch=2)
    for place in (1, 2, 3, 5, 8):
        link.put(out(place))
    assert link.poll() == 2
    while link.ready:
        link.send()
    assert target.held == [1, 2, 3, 5, 8]
    assert len(link) == 3, "nothing counts before the target is known to hold it"
    target.reports.append(SinkReport(5, False))
    assert link.poll() == 2
    assert len(link) == 1
    assert link.tail == 5


def test_unconfirmed_records_are_resent_unless_the_target_has_them() -> None:
    target = Target()
    link = Transfer("t", target, batch=10)
    link.poll()
    for place in (1, 2, 3, 4):
        link.put(out(place))
    link.send()
    link.put(out(5))
    target.held = [1, 2]  # the producer was dropped, half of it had landed
    target.reports.append(SinkReport(2, True))
    link.poll()
    link.send()
    assert target.held == [1, 2, 3, 4, 5]


def test_a_target_that_lost_records_raises_an_integrity_fault() -> None:
    target = Target(1, 2, 3)
    link = Transfer("outcomes partition 7", target, batch=10)
    link.poll()
    target.reports.append(SinkReport(2, True))
    with pytest.raises(IntegrityFault, match="LOG_SHRUNK: outcomes partition 7"):
        link.poll()
