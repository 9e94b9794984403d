"""Internal. Drops the observations of a job that can no longer affect its evidence or its description.

Both are derived from all observations after every event, so a job that reports progress thousands of times would take
quadratic time. Every derived value is a minimum, a maximum or a set. An observation that holds no current extreme and
adds nothing to a set stays irrelevant, whatever arrives later.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterator

from finality.verify.refold.describing import LONGEST, TEXTS, Description
from finality.verify.refold.evidence import Evidence, Observation

__all__ = ["without_superseded"]


def without_superseded(seen: list[Observation], evidence: Evidence) -> list[Observation]:
    """The observations that still matter. `evidence` is that of `seen`."""
    description, kept = Description(seen, evidence), []
    known: set[Hashable] = set()
    for one in seen:
        facts = {*_of_evidence(one, evidence), *_of_description(one, description)}
        if not facts <= known:
            known |= facts
            kept.append(one)
    return kept


def _of_evidence(one: Observation, evidence: Evidence) -> Iterator[Hashable]:
    yield "times", one.created == evidence.created, one.at == evidence.latest, one.slot == evidence.slot
    yield "flags", one.deleted, one.is_rare
    yield "start", one.attempt, one.start
    if one.claim is not None and one.order == evidence.order:
        yield "claim", one.claim, (one.at if one.end is None else one.end) == evidence.end
    yield from (("condition", name) for name, holds in one.conditions.items() if holds)
    yield from (("part", part) for part in one.parts)
    for name, value in one.metrics.items():
        is_newest = name in evidence.metrics and one.order == evidence.metrics[name][0]
        yield "metric", name, is_newest, is_newest and value == evidence.metrics[name][1]


def _of_description(one: Observation, description: Description) -> Iterator[Hashable]:
    if not one.says:
        return
    for field in TEXTS:
        offer = (one.says.get(field) or "")[: LONGEST if field == "name" else None]
        if (one.order, offer) == description.texts.get(field):
            yield "text", field
    for name, value in (one.says.get("labels") or {}).items():
        if (one.order, value[:LONGEST]) == description.labels.get(name):
            yield "label", name
    if one.says.get("slot") and int(one.says["slot"]) == description.slot:
        yield "slot"
    if (one.order, one.says.get("message"), one.attempt, () if one.at is None else (one.at,)) == description.message:
        yield "message"
