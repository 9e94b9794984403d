"""A summary covers the series that notify its recipient, and is sent once per period despite restarts and failovers."""

from promises.processes import python


def test_summaries_are_previewed_and_sent_once_for_each_period():
    done = python("-m", "promises.team_summaries")
    assert done.returncode == 0, done.stderr.decode()
