"""A copier that starts while a takeover has reached only some partitions."""

from unittest.mock import Mock

import pytest

from finality.clock import SystemClock
from finality.core.errors import Fenced
from finality.core.interfaces import NoStepHook
from finality.core.log.accept_input import Home, InputTip
from finality.core.log.partition_copy import InputTail, LogTail
from finality.workers.copier import Copier, CopierInterfaces, Tails

PRIMARY = Home("primary", 1)
DR = Home("dr", 1)


def copier_to_dr(*epochs):
    """Each partition of dr is in one of these epochs. The site primary is active in the odd ones."""
    tips = [InputTip(9, epoch=epoch, active=PRIMARY if epoch % 2 else DR) for epoch in epochs]
    tails = {number: Tails(InputTail(DR, tip), LogTail(DR, Mock())) for number, tip in enumerate(tips)}
    idle = Mock(**{"poll.return_value": [], "end.return_value": None, "position.return_value": 0})
    return Copier(PRIMARY, tails, CopierInterfaces(*[idle] * 6, lambda: None, SystemClock(), NoStepHook()))


def test_copier_continues_partitions_where_target_is_not_yet_active():
    assert copier_to_dr(2, 1).step() == 0


def test_copier_exits_if_target_is_handing_over_a_partition():
    with pytest.raises(Fenced, match="restart the copier"):
        copier_to_dr(2, 3).step()
