"""Puts a job's description into its deltas, outcomes and amendments, within the size limit of an entry."""

from __future__ import annotations

from functools import cache

from finality.core.event import UNREADABLE
from finality.core.hashing import encode
from finality.core.jobs.describing.description import MAX_TEXT, is_plain_name
from finality.core.jobs.entries import DeltaEntry, OutcomeEntry
from finality.core.jobs.job import NO_TIME, Job
from finality.core.jobs.latest_metric_values import judged_labels
from finality.core.jobs.serialize_job import text
from finality.core.series_aliases import Aliases, under_name

MAX_ENTRY = 65_536  # bytes
NAMING = ("name", "series", "message", "url")  # the fields that commands show first
_EXPENDABLE = ("labels", "metrics", "message", "url", "parent", "series", "name", "slot")


def message_of(job: Job) -> str:
    """The job's message, unless a later attempt or a success has superseded it."""
    if (attempts := job.attempt_records) is not None and attempts.shown is not None:
        return attempts.shown.message
    if job.description is None or job.description.message is None:
        return ""
    order, message, attempt, at = job.description.message
    is_earlier = attempt < max(job.numbered or (0,)) if attempt else NO_TIME != at < job.start
    return "" if order < job.order and (is_earlier or job.phase == "SUCCEEDED") else message


def names_of(job: Job) -> dict[str, str]:
    """Return the job's name, series, message and URL by field name, each "" if it is unknown."""
    if job.description is None:
        return dict.fromkeys(NAMING, "")
    whole = job.description.whole
    return {"name": whole.name, "series": whole.series, "message": message_of(job), "url": whole.url}


def size_of(job: Job) -> int:
    """Count the job's known descriptive values and metrics.

    A late event that increases this count causes an amendment.
    """
    return (job.description.size if job.description else 0) + (len(job.extra.metrics) if job.extra else 0)


def gains_of(job: Job) -> str:
    """Return the suffix of a delta's signature that lists which of the job's name, series and URL are known.

    A change in it causes a new delta.
    """
    if job.description is None:
        return ""
    whole = job.description.whole
    return _gains(not whole.name, not whole.series, not whole.url)


@cache
def _gains(no_name: bool, no_series: bool, no_url: bool) -> str:
    return ("" if no_name else " +name") + ("" if no_series else " +series") + ("" if no_url else " +url")


def is_introduced(signature: str, gains: str) -> bool:
    """Return whether an earlier delta has already published the job's description.

    `signature` is that of the last delta, and `gains` is the current result of `gains_of`.
    """
    return bool(signature) and signature.endswith(gains) and signature.count("+") == gains.count("+")


def add_description(entry: DeltaEntry | OutcomeEntry, job: Job) -> None:
    """Copy the job's name, series, labels, metrics and other descriptive fields into its entry."""
    if job.extra is not None and job.extra.metrics:
        metrics = [(name, row) for name, row in job.extra.metrics.items() if row[1] != UNREADABLE]
        entry.metrics = {name: row[1] for name, row in metrics if not row[2] and is_plain_name(name)} or None
    if job.description is not None:
        whole = job.description.whole
        entry.name, entry.series, entry.parent, entry.url = whole.name, whole.series, whole.parent, whole.url
        entry.labels, entry.slot, entry.message = whole.labels or None, job.description.slot, message_of(job)
        entry.fold = 7 if job.is_v7 and whole.labels else 0
        if whole.labels and job.extra is not None and job.extra.label_values:
            judged = judged_labels(job)
            entry.labels = {name: judged.get(name, value)[:MAX_TEXT] for name, value in whole.labels.items()}


def described_fields(job: Job) -> dict[str, object]:
    """Return the job's non-empty descriptive fields by name, as they would appear in its entry."""
    entry = DeltaEntry({}, "", ("", ""), {}, {}, job.key)
    add_description(entry, job)
    return {field: value for field in _EXPENDABLE if (value := getattr(entry, field))}


def describe_delta(entry: DeltaEntry, job: Job, previous: str) -> None:
    """Add the job's attempts, times, name, series and message to a delta, and its full description unless an earlier
    delta has published it.

    `previous` is the last delta's signature.
    """
    entry.attempts, entry.created, entry.start = job.attempts, text(job.created), text(job.start)
    if job.description is not None:
        entry.name, entry.series, entry.message = (
            job.description.whole.name,
            job.description.whole.series,
            message_of(job),
        )
    if not is_introduced(previous, gains_of(job)):
        add_description(entry, job)


def use_current_name(entry: DeltaEntry | OutcomeEntry, aliases: Aliases) -> None:
    """Give an entry the current name of its series, and keep the one that its job has reported."""
    reported = entry.series or entry.name
    if current := aliases.former.get((entry.job.partition("/")[0], reported)):
        entry.name, entry.series = under_name(entry.name, entry.series, current)
        entry.reported_as = reported


def fitted(entry: DeltaEntry | OutcomeEntry) -> bytes:
    """The entry's bytes. If they exceed the limit, fields that only describe the job are removed until they do not."""
    encoded = encode(entry)
    if len(encoded) <= MAX_ENTRY:
        return encoded
    entry.reruns = ()
    entry.reported_as = ""
    encoded = encode(entry)
    for field in (*_EXPENDABLE, *(("start", "created", "attempts") if type(entry) is DeltaEntry else ())):
        if len(encoded) <= MAX_ENTRY:
            break
        setattr(entry, field, None if field in ("labels", "metrics") else 0 if field == "attempts" else "")
        encoded = encode(entry)
    if len(encoded) > MAX_ENTRY and entry.attempt_history:
        entry.attempt_history = ()
        encoded = encode(entry)
    return encoded
