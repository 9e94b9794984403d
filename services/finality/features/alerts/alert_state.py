"""The stored record of an alert, and of what each receiver knows about it. Times are ms UTC.

`outbox/state_machine.py` maintains the alerts on misses, and `outbox/conditions.py` those on conditions, such as DRIFT.

A record describes five jobs, has a short hash of up to 2,000, and counts the others.
"""

from __future__ import annotations

import re
from base64 import urlsafe_b64encode
from collections.abc import Mapping
from functools import lru_cache
from hashlib import sha256
from typing import Any, Literal

import msgspec

from finality.core.error_line import error_line
from finality.core.note_collections import Collection, Expiry
from finality.features.alerts import earlier_releases
from finality.features.alerts.problem import Problem
from finality.features.alerts.run_description import excerpt, join_clauses, one_line
from finality.features.alerts.time_format import Wording, written
from finality.features.alerts.unmet_requirement_text import unmet_in_words
from finality.features.series.profile import NO_PROFILE, Profile, with_texts_of

ALERT = "alert"  # kind of note
KNOWN = 2_000  # jobs per alert that are tracked individually
WORST = 5
NAMED_SERIES = 50
_ITEMS = 5  # unmet requirements shown per job
_LONGEST = 60  # characters shown per value
_NAME = 120
_TEXT = 300
_LINK = re.compile(r"https?://[!#-;=?-\[\]-_a-z~]{1,1016}")  # nothing that could end a link in a chat message
_OPEN_ATTEMPT = re.compile(r"^(?:its rerun|a further attempt) is still (?:running|open beyond its time limit)(?:; |$)")
_FOR_PEOPLE = ("zone", "gist", "downstream", "wordings", "recovered_on")
UNFINISHED = "had not finished"  # describes an upstream run that is still open
ANY_CONTRACT = "*"  # of a summary; no contract can have this name


class BrokenJob(msgspec.Struct, frozen=True, omit_defaults=True):
    """A job in an alert, with the fields of its `Problem` shortened for display.

    `owed` and `got` hold the expected and actual values of up to five unmet requirements, and `lacks` counts all of
    them.

    The texts have their times in UTC. `wordings` has the parts of each text with a time, by the name of its field, and
    `zone` is the zone in which people read it. `gist` is `text` without what a message says elsewhere: the contracts
    in `downstream`, the lead-in of a probe's response, or the expiry of an approval. Earlier releases stored none of
    these four fields.
    """

    job: str
    owed: dict[str, str]
    got: dict[str, str]
    since: int
    lacks: int
    attempts: int | None = None
    proof: str = ""
    text: str = ""
    name: str = ""
    series: str = ""
    message: str = ""
    url: str = ""
    what: str = ""
    state: str = ""
    miss: str = ""
    host: str = ""
    instance: str = ""
    zone: str = ""
    gist: str = ""
    downstream: str = ""
    wordings: dict[str, Wording] = {}
    recovered_on: str = ""  # The host of the success that ended its miss, if that is known.

    def in_zone(self, zone: str) -> BrokenJob:
        """Return the job with the times of its texts in this zone."""
        texts = {field: _cut(written(wording, zone), _TEXT) for field, wording in self.wordings.items()}
        return msgspec.structs.replace(self, **texts) if texts else self

    def with_recovery_on(self, host: str) -> BrokenJob:
        """Return the job with the host of the success that has ended its miss."""
        return msgspec.structs.replace(self, recovered_on=_cut(host, _NAME))

    def without_open_attempt(self) -> BrokenJob:
        """Return the job without the remark that a further attempt is open, for when that attempt has ended."""
        return msgspec.structs.replace(
            self, text=_OPEN_ATTEMPT.sub("", self.text), gist=_OPEN_ATTEMPT.sub("", self.gist)
        )

    @property
    def fields(self) -> dict[str, Any]:
        """The fields that programs get."""
        return {name: value for name, value in msgspec.to_builtins(self).items() if name not in _FOR_PEOPLE}

    @property
    def is_slot(self) -> bool:
        """Whether the job is a scheduled run that never started."""
        return self.state == "missed" or (not self.zone and earlier_releases.is_missed_slot(self.what))

    @property
    def gist_and_downstream(self) -> tuple[str, str]:
        """The two parts of `text` that messages show separately. `gist` is stored only if it differs from `text`."""
        if not self.zone:
            return earlier_releases.parts_of_text(self.text)
        return self.gist or ("" if self.downstream else self.text), self.downstream

    @property
    def error(self) -> str:
        """The error line of the job's message, or "" for a missed slot, whose message only repeats `what`."""
        return "" if self.is_slot else error_line(self.message)

    @property
    def unmet(self) -> list[str]:
        """The job's unmet requirements as readable phrases, except those that are only consequences of the miss."""
        clauses = [] if self.is_slot else unmet_in_words(self.owed, self.got)
        return [self.miss, *clauses[1:]] if self.miss else clauses

    @property
    def reason(self) -> str:
        """Why the job missed its contract: a failed run's error, or else the first unmet requirement and any error."""
        unmet = next(iter(self.unmet), "")
        if self.error and self.state in ("", "failed"):
            return self.error
        return join_clauses((unmet, self.error))

    @property
    def place(self) -> list[tuple[str, str]]:
        """The job's host and instance as (label, value) rows. The values are user-supplied text."""
        return [row for row in (("Host", self.host), ("Instance", self.instance)) if row[1]]

    @property
    def title(self) -> str:
        """The job's display name."""
        return self.name or self.series or self.job

    def is_of(self, series: str) -> bool:
        """Whether the job belongs to `series`. The name is truncated for the comparison, as the stored field is."""
        return self.series == _cut(series, _NAME)


