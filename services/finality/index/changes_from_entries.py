"""Converts certified entries into the changes that the index's writer takes."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

import msgspec

from finality.core.contracts.document import BUILT_IN
from finality.core.heartbeat_probe import PROBE_PREFIX
from finality.core.log.read_entries import CertifiedEntry
from finality.core.results.latest_entry import LatestEntry
from finality.core.results.success_rate import Achieved
from finality.index.run_merging import decode_run
from finality.index.runs import RUN_ENTRY_KINDS, StoredRun

_INDEXED_KINDS = (*RUN_ENTRY_KINDS, "command")
_MET = Achieved(1, 0)
_MISSED = Achieved(0, 1)
_encode = msgspec.json.Encoder().encode


class _Request(msgspec.Struct, gc=False):
    id: str = ""
    requested_by: str = ""


_decode_request = msgspec.json.Decoder(_Request).decode


class Change(NamedTuple):
    """A new certified entry of a job.

    `changed` is when it was certified, in ms UTC. `proof` is None if the log no longer holds the entry. Writing a
    change completes its `run` with the fields that only earlier entries of the job had.
    """

    partition: int
    number: int
    changed: int
    run: StoredRun
    entry: bytes
    proof: CertifiedEntry | None

    @property
    def request(self) -> str:
        """The ID of an action request for the job, if the entry is one. It then describes no run."""
        return _decode_request(self.entry).id if self.run.kind == "command" else ""

    @property
    def is_from_operator(self) -> bool:
        """Whether an operator requested this action, rather than a contract's compensation."""
        return bool(_decode_request(self.entry).requested_by)


class Mark(NamedTuple):
    """The read position in a partition.

    `text` is an encoded `Checkpoint`, `at` is the time of the newest record in ms, and `number` is the index of the
    newest entry.
    """

    text: bytes
    at: int
    number: int


class Ended(NamedTuple):
    """The key under which jobs are counted that ended in the same second of log time."""

    second: int
    tenant: str
    source: str
    contract: str


def ended_of(said: StoredRun) -> tuple[Ended, Achieved] | None:
    """Return an entry's contribution to the counts of met and missed contracts, or None if it has none."""
    if said.kind != "outcome" or said.contract[0] in ("", BUILT_IN) or said.is_rerun or not said.time:
        return None
    found = _MISSED if said.miss else _MET if said.outcome == "SATISFIED" else None
    if found is None:
        return None
    return Ended._make((int(said.time) // 10**9, *said.origin, said.contract[0])), found


def change_of(attested: CertifiedEntry, partition: int, changed: int) -> Change | None:
    """Convert an entry to a change, or return None if the index does not need it. See also `Change.request`."""
    run = decode_run(attested.entry)
    return (
        Change(partition, attested.number, changed, run, attested.entry, attested)
        if is_indexed(run.kind, run.job)
        else None
    )


def is_indexed(kind: str, job: str) -> bool:
    """Whether an entry describes a run or requests an action for one. The site's own probes are left out."""
    return kind in _INDEXED_KINDS and job != "" and not job.startswith(PROBE_PREFIX)


def remembered(
    job: str, word: LatestEntry, partition: int, details: Mapping[str, Any] = {}, earliest: int = 0
) -> Change:
    """Build a change from the saved state, for a job whose latest entry the log no longer holds.

    `details` are further fields of the entry. `earliest` is the earliest time at which a finished job can have received
    its outcome, in ms UTC.
    """
    document = {
        "kind": "remembered",
        "job": job,
        "contract": (word.contract, ""),
        "delta": word.delta,
        "end": word.ended or "",
        "marks": word.marks,
        "outcome": word.outcome,
        "phase": word.phase,
        **details,
    }
    entry = _encode(document)
    changed = max(int(word.ended or 0) // 1_000_000, earliest) if word.outcome else 0
    return Change(partition, word.index, changed, decode_run(entry), entry, None)


def count_ended(ended: dict[Ended, Achieved], run: StoredRun) -> None:
    """Add an entry's contribution to the counts of met and missed contracts."""
    if (found := ended_of(run)) is not None:
        place, more = found
        before = ended.get(place)
        ended[place] = more if before is None else Achieved(before.met + more.met, before.missed + more.missed)
