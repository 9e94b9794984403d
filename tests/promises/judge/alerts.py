"""Sorts each receiver's notifications into alerts, and says from the truth until when each alert may stay open."""

from __future__ import annotations

from dataclasses import dataclass, field
from functools import cache
from math import inf

from promises.exemptions import exempt
from promises.judge.case import MINUTE, SKEW_S
from promises.judge.hosts import may_be_separate
from promises.receivers import MISSES, Notification
from promises.terms import seconds
from promises.truth import Miss, is_delivered

_DEPENDANTS_S = 120  # An incident stays open this long after an upstream job has recovered.


@dataclass(eq=False)
class Alert:
    """One alert at one receiver, from its opening to its ending. Repeats of a message are left out.

    `members` are the misses that may hold it open, `last` is the one that does so longest, and `due` is the time by
    which the receiver must have its ending.
    """

    receiver: str
    messages: list[Notification]
    members: list[Miss] = field(default_factory=list)
    last: Miss | None = None
    due: float = inf

    @property
    def opening(self):
        return self.messages[0]

    @property
    def id(self):
        return self.opening.data["alert"]

    @property
    def cause(self):
        return self.opening.data["cause"]

    @property
    def is_summary(self):
        return self.opening.data["contract"] == "*"

    @property
    def ended(self):
        return self.messages[-1].at if self.messages[-1].type == "resolved" else inf

    @property
    def why(self):
        return self.messages[-1].data.get("why", "")


