"""The state machine that turns misses, silences, time and delivery results into alerts and receipts.

Every input may be repeated without effect, because the log is read again after a restart. An input only flags the
alerts that it concerns, and `advance` brings those up to date. `conditions.py` has the rules for conditions.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import AbstractContextManager, nullcontext
from typing import Literal

from msgspec.structs import replace

from finality.core.series_aliases import NO_ALIASES
from finality.features.alerts.alert_state import StoredAlert, alert_id, ident_of, short_name
from finality.features.alerts.outbox import grouping
from finality.features.alerts.outbox.alert_content import describe_alert
from finality.features.alerts.outbox.burst_summaries import Bursts, drop_ended_members
from finality.features.alerts.outbox.conditions import Conditions
from finality.features.alerts.outbox.future_times import correct_future_times
from finality.features.alerts.outbox.miss_records import MAX_LINKS, MAX_MISSES, Closing, Miss, Receipt
from finality.features.alerts.outbox.miss_table import MissTable
from finality.features.alerts.outbox.next_message import GIVEN_UP_MS, Backlog, is_retried_for
from finality.features.alerts.outbox.outage_notices import OutageNotices
from finality.features.alerts.outbox.receipts import (
    Receiver,
    backlog_of,
    receipts_of,
    receipts_without_recovery,
    why_unmatched,
)
from finality.features.alerts.outbox.relapses import shows_recovery
from finality.features.alerts.outbox.team_destinations import NO_CHOICES, TeamChoices
from finality.features.alerts.outbox.tenant_limits import OpenAlerts, limit_series, redundant_record
from finality.features.alerts.problem import ENDINGS
from finality.features.alerts.receiver_matching import mismatch
from finality.features.alerts.silences import Silence, silence_of_alert, silence_over
from finality.features.series.destinations import is_destination
from finality.features.series.profile import Profile

_SWEEP_MS = 3_600_000
_LONGEST_STOP_MS = 90 * 86_400_000
_RETRY_MS = 5_000
_MANY = 200  # An alert with more misses is brought up to date less often, so that a storm takes linear time.
_MAX_PAUSE_MS = 20_000
_STORM_MS = 30_000  # During a backlog, a storm is over once no miss has joined it for this long.
_Why = Literal["recovered", "repaired", "aged", "closed"]


class Outbox:
    """The alert state machine.

    `changed` has the keys of the alerts that must be stored, and `backlogs` what each receiver has not been sent yet.
    `refreshed` collects the keys of the open alerts that were brought up to date, until the caller clears it.
    """

    def __init__(
        self,
        quiet: int,
        receivers: list[Receiver],
        alerts: Mapping[str, StoredAlert],
        misses: Iterable[Miss],
        now_ms: int,
        choices: TeamChoices = NO_CHOICES,
    ) -> None:
        self.choices = choices
        self.alerts = {ident: alert.copy() for ident, alert in alerts.items()}
        self.misses = MissTable()
        self.notices = OutageNotices(self.alerts, self.misses)
        self.changed = set[str]()
        self.refreshed: set[str] = set()
        self.backlogs: dict[str, dict[str, Backlog]] = {}
        self._quiet = quiet
        self._receivers = receivers
        self._bursts = Bursts()
        self._silences: Mapping[str, Silence] = {}
        self.aliases = NO_ALIASES
        self.applied_aliases = NO_ALIASES  # The misses have their names from these, which follow `aliases` later.
        self._closings: Mapping[str, Closing] = {}
        self._due = dict.fromkeys(alerts, 0)
        self._not_before: dict[str, int] = {}
        self._open = OpenAlerts(self.alerts)
        self.conditions = Conditions(quiet, self.alerts, self.misses, self._open, self._bursts, self.mark_changed)
        self._held: set[str] = set()
        self._is_behind = False
        self._slowed: set[str] = set()  # the alerts that wait for the end of a backlog
        self._started = now_ms
        self.followed_until_ms = 0  # An earlier validator is known to have read the misses up to this time.
        self._sequence = 0
        self._sweep_at = now_ms + _SWEEP_MS
        for miss in sorted(misses, key=lambda miss: miss.sequence):
            self.misses.add(replace(miss, receipts=dict(miss.receipts)))
            self._sequence = miss.sequence
        self.misses.changed.clear()
        self.changed |= correct_future_times(self.alerts, self.misses, now_ms)
        self._repair(now_ms)

    def add(self, miss: Miss, now_ms: int, is_repeat: bool = False, is_reopened: bool = False) -> None:
        """Record a miss, or a later entry about one. A run stays one miss in one alert until that miss has ended.

        `is_repeat` says that the entry only adds evidence, and `is_reopened` that the miss' recovery was withdrawn.
        """
        known = self.misses.latest("subject", miss.subject)
        if known is not None and not (is_reopened or known.is_new_failure(miss)):
            if miss.entry > known.entry:
                with self.misses.editing(known):
                    known.revise(miss)
                self._touch(known)
                if miss.end_reason and not known.end_reason:
                    self.end(
                        [known], miss.end_reason, now_ms, miss.recovered_at, miss.recovered_by, miss.run.recovered_on
                    )
            return
        earlier = self.alerts.get(grouping.own_alert(miss))
        name = short_name(miss.run.job)
        sent = earlier.gone.get(name) if known is None and earlier is not None else None
        if sent is not None and (is_repeat or sent == miss.fingerprint):  # Its alert has outlived its record.
            return
        self._match_hosts(miss)
        miss.first_notice = known.notice if known is not None and miss.cause in ENDINGS else None
        first = Receipt("below_threshold" if miss.unreached_threshold else "pending")
        miss.receipts = {receiver.name: first for receiver in self._receivers if receiver.wants(miss)}
        if not miss.receipts and not self.choices.of_miss(miss):
            miss.last_resort = self.choices.last_resort(miss, self._receivers)
        miss.receipts |= dict.fromkeys(sorted(self.choices.of_miss(miss)), first)
        miss.unmatched = "" if miss.receipts else why_unmatched(miss, self._receivers)
        miss.end_reason = "aged" if miss.unreached_threshold else miss.end_reason
        miss.ended = now_ms if miss.end_reason else 0
        if not self._silence_of(miss, now_ms):
            limit_series(miss, self.misses)
        if (replaced := known or redundant_record(miss, self.misses, self.alerts, MAX_MISSES)) is not None:
            miss.key, miss.replaced = replaced.key, 0 if replaced.end_reason else replaced.replaced + 1
            self._touch(replaced)
        if heard := grouping.already_heard(miss, self.misses, self.alerts):
            miss.receipts, miss.end_reason, miss.ended = heard, miss.end_reason or "aged", now_ms
        elif miss.end_reason == "closed":
            miss.receipts = dict.fromkeys(miss.receipts, Receipt("failed", now_ms, miss.dismissal))
        elif not miss.unreached_threshold:
            self._place(miss, now_ms)
            if is_reopened and known is not None:
                miss.receipts |= receipts_without_recovery(self.alerts[miss.alert], known, miss, self._receivers)
        self.misses.add(miss)

    def add_excused(self, miss: Miss, reason: str, now_ms: int) -> None:
        """Record a new miss without a notification. Only this record explains it if its excuse is withdrawn."""
        miss.end_reason = "closed"
        miss.dismissal = reason
        self.add(miss, now_ms)
        miss.receipts = dict.fromkeys(miss.receipts, Receipt("silenced", now_ms))

    def add_disproved(self, miss: Miss, now_ms: int) -> None:
        """Record a missed slot that a late report has already withdrawn. The record only explains the silence."""
        miss.end_reason = "repaired"
        miss.ended = now_ms
        miss.was_punctual = True
        self.misses.add(miss)

    def adopt(self, ident: str, found: Collection[Miss], now_ms: int) -> None:
        """Attach miss records to an open alert stored by an earlier release, without notifying its receivers again."""
        alert = self.alerts[ident]
        key = alert.summary if alert.summary in self.alerts else ident
        carrier = self.alerts[key]
        alert.has_misses = carrier.has_misses = True
        sent = {name: told.at for name, told in carrier.deliveries.items() if told.open and told.how == "taken"}
        listed = [
            Miss(alert.tenant, alert.contract, alert.cause, job, job.since, series=job.series) for job in alert.worst
        ]
        for miss in found or listed:
            known = self.misses.latest("subject", miss.subject)
            miss.key = miss.incident = known.key if known else miss.key or short_name(miss.subject)
            miss.route, miss.by_series, miss.ended = (
                alert.receivers,
                bool(alert.series),
                now_ms if miss.end_reason else 0,
            )
            miss.alert, miss.turn, miss.delivering_alert, miss.joined = ident, alert.turn, key, alert.last_added_ms
            miss.receipts = {one.name: Receipt("pending") for one in self._receivers if one.wants(miss)}
            miss.receipts |= {name: Receipt("sent", at, carrier.id) for name, at in sent.items()}
            self.misses.add(miss)
        self.mark_changed([ident, key])

    def unadopted(self) -> list[str]:
        """Return the keys of the open alerts that an earlier release stored without records of their misses."""
        return [ident for ident, alert in self.alerts.items() if _is_unadopted(alert)]

    def link(self, job: str, other: str) -> None:
        """Link another job to this job's miss, so that a miss of the other joins the same incident."""
        if (miss := self.misses.latest("subject", job)) is not None and other not in miss.links:
            with self.misses.editing(miss):
                miss.links = (other, *miss.links[-MAX_LINKS:])

    def await_success(self, miss: Miss, until: int) -> None:
        """Hold back people's messages about a miss until a reported success has its outcome. 0 ends that wait."""
        if until != miss.confirmed:
            miss.confirmed = until
            self.misses.changed[miss.key] = miss
            self._touch(miss)

    def repaired(
        self, job: str, entry: int, now_ms: int, attempts: int | None = None, recovered_at: int = 0, host: str = ""
    ) -> None:
        """End a job's miss, because the job itself is no longer a miss. It has succeeded on `host`."""
        if (miss := self.misses.latest("subject", job)) is not None and not 0 < entry <= miss.entry:
            miss.entry, miss.attempts = entry or miss.entry, attempts or miss.attempts
            miss.run = miss.run.without_open_attempt()
            self.end([miss], "repaired", now_ms, recovered_at, host=host)

    def end(
        self, misses: Collection[Miss], why: _Why, now_ms: int, recovered_at: int = 0, by: str = "", host: str = ""
    ) -> None:
        """End these misses, so that they no longer keep their alerts open. The job `by` recovered them on `host`."""
        for miss in misses:
            with self.misses.editing(miss):
                miss.end_reason, miss.ended = why, miss.ended or now_ms
                miss.recovered_at = miss.recovered_at or recovered_at
                miss.recovered_by = by
                miss.run = miss.run.with_recovery_on(host)
            self._touch(miss)
        if misses:
            self._due |= dict.fromkeys(self._held, 0)
            self._held.clear()

    def release_key(self, miss: Miss, appeared: int = 0) -> None:
        """Let a new run use the key of this miss. An open alert keeps the miss, which decides how it ends.

        Links from before the new run `appeared` refer to the old one, and must not draw the new one into its incident.
        """
        for other in list(self.misses.find("link", (miss.tenant, miss.run.job))):
            if other.missed < appeared:
                with self.misses.editing(other):
                    other.links = tuple(link for link in other.links if link != miss.run.job)
        self.misses.supersede(miss)
        if grouping.has_open_alert(self.alerts, miss):
            with self.misses.editing(miss):
                miss.is_key_reused = True
        else:
            self._keep_for_ending(miss, False)  # Otherwise its stored record would never expire.
            self.misses.remove(miss)

    def withdraw(self, miss: Miss, now_ms: int) -> None:
        """Withdraw a notice, such as NOT_JUDGED, that is no longer true.

        Receivers that have not got it yet never will.
        """
        miss.receipts = {name: receipt for name, receipt in miss.receipts.items() if not receipt.is_waiting}
        self.end([miss], "repaired", now_ms)

    def close_contracts(self, until: Mapping[tuple[str, str], int], reason: str, now_ms: int) -> None:
        """Close contracts' misses and their BUDGET, PROBE and AT_RISK alerts.

        `until` maps each (tenant, contract) to a cutoff time. Problems that arose later stay open.
        """
        for miss in self.misses.failing():
            appeared = min(miss.joined, miss.missed) if miss.cause in ENDINGS else miss.joined
            if appeared <= until.get((miss.tenant, miss.contract), -1):
                miss.dismissal = reason
                self.end([miss], "closed", now_ms)
        self.conditions.close_contracts(until, reason, now_ms)

    def reassign(self, miss: Miss, profile: Profile, route: tuple[str, ...]) -> None:
        """Update a miss's profile and route after its series' settings have changed, which may select other
        receivers.
        """
        if (profile, route) != (miss.profile, miss.route):
            with self.misses.editing(miss):
                miss.profile = profile
                miss.route = route
            self._touch(miss)

    def note_backlog(self, is_behind: bool) -> None:
        """Record whether more misses may be waiting to be read. Meanwhile, the alerts of a storm change less often."""
        self._is_behind = is_behind
        if not is_behind:
            for ident in self._slowed & self.alerts.keys():
                self._not_before[ident] = 0
                self._wake(ident)
            self._slowed.clear()

    def mark_changed(self, idents: Collection[str]) -> None:
        """Mark these alerts as changed, usually by a receiver's response."""
        self.changed.update(idents)
        self._due |= dict.fromkeys(idents, 0)

    def configure(
        self, receivers: list[Receiver], silences: Mapping[str, Silence], closings: Mapping[str, Closing]
    ) -> None:
        """Set the receivers, the active silences and the requests to close alerts.

        Any change re-evaluates all alerts.
        """
        if (receivers, silences, closings) != (self._receivers, self._silences, self._closings):
            self._receivers = receivers
            self._silences = silences
            self._closings = closings
            self._due = dict.fromkeys(self.alerts, 0)

    def choose(self, choices: TeamChoices) -> None:
        """Set the destinations that teams have chosen. A change re-evaluates all alerts."""
        if choices != self.choices:
            self._due = dict.fromkeys(self.alerts, 0)
        self.choices = choices

    def destinations_of(self, ident: str) -> set[str]:
        """Return the destinations that are chosen for an alert at present."""
        if not self.alerts[ident].has_misses:
            return self.choices.of_condition(self.alerts[ident])
        return {name for miss in self.misses.find("delivering_alert", ident) for name in self.choices.of_miss(miss)}

    def has_recovered_for(self, ident: str, name: str) -> bool:
        """Whether a receiver is shown that all its jobs in an open alert have recovered."""
        alert = self.alerts[ident]
        if not alert.has_misses:
            return not alert.count
        misses = (
            self.misses.find("delivering_alert", ident)
            if alert.is_summary
            else self.misses.find("alert", (ident, alert.turn))
        )
        own = [
            miss for miss in misses if miss.cause != "BUDGET" and name in miss.receipts and miss.receipts[name].reaches
        ]
        return shows_recovery(own, name, alert.deliveries.get(name))

    def retention_ms(self, ident: str) -> int:
        """Return how long an alert is kept after its end. One with an unsent message outlasts a stop of the site."""
        alert = self.alerts[ident]
        retried_ms = alert.retries_from - alert.ended + GIVEN_UP_MS
        return max(self._quiet, retried_ms, _LONGEST_STOP_MS if self._has_ended_unsent(ident) else 0)

    def _has_ended_unsent(self, ident: str) -> bool:
        alert = self.alerts[ident]
        if alert.is_open:
            return False
        configured = {receiver.name for receiver in self._receivers if not receiver.is_disabled}
        waiting = (name for name, told in alert.deliveries.items() if alert.is_ending_untried(told))
        is_needed = any(name in configured or is_destination(name) for name in waiting)
        return is_needed or any(miss.is_unsent for miss in self.misses.find("delivering_alert", ident))

    def is_silenced(self, alert: StoredAlert, now_ms: int) -> bool:
        """Whether a silence covers this alert on a condition or, for a budget alert, the incident that it
        belongs to.
        """
        ids = (alert.id, alert.incident or alert.id)
        return bool(silence_of_alert(self._silences, alert, now_ms, ids, self.aliases))

    def advance(self, now_ms: int, guard: Callable[[str], AbstractContextManager[object]] = nullcontext) -> None:
        """Re-evaluate the alerts that have changed or are due.

        Each alert is processed inside `guard(title)`, which may catch its errors so that the other alerts continue.
        """
        for key, members in self._bursts.absorb(
            self.alerts, now_ms, lambda ident: self._audience(ident, now_ms)
        ).items():
            for miss in [miss for ident in members for miss in self.misses.find("delivering_alert", ident)]:
                if not miss.end_reason or any(receipt.is_waiting for receipt in miss.receipts.values()):
                    with self.misses.editing(miss):
                        miss.delivering_alert = key
                        self._renumber(miss, now_ms)
            self.mark_changed(members)
            self._wake(key)
        if now_ms >= self._sweep_at:
            self._sweep(now_ms)
        for _ in range(3):  # An alert can affect its summary, and a summary its members.
            if not (due := [ident for ident, at in self._due.items() if at <= now_ms]):
                break
            for ident in sorted(
                due, key=lambda ident: (not self.alerts[ident].has_misses, self.alerts[ident].is_summary)
            ):
                self._due[ident] = now_ms + _RETRY_MS
                with guard(self.alerts[ident].title):
                    self._refresh(ident, now_ms)

    def _repair(self, now_ms: int) -> None:
        """Repair inconsistent stored state.

        A crash can store a miss without its alert, and an earlier release can end an alert without ending its misses.
        A site that returns after a failover can bring a second record of a miss that has ended here.
        """
        for miss in [miss for miss in self.misses.all.values() if not miss.end_reason]:
            newest = max(self.misses.find("subject", miss.subject), key=lambda other: other.entry)
            if newest.end_reason and newest.entry > miss.entry:
                self.end([miss], newest.end_reason, now_ms, newest.recovered_at)
        turns = {ident: alert.turn for ident, alert in self.alerts.items()}
        for miss in [miss for miss in self.misses.all.values() if miss.alert]:
            turn = turns.get(miss.alert, 0)
            if turn > miss.turn and not miss.end_reason:
                self.end([miss], "aged", now_ms)
            is_lost = turn < miss.turn or miss.delivering_alert not in turns
            if is_lost and (not miss.end_reason or any(receipt.is_waiting for receipt in miss.receipts.values())):
                with self.misses.editing(miss):
                    self._place(miss, now_ms)

    def _match_hosts(self, miss: Miss) -> None:
        """Give a new miss and the failing ones of its host one owner, if any of them has found that host separate.

        A miss that was merged without a message keeps its owner, so that the new one announces the host.
        """
        failing = self.misses.find("failing", miss.scope) if miss.series and miss.run.host else ()
        own = [other for other in failing if other.run.host == miss.run.host]
        miss.host = miss.host or next((other.host for other in own if other.host), "")
        for other in own:
            states = {receipt.state for receipt in other.receipts.values() if not receipt.is_waiting}
            if other.host != miss.host and ("merged" not in states or "sent" in states or other.upstream):
                with self.misses.editing(other):
                    other.host = miss.host

    def _place(self, miss: Miss, now_ms: int) -> None:
        ident, miss.incident = grouping.alert_for(miss, self.misses, self.alerts)
        series = miss.series if miss.by_series else ""
        if series and ident == grouping.own_alert(miss) and self._must_share(miss, ident):
            ident = _shared_alert(miss)
            series = ""
        new = StoredAlert(miss.tenant, miss.contract, miss.cause, series=series, receivers=miss.route)
        alert = self.alerts.setdefault(ident, new)
        if _is_unadopted(alert):
            self.adopt(ident, (), now_ms)
        if not alert.is_open:
            alert.open(alert_id(alert, miss.run.job, miss.fingerprint), now_ms, self._quiet)
            self._keep_unsent_ending(ident, alert)
            alert.has_misses = True
            alert.remind = 0
            self._open.update(ident, alert)
            self.mark_changed([ident])
            if miss.series and miss.cause in ENDINGS:
                self._bursts.opened(ident, alert)
        if miss.cause != "BUDGET":  # A budget is no new failure, so it must not prolong the wait against flapping.
            alert.last_added_ms = now_ms
        alert.remind = min(filter(None, (alert.remind, miss.remind)), default=0)
        miss.alert, miss.turn, miss.delivering_alert = (
            ident,
            alert.turn,
            alert.summary if alert.summary in self.alerts else ident,
        )
        is_waiting = any(receipt.is_waiting for receipt in miss.receipts.values())
        miss.joined = (is_waiting and miss.joined) or now_ms
        self._renumber(miss, now_ms)
        self._touch(miss)

    def _must_share(self, miss: Miss, own: str) -> bool:
        """Whether a miss belongs in the alert of its contract, although its series should have its own.

        That is so beyond the tenant's limit, and for the rest of that storm if the series has already recovered.
        """
        if not self._open.has_room(miss.tenant, own):
            return True
        has_own = own in self.alerts and self.alerts[own].is_open
        return bool(miss.end_reason) and not has_own and self._is_overflow(_shared_alert(miss))

    def _is_overflow(self, ident: str) -> bool:
        """Whether a contract's alert is open, and has taken the misses of series beyond the tenant's limit."""
        alert = self.alerts.get(ident)
        latest = self.misses.latest("alert", (ident, alert.turn)) if alert is not None and alert.is_open else None
        return latest is not None and latest.by_series

    def _keep_unsent_ending(self, ident: str, alert: StoredAlert) -> None:
        """Keep the unrecovered misses of an alert that has returned before any receiver heard of its ending.

        To its receivers it is still the same alert, so it must not end as recovered.
        """
        if alert.deliveries and all(told.open for told in alert.deliveries.values()):
            for miss in grouping.deciding_misses(self.misses.find("alert", (ident, alert.turn - 2))):
                with self.misses.editing(miss):
                    miss.turn = alert.turn

    def _renumber(self, miss: Miss, now_ms: int) -> None:
        self._sequence = miss.sequence = max(self._sequence + 1, now_ms * 1_000)

    def _touch(self, miss: Miss) -> None:
        self._wake(miss.alert)
        self._wake(miss.delivering_alert)

    def _wake(self, ident: str) -> None:
        if ident in self.alerts:
            at = self._not_before.get(ident, 0)
            self._due[ident] = min(at, self._due.get(ident, at))

    def _audience(self, ident: str, now_ms: int) -> tuple[str, ...]:
        alert = self.alerts[ident]
        if alert.has_misses:
            receipts = (miss.receipts.items() for miss in self.misses.find("delivering_alert", ident))
            return tuple(sorted({name for items in receipts for name, one in items if one.is_waiting}))
        about = alert.tenant, alert.contract, alert.cause, alert.receivers
        names = [one.name for one in self._receivers if one.options and not mismatch(one.name, one.options, *about)]
        return () if self.is_silenced(alert, now_ms) else (*names, *sorted(self.destinations_of(ident)))

    def _sweep(self, now_ms: int) -> None:
        self._sweep_at = now_ms + _SWEEP_MS
        for miss in [miss for miss in self.misses.all.values() if miss.decides_ending]:
            carrier = self.alerts.get(miss.delivering_alert)
            if carrier is None or not carrier.is_open or not (carrier.is_summary or carrier.turn == miss.turn):
                self._keep_for_ending(miss, False, released=now_ms)
        for miss in [miss for miss in self.misses.all.values() if miss.end_reason and 0 < miss.kept_until <= now_ms]:
            self.misses.remove(miss)
            self._wake(miss.delivering_alert)  # After a long stop, an update about it may still be planned.

    def _keep_for_ending(self, miss: Miss, is_kept: bool, released: int = 0) -> None:
        """Suspend or resume the expiry of an ended miss. Without its record, its alert would end as recovered."""
        if miss.decides_ending != is_kept:
            miss.decides_ending = is_kept
            miss.released = released
            self.misses.changed[miss.key] = miss

    def _refresh(self, ident: str, now_ms: int) -> None:
        alert = self.alerts[ident]
        before = alert.copy()
        due = None
        was_unsent = self._has_ended_unsent(ident)
        if was_unsent and alert.retries_from + GIVEN_UP_MS <= self._started:
            alert.resumed = now_ms
        if _is_unadopted(alert):
            self.adopt(ident, (), now_ms)
        is_held_back = alert.has_misses and self._settle(ident, alert, now_ms)
        if alert.is_open:
            due = self._follow(ident, alert, now_ms)
            self.refreshed.add(ident)
        self._open.update(ident, alert)
        if alert != before:
            self.changed.add(ident)
            self._wake(alert.summary)
        if was_unsent and not self._has_ended_unsent(ident):
            self.changed.add(ident)  # Its stored record can expire sooner.
        if not alert.is_open:
            given_up = alert.retries_from + GIVEN_UP_MS
            due = given_up if now_ms < given_up else alert.ended + self.retention_ms(ident)
        due = now_ms + _RETRY_MS if is_held_back else due
        del self._due[ident]
        if not alert.is_open and now_ms - alert.ended >= self.retention_ms(ident):
            for table in (self.alerts, self.backlogs, self._not_before):
                table.pop(ident, None)
            self.changed.discard(ident)
        elif due is not None:
            self._due[ident] = due

    def _follow(self, ident: str, alert: StoredAlert, now_ms: int) -> int | None:
        """End an open alert if it is over.

        Otherwise return when it must be checked again, or None if only an input matters.
        """
        if alert.is_summary:
            drop_ended_members(ident, alert, self.alerts)
        if not alert.has_misses:
            return self.conditions.follow(alert, now_ms, lambda key: self._audience(key, now_ms), self.add)
        own = list(
            self.misses.find("delivering_alert", ident)
            if alert.is_summary
            else self.misses.find("alert", (ident, alert.turn))
        )
        self._pause(ident, len(own), now_ms)
        leaving = [(at, miss) for miss in own if (at := grouping.leaves_at(miss, self._quiet)) is not None]
        self.end([miss for at, miss in leaving if at <= now_ms], "aged", now_ms)
        deciding = {miss.key for miss in grouping.deciding_misses(own)}
        if alert.cause in ENDINGS and all(miss.end_reason for miss in own):
            deciding.update(miss.key for miss in grouping.holding_misses(alert, own, self.misses))
        for miss in own:
            if miss.delivering_alert == ident:
                self._keep_for_ending(miss, miss.key in deciding)
        if own:
            describe_alert(alert, own)
        self._held.discard(ident)
        if self._is_closed(alert) or self._is_closed(self.alerts.get(alert.summary)):
            self.end([miss for miss in own if not miss.end_reason], "closed", now_ms)
            alert.end(now_ms, "closed")
        elif alert.members or any(not miss.end_reason for miss in own):
            return min((at for at, _ in leaving if at > now_ms), default=None)
        elif grouping.is_held(alert, own, self.misses):
            self._held.add(ident)
        elif self._is_behind and (alert.is_summary or len(own) > _MANY) and now_ms < alert.last_added_ms + _STORM_MS:
            self._slowed.add(ident)  # The unread misses of this storm would open another alert.
            return alert.last_added_ms + _STORM_MS
        elif now_ms < (at := grouping.ends_at(alert, own, self._quiet, self._started, self.followed_until_ms)):
            return at
        else:
            alert.end(now_ms, grouping.ending_of(own))
        return None

    def _pause(self, ident: str, count: int, now_ms: int) -> None:
        """Delay the next refresh of an alert with `count` misses, because each one walks through all of them."""
        if count <= _MANY:
            self._not_before[ident] = 0
        elif self._is_behind:
            self._not_before[ident] = now_ms + min(2 * count, _MAX_PAUSE_MS)
            self._slowed.add(ident)
        else:
            self._not_before[ident] = now_ms + count // 4

    def _is_closed(self, alert: StoredAlert | None) -> bool:
        return alert is not None and alert.id in self._closings and self._closings[alert.id].opened == alert.opened

    def _settle(self, ident: str, alert: StoredAlert, now_ms: int) -> bool:
        """Update an alert's receipts and backlogs. Return whether a message waits for that of another alert."""
        misses = list(self.misses.find("delivering_alert", ident))
        silenced = {}
        for miss in misses if self._silences else ():
            ids = alert.id, self.alerts.get(miss.alert, alert).id
            if silence := self._silence_of(miss, now_ms, ids):
                silenced[miss.key] = silence
        audience = self._audience_of_misses(alert.tenant, misses)
        changes = {one.name: receipts_of(alert, own, one, silenced, now_ms, self._quiet) for one, own in audience}
        for name, receipts in changes.items():
            for key, receipt in receipts.items():
                miss = self.misses.changed[key] = self.misses.all[key]
                if receipt.is_waiting and not (name in miss.receipts and miss.receipts[name].is_waiting):
                    miss.joined = now_ms
                    if not is_retried_for(alert.deliveries.get(name), miss.sequence):  # No earlier message covers it.
                        self._renumber(miss, now_ms)
                miss.receipts[name] = receipt
        self.backlogs[ident] = {one.name: backlog_of(alert, own, one.name, silenced) for one, own in audience if own}
        if alert.cause != "NOT_JUDGED":
            return False
        return self.notices.merge(ident, self.backlogs[ident], now_ms)

    def _silence_of(self, miss: Miss, now_ms: int, alert_ids: tuple[str, ...] = ()) -> str:
        """Return the ID of a silence on a miss, or "". After an undone rename, the miss gets its name back later."""
        names = [name for one in (self.aliases, self.applied_aliases) for name in one.names(miss.tenant, miss.series)]
        return silence_over(self._silences, miss.tenant, miss.contract, now_ms, names, alert_ids, miss.profile)

    def _audience_of_misses(self, tenant: str, misses: list[Miss]) -> list[tuple[Receiver, list[Miss]]]:
        """Return each receiver with the misses that may concern it. A destination has only a few of a large alert."""
        concerned = defaultdict[str, list[Miss]](list)
        for miss in misses:
            for name in sorted(self.choices.of_miss(miss).union(miss.receipts)):
                concerned[name].append(miss)
        configured = {receiver.name for receiver in self._receivers}
        audience = [(receiver, misses) for receiver in self._receivers]
        for name, own in concerned.items():
            if is_destination(name):
                audience.append((self.choices.receiver(tenant, name, self._receivers), own))
            elif name not in configured:
                audience.append((Receiver(name, None), own))
        return audience


def _shared_alert(miss: Miss) -> str:
    return ident_of(miss.tenant, miss.contract, miss.cause, "", miss.route)


def _is_unadopted(alert: StoredAlert) -> bool:
    return alert.is_open and alert.cause in ENDINGS and not alert.has_misses and not alert.is_summary
