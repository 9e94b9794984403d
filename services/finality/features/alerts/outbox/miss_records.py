"""The stored record of a miss with its receipts, and an operator's request to close an alert."""

from __future__ import annotations

from hashlib import sha256
from typing import Literal

import msgspec

from finality.core.note_collections import Collection, Expiry, after_days
from finality.features.alerts.alert_state import BrokenJob, described, fingerprint
from finality.features.alerts.checkpoints import Mark
from finality.features.alerts.problem import ENDINGS, Problem
from finality.features.series.profile import NO_PROFILE, Profile
from finality.index.series_members import Member, is_placeholder_key
from finality.index.timeline.adapter.host_slots import host_tag
from finality.index.timeline.records import HostSlots, MissFacts
from finality.site.audit.stored_changes import audited_as

RETENTION_MS = 7 * 86_400_000
_OPEN_RETENTION_MS = 90 * 86_400_000  # A silent run is closed after 30 days, unless `memory` is longer.
_STANDING_RETENTION_MS = 400 * 86_400_000  # By default, the job index keeps a run for this long.
MAX_LINKS = 8
MAX_MISSES = 10_000  # Beyond this many records in a tenant, a miss replaces an earlier one of its series.


class Receipt(msgspec.Struct, frozen=True, omit_defaults=True):
    """The state of a miss for one receiver. `detail` is an alert's ID, a silence's ID, or the reason for a failure.

    A `merged` receipt without a time belongs to an alert that the receiver knows, and waits for its next update. A
    `silenced` one without a silence belongs to a miss that was excused before it was recorded.
    """

    state: Literal["pending", "sent", "merged", "silenced", "below_threshold", "failed"]
    at: int = 0
    detail: str = ""

    @property
    def is_waiting(self) -> bool:
        """Whether a message still has to mention the miss."""
        return self.state == "pending" or (self.state == "merged" and not self.at)

    @property
    def reaches(self) -> bool:
        """Whether the receiver has been or will be notified of the miss."""
        return self.state in ("pending", "sent", "merged")


class FirstNotice(msgspec.Struct, frozen=True):
    """When a run first failed, and when each receiver was first notified of it, in ms UTC."""

    missed: int
    notified: dict[str, int]


