"""A series is monitored like any other, although its name has pattern characters or a comma."""

from promises.processes import python


def test_any_name_can_be_monitored():
    done = python("-m", "promises.unusual_names")
    assert done.returncode == 0, done.stderr.decode()
