"""The Borg replay supports what docs/reference/EVIDENCE.md says of it."""

from __future__ import annotations

import pytest

from support.placement.borg_chart import PICTURE, documented_results, render_svg
from support.placement.borg_replay import CLASSES, RULES, SCENES, read_tasks, replay


def test_the_chart_matches_the_documented_results():
    assert list(documented_results()) == [(scene, rule) for scene in SCENES for rule in RULES]
    assert PICTURE.read_text() == render_svg(documented_results())


@pytest.mark.slow
@pytest.mark.outside_data
@pytest.mark.parametrize("rule", RULES)
def test_one_seed_of_the_crowded_scene_is_near_the_documented_mean(outside_data, rule):
    found = replay(read_tasks(outside_data), rule, *SCENES["crowded"])
    for sla, cell in zip(CLASSES, documented_results()["crowded", rule], strict=True):
        assert found[sla] == pytest.approx(cell, abs=2)
