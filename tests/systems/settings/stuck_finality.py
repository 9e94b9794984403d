"""The `finality` command, with an ingest and a reconciler that get stuck halfway through a step when a file says so."""

import ctypes
import os
import sys
from pathlib import Path

from finality.cli.main import run
from finality.core.quorum.replica import Replica
from finality.workers.ingest.map_batch import BatchMapper


def spin_in_python():
    while True:
        pass


def block_in_c():
    ctypes.CDLL(None).system(f"while kill -0 {os.getpid()} 2>/dev/null; do sleep 1; done".encode())


def hold_the_interpreter():
    ctypes.PyDLL(None).system(f"while kill -0 {os.getpid()} 2>/dev/null; do sleep 1; done".encode())


def trap(kind, method, name):
    original, file = getattr(kind, method), Path(f"{name}.{os.getpid()}.stuck")

    def trapped(*arguments):
        result = original(*arguments)
        if file.exists():
            how = file.read_text()
            file.unlink()
            globals()[how]()
        return result

    setattr(kind, method, trapped)


if __name__ == "__main__":
    sys.path.pop(0)
    trap(Replica, "feed", "reconciler")
    trap(BatchMapper, "_map_run", "ingest")
    run()