class DeliveryState(msgspec.Struct, frozen=True, omit_defaults=True):
    """The delivery state of an alert for one receiver.

    - `open`: whether the last message said that the alert is open or has ended.
    - `how`: "taken" if it was accepted, "doubtful" if there was no response, or "refused" if it was rejected
      permanently.
    - `turn`, `count`: the alert's turn and number of jobs in that message.
    - `at`: when it was sent.
    - `reminders`: how many reminders the receiver has accepted since the opening.
    """

    open: bool
    how: Literal["taken", "doubtful", "refused"]
    turn: int
    count: int
    at: int
    reminders: int = 0
    covers: int = 0  # The message covers the misses up to this sequence number.
    labels: tuple[str, ...] = ()  # See `Backlog`.
    updates: tuple[int, ...] = ()  # The times of the latest updates.
    is_late: bool = False  # The alert ended before the receiver was notified of it.
    deferred: tuple[str, ...] = ()  # These email recipients still lack the message.
    has_stray_request: bool = False  # A request that opens the alert got no response, so it may still arrive.
    is_fixed: bool = False  # The message is repeated with the content of its first attempt.

    @property
    def identity(self) -> tuple[bool, int, int]:
        """A key that is equal for all delivery attempts of the same message."""
        return self.open, self.turn, self.reminders


