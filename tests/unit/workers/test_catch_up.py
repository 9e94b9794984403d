"""What a reconciler says of its start is plain to somebody who sees it for the first time."""

from __future__ import annotations

import re

from finality.core.quorum import check_saved_state
from finality.core.quorum.check_saved_state import REASONS
from finality.runtime.service_log import SERVICE_LOG
from finality.workers.reconciler.catch_up_progress import CatchUp, CatchUps, ReplicaStart


def test_first_start_reports_that_no_state_was_saved() -> None:
    arrived = CatchUps(0, {}, SERVICE_LOG)
    arrived.rows = [CatchUp(one, ReplicaStart(1, "NO_FLUSH", 0), 0, 1.0) for one in (0, 1)]
    assert arrived.line().endswith("from genesis because of NO_FLUSH (no state was saved yet): partitions 0, 1")


def test_every_reason_is_explained() -> None:
    """LOG_SHRUNK is none to go on from: it ends the process."""
    table = re.findall(r"^\| ([A-Z_, ]+) \|", check_saved_state.__doc__ or "", re.MULTILINE)
    assert {name for row in table for name in row.split(", ")} - {"LOG_SHRUNK"} == set(REASONS)