class Miss(msgspec.Struct, omit_defaults=True):
    """The stored record of a run that missed its contract, with its notification state for each receiver.

    The same record is used for an error budget mentioned in an incident, and for a scheduled run that an outage left
    not judged.
    """

    tenant: str
    contract: str
    cause: str
    run: BrokenJob
    missed: int  # A run that starts after this time can be its recovery.
    started: int = 0
    slot: int = 0
    needs_scheduler: bool = False  # It is a missed slot that a push cannot recover.
    series: str = ""
    member: str = ""
    host: str = ""  # The tag of its host, if that is separate from another host of the member.
    route: tuple[str, ...] = ()
    by_series: bool = False
    is_recurring: bool = False
    is_one_off_branch: bool = False
    remind: int = 0
    fingerprint: int = 0
    entry: int = 0  # The position of the job's last processed entry, as in `Mark.number`.
    earlier_cause: str = ""  # Its cause before a later entry changed that.
    # The `failureThreshold` that it did not reach.
    unreached_threshold: int = msgspec.field(default=0, name="below")

    parent: str = ""
    links: tuple[str, ...] = ()  # Misses that share a link, such as an upstream run's key, are one incident.
    upstream: BrokenJob | None = None  # The farthest upstream run that has missed or not finished.
    upstream_profile: Profile = NO_PROFILE
    is_explained: bool = False  # That run has missed too, or may still miss.
    same_run: str = ""  # Another job of the same run: its missed slot, its late run, or the job that it reruns.
    rerun: str = ""  # The latest job that an action request started for it.
    is_skipped: bool = False
    is_open: bool = False  # Its run, or a further attempt of it, has no outcome yet.
    is_provisional: bool = False  # Its outcome is certain but waits for an action, so `missed` may be too late.
    has_dependants: bool = False
    waited: int = 0  # The ms that it has already spent in batching. Its opening waits that much less.
    confirmed: int = 0  # By when a later run that has already reported success will have its outcome.
    profile: Profile = NO_PROFILE
    dismissal: str = ""  # The excuse, pause, retirement or removal that has closed it.

    # The outbox sets the remaining fields.
    key: str = ""
    incident: str = ""
    alert: str = ""  # The storage key of its alert, and that alert's turn.
    turn: int = 0
    # The key of the alert or summary that delivers it.
    delivering_alert: str = msgspec.field(default="", name="carrier")
    joined: int = 0
    sequence: int = 0  # A message covers all misses up to one such number.
    replaced: int = 0  # The number of failing runs whose records it has replaced.
    # "repaired": the same job succeeded after all.
    end_reason: Literal["", "recovered", "repaired", "aged", "closed"] = msgspec.field(default="", name="why")
    ended: int = 0
    reported: int = 0  # The time that its entries show, if the input log has proved an earlier one for `missed`.
    recovered_at: int = 0  # When the run that recovered or repaired it ended, or 0 if that is unknown.
    recovered_by: str = ""  # The job whose success recovered it, if that is known.
    was_punctual: bool = False  # A late report has withdrawn this missed slot or overdue run, which never failed.
    host_slots: tuple[str, tuple[int, ...]] | None = None  # Its `HostSlots` in ms, once its host is found separate.
    first_started: int = 0  # When its first attempt began, if `started` is that of a later one.
    first_missed: int = 0  # When it first failed, if `missed` is the time of a later attempt.
    is_key_reused: bool = False  # A later run has its key. It is kept because it decides how its alert ends.
    decides_ending: bool = False  # It is kept, because it decides how or when its open alert ends.
    released: int = 0  # When that alert was found to have ended. The usual retention starts then.
    is_superseded: bool = False  # It is no longer needed to explain the status of its series.
    attempts: int = 0  # How many attempts the job had when it was repaired.
    receipts: dict[str, Receipt] = {}
    first_notice: FirstNotice | None = None  # That of the record which it replaced when its run failed again.
    unmatched: str = ""  # Why no receiver wanted it.
    last_resort: str = ""  # The channel that gets it, because it had no receiver and no destination.

    @property
    def subject(self) -> str:
        """The miss's unique subject: its job key, prefixed with the cause for a budget or a notice."""
        if self.is_key_reused:
            return f"earlier {self.key}"
        return self.run.job if self.cause in ENDINGS else f"{self.cause} {self.run.job}"

    @property
    def failing_since(self) -> int:
        """When the run first failed. A further attempt that fails does not move this time."""
        return min(self.missed, self.first_missed or self.missed)

    @property
    def notice(self) -> FirstNotice | None:
        """The first notifications of the run, or None if nobody has been notified."""
        notified = {name: one.at for name, one in self.receipts.items() if one.reaches and not one.is_waiting}
        if self.first_notice is not None:
            return FirstNotice(self.first_notice.missed, notified | self.first_notice.notified)
        return FirstNotice(self.failing_since, notified) if notified else None

    @property
    def is_unsent(self) -> bool:
        """Whether a receiver is still to hear of the miss or its incident."""
        return any(receipt.state == "pending" for receipt in self.receipts.values())

    @property
    def may_stand(self) -> bool:
        """Whether its series may be failing without an alert, which only this record can explain."""
        is_unrecovered = bool(self.series) and self.cause in ENDINGS and self.end_reason in ("aged", "closed")
        return is_unrecovered and not self.is_superseded

    @property
    def kept_until(self) -> int:
        """When the record expires, or 0 while the miss is failing or decides how its open alert will end.

        It is kept longer if it may stand, if its run still awaits an outcome, or if a receiver still awaits a message.
        """
        if not self.ended or self.decides_ending:
            return 0
        if self.may_stand:
            return max(self.ended, self.released) + _STANDING_RETENTION_MS
        is_awaited = self.is_open or self.is_provisional or self.is_unsent
        return max(self.ended, self.released) + (_OPEN_RETENTION_MS if is_awaited else RETENTION_MS)

    @property
    def facts(self) -> MissFacts:
        """What decides whether the miss stands, for when the job index no longer has its run."""
        member = Member.parse(self.member) if self.member else Member()
        tag, bounds = self.host_slots or (self.host or host_tag(self.run.host), ())
        return MissFacts(
            job=self.run.job,
            member=member if self.series else None,
            at=self.missed * 10**6,
            began=min(self.started, self.joined) * 10**6,
            attempt=self.run.attempts or 1,
            slot=self.slot * 10**6,
            needs_scheduler=self.needs_scheduler,
            is_slot=is_placeholder_key(self.run.job),
            host=HostSlots(tag, tuple(at * 10**6 for at in bounds)) if bounds else None,
            host_tag=tag,
            was_separate=bool(bounds),
        )

    def is_new_failure(self, later: Miss) -> bool:
        """Whether a later entry of the job is a new failure, although this miss has ended.

        After a failover, old entries reappear in a new epoch and must not count.
        """
        if not self.end_reason or later.cause not in ENDINGS or 0 < later.entry <= self.entry:
            return False
        is_retry = (later.run.attempts or 1) > max(self.attempts, self.run.attempts or 1)
        if self.end_reason == "repaired" and later.entry:
            return is_retry or Mark(later.entry).epoch == Mark(self.entry).epoch
        if not later.entry or later.missed <= self.missed:
            return later.missed > self.missed
        if self.end_reason == "recovered":  # Only a further attempt can fail after the success that recovered the run.
            return (later.run.attempts or 1) > 1 and not later.end_reason
        return is_retry and later.rerun == self.rerun

    def revise(self, later: Miss) -> None:
        """Take over what a later entry of the job says about this miss."""
        if (later.run.attempts or 1) > (self.run.attempts or 1):
            self.first_missed = self.failing_since
        for name in ("run", "entry", "missed", "reported", "is_provisional", "is_open", "profile", "rerun"):
            setattr(self, name, getattr(later, name))
        self.links = tuple(dict.fromkeys((*later.links, *self.links)))[:MAX_LINKS]
        self.same_run = later.same_run or self.same_run
        if self.upstream is None:
            self.upstream = later.upstream
            self.upstream_profile = later.upstream_profile
        if later.cause != self.cause:
            self.earlier_cause = self.cause
            self.cause = later.cause

    def backdate(self, failed: int) -> None:
        """Move the miss from the time of its report to the time of its failure."""
        self.reported = self.missed
        self.missed = failed
        self.started = min(self.started, failed)
        self.run = msgspec.structs.replace(self.run, since=failed)

    @property
    def scope(self) -> tuple[str, str, str]:
        """The group of runs whose success can recover the miss: its tenant and series, or else its tenant and
        contract.
        """
        return self.tenant, self.series, "" if self.series else self.contract

    @property
    def owner(self) -> tuple[object, ...]:
        """A grouping key that is equal for all misses of one recurring job that have the same receivers."""
        kind = self.cause in ENDINGS or self.cause
        return self.tenant, self.contract, self.series, self.member, self.host, self.route, kind