class StoredAlert(msgspec.Struct, omit_defaults=True):
    """The stored state of an alert.

    - `id`: the key by which receivers identify it.
    - `turn`: odd while it is open. It is incremented by each opening and ending.
    - `opened`, `ended`: when it last opened and ended.
    - `last_added_ms`: when a job was last added. `since`: the time of the latest of their problems.
    - `emptied`: when its last job recovered.
    - `returned`: it reopened within the quiet period.
    - `more`: the jobs that are only counted. `most`: the peak number of jobs since it opened.
    - `series`: set if it is grouped by series.
    - `receivers`: the only ones that get it, or () for all.
    - `remind`: ms between two reminders.
    - `members`: for a summary, the note keys of the open alerts that it replaces.
    - `summary`: the note key of the summary that is sent in its place.
    """

    tenant: str
    contract: str
    cause: str
    id: str = ""
    turn: int = 0
    opened: int = 0
    ended: int = 0
    last_added_ms: int = msgspec.field(default=0, name="broke")
    since: int = 0
    emptied: int = 0
    returned: bool = False
    more: int = 0
    most: int = 0
    jobs: dict[str, int] = {}
    gone: dict[str, int] = {}
    worst: tuple[BrokenJob, ...] = ()
    deliveries: dict[str, DeliveryState] = msgspec.field(default_factory=dict, name="told")
    series: str = ""
    receivers: tuple[str, ...] = ()
    remind: int = 0
    members: tuple[str, ...] = ()
    summary: str = ""
    # How it ended: recovered, aged or closed.
    end_reason: str = msgspec.field(default="", name="why")
    dismissal: str = ""  # Why an alert on a condition was closed.
    has_misses: bool = False  # The outbox has a record of each of its misses.
    root: BrokenJob | None = None
    is_root_ok: bool = False  # The root has recovered, but a run that followed from it has not.
    affected: tuple[str, ...] = ()  # The first of its failing series.
    affected_count: int = 0
    incident: str = ""  # The ID of the alert through which the `covered` receivers are notified of this one.
    covered: tuple[str, ...] = ()
    faults: dict[str, str] = {}  # The last response of each receiver that did not accept everything.
    profile: Profile = NO_PROFILE  # Silences and filters select the alert by this.
    root_profile: Profile | None = None  # It is set if the root has another owner or runbook than `profile`.
    resumed: int = 0  # When delivery began again, if a stop of the site outlasted the time for retries.
    additions: int = 0  # How often a further series has joined with a problem of its own. That ends an acknowledgement.
    restored: int = 0  # When it was restored from an archive. The old site may have used the IDs of its next messages.

    def copy(self) -> StoredAlert:
        """A copy that can be changed without affecting this alert."""
        return msgspec.structs.replace(
            self, jobs=dict(self.jobs), gone=dict(self.gone), deliveries=dict(self.deliveries)
        )

    @property
    def title(self) -> str:
        """The name by which system alerts refer to this job alert."""
        return f"{self.cause} of {self.tenant}/{self.series or self.contract} ({self.id})"

    @property
    def shown_profile(self) -> Profile:
        """The alert's profile for display, with the owner, runbook and description of the root-cause job."""
        return with_texts_of(self.root_profile, self.profile)

    @property
    def is_summary(self) -> bool:
        """Whether the alert summarizes many series that failed together."""
        return self.contract == ANY_CONTRACT

    @property
    def is_open(self) -> bool:
        """Whether the alert is open. It can stay open for a while after its jobs have recovered."""
        return self.turn % 2 == 1

    @property
    def count(self) -> int:
        """The number of jobs in the alert, or the number of series if it is a summary."""
        return len(self.jobs) + self.more + len(self.members)

    @property
    def all_series(self) -> tuple[str, ...]:
        """The series of all jobs in the alert, or () if the stored record does not list them all."""
        if self.series:
            return (self.series,)
        if self.has_misses or self.cause == "BUDGET":
            return self.affected if len(self.affected) == self.affected_count else ()
        return tuple(job.series for job in self.worst) if self.count == len(self.worst) else ()

    @property
    def retries_from(self) -> int:
        """When the time for delivering the messages of an ended alert starts to count."""
        return max(self.ended, self.resumed)

    def is_ending_untried(self, told: DeliveryState | None) -> bool:
        """Whether a receiver lacks the ending although no request has failed, as after a long stop of the site."""
        return told is not None and told.open and not self.faults and self.cause != "NOT_JUDGED"

    def end(self, now_ms: int, why: str, dismissal: str = "") -> None:
        """End the open alert for the reason `why`, and clear its jobs."""
        self.dismissal = dismissal
        self.record_removed(self.jobs)
        self.turn = self.turn + 1
        self.ended = now_ms
        self.end_reason = why
        self.jobs = {}
        self.worst = ()
        self.more = 0
        self.members = ()

    def open(self, new_id: str, now_ms: int, quiet: int) -> None:
        """Open the alert. It keeps its old ID if it reopens within `quiet`, or if a receiver may still consider it
        open.
        """
        is_known = any(told.open or told.how == "doubtful" for told in self.deliveries.values())
        self.returned = self.turn > 0 and (now_ms - self.ended < quiet or is_known)
        if not self.returned:
            self.id = new_id
            self.deliveries = {}
            self.faults = {}
            self.restored = 0
        self.turn = self.turn + 1
        self.opened = now_ms
        self.covered = ()
        self.summary = self.incident = ""
        self.root_profile = None
        self.is_root_ok = False
        self.since = 0
        self.most = 0

    def record_removed(self, jobs: Mapping[str, int]) -> None:
        """Record these jobs as removed, and keep only the latest `KNOWN` such records."""
        self.gone |= jobs
        for name in list(self.gone)[: max(0, len(self.gone) - KNOWN)]:
            del self.gone[name]


