"""The table of jobs: the latest word on every job, kept outside of the log so that listings need not read all of it.
Pure.

Rows of a partition stand beside a *mark*: up to which place of the certified log they are true. A write names the mark
that it found and the one that it leaves, and counts only if the first still stands. So whoever comes late, twice or to
an emptied store changes nothing: he reads the mark and goes on from there. The position is in the data, once more.

A reader takes the rows, then the log from the mark on, and is exact however far behind the model is.

A model that is begun when the log has lost its first record begins with what the fold's state remembers of jobs
(`remembered.py`). Such rows take many writes; until the last one the mark's offset is below 0, and nobody believes it.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple, Protocol

import msgspec

from finality.core.error_excerpt import start_with_error
from finality.core.heartbeat_probe import PROBE_PREFIX
from finality.core.log.accept_blocks import LogTip
from finality.core.log.read_entries import CertifiedEntry

__all__ = [
    "MAX_ROW_MESSAGE",
    "Checkpoint",
    "Extension",
    "JobRow",
    "LatestEntry",
    "ReadModelStart",
    "decode_checkpoint",
    "encode_checkpoint",
    "gather",
    "is_being_begun",
    "latest_entry_of",
    "read_row",
    "row_of",
    "rows_of",
]

MAX_ROW_MESSAGE = 256
MANY = b"+"  # instead of places: more than a row holds


class Checkpoint(msgspec.Struct, frozen=True):
    """Rows are true up to the log's `offset`, where acceptance stood at `tip`. build: who began this model anew. since:
    what the fold had forgotten before this index is not in it, 0 = everything is."""

    build: str
    offset: int
    tip: LogTip
    since: int = 0


class LatestEntry(msgspec.Struct, array_like=True, omit_defaults=True, gc=False):
    """What was said last of a job. index: of that entry. outcome "": it is open.

    ended: ns UTC as text; when its source says that it ended, else when its outcome was decided. "": nobody knows, or
    it is open. None: the row was written by a release that kept no times.

    message: the part of it that has the error. url: only a finished job has it, because most deltas do not.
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


class JobRow(NamedTuple):
    """One job's part of a write. offsets: of the blocks that speak of it, none = not known. word: encoded, b"" when
    none is new."""

    job: bytes
    offsets: tuple[int, ...]
    word: bytes


class Extension(NamedTuple):
    """Rows that lead a partition from one mark to the next, both encoded. fresh: begin with nothing."""

    partition: int
    before: bytes
    after: bytes
    rows: Sequence[JobRow]
    fresh: bool = False


class ReadModelStart(NamedTuple):
    """Where a model begins when the log's first record is gone. words: of the jobs that are remembered there."""

    tip: LogTip
    offset: int
    words: Iterable[tuple[str, LatestEntry]]


class ReadModelStore(Protocol):
    """Where the table of jobs lies. Never raises for what a server does or holds, never waits longer than its
    time-out."""

    def exchange(self, writes: Sequence[Extension], partitions: Iterable[int]) -> dict[int, bytes] | None:
        """Offer writes, at most one of a partition; the marks that stand afterwards (b"" = none) of `partitions`.

        None: no answer, so that the writes may have counted or not. Offering them again does no harm.
        """

    def close(self) -> None:
        """Free the connection. Never raises."""


class _Said(msgspec.Struct, gc=False):
    """What a row needs of an entry."""

    kind: str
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
    """The mark as it is stored."""
    return _encoder.encode(mark)


def decode_checkpoint(text: bytes, stream: bytes) -> Checkpoint | None:
    """The mark in stored text, None when it is none, or one of another history than `stream`."""
    try:
        mark = _marks.decode(text)
    except (msgspec.DecodeError, ValueError):
        return None
    return mark if mark.tip.stream == stream and mark.offset >= 0 else None


def is_being_begun(text: bytes, by: str) -> bool:
    """The stored mark is that of a model whose first rows are being written, by another build than this one."""
    try:
        mark = _marks.decode(text)
    except (msgspec.DecodeError, ValueError):
        return False
    return mark.offset < 0 and mark.build != by


def latest_entry_of(attested: CertifiedEntry) -> tuple[str, LatestEntry | None]:
    """The job that an entry names ("" = none), and the word if it is one."""
    said = _said.decode(attested.entry)
    job, outcome = said.job, said.outcome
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
    )


def gather(entries: Iterable[CertifiedEntry], into: dict[str, tuple[list[int], LatestEntry | None]]) -> None:
    """Add what entries say to the jobs of a write."""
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
    """The rows of a write."""
    return [row_of(job, word, offsets) for job, (offsets, word) in gathered.items()]


def row_of(job: str, word: LatestEntry | None, offsets: Iterable[int] = ()) -> JobRow:
    """The row of one job."""
    return JobRow(job.encode(), tuple(offsets), _encoder.encode(word) if word is not None else b"")


def read_row(text: bytes) -> tuple[tuple[int, ...] | None, LatestEntry] | None:
    """Places (None: too many to be kept) and word of a stored row, None when it is none."""
    places, _, word = text.partition(b"[")
    try:
        offsets = None if places == MANY else tuple([int(place) for place in places.split(b",")])
        return offsets, _words.decode(b"[" + word)
    except (msgspec.DecodeError, ValueError):
        return None
