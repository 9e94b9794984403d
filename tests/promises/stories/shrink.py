"""Reduces a failing story until no step and no choice can be dropped without losing its violation."""

from __future__ import annotations

from dataclasses import MISSING, fields, replace


def shrink(story, first_failing):
    """Return the smallest failing story. `first_failing` returns the first of some stories that fails, or None."""
    while True:
        before = story
        story = _drop_steps(story, first_failing)
        while (smaller := first_failing(_without_one_contract(story))) is not None:
            story = smaller
        story = _drop_choices(story, first_failing)
        if story == before:
            return story


def _drop_steps(story, first_failing):
    return _minimize(story.steps, lambda steps: replace(story, steps=tuple(steps)), first_failing)


def _drop_choices(story, first_failing):
    """Reset as many fields and options as possible to their defaults."""
    choices = [("story", 0, name) for name in _changed_field_names(story)]
    choices += [
        ("design", at, name) for at, design in enumerate(story.designs) for name in _changed_field_names(design)
    ]
    choices += [("step", at, name) for at, step in enumerate(story.steps) for name in step.options]

    def with_only(kept):
        designs = tuple(_keep(design, "design", at, kept) for at, design in enumerate(story.designs))
        steps = tuple(
            replace(step, options={name: value for name, value in step.options.items() if ("step", at, name) in kept})
            for at, step in enumerate(story.steps)
        )
        return replace(_keep(story, "story", 0, kept), designs=designs, steps=steps)

    return _minimize(choices, with_only, first_failing)


def _minimize(parts, story_of, first_failing):
    """Drop ever smaller chunks of parts, starting from the end, as delta debugging does."""
    parts = list(parts)
    size = max(1, len(parts) // 2)
    while size:
        end = len(parts)
        while end > 0:
            ends = range(end, 0, -size)
            rests = [parts[: max(0, at - size)] + parts[at:] for at in ends]
            candidates = [story_of(rest) for rest in rests]
            if (found := first_failing(candidates)) is None:
                break
            position = candidates.index(found)
            parts = rests[position]
            end = ends[position] - size
        size //= 2
    return story_of(parts)


def _without_one_contract(story):
    for number in reversed(range(len(story.designs))) if len(story.designs) > 1 else ():
        steps = [replace(step, contract=0) if step.name in ("wait", "outage", "jump") else step for step in story.steps]
        steps = [step for step in steps if step.contract != number or step.name in ("wait", "outage", "jump")]
        steps = tuple(replace(step, contract=step.contract - (step.contract > number)) for step in steps)
        designs = story.designs[:number] + story.designs[number + 1 :]
        yield replace(story, designs=designs, steps=steps, link=story.link if number > 1 else "")


def _changed_field_names(record):
    return [one.name for one in fields(record) if one.default not in (MISSING, getattr(record, one.name))]


def _keep(record, kind, at, kept):
    dropped = [one for one in fields(record) if one.default is not MISSING and (kind, at, one.name) not in kept]
    return replace(record, **{one.name: one.default for one in dropped})
