"""Generates a story of a team that sets only what the README and the guides teach.

Its site has a Slack bot with `allow` alone. Its schedules state no `per`, `reports` or time limit.
"""

from __future__ import annotations

from dataclasses import replace
from random import Random

from promises.stories.design import ContractDesign
from promises.stories.story import Step, Story

_PLAIN = ContractDesign(uses_defaults=True, settle_s=30)
_CRON = replace(_PLAIN, schedule="cron")
_COMPANIONS = replace(_CRON, has_twins=True)
_ENDINGS_ONLY = replace(_CRON, reports_end=True, is_new=True)
_DAILY = replace(_PLAIN, schedule="daily")
_OUTAGES = (("kafka", ""), ("redis", ""), ("stop", "reconciler"), ("stop", "ingest"))


def draw_default_story(seed, has_faults=True):
    """Generate a story about a scheduled job, and one that runs on demand and may report a failure hours late."""
    rng = Random(f"{seed}/defaults")
    scripted = replace(_CRON, channel=rng.choice(("canonical", "exec")), action="rerun")
    design = rng.choice((_COMPANIONS, _ENDINGS_ONLY, scripted, *([_DAILY] if has_faults else [])))
    steps = [Step("late_failure", 1, {"hours": rng.choice((2, 20))})] if rng.random() < 0.5 else []
    if design is _DAILY:
        steps = [Step("run", 0, {"ending": "hung"}), *steps, Step("jump", 0, {"days": 2})]
    for _ in range(rng.randint(4, 6)):
        options = {"ending": rng.choice(("succeeded", "failed", "absent", "absent"))}
        options |= {"is_twin": True} if design.has_twins and rng.random() < 0.5 else {}
        options |= {"reruns": (rng.choice(("succeeded", "failed")),)} if design.action else {}
        steps += [Step("run", 0, options), Step("run", rng.randrange(2)), Step("wait", 0, {"seconds": 20})]
    if has_faults and rng.random() < 0.5:
        kind, target = rng.choice(_OUTAGES)
        steps.append(Step("outage", 0, {"kind": kind, "target": target, "seconds": 320}))
    return Story(seed, (design, _PLAIN), tuple(steps), has_channel_only=True)