ALERTS = Collection(
    ALERT,
    StoredAlert,
    key="HASH",
    about="A job alert, and what each receiver was sent",
    expiry=Expiry(
        "While it is open, then for 3 days (7 for a condition, 90 while a message waits) or `alerts.quiet`, "
        "whichever is longer"
    ),
)


@lru_cache(10_000)
def ident_of(tenant: str, contract: str, cause: str, series: str = "", receivers: tuple[str, ...] = ()) -> str:
    """Return the key under which an alert is stored in the notes topic."""
    return _hash("\0".join((tenant, contract, cause, *((series, *receivers) if series or receivers else ()))))


def alert_id(alert: StoredAlert, job: str, occasion: int) -> str:
    """Derive an alert's ID. If `occasion` is a miss's fingerprint, the same ID results even after the stored alert is
    lost.
    """
    return _hash("\0".join((alert.tenant, alert.contract, alert.cause, job, str(occasion))))


def fingerprint(problem: Problem) -> int:
    """Hash a problem's time and log position, to distinguish two problems of one job. Any JSON number can hold it."""
    return int(_hash(f"{problem.since}\0{problem.proof}")[:12], 16)


def _hash(text: str) -> str:
    return sha256(text.encode()).hexdigest()[:24]


@lru_cache(10_000)
def short_name(job: str) -> str:
    """Return the short hash that represents a job key in a stored alert."""
    return urlsafe_b64encode(sha256(job.encode()).digest()[:6]).decode()


def described(problem: Problem) -> BrokenJob:
    """Convert a problem to a `BrokenJob`, whose texts are shortened for display."""
    kept = sorted(problem.owed, key=lambda name: name not in ("phase", "deadline"))[:_ITEMS]
    names = [name for name in problem.owed if name in kept]
    return BrokenJob(
        problem.job,
        {_cut(name): _cut(problem.owed[name]) for name in names},
        {_cut(name): _cut(problem.got[name]) for name in names if name in problem.got},
        problem.since // 10**6,
        len(problem.owed),
        problem.attempts,
        _cut(problem.proof),
        _cut(problem.text, _TEXT),
        _cut(problem.name, _NAME),
        _cut(problem.series, _NAME),
        excerpt(problem.message),
        problem.url if _LINK.fullmatch(problem.url) else "",
        problem.what,
        problem.state,
        _cut(problem.miss, _TEXT),
        _cut(problem.host, _NAME),
        _cut(problem.instance, _NAME),
        problem.zone,
        _cut(problem.gist, _TEXT),
        _cut(problem.downstream, _TEXT),
        {field: _cut_parts(wording) for field, wording in problem.wordings.items()},
    )


def _cut_parts(wording: Wording) -> Wording:
    return tuple(_cut(part, _TEXT) if isinstance(part, str) else part for part in wording)


def _cut(text: str, most: int = _LONGEST) -> str:
    return one_line(text, most)
