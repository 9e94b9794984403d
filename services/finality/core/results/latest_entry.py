"""The summary of a job's latest entry, which listings show."""

from __future__ import annotations

import msgspec
from msgspec.structs import replace

from finality.core.error_excerpt import start_with_error
from finality.core.heartbeat_probe import PROBE_PREFIX
from finality.core.jobs.entries import AttemptEntry
from finality.core.log.read_entries import CertifiedEntry

MAX_ROW_MESSAGE = 256


class LatestEntry(msgspec.Struct, gc=False):
    """A summary of a job's latest entry, which has the log index `index`. `outcome` is "" while the job is open.

    `ended` (ns UTC, as a string) is the end time that the source reported, or else the time of the outcome. It is "" if
    unknown or if the job is open. `message` is the excerpt that contains the error. Only a finished job has a `url`,
    because most deltas have none. `attempt_history` is the result of `brief_attempts`.
    """

    index: int
    phase: str
    outcome: str
    contract: str
    delta: dict[str, str]
    marks: tuple[str, ...] = ()
    ended: str = ""
    name: str = ""
    series: str = ""
    message: str = ""
    url: str = ""
    attempt_history: tuple[AttemptEntry, ...] = ()


class _Said(msgspec.Struct, gc=False):
    """The fields of an entry that a summary needs."""

    kind: str
    attempt_history: tuple[AttemptEntry, ...] = ()
    contract: tuple[str, str] = ("", "")
    delta: dict[str, str] = {}
    end: str = ""
    job: str = ""
    marks: tuple[str, ...] = ()
    message: str = ""
    name: str = ""
    outcome: str = ""
    phase: str = ""
    series: str = ""
    time: str = ""
    url: str = ""


_said = msgspec.json.Decoder(_Said)
_WORDS = ("delta", "outcome", "amendment")


def latest_entry_of(attested: CertifiedEntry) -> tuple[str, LatestEntry | None]:
    """Return the key of an entry's job (or ""), and its summary if it is a delta, outcome or amendment."""
    said = _said.decode(attested.entry)
    job = said.job
    outcome = said.outcome
    if job.startswith(PROBE_PREFIX):
        return "", None
    if said.kind not in _WORDS:
        return job, None
    return job, LatestEntry(
        attested.number,
        said.phase,
        outcome,
        said.contract[0],
        said.delta,
        said.marks,
        (said.end or said.time) if outcome else "",
        said.name,
        said.series,
        start_with_error(said.message, MAX_ROW_MESSAGE),
        said.url if outcome else "",
        brief_attempts(said.attempt_history),
    )


def brief_attempts(attempts: tuple[AttemptEntry, ...]) -> tuple[AttemptEntry, ...]:
    """Return the attempts without their messages and actual values, which would make a row too large."""
    return attempts and tuple(replace(attempt, message="", unmet=None) for attempt in attempts)
