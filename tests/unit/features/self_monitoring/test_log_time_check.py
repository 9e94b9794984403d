"""A tick that puts every source behind has two possible causes."""

from collections import defaultdict
from unittest.mock import Mock

import pytest

from finality.core.log.ticks import Tick
from finality.features.self_monitoring import monitor


@pytest.mark.parametrize(("until", "text"), [("9", "no API is running"), ("5", "the reports of every source")])
def test_only_a_gap_that_still_lasts_is_blamed_on_the_api(monkeypatch, until, text):
    behind = ("*", "validator") if until == "9" else ("*",)  # Jobs wait for a healthy validator during a gap.
    monkeypatch.setattr(monitor, "end_offsets", lambda *_: defaultdict(int))
    monkeypatch.setattr(monitor, "last_tick", lambda *_: Tick("9", behind, (("1", until),)))
    site = Mock(genesis=Mock(partitions=1, parameters=Mock(log_time="ticks")))
    (finding,) = monitor.check_log_time(site, 0)
    assert finding.text.startswith(text)
