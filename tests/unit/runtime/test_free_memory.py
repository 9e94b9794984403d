"""A service's loop gives back the memory that a backlog has left with the C library."""

import os
import platform
import subprocess
import sys

import pytest

SCRIPT = """
from unittest.mock import Mock
from finality.runtime.run_loop import Stop, run_steps

def pages():
    return int(open("/proc/self/statm").read().split()[1])

records = [bytes(range(250)) * 200 for _ in range(2_000)]
kept, stop = records[::100] + records[-1:], Stop()
del records
before = pages()
run_steps(lambda: stop.ask() or 1, Mock(), Mock(), stop)
print(pages() / before)
"""
THREADS = """
import ctypes, os, threading
from finality.host.host import Host
from finality.host.runner import Policy, Runner

def allocate(together):
    kept = bytes(10_000)
    together.wait()

def build():
    together = threading.Barrier(13)
    for _ in range(12):
        threading.Thread(target=allocate, args=(together,)).start()
    together.wait()
    ctypes.CDLL(None).malloc_stats()
    os._exit(0)

Host("text").run(Runner({"service": "test", "site": "a"}, build, Policy(0, is_main=True)))
"""

pytestmark = pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="only glibc has arenas and malloc_trim")


def test_a_loop_returns_freed_memory():
    assert float(subprocess.check_output([sys.executable, "-c", SCRIPT], timeout=120)) < 0.6


@pytest.mark.parametrize(("chosen", "arenas"), [({}, 4), ({"MALLOC_ARENA_MAX": "7"}, 7)])
def test_the_threads_of_a_service_share_few_heaps(chosen, arenas):
    environment = {name: value for name, value in os.environ.items() if name != "MALLOC_ARENA_MAX"} | chosen
    done = subprocess.run(
        [sys.executable, "-c", THREADS], env=environment, capture_output=True, timeout=120, check=True
    )
    assert done.stderr.count(b"Arena ") == arenas
