"""The content of an alert notification. Text from users has already been sanitized and cut by `alert_state.py`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple
from urllib.parse import quote, urlencode

from finality.clock import rfc3339
from finality.features.alerts.alert_state import ANY_CONTRACT, BrokenJob, StoredAlert
from finality.features.alerts.problem import ENDINGS, NOTICES
from finality.features.alerts.run_description import join_clauses, one_line
from finality.features.alerts.time_format import moment
from finality.features.series.profile import NO_PROFILE, Profile, with_texts_of
from finality.site.audit.changes import Change

__all__ = ["AlertNotification", "Bulletin", "iso", "moment", "news_of", "text_of", "words_of"]

_SHOWN = {
    "DRIFT": {"owing": "true"},
    "AT_RISK": {"outcome": "OPEN"},
    "BUDGET": {"unmet": "true"},
}  # the filters of the dashboard's job list for each cause
_WARNINGS = ("UNPROVEN", "DRIFT", "AT_RISK", "BUDGET", "NOT_JUDGED", "APPROVAL")
_RELAPSED = "The failed jobs are OK again for now. The alert stays open, and further failures may send no message."
_LISTED = 5
_KEY = "/%-._~:@!$'()*+,;="  # characters of a job key that need no escaping in a URL


class Bulletin(NamedTuple):
    """The content of a message that is no alert, such as a weekly summary.

    People get `title`, whose parts at odd positions are users' text, and up to twelve (label, text) `rows`. Programs
    get an event of the type `type` with `data`. `path` is the page of the dashboard to link to, or "" for no link.
    """

    title: Sequence[str]
    rows: Sequence[tuple[str, str]]
    type: str
    data: Mapping[str, object]
    path: str = ""


class AlertNotification(NamedTuple):
    """A notification that an alert is open or has ended.

    - `id`: the same for the opening and the ending, and if the alert soon reopens.
    - `turn`: differs for each opening and ending.
    - `number`: the number of jobs; in an ending, the peak number. `jobs` has the worst ones.
    - `opened`, `ended`: ms UTC.
    - `base`: the dashboard's URL.
    - `mark`: a prefix for the title.
    - `series`: set if the alert is grouped by series.
    - `reminder`: the number of the reminder, or 0.
    - `part`: distinguishes summaries, and alerts that differ only in their route.
    - `top_cause`: see `top_causes.py`.
    - `change`: set if this is an entry of the audit trail instead of an alert.
    - `bulletin`: set if this is another message that is no alert.
    """

    id: str
    turn: int
    is_open: bool
    tenant: str
    contract: str
    cause: str
    number: int
    jobs: tuple[BrokenJob, ...]
    opened: int
    ended: int
    base: str
    mark: str = ""
    series: str = ""
    reminder: int = 0
    part: str = ""
    top_cause: str = ""
    change: Change | None = None
    root: BrokenJob | None = None  # The run that the title is about.
    affected: tuple[str, ...] = ()  # The first of the receiver's own series.
    affected_count: int = 0
    budgets: tuple[str, ...] = ()  # The contracts whose error budgets it burns.
    why: str = "recovered"
    is_update: bool = False
    is_late: bool = False  # The alert ended before the receiver was notified of it.
    is_incident: bool = False
    profile: Profile = NO_PROFILE
    dismissal: str = ""  # The excuse, pause, retirement or removal that has closed it.
    budget_figures: tuple[str, ...] = ()  # How much is left of each of `budgets`.
    recovered: tuple[str, ...] = ()  # The series that have recovered.
    is_held: bool = False  # Its jobs have recovered, and it stays open only so that it cannot flap.
    profiles: tuple[Profile, ...] = ()  # Those of `jobs`, if they are known.
    is_root_ok: bool = False  # The root has recovered, but a run that followed from it has not.
    former_root: str = ""  # The series of that root, once `for_people` has replaced it.
    failing_ms: int | None = None  # The time from the first miss to the last recovering run, if both are known.
    restored: int = 0  # See `StoredAlert`.
    bulletin: Bulletin | None = None
    shows_tenant: bool = True
    is_local: bool = False  # It is worded for people.
    has_recovered: bool = False  # It is open, but its jobs have recovered. Only people are told so.
    has_relapsed: bool = False  # They had failed again after an earlier recovery, so it is not shown as recovered.
    zone: str = ""  # The zone of all its times, or "" for UTC.
    states: tuple[str, ...] = ()  # Those of the runs in a summary, if they are known.
    other_tenants: tuple[str, ...] = ()  # The receiver gets no notice of its own about the outage for these.

    def for_people(self, only_tenant: str = "", zone: str = "") -> AlertNotification:
        """Return the notification for human readers. `only_tenant` is the site's tenant, if it has no other.

        All its times are in `zone`, or else in that of the first of its jobs whose schedule is not in UTC.
        """
        notification = self.led_by_failing_job()
        zones = (job.zone for job in (notification.root, *notification.jobs) if job is not None)
        zone = zone or next((one for one in zones if one not in ("", "UTC")), "")
        return notification._replace(
            root=notification.root and notification.root.in_zone(zone),
            jobs=tuple(job.in_zone(zone) for job in notification.jobs),
            zone=zone,
            shows_tenant=notification.tenant != only_tenant,
            is_local=True,
            is_held=notification.is_held or (notification.has_recovered and not notification.has_relapsed),
        )

    def time_of(self, job: BrokenJob) -> str:
        """Return the date and time of a job's problem, as this notification's readers get it."""
        return moment(job.since, self.zone)

    def led_by_failing_job(self) -> AlertNotification:
        """Return the notification with a job that is still failing in the place of a recovered root.

        Once the incident's root-cause job has recovered, people need the run that still fails, and its owner. Programs
        still get the root.
        """
        root = self.root
        if root is None or not self.is_root_ok or self.is_summary:
            return self
        others = tuple(job for job in self.jobs if job.series != root.series)
        if not others:
            return self
        return self._replace(
            root=others[0],
            jobs=others,
            profiles=tuple(self.profile_of(job) for job in others),
            profile=with_texts_of(self.profile_of(others[0]), self.profile),
            is_root_ok=False,
            former_root=root.series,
        )

    def profile_of(self, job: BrokenJob) -> Profile:
        """Return the profile (owner, runbook, labels) of one of the notification's jobs, or else the alert's
        profile.
        """
        return next((own for one, own in zip(self.jobs, self.profiles, strict=False) if one is job), self.profile)

    @property
    def subject(self) -> BrokenJob | None:
        """The run that the title is about."""
        return self.root or next(iter(self.jobs), None)

    @property
    def is_good(self) -> bool:
        """Whether the notification reports a recovery."""
        return self.is_held if self.is_open else self.why == "recovered"

    @property
    def describes_failure(self) -> bool:
        """Whether the receiver needs the details, because the alert is open or this is the first notice of a miss."""
        return self.is_open or self.is_late or bool(self.jobs and self.root)

    def severity(self, default: str) -> str:
        """Return the series' configured severity, or `default`.

        A forecast or a notice can only be lowered to `info`.
        """
        is_advisory = self.cause in (*NOTICES, "AT_RISK") and self.profile.severity != "info"
        return default if is_advisory else self.profile.severity or default

    @property
    def is_severe(self) -> bool:
        """Whether people should see it as an error, and not as a warning."""
        return self.severity("warning" if self.cause in _WARNINGS else "error") in ("critical", "error")

    @property
    def runbook(self) -> str:
        """The URL of the series' runbook if the notification describes a failure, and otherwise ""."""
        return self.profile.runbook if self.describes_failure else ""

    @property
    def details(self) -> list[str]:
        """The lines of text that follow the title: the alert's facts and runbook, or an audit change's details."""
        rows = [*self.facts, ("Runbook", self.runbook)]
        return [f"{label}: {text}" for label, text in rows if text] if self.change is None else self.change.lines

    @property
    def facts(self) -> list[tuple[str, str]]:
        """The (label, text) rows that say what the alert affects and who is responsible.

        The texts are user-supplied.
        """
        named = self.root if not self.is_summary and self.cause != "NOT_JUDGED" else None
        others = [name for name in self.affected if named is None or not named.is_of(name)]
        count = self.affected_count - (len(self.affected) - len(others))
        budgets = [f"{name}: {text}" for name, text in zip(self.budgets, self.budget_figures, strict=False)]
        is_one_run = self.subject is not None and not self.is_summary and self.cause not in (*NOTICES, "BUDGET")
        rows = self._place_of(self.subject) if self.subject and is_one_run else {}
        rows["Tenant"] = self.tenant if self.other_tenants else ""
        rows["Affects" if self.is_open else "Affected"] = _listed(others, count)
        rows["Other tenants affected"] = _listed(self.other_tenants, len(self.other_tenants))
        rows["Top cause"] = self.top_cause
        if self.describes_failure:
            rows["Error budget"] = _listed(budgets, len(budgets))
            rows |= {"Owner": self.profile.owner, "Severity": self.severity(""), "About": self.profile.description}
        rows["Reason"] = self.dismissal
        rows["Since then"] = _RELAPSED if self.has_relapsed and self.is_local else ""
        return [(label, text) for label, text in rows.items() if text]

    def _place_of(self, job: BrokenJob) -> dict[str, str]:
        """Return the rows that say where a job ran. In a recovery, "Host" is only a host that has succeeded."""
        rows = dict(job.place)
        if not self.is_good or self.cause not in ENDINGS or job.recovered_on == job.host:
            return rows
        failed_on = job.host if job.recovered_on or self.describes_failure else ""
        return {"Succeeded on": job.recovered_on, "Failed on": failed_on} | rows | {"Host": ""}

    @property
    def is_summary(self) -> bool:
        """Whether the notification covers several unrelated series."""
        return self.contract == ANY_CONTRACT and (self.number != 1 or self.root is None)

    @property
    def name(self) -> str:
        """The alert name, which receivers can use for routing."""
        return "ContractDriftAlert" if self.cause == "DRIFT" else "FinalityJobs"

    @property
    def link(self) -> str:
        """The URL of the dashboard page for this alert, or "" if no dashboard URL is configured."""
        if self.mark:
            return self.base
        if self.bulletin is not None:
            return self.base and self.bulletin.path and self.base + self.bulletin.path
        if not self.base or self.cause == "SYSTEM":
            return self.base and f"{self.base}/sites"
        if self.cause == "APPROVAL" and self.root is not None:
            return self.link_of(self.root.job)
        if self.is_open and (self.is_incident or self.cause == "NOT_JUDGED"):
            return f"{self.base}/alerts?{urlencode({'id': self.id})}"
        if series := self.series or (self.affected[0] if self.affected_count == 1 else ""):
            return f"{self.base}/series?{urlencode({'tenant': self.tenant, 'name': series})}"
        if self.contract == ANY_CONTRACT:
            return f"{self.base}/"
        misses = {"unmet": "true"} if self.affected else {"outcome": self.cause}
        chosen = misses if self.cause in ENDINGS else _SHOWN.get(self.cause, {})
        return f"{self.base}/jobs?{urlencode({'tenant': self.tenant, 'contract': self.contract, **chosen})}"

    @property
    def only_link(self) -> str:
        """The single link for a chat message: the dashboard page, or else the run's page in its source system."""
        return self.link or next((job.url for job in self.jobs), "")

    def link_of(self, job: str) -> str:
        """Return the URL of a job's page in the dashboard, or "" if no dashboard URL is configured."""
        if not self.base or self.cause == "SYSTEM":
            return self.link
        return f"{self.base}/jobs/{quote(job.replace('%', '%25'), safe=_KEY)}"


