"""An ingest that stays through takeovers reads its sources only while its own site's input accepts records."""

from unittest.mock import Mock

from finality.core.hashing import encode
from finality.core.interfaces import ActiveSite, End, NoStepHook
from finality.core.log.accept_input import Home
from finality.core.log.commands import CommandRecord
from finality.core.log.control_topic import ControlLog
from finality.core.records import COMMAND, FORCED, GENESIS, KIND, Record
from finality.workers.ingest import Ingest, Roles
from support.histories.fork_reports import GENESIS_VALUE


class Case:
    def __init__(self):
        self.log = ControlLog()
        self.log.read(Record(0, 0, None, GENESIS_VALUE, ((KIND, GENESIS),)))
        self.home = self.log.active
        self.others = Mock(**{"newest.return_value": None})
        self.is_open = Mock(return_value=False)
        self.idle = Mock()
        self.reader = Mock(**{f"{name}.return_value": [] for name in ("poll", "opened", "closed")})
        self.reader.topic_ids.return_value = {}
        control = Mock(**{"poll.return_value": [], "end.return_value": End(0, 0), "position.return_value": 0})
        roles = Roles(self.home, control, self.log, self.others, self.is_open, idle=self.idle)
        self.ingest = Ingest(self.reader, Mock(), 1, Mock(), Mock(), NoStepHook(), roles=roles, watch=self.reader)

    def order(self, epoch, home, *headers):
        command = CommandRecord(epoch, 0, "epoch", generation=home.generation, site=home.site)
        self.log.read(Record(0, epoch, None, encode(command), ((KIND, COMMAND), *headers)))

    def reads(self):
        self.reader.poll.reset_mock()
        self.ingest.step()
        return self.reader.poll.called


def test_it_gives_its_partitions_up_and_waits_until_a_switchover_back_has_reached_its_own_site():
    case = Case()
    assert case.reads()
    case.order(2, Home("elsewhere", 1))
    assert not case.reads()
    assert not case.reads()
    assert case.reader.rejoin.call_count == 1
    assert case.idle.call_count == 2
    case.others.newest.return_value = ActiveSite(3, *case.home)
    assert not case.reads()
    case.order(3, case.home)
    assert case.reads()


def test_after_a_failover_it_waits_until_every_partition_is_open():
    case = Case()
    case.order(2, Home("elsewhere", 1))
    case.order(3, case.home, (FORCED, b"killed"))
    assert not case.reads()
    case.is_open.return_value = True
    assert case.reads()
