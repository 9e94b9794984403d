"""Warns before the disk of a local site is full, and names a full disk as the reason why its Kafka has stopped."""

from __future__ import annotations

import shutil
from contextlib import suppress
from pathlib import Path

from finality.core.alerts import DISK_FULL, DISK_LOW
from finality.runtime.failure_alerts import Failures

_FULL_BYTES = 16 * 10**6
_LOW_SHARE = 0.1
_LOW_BYTES = 5 * 10**9  # A tenth of a large disk is more than a local site needs.
_MARGIN = 1.1  # The warning ends only at this multiple of its limit, so that it does not flap.


def check_disk(folder: Path, failures: Failures) -> None:
    """Open or end the system alerts about the free space on the disk of `folder`."""
    with suppress(OSError):  # The next check reports a folder that has disappeared.
        usage = shutil.disk_usage(folder)
        limit = min(usage.total * _LOW_SHARE, _LOW_BYTES)
        subject = str(folder)
        if usage.free < _FULL_BYTES:
            text = f"the disk of {folder} is full, so reports cannot be stored; free some space, and the site resumes"
            failures.report(DISK_FULL, subject, text)
        else:
            failures.resolve(DISK_FULL, subject)
        if usage.free < limit:
            text = (
                f"the disk of {folder} has less than {limit / 10**6:,.0f} MB free; free some space, because Finality "
                "stops accepting reports when it is full"
            )
            failures.report(DISK_LOW, subject, text)
        elif usage.free > limit * _MARGIN:
            failures.resolve(DISK_LOW, subject)
