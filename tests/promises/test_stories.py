"""A story can be saved and loaded, and a failing story shrinks to the steps that its violation needs."""

import json
from dataclasses import replace

import pytest

from promises.processes import python
from promises.run import stories_of
from promises.stories.design import ContractDesign
from promises.stories.shrink import shrink
from promises.stories.story import Step, Story


@pytest.mark.parametrize("story", stories_of(1), ids=lambda story: story.seed)
def test_story_survives_json_round_trip(story):
    assert Story.of(json.loads(json.dumps(story.document()))) == story


def test_a_story_has_one_to_three_series_and_a_few_dozen_steps():
    stories = [story for seed in range(1, 11) for story in stories_of(seed)]
    assert {sum(1 + design.has_twins for design in story.designs) for story in stories} == {1, 2, 3}
    assert 20 < sum(len(story.steps) for story in stories) / len(stories) < 48


def test_shrinking_keeps_only_necessary_steps_and_choices():
    def fails(story):
        """A failure of a run under an objective is later excused."""
        for at, step in enumerate(story.steps):
            has_failed = step.name == "run" and step.options.get("ending") == "failed"
            is_needed = has_failed and story.designs[step.contract].objective
            if is_needed and Step("excuse", step.contract) in story.steps[at:]:
                return True
        return False

    failing = [story for seed in range(1, 31) for story in stories_of(seed) if fails(story)]
    assert max(len(story.designs) for story in failing) == 3
    for story in failing:
        smallest = shrink(story, lambda candidates: next(filter(fails, candidates), None))
        steps = (Step("run", 0, {"ending": "failed"}), Step("excuse", 0))
        assert smallest == Story(story.seed, (ContractDesign(objective=smallest.designs[0].objective),), steps)


@pytest.mark.release
def test_the_command_shrinks_a_story_with_a_planted_bug(tmp_path):
    steps = (Step("run", 0, {"ending": "failed"}), Step("wait"), Step("read_report"), Step("run"))
    story = Story("1.1", (ContractDesign(owner="payments"),), steps)
    (tmp_path / "story.json").write_text(json.dumps(story.document()))
    program = "from promises.virtual import planted; from promises import run; planted.never_recover(); run.main()"
    done = python("-c", program, "--story", tmp_path / "story.json", "--processes", 1)
    (saved,) = [line for line in done.stdout.decode().splitlines() if line.startswith("{")]
    assert Story.of(json.loads(saved)) == replace(story, designs=(ContractDesign(),), steps=(*steps[:2], steps[3]))
    assert done.stdout.splitlines()[-1].endswith(b"P3=0 P4=1 P5=0 P6=0 P7=0 P8=0 P9=0")


@pytest.mark.parametrize(
    "text", ["{", "[]", '{"designs": [], "steps": []}', '{"designs": [{"colour": 1}], "steps": []}']
)
def test_invalid_story_file_is_rejected_in_one_line(tmp_path, text):
    (tmp_path / "story.json").write_text(text)
    done = python("-m", "promises.run", "--story", tmp_path / "story.json")
    assert done.returncode == 2
    assert b"STORY must be" in done.stderr.splitlines()[-1]
