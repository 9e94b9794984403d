"""A service's loop gives back the memory that a backlog has left with the C library."""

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


@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="only glibc has malloc_trim")
def test_a_loop_returns_freed_memory():
    assert float(subprocess.check_output([sys.executable, "-c", SCRIPT], timeout=120)) < 0.6
