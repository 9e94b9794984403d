"""Handles lagging sources and ingest outages in the refold, following docs/internals/FOLD-ABSENCE.md."""

from __future__ import annotations

import re
from typing import Any

from finality.verify.refold.job_state import AWAITING, BEYOND_LIMIT, OPEN_IN_GAP, Job
from finality.verify.refold.parse_events import is_long
from finality.verify.refold.requirements.doubted_endings import doubt_of
from finality.verify.refold.strict_json import BadJson, document_of, is_text, list_of, shaped

POSTPONEMENT = 5 * 10**9
_WRONG_CLOCK = 300 * 10**9


def settling_time(job: Job) -> int:
    """The length of an ended job's settle timer, or 0 if it has none."""
    if job.is_decided and not job.evidence.ended:
        return 0 if BEYOND_LIMIT in job.flags else max(job.contract.settle, 60 * 10**9)
    stated = job.contract.settle
    settle = {"NO_QUERY": max(stated, 30 * 10**9), "DETACHED": 0}.get(doubt_of(job), stated)
    return max(settle, 10 * 10**9 if job.lacks_schedule else 0)


def watched_limit(job: Job, timer: str) -> int | None:
    """The time limit that an open job's timer watches, if there is one and it is known."""
    if timer == "deadline":
        length = job.contract.deadline
        return job.begun + length if length and job.begun is not None else job.scheduled_end
    return job.due if timer == "settle" else None


class Silence:
    """Tracks the lagging sources and the last ingest outage that ticks report (state item `g`), and delays timers and
    actions accordingly. `polled` says how far each polled source has been read (state item `p`).
    """

    def __init__(self) -> None:
        self._scopes: list[str] = []
        self._since = self._until = 0
        self.polled: dict[str, str] = {}

    def restore(self, row: list[Any]) -> None:
        """Load the state item `g`."""
        self._scopes, since, until = row
        self._since = int(since)
        self._until = int(until)

    def row(self) -> list[Any]:
        """Serialise the lagging sources and the last outage for the state item `g`, or return [] if there are none."""
        return [self._scopes, str(self._since), str(self._until)] if self._scopes or self._until else []

    def tick(self, value: bytes, version: int, log_time: int) -> int | None:
        """Apply a tick and return its time, or None if it is ignored."""
        optional = {"behind": list_of(is_text), "gaps": list_of(_pair)} if version >= 4 else {}
        if version >= 7:
            optional["polled"] = list_of(_pair)
        try:
            tick = shaped(document_of(value), {"at": is_text}, optional)
        except BadJson:
            return None
        scopes = tick.get("behind", [])
        texts = tick.get("gaps", [])
        if not all(is_long(time) for times in ([tick["at"]], *texts) for time in times):
            return None
        at = int(tick["at"])
        gaps = [(int(first), int(last)) for first, last in texts]
        if at <= log_time or any(first < 1 or last < first or last > at for first, last in gaps):
            return None
        polled = tick.get("polled", [])
        for names in (scopes, [scope for scope, _ in polled]):
            if names[100:] or not all(re.fullmatch("[ -~]{0,512}", scope) for scope in names):
                return None
        if not all(is_long(until) and 0 <= int(until) <= at for _, until in polled):
            return None
        for scope, until in polled:
            self.polled[scope] = until
            if until == "0":
                del self.polled[scope]
        self._scopes = scopes
        for first, last in gaps:
            if last > self._until:
                self._since = first
                self._until = last
        return at

    def holds(self, job: Job, timer: str = "") -> bool:
        """Return whether the job's `timer` must be postponed because its events may be delayed.

        Without `timer`, the same for an action request.
        """
        tenant, source = job.key.split("/")[:2]
        scopes = {re.sub("^collector:", "", scope) for scope in self._scopes}
        sources = {scope[len(tenant) + 1 :] for scope in scopes if scope.startswith(tenant + "/")}
        is_general = "*" in scopes or "*/" + source in scopes
        if AWAITING in job.flags:
            return bool(sources) or is_general or "validator" in self._scopes
        is_settling = timer == "settle" and job.due == 0
        if (is_settling or timer == "deadline") and {"*", "validator"} & {*self._scopes} and job.lacks_schedule:
            return True
        return (is_general or bool(sources & {"", source})) and not is_settling

    def awaits_poll(self, job: Job, limit: int | None, log_time: int) -> bool:
        """Return whether a timer for `limit` must be postponed, because no poll has read the job's source that far."""
        tenant, source = job.key.split("/")[:2]
        until = self.polled.get(f"{tenant}/{source}")
        return until is not None and limit is not None and int(until) < limit and limit - log_time <= _WRONG_CLOCK

    def mark(self, job: Job, log_time: int) -> None:
        """Set or clear the flag `OPEN_IN_GAP` on a job with a missing event, depending on whether it was open during
        the last ingest outage.
        """
        job.flags.discard(OPEN_IN_GAP)
        if self._overlaps(job, log_time):
            job.flags.add(OPEN_IN_GAP)

    def _overlaps(self, job: Job, log_time: int) -> bool:
        """Return whether the job had started, or may have, by the end of the last ingest outage."""
        seen = job.evidence
        contract = job.contract
        limit = max(filter(None, (contract.deadline, contract.latency, contract.run_time)), default=0)
        known = [time for time in (seen.created, seen.start) if time is not None]
        return self._until > 0 and self._until >= max(known, default=log_time - limit - contract.settle - 60 * 10**9)

    def forbids_request(self, job: Job) -> bool:
        """Return whether no action may be requested for the job, because an event of the job or of its last rerun may
        have been lost in an outage.
        """
        is_unanswered = any(int(row[2]) <= self._until and not row[3] for row in job.requests[-1:])
        return self._until > 0 and (is_unanswered or (OPEN_IN_GAP in job.flags and not job.evidence.ended))


def _pair(value: Any) -> list[str]:
    texts: list[str] = list_of(is_text)(value)
    if len(texts) != 2:
        raise BadJson("is no pair")
    return texts
