"""The fixture that plays days and stories. Each is played once, and several test files read its result."""

import json
import subprocess
import sys
from functools import cache

import pytest

from promises.processes import variables


@pytest.fixture(scope="session")
def player():
    """A function that returns the result of a case, as `promises.case_server` names it."""
    command = [sys.executable, "-m", "promises.case_server"]
    with subprocess.Popen(command, env=variables(), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as server:

        @cache
        def play(case):
            print(case, file=server.stdin, flush=True)
            return json.loads(server.stdout.readline())

        yield play
        server.kill()
