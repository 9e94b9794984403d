"""No write replaces what its author has not seen, no client closes a circle, and a team repairs its dead letters."""

import json

import pytest

from operations.write_stories import STORIES
from promises.processes import python


@pytest.fixture(scope="module")
def errors():
    done = python("-m", "operations.write_stories")
    assert done.returncode == 0, done.stderr.decode()
    return json.loads(done.stdout)


@pytest.mark.parametrize("story", STORIES)
def test_a_change_through_the_api(errors, story):
    assert not errors[story], errors[story]