def miss_of(problem: Problem) -> Miss:
    """Build the record of a miss from a problem, without links to other misses."""
    miss = Miss(problem.tenant, problem.contract, problem.cause, described(problem), problem.since // 10**6)
    miss.series, miss.member, miss.route = problem.series, problem.member, problem.receivers
    miss.by_series, miss.remind, miss.fingerprint = problem.by_series, problem.remind_ms, fingerprint(problem)
    miss.profile = problem.profile
    miss.slot = problem.slot
    miss.key = sha256(f"{miss.subject} {miss.fingerprint}".encode()).hexdigest()[:24]
    return miss


class Closing(msgspec.Struct, frozen=True):
    """A request to close an alert. `opened` is when the alert opened, so the request does not apply if it reopens."""

    tenant: str
    opened: int
    comment: str = ""
    by: str = ""

    @property
    def text(self) -> str:
        """A clause that says who closed the alert, and why."""
        return f"{self.by or 'an operator'} closed it" + (f": {self.comment}" if self.comment else "")


MISSES = Collection(
    "alert-miss",
    Miss,
    key="HASH",
    about="A miss, and its state for each receiver",
    expiry=Expiry(
        "While it is failing or decides how its alert ends, then for 7 days, 90 days if its run is open "
        "or a message waits, or 400 days if its series does not recover",
        lambda miss, _: miss.kept_until * 10**6,
    ),
)
CLOSINGS = Collection(
    "alert-closing",
    Closing,
    key="ALERT",
    about="An operator's request to close a job alert",
    expiry=after_days(30),
    audit=audited_as(
        "alert-closing",
        lambda ident, one: (one.tenant, ident, {"tenant": one.tenant, "opened": one.opened, "comment": one.comment}),
    ),
)