def news_of(alert: StoredAlert, turn: int, is_open: bool, link: str) -> AlertNotification:
    """Build the notification that an alert is open or has ended, even if it has since reopened.

    `link` is the dashboard's URL.
    """
    return AlertNotification(
        alert.id,
        turn,
        is_open,
        alert.tenant,
        alert.contract,
        alert.cause,
        alert.count if is_open else alert.most,
        alert.worst if is_open else (),
        alert.opened,
        alert.ended,
        link.rstrip("/"),
        series=alert.series,
        part=alert.id if alert.is_summary or alert.cause == "NOT_JUDGED" else ",".join(alert.receivers),
        root=alert.root,
        is_root_ok=is_open and alert.is_root_ok,
        why=alert.end_reason or "recovered",
        profile=alert.shown_profile,
        is_held=is_open and not alert.count and not alert.has_misses and alert.cause != "NOT_JUDGED",
        dismissal="" if is_open else alert.dismissal,
        restored=alert.restored,
    )


def _listed(names: Sequence[str], count: int) -> str:
    shown = ", ".join(one_line(name, 120) for name in names[:_LISTED])
    return f"{shown} and {count - _LISTED:,} more" if count > _LISTED else shown


def words_of(job: BrokenJob) -> tuple[str, str]:
    """Return two texts: a job's unmet requirements, and its details such as time, attempt and log position."""
    lacks = job.unmet
    if job.lacks > len(job.owed) and "phase" not in job.owed:
        lacks.append(f"and {job.lacks - len(job.owed)} more")
    tries = "" if job.attempts is None else f"attempt {job.attempts}"
    rest = (job.host, job.instance, job.text, f"since {moment(job.since)}", tries, job.proof)
    return "; ".join(lacks), join_clauses(rest)


def text_of(job: BrokenJob) -> str:
    """Describe a job in one line: its name, its error, its unmet requirements and the link to its source system."""
    return join_clauses((job.name or job.series, job.what, job.error, *words_of(job), job.url))


def iso(at: int) -> str:
    """Format a time in ms UTC as RFC 3339."""
    return rfc3339(at * 10**6, "milliseconds")
