"""Filters jobs by key, name, tenant, source, outcome and end time, in the same way for the CLI and the client.

A pattern is matched against the whole job key, and `*` matches any text, including slashes. A pattern without wildcards
matches anywhere in the key, unless it is a complete key itself.
"""

from __future__ import annotations

from collections.abc import Mapping
from difflib import get_close_matches
from typing import NamedTuple
from urllib.parse import unquote

from finality.core.contracts.glob import Glob
from finality.core.errors import Rejected, UsageError
from finality.core.event import MAX_SERIES
from finality.core.job_key import MAX_KEY_BYTES, is_job_key, job_key
from finality.core.jobs.outcome import OUTCOMES
from finality.core.results.latest_entry import LatestEntry

OPEN = "OPEN"  # the filter value for jobs without an outcome


class FoundJob(NamedTuple):
    """A matching job with its partition and its latest entry."""

    key: str
    partition: int
    word: LatestEntry


class IndexedJob(FoundJob):
    """A job from the job index, which also knows the miss of an earlier attempt that still counts.

    That is an attribute and no field, because programs unpack a `FoundJob` into three values.
    """

    standing_miss: str

    def __new__(cls, key: str, partition: int, word: LatestEntry, standing_miss: str = "") -> IndexedJob:
        job = super().__new__(cls, key, partition, word)
        job.standing_miss = standing_miss
        return job


class JobFilter:
    """Conditions that a job must all meet. An argument of "" or 0 sets no condition.

    `outcome` is one of the five outcomes or OPEN, and is case-insensitive. `since` (ns UTC) selects jobs that ended at
    or after that time, which excludes open jobs and unknown end times. `name` is a pattern for the job's name or
    series, and matches anywhere if it has no wildcards. Raises `UsageError` for a filter that no job could match.
    """

    def __init__(
        self, pattern: str = "", tenant: str = "", source: str = "", outcome: str = "", since: int = 0, name: str = ""
    ) -> None:
        if len(pattern) > MAX_KEY_BYTES:
            raise UsageError(f"the pattern has {len(pattern)} characters, but a job key has at most {MAX_KEY_BYTES}")
        is_whole = any(char in pattern for char in "*?[") or is_job_key(pattern)
        self._glob = Glob(pattern if is_whole else f"*{pattern}*") if pattern else None
        if len(name) > MAX_SERIES:
            raise UsageError(f"the name pattern has {len(name)} characters, but a name has at most {MAX_SERIES}")
        self._names = Glob(name if any(char in name for char in "*?[") else f"*{name}*") if name else None
        self._tenants = _forms("tenant", tenant)
        self._sources = _forms("source", source)
        self.outcome = _outcome(outcome)
        self.since = since
        if self.outcome == "" and since:
            raise UsageError("open jobs have no end time; filter either by outcome OPEN or by end time")

    @property
    def has_pattern(self) -> bool:
        """Whether the filter has a pattern for the job's key or name."""
        return self._glob is not None or self._names is not None

    @property
    def longest_literal(self) -> str:
        """The longest literal substring of the filter's patterns.

        Every matching job contains it in its key, name or series.
        """
        return max((run for glob in (self._glob, self._names) if glob for run in glob.literals()), key=len, default="")

    def takes_origin(self, tenant: str, source: str) -> bool:
        """Whether a job of this tenant and source can match. Both are decoded."""
        tenants = map(unquote, self._tenants)
        sources = map(unquote, self._sources)
        return (not self._tenants or tenant in tenants) and (not self._sources or source in sources)

    def takes_key(self, key: str) -> bool:
        """Whether the key matches the pattern."""
        return self._glob is None or self._glob.matches(key)

    def takes(self, key: str, word: LatestEntry) -> bool:
        """Whether the job meets all conditions."""
        if self.outcome is not None and word.outcome != self.outcome:
            return False
        if self.since and not (word.outcome and word.ended and int(word.ended) >= self.since):
            return False
        if self._names is not None and not any(map(self._names.matches, filter(None, (word.name, word.series)))):
            return False
        if self._tenants or self._sources:
            tenant, source, _ = key.split("/", 2)
            if (self._tenants and tenant not in self._tenants) or (self._sources and source not in self._sources):
                return False
        return self.takes_key(key)


def find_jobs(jobs: Mapping[str, tuple[int, LatestEntry]], wanted: JobFilter) -> list[FoundJob]:
    """Return the jobs that match a filter, sorted by key."""
    return [FoundJob(key, *row) for key, row in sorted(jobs.items()) if wanted.takes(key, row[1])]


def _forms(what: str, name: str) -> frozenset[str]:
    """Return a key part both as typed and percent-encoded."""
    if not name:
        return frozenset()
    try:
        return frozenset((name, job_key("-", "-", "-", "-", name).rpartition("/")[2]))
    except Rejected as refusal:
        raise UsageError(f"no job has this {what}: {refusal.detail}") from None


def _outcome(word: str) -> str | None:
    """Normalise an outcome filter. None means any outcome, and "" means open jobs."""
    if not word:
        return None
    known = (*OUTCOMES, OPEN)
    if word.upper() not in known:
        near = get_close_matches(word.upper(), known, 1)
        hint = f"did you mean {near[0]}?" if near else f"use one of {', '.join(known)}"
        raise UsageError(f"{word!r} is not a valid outcome; {hint}")
    return "" if word.upper() == OPEN else word.upper()
