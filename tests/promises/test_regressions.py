"""The days and stories that once exposed a bug have no violations."""

import pytest

from promises.fixed_cases import REGRESSION_DAYS, SAVED_STORIES
from promises.processes import assert_no_violations


@pytest.mark.parametrize("story", SAVED_STORIES, ids=lambda path: path.stem)
def test_saved_story_has_no_violations(player, story):
    assert_no_violations(player(story))


@pytest.mark.release
@pytest.mark.parametrize("seed", REGRESSION_DAYS)
def test_regression_day_has_no_violations(player, seed):
    assert_no_violations(player(seed))
