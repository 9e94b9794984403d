"""Chooses the contract of a job, in the second implementation."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any
from urllib.parse import unquote

from finality.verify.refold.job_description import LABELS
from finality.verify.refold.series_names import SeriesNames, respelled

if TYPE_CHECKING:
    from finality.verify.refold.job_state import Job
    from finality.verify.refold.requirements.contracts import Contract


_SETS = re.compile(r"\[!?+\]?+[^\]]*\]|[*?\[]")  # the wildcards and character sets of a pattern
_ANSWERS = 2_000  # the size of one catalog's cache


def most_specific(
    contracts: Iterable[Contract], source: str, kind: str, name: str, labels: dict[str, str], series: str = ""
) -> Contract | None:
    """Return the most specific of `contracts` that selects a job, or None.

    The caller has already filtered them by instance.
    """
    fitting = [one for one in contracts if one.selects(source, kind, name, labels, series)]
    return max(sorted(fitting, key=lambda one: one.name), key=lambda one: one.rank, default=None)


class Catalog:
    """The newest contracts of one tenant, arranged so that a job is not tried against all of them."""

    def __init__(self, contracts: Iterable[Contract] = (), names: SeriesNames | None = None) -> None:
        self._names = names or SeriesNames()
        self._exact: dict[tuple[str, str], list[Contract]] = {}
        self._others: list[Contract] = []
        self._fields: set[str] = set()
        self._labels: set[str] = set()
        self._answers: dict[tuple[Any, ...], Contract | None] = {}
        for one in contracts:
            selector = one.spec["selector"]
            self._fields.update(selector)
            self._labels.update(selector["labels"])
            exact = [(field, selector[field]) for field in ("series", "job") if _is_exact(selector.get(field, "*"))]
            (self._exact.setdefault(exact[0], []) if exact else self._others).append(one)

    def chosen(self, key: str, said: dict[str, Any]) -> Contract | None:
        """The contract of a job, or None. `said` has the job's name, series and labels."""
        names = self._names.all_of(said["series"] or said["name"]) if self._names.following else []
        if len(names) < 2:
            return self._chosen_as_said(key, said)
        found = [self._chosen_as_said(key, respelled(said, name)) for name in names]
        selector = found[0].spec["selector"] if found[0] else {}
        if any(_is_exact(selector.get(field, "*")) for field in ("job", "series")):
            return found[0]
        return max(filter(None, found), key=lambda one: one.rank, default=None)

    def _chosen_as_said(self, key: str, said: dict[str, Any]) -> Contract | None:
        name = said["name"] if "job" in self._fields else ""
        series = said["series"] if "series" in self._fields else ""
        labels = tuple([pair for pair in said["labels"].items() if pair[0] in self._labels]) if self._labels else ()
        question = (key.rpartition("/")[0], name, series, labels)
        if question not in self._answers:
            if len(self._answers) >= _ANSWERS:
                self._answers.clear()
            source, instance, kind = map(unquote, key.split("/")[1:4])
            near = (*self._exact.get(("series", series), ()), *self._exact.get(("job", name), ()), *self._others)
            fitting = [one for one in near if one.spec["selector"].get("instance", instance) == instance]
            self._answers[question] = most_specific(fitting, source, kind, name, dict(labels), series)
        return self._answers[question]


def _is_exact(pattern: str) -> bool:
    return not any(sign in pattern for sign in "*?[")


def revealed(contracts: Catalog, job: Job, event: dict[str, Any]) -> Contract | None:
    """Return the contract that selects a job once an event has supplied a missing name, series or label (fold version
    4), or None if the choice does not change.
    """
    known = job.description
    if job.contract.version and "name" in known.texts and "series" in known.texts:
        return None
    if "RERUN" in job.marks and (event["parent"] or "parent" in known.texts):
        return None
    old: dict[str, Any] = {field: known.texts.get(field, (0, ""))[1] for field in ("name", "series")}
    new = {field: old[field] or event[field] for field in old}
    if new == old and job.contract.version:
        return None
    if new == old and job.is_v5 and min(len(event["labels"]), len(known.labels)) >= LABELS - 1:
        return None
    old["labels"] = {name: value for name, (_, value) in known.labels.items()}
    new["labels"] = event["labels"] | old["labels"]
    before, after = (contracts.chosen(job.key, said) for said in (old, new))
    return None if after is None or after is before or after.name == job.contract.name else after


def rank_of(selector: dict[str, Any]) -> tuple[int, ...]:
    """Return a tuple that ranks a selector by specificity, so that the greatest one wins."""
    patterns: dict[str, str] = {field: selector[field] for field in ("job", "series") if field in selector}
    exact = [field for field, pattern in patterns.items() if _is_exact(pattern)]
    return (
        "job" in exact,
        "series" in exact,
        sum(len(_SETS.sub("", pattern)) for pattern in patterns.values()),
        len(selector["labels"]),
        "instance" in selector,
        "kind" in selector,
        "source" in selector,
        len(patterns),
    )
