"""The copier's sink after its producer was discarded."""

from unittest.mock import Mock

from finality.core.interfaces import Delivery, End, SinkReport
from finality.core.records import Out
from finality.workers.copier.target_sink import Stream


def test_the_last_records_are_requested_again_once_the_target_is_known_to_lack_them():
    reader = Mock(**{"poll.return_value": [], "position.return_value": 0, "end.return_value": End(0, fetched_at=99)})
    failed = Delivery(ticket=0, partition=0, offset=-1, error="_MSG_TIMED_OUT")
    appender = Mock(**{"poll.return_value": [failed]})
    stream = Stream("input", reader, appender, Mock(**{"monotonic_ns.return_value": 100}))
    sink = stream.sink(0, 7, take=Mock())
    assert sink.poll() == [SinkReport(7, afresh=True)]
    sink.submit([Out(8, None, b"value", (), 0)])

    stream.step(100)
    appender.reset.assert_called_once()
    assert sink.poll() == [], "the write may have arrived after that end offset was fetched"
    assert not sink.ready

    reader.end.return_value = End(0, fetched_at=101)
    assert sink.poll() == [SinkReport(7, afresh=True)]
    assert sink.ready