class Alerts:
    def __init__(self, case):
        self._case = case
        self._quiet = seconds(case.company.quiet or "1h")
        self._linked = _linked_series(case.company)
        self.over_by = cache(self._over_by)
        self.all = _group(case.seen.notifications)
        self.on_misses = [alert for alert in self.all if alert.cause in MISSES]
        for alert in self.on_misses:
            self._follow(alert)

    def wants(self, receiver, miss, cause="VIOLATED"):
        """Whether the receiver's filters and the contract's routes certainly select the miss."""
        run = miss.run
        owners = run.series.owners_between(run.due - SKEW_S, self._case.due(miss, 2 * MINUTE))
        if not run.terms.name and any(terms.owner in owners for _, terms, _ in self._case.company.changes):
            owners = owners | {""}  # The owner may be that of a contract that does not select this run.
        is_filtered = (
            receiver.tenant not in ("", run.series.tenant)
            or not run.terms.name.startswith(receiver.team)
            or (receiver.owner and owners != {receiver.owner})
            or (receiver.causes and cause not in receiver.causes)
        )
        return not is_filtered and not receiver.mirrors and self._is_routed(receiver, miss)

    def reaches_threshold(self, miss):
        """Whether enough runs in a row have certainly missed the contract, under any version since the run's own."""
        case = self._case
        run = miss.run
        versions = [terms for at, terms, _ in case.company.changes if terms.place == run.terms.place and at > run.due]
        needed = max(terms.alerts.get("failureThreshold", 1) for terms in (run.terms, *versions))
        if needed == 1:
            return True
        peers = [other for other in case.runs_at[run.place] if other.shares_member(run)]
        for time_of in (_due_time, _first_start, _last_start):  # It is open which of them puts the runs in a row.
            streak = sorted((other for other in peers if time_of(other) <= time_of(run)), key=time_of)
            streak = [other for other in streak if other is not run][1 - needed :]
            if len(streak) < needed - 1 or not all(self._was_missed_before(other, miss) for other in streak):
                return False
        return True

    def _was_missed_before(self, run, later):
        case = self._case
        first, *others = case.misses_of[run] or (None,)
        if first is None or others or not first.is_certain or first.repair or case.is_not_judged(run):
            return False
        is_alike = run.member == later.run.member and run.terms.place == later.run.terms.place
        is_kept = later.at - first.at < case.company.retention
        return is_alike and is_kept and not run.dismissals and case.due(first, SKEW_S) < later.known

    def _is_routed(self, receiver, miss):
        """If none of a route's receivers is configured, all receivers are used."""
        labels = miss.run.labels
        routes = [one for one in miss.run.terms.alerts.get("routes", ()) if one["labels"].items() <= labels.items()]
        if not routes or receiver.name in routes[0]["receivers"]:
            return True
        due = self._case.due(miss, 2 * MINUTE)
        named = [one for one in self._case.company.receivers if one.name in routes[0]["receivers"]]
        return not any(one.since <= due and miss.at <= one.until for one in named)

    def _over_by(self, miss):
        """The time by which Finality must know that the miss has recovered or was dismissed, or infinity."""
        case = self._case
        times = [dismissal.at for dismissal in case.dismissals(miss) if dismissal.is_certain]
        if miss.repair is not None:
            times.append(self._settled(miss.run, miss.repair, miss))
        for other in case.runs_at[miss.run.place]:
            if self._is_sure_success(other) and other.member == miss.run.member and other.can_recover(miss.run):
                attempt = other.started_by("scheduler")[-1]
                is_separate = may_be_separate(case.runs_at[miss.run.place], miss.run, other)
                if self._recovers(other, attempt, miss) and not is_separate:
                    times.append(self._settled(other, attempt, miss))
        if self._leaves_after_quiet(miss):
            sent = max([case.due(miss, MINUTE), *(case.after(at, MINUTE) for at in self._held_until(miss))])
            times.append(case.after(sent, self._quiet))
        if miss.attempt is not None and miss.attempt.started_by == "operator":
            earlier = [one for one in case.misses_of[miss.run] if one.number == miss.number and one.at < miss.at]
            if earlier and self.over_by(earlier[0]) < miss.at:
                return self.over_by(earlier[0])  # A rerun that fails after the recovery does not make the miss stand.
        return max(min(times, default=inf), case.due(miss, 0))

    def _leaves_after_quiet(self, miss):
        """A one-off series holds its contract's alert only for the quiet period, from when its miss could be sent."""
        company = self._case.company
        run = miss.run
        versions = [run.terms, *(terms for _, terms, _ in company.changes if terms.place == run.terms.place)]
        days = {other.due // 86_400 for other in self._case.runs_at[run.place]}
        is_one_off = not run.series.is_recurring and len(days) < 3 and all(one.grace is None for one in versions)
        is_grouped = not any(terms.is_grouped_by_series for terms in versions)
        return miss.is_certain and run.series.is_named and is_one_off and is_grouped

    def _held_until(self, miss):
        """When each silence and each change of a receiver that may have kept the miss from somebody was over."""
        case = self._case
        times = []
        due = case.due(miss, 2 * MINUTE)
        for silence in sorted(case.company.silences, key=lambda silence: silence.begin):
            if silence.may_cover(miss.run) and silence.begin <= due and miss.at <= silence.end:
                times.append(silence.end)
                due = max(due, case.after(silence.end, MINUTE))
        return times + [one.since for one in case.company.receivers if one.since > miss.at - SKEW_S]

    def _is_sure_success(self, run):
        case = self._case
        is_healthy = case.truth[run].verdict == "healthy" and not case.misses_of[run]
        return is_healthy and run.trigger not in ("backfill", "import") and is_delivered(run.attempts)

    def _recovers(self, run, attempt, miss):
        """A success must start after the miss's time. That is the limit that it missed, or else its end (ADR 75)."""
        start = attempt.reports[0].at
        if miss.attempt is None:
            return start > (miss.at if miss.is_certain else miss.known) + 1
        is_only_attempt = miss.is_certain and len(miss.run.attempts) == 1 and is_delivered(miss.run.attempts)
        if is_only_attempt and miss.attempt.reports[0].kind != "end" and start > miss.at + SKEW_S:
            return True
        ends = [one.end for one in miss.run.attempts if one.ending != "hung" and one.start <= start]
        limits = [one.intent.limit for one in miss.run.started_by("action") if one.ending == "hung" and one.intent]
        ends += [limit for limit in limits if limit < inf]
        is_still_open = self._settled(run, attempt, miss) + MINUTE < miss.attempt.end and miss.is_from_absence
        return start > max([miss.at, miss.failed_again, *(() if is_still_open else ends)]) + 1

    def _settled(self, run, attempt, miss):
        wait = run.terms.settle + (attempt.intent.wait if attempt.intent else 0)
        arrived = max([run.released_at, *(report.arrived for report in attempt.reports)])
        return self._case.after(arrived, wait, miss)

    def _follow(self, alert):
        """Add the misses in the order of time, for as long as the earlier ones keep the alert open."""
        case = self._case
        named_at = {}
        for message in reversed(alert.messages):
            named_at |= {miss: message.at for run in case.named(message) for miss in case.misses_until(run, message.at)}
        alert.members = [miss for miss, at in named_at.items() if at == alert.opening.at]
        if not alert.members:
            return
        self._set_due(alert)
        first_missed = min(miss.at for miss in alert.members)  # A receiver that is down gets the opening much later.
        current_from = min(first_missed, alert.opening.at - _DEPENDANTS_S - MINUTE)
        is_growing = True
        while is_growing:
            is_growing = False
            for miss in case.possible:
                if miss.at > min(alert.due, alert.ended) or miss in alert.members or miss.run.trigger == "import":
                    continue
                is_current = self.over_by(miss) >= current_from
                if miss in named_at or (is_current and self._is_related(miss, alert)):
                    alert.members.append(miss)
                    self._set_due(alert)
                    is_growing = True

    def _is_related(self, miss, alert):
        """Whether the miss may belong to the alert, through its series, its contract's grouping or an incident."""
        run = miss.run
        for other in (member.run for member in alert.members):
            is_grouped = run.terms.place == other.terms.place and not self._is_by_series(other)
            is_linked = other.place in self._linked.get(run.place, ())
            is_in_summary = alert.is_summary and run.series.tenant == other.series.tenant
            if is_grouped or is_linked or is_in_summary or run.shares_member(other):
                return True
            if run.place == other.place and run.terms.place == other.terms.place:
                return True
        return False

    def _is_by_series(self, run):
        later = [
            terms for at, terms, _ in self._case.company.changes if terms.place == run.terms.place and at > run.due
        ]
        return all(terms.is_grouped_by_series for terms in (run.terms, *later))

    def _set_due(self, alert):
        case = self._case
        alert.last = max(alert.members, key=self.over_by)
        over = self.over_by(alert.last)
        if exempt("wait-for-dependants", any(member.run.place in self._linked for member in alert.members)):
            over = case.after(over, _DEPENDANTS_S)
        is_unnamed = exempt("run-without-series", not all(member.run.series.is_named for member in alert.members))
        if is_unnamed or exempt("flapping", self._may_flap(alert)):
            latest = max(case.due(member, MINUTE) for member in alert.members)
            over = max(over, latest + self._quiet)
        closings = [one.at for one in case.company.handlings if (one.kind, one.alert) == ("close", alert.id)]
        over = min([over, *(at for at in closings if alert.opening.at < at)])
        alert.due = case.after(max(over, alert.opening.at), MINUTE, alert.last, alert.receiver)

    def _may_flap(self, alert):
        """An alert that has returned within the quiet period stays open for another one."""
        current = [one.at for one in alert.members if self.over_by(one) >= alert.opening.at - 3 * MINUTE]
        since = min([alert.opening.at, *current]) - self._quiet - MINUTE
        if any(one.id == alert.id and one is not alert and since < one.ended <= alert.opening.at for one in self.all):
            return True
        return self._has_returned_unseen(alert) or self._has_returned_unheard(alert, since)

    def _has_returned_unheard(self, alert, since):
        """Whether a miss of its group that was kept from this receiver was over before another one opened it."""
        case = self._case
        returns = [case.due(one, SKEW_S) for one in alert.members if one.at < alert.opening.at]
        settings = [one for one in case.company.receivers if one.name == alert.receiver]
        for miss in case.possible:
            if not self._shares_alert(miss, alert) or self.over_by(miss) <= since:
                continue
            due = case.due(miss, MINUTE)
            silences = [one for one in case.company.silences if one.begin <= due and miss.at <= one.end]
            is_new = any(miss.at - SKEW_S < one.since <= alert.opening.at for one in settings)
            is_unheard = is_new or any(silence.may_cover(miss.run) for silence in silences)
            if is_unheard and any(miss.known < at and not self._stands(miss, at) for at in returns):
                return True
        return False

    def _shares_alert(self, miss, alert):
        runs = [member.run for member in alert.members if member.run.terms.place == miss.run.terms.place]
        return any(run.place == miss.run.place or not self._is_by_series(run) for run in runs)

    def _stands(self, miss, at):
        case = self._case
        return miss.is_certain and case.is_failing(miss, at) and not case.is_dismissed(miss, at)

    def _has_returned_unseen(self, alert):
        """Whether all its misses recovered and a new one came while the receiver was down and could get no ending."""
        case = self._case
        for miss in alert.members:
            known = case.due(miss, SKEW_S)
            is_down = any(fault.target == alert.receiver for fault in case.faults(miss.at - MINUTE / 2, known))
            earlier = [one for one in alert.members if one.known < miss.known]
            if is_down and earlier and not any(case.is_failing(one, known) for one in earlier):
                return True
        return False


def _due_time(run):
    return run.due


def _first_start(run):
    return run.attempts[0].start if run.attempts else run.due


def _last_start(run):
    return run.attempts[-1].start if run.attempts else run.due


def _group(notifications):
    found = []
    current = {}
    ids = set()
    for one in notifications:
        place = (one.receiver, one.data["alert"])
        if (one.receiver, one.id) in ids:
            continue
        ids.add((one.receiver, one.id))
        if one.type == "opened" and place not in current:
            current[place] = Alert(one.receiver, [])
            found.append(current[place])
        if place in current:
            current[place].messages.append(one)
        if one.type == "resolved":
            current.pop(place, None)
    return found


def _linked_series(company):
    """For each series that has dependants or depends on another, all series of its graph."""
    graphs = {}
    dependants = [(run.place, run.terms) for run in company.runs]
    for _, terms, _ in company.changes:  # The wait also applies before a dependant's first run.
        dependants.append(((terms.tenant, terms.spec.get("selector", {}).get("series", terms.name)), terms))
    for own, terms in dependants:
        for place in [(own[0], name) for name in terms.upstream]:
            graph = graphs.get(own, {own}) | graphs.get(place, {place})
            graphs |= dict.fromkeys(graph, graph)
    return graphs
