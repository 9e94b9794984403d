"""What a receiver is told of an alert, and its words. Foreign text is printable and short already (`standing.py`)."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import UTC, datetime
from typing import NamedTuple
from urllib.parse import quote, urlencode

from msgspec.structs import replace

from finality.clock import rfc3339
from finality.core.contracts.quantity import format_duration
from finality.core.plurals import counted
from finality.features.alerts.problem import ENDINGS, NOTICES
from finality.features.alerts.standing import ANY_CONTRACT, KNOWN, BrokenJob, Standing
from finality.features.alerts.wording import one_line
from finality.features.series.profile import NO_PROFILE, Profile
from finality.site.audit.changes import Change

__all__ = ["News", "brief_of", "iso", "moment", "news_of", "text_of", "words_of"]

_ONE = {"DRIFT": "has overdue requirements", "PROBE": "fails its liveness probe", "AT_RISK": "is likely to be late"}
_MANY = {"DRIFT": "have overdue requirements", "PROBE": "fail their liveness probe", "AT_RISK": "are likely to be late"}
_SHOWN = {
    "DRIFT": {"owing": "true"},
    "AT_RISK": {"outcome": "OPEN"},
    "BUDGET": {"unmet": "true"},
}  # which jobs the dashboard's list has
_MISSED = {"EXPIRED": "did not finish in time", "UNPROVEN": "ended without proof of meeting the contract"}
_ENDED = {"aged": "Aged out without a recovery", "closed": "Closed by an operator"}
_LONGEST = 700
_LISTED = 5
_KEY = "/%-._~:@!$'()*+,;="  # what a job's key may hold


class News(NamedTuple):
    """An alert, now open or over. id: the same for both, and while it returns. turn: another for each of them. number:
    of jobs, at the end the most that there were; jobs: the worst. opened, ended: ms UTC. base: where the dashboard is.
    mark: stands before the title. series: set if the alert is grouped by series. reminder: its number, 0 for none.
    part: tells alerts apart that differ only in their route, or are summaries. top_cause: see `top_causes.py`.
    change: set if this is no alert, but an entry of the audit trail.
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
    is_late: bool = False  # It was over before the receiver heard of it.
    is_incident: bool = False
    profile: Profile = NO_PROFILE
    dismissal: str = ""  # The excuse, pause, retirement or removal that has closed it.

    def severity(self, default: str) -> str:
        """The severity of its series, if that is set. A forecast or a notice never becomes more urgent through it."""
        is_advisory = self.cause in (*NOTICES, "AT_RISK") and self.profile.severity != "info"
        return default if is_advisory else self.profile.severity or default

    @property
    def runbook(self) -> str:
        """The link to its series' runbook while there is something to do, or ""."""
        return self.profile.runbook if self.is_open or self.is_late else ""

    @property
    def details(self) -> list[str]:
        """Further lines below the title."""
        rows = [*self.facts, ("Runbook", self.runbook)]
        return [f"{label}: {text}" for label, text in rows if text] if self.change is None else self.change.lines

    @property
    def facts(self) -> list[tuple[str, str]]:
        """What it affects, and who is responsible. Each row is a label and users' text."""
        others = [name for name in self.affected if self.is_summary or not self.root or name != self.root.series]
        count = self.affected_count - (len(self.affected) - len(others))
        rows = {"Affects": _listed(others, count), "Error budget": _listed(self.budgets, len(self.budgets))}
        if self.is_open or self.is_late:
            rows |= {"Owner": self.profile.owner, "Severity": self.severity(""), "About": self.profile.description}
        rows["Reason"] = self.dismissal
        return [(label, text) for label, text in rows.items() if text]

    @property
    def is_summary(self) -> bool:
        """Whether it is about several unrelated series."""
        return self.contract == ANY_CONTRACT and (self.number != 1 or self.root is None)

    @property
    def name(self) -> str:
        """By which receivers route it."""
        return "ContractDriftAlert" if self.cause == "DRIFT" else "FinalityJobs"

    @property
    def title(self) -> str:
        """One line without markup."""
        return "".join(self.title_parts)

    @property
    def title_parts(self) -> list[str]:
        """The title. The parts at odd positions are users' text, which must not be read as markup."""
        first, *rest = self._statement() if self.change is None else ["", self.change.summary, ""]
        parts = [self.mark + self._prefix() + first, *rest]
        if self.is_late and self.root is not None and self.cause in ENDINGS:
            parts[-1] += f"; this happened at {moment(self.root.since)}"
        if self.is_open and self.top_cause:
            parts[-1:] = [f"{parts[-1]}; ", self.top_cause, ""]
        return [one_line(part, _LONGEST) for part in parts]

    def _prefix(self) -> str:
        if self.is_open:
            return "Update: " if self.is_update else "Still open: " if self.reminder else ""
        if self.cause == "NOT_JUDGED":
            return ""
        return f"{_ENDED.get(self.why, 'Resolved')}{' since' if self.is_late else self._lasted()}: "

    def _statement(self) -> list[str]:
        root = self.root or next(iter(self.jobs), None)
        if self.cause in NOTICES and root is not None:
            return ["", root.text, ""]
        if self.is_summary:
            return [f"{self.number:,} series of ", self.tenant, " are failing" if self.is_open else " failed"]
        if self.cause == "BUDGET":
            return ["", f"{self.contract} ({self.tenant})", " is using its error budget too fast"]
        if root is not None and root.what and (root.series or self.number == 1 or self.is_incident):
            parts = ["", f"{root.series or root.title} ({self.tenant})", f" {root.what}"]
            if others := self.affected_count - (root.series in self.affected):
                parts[-1] += f" ({others:,} more series affected)"
            elif self.number > 1 and not self.is_incident:
                parts[-1] += f" ({self.number:,} runs)"
        else:
            parts, root = self._count(), root if self.series or self.number == 1 else None
            if root is not None and root.name and self.is_open and not self.series:
                parts[-1:] = [f"{parts[-1]}: ", root.name, ""]
        if root is not None and root.error and (self.is_open or self.is_late):
            parts[-1:] = [f"{parts[-1]}: ", root.error, ""]
        return parts

    def _count(self) -> list[str]:
        jobs = counted(self.number, "run" if self.series else "job", grouped=True)
        said = (_ONE if self.number == 1 else _MANY).get(self.cause, _MISSED.get(self.cause, "missed the contract"))
        is_inexact = self.number > KNOWN and self.cause not in ENDINGS
        name = f"{self.series or self.contract} ({self.tenant})"
        return [f"more than {KNOWN:,} jobs of " if is_inexact else f"{jobs} of ", name, f" {said}"]

    @property
    def link(self) -> str:
        """The dashboard's page for it, or "" if no address is configured."""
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
        """The one link of a chat message. Without a dashboard, it leads to the run in its own system."""
        return self.link or next((job.url for job in self.jobs), "")

    def link_of(self, job: str) -> str:
        """The dashboard's page of a job, likewise."""
        if not self.base or self.cause == "SYSTEM":
            return self.link
        return f"{self.base}/jobs/{quote(job.replace('%', '%25'), safe=_KEY)}"

    def _lasted(self) -> str:
        """To the second; to the minute where it was long. "" where it has opened again since."""
        seconds = (self.ended - self.opened) // 1000
        span = (seconds if seconds < 600 else seconds // 60 * 60) * 10**9
        return f" after {format_duration(span)}" if seconds >= 0 else ""


def news_of(alert: Standing, turn: int, is_open: bool, link: str) -> News:
    """That it is open, or that it is over, or was until it came back. link: address of the dashboard."""
    return News(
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
        why=alert.why or "recovered",
        profile=alert.profile,
        dismissal="" if is_open else alert.dismissal,
    )


def _listed(names: Sequence[str], count: int) -> str:
    shown = ", ".join(one_line(name, 120) for name in names[:_LISTED])
    return f"{shown} and {count - _LISTED:,} more" if count > _LISTED else shown


def brief_of(news: News) -> list[tuple[str, str]]:
    """The lines below a title on a phone. Each is a label and users' text."""
    if not news.jobs or news.cause in NOTICES or news.is_summary:
        return news.facts
    first, *others = news.jobs
    unmet = {name: owed for name, owed in first.owed.items() if name != "phase" or not first.what}
    lacks = words_of(replace(first, owed=unmet, lacks=first.lacks - len(first.owed) + len(unmet)))[0]
    is_named = first.what and first.title == (news.root or first).series
    rows = [("Run", "" if is_named else first.title), ("Expected", lacks), ("Note", first.text)]
    if not news.is_incident:
        further = [job for job in others if job.title != first.title]
        rows += [("Also", f"{job.title}: {job.error or job.what or words_of(job)[0]}") for job in further]
    return [row for row in (*rows, *news.facts) if row[1]]


def words_of(job: BrokenJob) -> tuple[str, str]:
    """What a job lacks; and since when, which try it was, and where the proof is."""
    lacks = [f"{name} {owed}, got {job.got.get(name, 'MISSING')}" for name, owed in job.owed.items()]
    if job.lacks > len(job.owed):
        lacks.append(f"and {job.lacks - len(job.owed)} more")
    tries = "" if job.attempts is None else f"attempt {job.attempts}"
    rest = (job.text, f"since {moment(job.since)}", tries, job.proof)
    return "; ".join(lacks), "; ".join(filter(None, rest))


def text_of(job: BrokenJob) -> str:
    """All that is known of a job, in one line: its name, its error, what it lacks, and the link to its own system."""
    return "; ".join(filter(None, (job.name or job.series, job.what, job.error, *words_of(job), job.url)))


def moment(at: int) -> str:
    """ms UTC for people."""
    return datetime.fromtimestamp(at / 1000, UTC).strftime("%Y-%m-%d %H:%M UTC")


def iso(at: int) -> str:
    """ms UTC as RFC 3339 has it."""
    return rfc3339(at * 10**6, "milliseconds")
