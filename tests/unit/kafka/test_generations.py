"""Which generation of topics a site has, from nothing but the list of its topics."""

from __future__ import annotations

import pytest

from finality.core.names import PLAIN_TOPICS, Names
from finality.kafka.setup.topic_plan import generation_steps, topics

NAMES = Names.of("own.space")
FIRST = {plan.name: plan.partitions for plan in topics(NAMES, 4, 3, ["borg"])}


def test_new_generation_is_used_only_once_its_last_topic_exists() -> None:
    """Whoever makes it may be stopped after any topic."""
    later = NAMES._replace(generation=2)
    there = dict(FIRST)
    made = [plan for step in generation_steps(later, 4, 3) for plan in step]
    assert {plan.name for plan in made} == {
        later.topic(kind) for kind in ("input", "log", "state", "snapshots", *PLAIN_TOPICS)
    }
    for plan in made:
        assert NAMES.newest(there, 4) == NAMES, plan.name
        there[plan.name] = plan.partitions
    assert NAMES.newest(there, 4) == later


@pytest.mark.parametrize(
    ("more", "generation"),
    [
        ({}, 1),
        ({"own.space.input.g2": 4, "own.space.input.g10": 4, "own.space.input.g9": 4}, 10),
        ({"own.space.input.g2": 4, "own.space.input.g3": 3}, 2),  # as a cluster makes a topic that somebody asked for
        ({"own.space.input.g2": 8}, 2),  # somebody added partitions: it is still the one in use
        ({"own.space.input.g02": 4, "own.space.input.g0": 4, "own.space.input.g2x": 4, "own.space.input.g": 4}, 1),
        ({"own-space.input.g2": 4, "x.own.space.input.g2": 4, "own.space.log.g2": 4}, 1),
    ],
)
def test_newest_generation_is_the_highest_with_all_input_partitions(more: dict[str, int], generation: int) -> None:
    assert NAMES.newest(FIRST | more, 4) == Names.of("own.space", generation)
    assert NAMES._replace(generation=7).newest(FIRST | more, 4).generation == generation
