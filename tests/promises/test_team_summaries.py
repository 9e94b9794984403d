"""Summaries cover what notifies their recipient, and come once for each period across a restart and a failover."""

from promises.processes import python


def test_summaries_are_previewed_and_sent_once_for_each_period():
    done = python("-m", "promises.team_summaries")
    assert done.returncode == 0, done.stderr.decode()
