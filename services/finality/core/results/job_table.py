"""Defines the job table, a read model with each job's latest entry, so that listings need not read the whole log.

Each partition's rows are stored with a checkpoint (a *mark*): the point in the certified log up to which they are
current. A write is a compare-and-set from one checkpoint to the next. A late or duplicate write, or one to an emptied
store, therefore changes nothing, and its writer rereads the checkpoint and resumes from there.

A reader loads the rows and then reads the log from the checkpoint on, so its result is exact however far the table
lags.

If retention has deleted the start of the log, a new table is seeded with the jobs in the fold's state
(`rows_from_state.py`). Seeding takes many writes. Until the last one, the checkpoint's offset is negative and readers
ignore the table.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple, Protocol

import msgspec
from msgspec.structs import astuple, replace

from finality.core.error_excerpt import start_with_error
from finality.core.heartbeat_probe import PROBE_PREFIX
from finality.core.jobs.entries import AttemptEntry
from finality.core.log.accept_blocks import LogTip
from finality.core.log.read_entries import CertifiedEntry

MAX_ROW_MESSAGE = 256
MANY = b"+"  # replaces the block offsets if there are too many for a row


class Checkpoint(msgspec.Struct, frozen=True):
    """The job table's checkpoint: its rows are current up to `offset` in the certified log, whose hash-chain position
    there is `tip`.

    `build` identifies the writer that created this table. Jobs that the fold had evicted before index `since` are
    missing, and 0 means that the table is complete.
    """

    build: str
    offset: int
    tip: LogTip
    since: int = 0


class LatestEntry(msgspec.Struct, array_like=True, omit_defaults=True, gc=False):
    """A summary of a job's latest entry, which has the log index `index`. `outcome` is "" while the job is open.

    `ended` (ns UTC, as a string) is the end time that the source reported, or else the time of the outcome. It is "" if
    unknown or if the job is open, and None if an older release wrote the row. `message` is the excerpt that contains
    the error. Only a finished job has a `url`, because most deltas have none. `attempt_history` is the result of
    `brief_attempts`.
    """

    index: int
    phase: str
    outcome: str
    contract: str
    delta: dict[str, str]
    marks: tuple[str, ...] = ()
    ended: str | None = None
    name: str = ""
    series: str = ""
    message: str = ""
    url: str = ""
    attempt_history: tuple[AttemptEntry, ...] = ()


class JobRow(NamedTuple):
    """One job's part of a write to the table.

    `offsets` lists the blocks with entries about the job, and is empty if they are unknown. `word` is the encoded
    `LatestEntry`, or b"" if it has not changed.
    """

    job: bytes
    offsets: tuple[int, ...]
    word: bytes


class Extension(NamedTuple):
    """A write of rows that moves a partition from one encoded checkpoint to the next. `fresh` clears it first."""

    partition: int
    before: bytes
    after: bytes
    rows: Sequence[JobRow]
    fresh: bool = False


class ReadModelStart(NamedTuple):
    """The starting point of a table when the start of the log is gone. `words` has the jobs in the fold's state."""

    tip: LogTip
    offset: int
    words: Iterable[tuple[str, LatestEntry]]


class ReadModelStore(Protocol):
    """The storage of the job table. It never raises for server errors or bad data, and never exceeds its timeout."""

    def exchange(self, writes: Sequence[Extension], partitions: Iterable[int]) -> dict[int, bytes] | None:
        """Attempt at most one write per partition, and return the resulting checkpoints of `partitions` (b"" for none).

        Returns None if the store did not respond, so the writes may or may not have been applied. Retrying them is
        safe.
        """

    def close(self) -> None:
        """Close the connection. Never raises."""


class _Said(msgspec.Struct, gc=False):
    """The fields of an entry that a row needs."""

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
_marks = msgspec.json.Decoder(Checkpoint)
_words = msgspec.json.Decoder(LatestEntry)
_encoder = msgspec.json.Encoder()
_WORDS = ("delta", "outcome", "amendment")


def encode_checkpoint(mark: Checkpoint) -> bytes:
    """Encode a checkpoint for storage."""
    return _encoder.encode(mark)


def decode_checkpoint(text: bytes, stream: bytes) -> Checkpoint | None:
    """Decode a stored checkpoint. Return None if it is invalid, incomplete, or from another history than `stream`."""
    try:
        mark = _marks.decode(text)
    except msgspec.DecodeError, ValueError:
        return None
    return mark if mark.tip.stream == stream and mark.offset >= 0 else None


def is_being_begun(text: bytes, by: str) -> bool:
    """Whether the stored checkpoint shows that a writer other than `by` is still seeding the table."""
    try:
        mark = _marks.decode(text)
    except msgspec.DecodeError, ValueError:
        return False
    return mark.offset < 0 and mark.build != by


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


def gather(entries: Iterable[CertifiedEntry], into: dict[str, tuple[list[int], LatestEntry | None]]) -> None:
    """Collect each job's block offsets and latest entry into `into`, for one write."""
    for attested in entries:
        job, word = latest_entry_of(attested)
        if not job:
            continue
        known = into.get(job)
        if known is None:
            into[job] = ([attested.offset], word)
            continue
        offsets = known[0]
        if offsets[-1] != attested.offset:
            offsets.append(attested.offset)
        if word is not None:
            into[job] = (offsets, word)


def rows_of(gathered: dict[str, tuple[list[int], LatestEntry | None]]) -> list[JobRow]:
    """Encode the result of `gather` as rows."""
    return [row_of(job, word, offsets) for job, (offsets, word) in gathered.items()]


def row_of(job: str, word: LatestEntry | None, offsets: Iterable[int] = ()) -> JobRow:
    """Encode one job's latest entry (`word`) and block offsets as a row of the job table."""
    return JobRow(job.encode(), tuple(offsets), _encoded(word) if word is not None else b"")


def _encoded(entry: LatestEntry) -> bytes:
    """Encode an entry. msgspec keeps the defaults of an array, so this leaves out an empty list of attempts."""
    return _encoder.encode(entry if entry.attempt_history else astuple(entry)[:-1])


def read_row(text: bytes) -> tuple[tuple[int, ...] | None, LatestEntry] | None:
    """Decode a stored row into its block offsets (None if too many) and latest entry. Return None if it is invalid."""
    places, _, word = text.partition(b"[")
    try:
        offsets = None if places == MANY else tuple([int(place) for place in places.split(b",")])
        return offsets, _words.decode(b"[" + word)
    except msgspec.DecodeError, ValueError:
        return None
