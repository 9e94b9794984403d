"""Alerts do not wait for a rebuilt job index, and the finished rebuild neither repeats nor loses one."""

import pytest

from promises.processes import python


@pytest.mark.parametrize("story", ["failures", "slots", "one_off", "retries", "relapse", "dependant", "long_history"])
def test_alerts_while_the_index_is_rebuilt(story):
    done = python("-m", "promises.virtual.rebuilt_index", story)
    assert done.returncode == 0, done.stderr.decode()
