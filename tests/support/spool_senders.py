"""Finds and ends the background senders that a test's wrappers have started."""

import os
import signal
import subprocess
from contextlib import contextmanager, suppress

from support.waiting import until


@contextmanager
def senders_of(spool):
    """Yield a function that lists the process IDs of this spool's senders. None is left after the block."""

    def find():
        lines = subprocess.check_output(["ps", "-A", "-ww", "-o", "pid=,args="], text=True).splitlines()
        return [int(line.split()[0]) for line in lines if "spool_sender" in line and line.endswith(f" {spool}")]

    try:
        yield find
    finally:
        for pid in find():
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGTERM)
        until(lambda: not find(), "the end of the senders")
