"""The only voter of the only site skips every second tick while nothing else happens."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from finality.core.log.control_topic import ControlLog
from finality.core.log.ticks import Tick, read_tick
from finality.workers.reconciler.partition_state import PartitionContext
from finality.workers.reconciler.write_ticks_and_commands import InputWriter

SECOND = 10**9


def tick_seconds(*, voters=("r1",), is_only_site=True, events=(), behind=(), gaps=()):
    """The seconds from 1 to 7 with a tick. The other arguments list the seconds in which something happens."""
    state = SimpleNamespace(control_epoch=1, control_number=0, log_time=0, behind=())
    replica = Mock(home=Mock(), fold=Mock(state=state), input=SimpleNamespace(position=1))
    replica.input.active = replica.home
    replica.tip.voters_of.return_value = SimpleNamespace(voters=voters, quorum=len(voters) // 2 + 1)
    clocks = Mock(moving=lambda now: dict.fromkeys(voters, now), checked=Mock(read=lambda at, *_: at))
    place = PartitionContext(Mock(replica=replica), Mock(), Mock(is_over=False), Mock(), None, Mock(), clocks)
    written = []

    def append(partition, key, value, headers):
        tick = read_tick(value)
        state.behind = tick.behind
        replica.input.position += 1
        written.append(int(tick.at) // SECOND)

    def contents(state, at, forced_at):
        return Tick(str(at), ("*",) * (at // SECOND in behind), (("1", "2"),) * (at // SECOND in gaps))

    ports = Mock(input_appender=Mock(append=append), lag=Mock(held=str))
    writer = InputWriter(ports, ControlLog(), None, Mock(tick=contents), is_only_site)
    for second in range(1, 8):
        replica.input.position += second in events
        writer.lead(place, second * SECOND)
        writer.lead(place, second * SECOND + SECOND // 2)
    return written


@pytest.mark.parametrize(
    ("given", "seconds"),
    [
        ({}, [1, 3, 5, 7]),
        ({"events": [2, 3]}, [1, 2, 3, 5, 7]),
        ({"behind": [2]}, [1, 2, 3, 5, 7]),
        ({"gaps": [2]}, [1, 2, 4, 6]),
        ({"voters": ("r1", "r2", "r3")}, [1, 2, 3, 4, 5, 6, 7]),
        ({"is_only_site": False}, [1, 2, 3, 4, 5, 6, 7]),
    ],
)
def test_a_tick_is_skipped_only_after_another_and_without_news(given, seconds):
    assert tick_seconds(**given) == seconds
