"""Live failures do not wait for an import, and the validator says what it has left to do."""

import pytest

from promises.processes import python


@pytest.mark.parametrize("story", ["rules", "index", "restart", "settling", "storm"])
def test_alerts_during_a_backlog(story):
    done = python("-m", "promises.virtual.backlog", story)
    assert done.returncode == 0, done.stderr.decode()
