"""The program of a worker process. It runs one call at a time, and exits when it is idle or the API has gone."""

from __future__ import annotations

import gc
import os
import pickle
import signal
import sys
from contextlib import suppress
from multiprocessing.connection import Connection
from pathlib import Path

from finality.api.analysis.pickling import encode
from finality.core.errors import FinalityError


def main(connection: Connection, cpu_s: float, idle_s: float) -> None:
    """Run the calls received on `connection`, until none arrives for `idle_s`.

    The kernel kills the process with SIGPROF when a call has used `cpu_s`, even inside a library.
    """
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    with suppress(OSError):  # A sandbox may forbid this.
        os.nice(5)
    with suppress(OSError):  # If memory runs out, Linux should kill this process first.
        Path("/proc/self/oom_score_adj").write_text("1000", "ascii")
    with suppress(EOFError, ConnectionError):
        while connection.poll(idle_s):
            signal.setitimer(signal.ITIMER_PROF, cpu_s)
            answer = _answer(connection.recv_bytes())
            signal.setitimer(signal.ITIMER_PROF, 0)
            connection.send_bytes(answer)
            gc.collect()  # This closes the call's connections to the job index.


def _answer(request: bytes) -> bytes:
    try:
        return encode(pickle.loads(request)())
    except (FinalityError, RecursionError) as error:
        return encode(error)
    except Exception as error:  # Other exceptions may not survive pickling.
        return encode(RuntimeError(f"{type(error).__name__}: {error}"))


if __name__ == "__main__":
    main(Connection(int(sys.argv[1])), float(sys.argv[2]), float(sys.argv[3]))
