"""The status, the alert, the success rate, the budget and the report show the expected result in each short case."""

import pytest

from promises.processes import play_scenes
from promises.scenes.cases import CASES


@pytest.fixture(scope="module")
def wrong_views():
    return play_scenes()


@pytest.mark.parametrize("case", CASES)
def test_all_views_show_expected_result(wrong_views, case):
    assert not wrong_views[case], "\n".join(wrong_views[case])
