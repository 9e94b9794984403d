"""The work of the detached process that sends a spool once Finality is reachable again.

A sender holds a lock on the oldest report that it may send, and any other sender of that report exits. So a spool has
one sender, and no lock file remains.
"""

from __future__ import annotations

import fcntl
import os
import time
from collections.abc import Iterator
from contextlib import suppress

from finality.features.scripts.delivery import Delivery
from finality.features.scripts.output_delivery import OutputDelivery

_LIFETIME_S = 86_400.0  # from the newest report
_SHORTEST_PAUSE_S = 0.5
_LONGEST_PAUSE_S = 30.0  # After an outage, the site waits a minute for spooled reports.


def main() -> None:
    """Send the spool that the environment specifies."""
    for pause_s in keep_sending(Delivery(*(os.environ[f"FINALITY_{name}"] for name in ("URL", "TOKEN", "TENANT")))):
        time.sleep(pause_s)


def keep_sending(delivery: Delivery) -> Iterator[float]:
    """Try until the spool is empty or has another sender, the token is rejected, or no report is recent.

    Yields the seconds for which the caller must pause between two attempts.
    """
    newest = None
    since_s = 0.0
    while waiting := delivery.spool.waiting():
        if waiting[-1] != newest:
            newest = waiting[-1]
            since_s = time.monotonic()
        waited_s = time.monotonic() - since_s
        if waited_s > _LIFETIME_S:
            return
        with suppress(FileNotFoundError), open(waiting[0], "r+b") as oldest:  # Another call may just have sent it.
            try:
                fcntl.flock(oldest, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                return
            if delivery.flush():
                OutputDelivery(delivery).flush()
                if waiting[0].exists():  # The folder has become read-only.
                    return
            elif delivery.is_denied:
                return
            if delivery.spool.waiting():
                yield min(max(waited_s / 10, _SHORTEST_PAUSE_S), _LONGEST_PAUSE_S)
