"""Writes the short rows that follow a notification's title in chat and email."""

from __future__ import annotations

from finality.features.alerts.alert_state import BrokenJob
from finality.features.alerts.notification import AlertNotification
from finality.features.alerts.problem import NOTICES
from finality.features.alerts.title import title_of

__all__ = ["brief_of"]


def brief_of(news: AlertNotification) -> list[tuple[str, str]]:
    """Return the short (label, text) rows that follow the title in chat and email. The texts are user-supplied."""
    subject = news.subject
    if news.bulletin is not None:
        return list(news.bulletin.rows)
    if news.mark:
        return [("Note", "Someone has checked that alerts arrive here. You do not need to do anything.")]
    if subject is not None and news.cause == "NOT_JUDGED" and news.is_open:
        return [*news.facts, ("Next step", subject.error)]
    if subject is not None and news.cause == "APPROVAL" and news.is_open:
        return [row for row in (("Error", subject.error), *subject.place, *news.facts) if row[1]]
    if not news.is_open and news.why == "aged":
        return [*news.facts, ("Note", "Finality no longer expects the failed job to run again.")]
    if not news.is_open and news.why == "recovered" and news.cause in ("AT_RISK", "DRIFT"):
        return [*news.facts, ("Note", "If a job has missed its contract since then, it has its own alert.")]
    if subject is None or not news.jobs or news.cause in NOTICES:
        return news.facts
    if news.is_summary:
        return [("For example", _sentence(subject)), *news.facts]
    if news.cause == "BUDGET":
        return [("Latest miss", _sentence(subject)), *news.facts]
    title = title_of(news)
    rows = [("Run", "" if subject.title in title else subject.title)]
    if news.cause == "PROBE":  # The job is still open, so its requirements are not the problem.
        return [row for row in (*rows, *news.facts) if row[1]]
    rows += [("Error", subject.error)] if subject.error not in title else []
    rows += [("Unmet", clause) for clause in subject.unmet if clause not in title]
    note, downstream = subject.gist_and_downstream
    rows += [("Note", note)]
    rows += [("Also", _sentence(job) + _responsible(news, job)) for job in _other_jobs(news, subject)]
    facts = news.facts
    rows += [] if "Affects" in dict(facts) else [("Needed by", downstream)]
    return [row for row in (*rows, *facts) if row[1]]


def _other_jobs(news: AlertNotification, subject: BrokenJob) -> list[BrokenJob]:
    """Return one job for each series or host other than that of `subject`, the job in the title.

    A downstream job without an error of its own is left out, because it is only listed as affected.
    """
    jobs = news.jobs
    if news.is_incident and any(job.job == subject.job for job in jobs):
        jobs = tuple(job for job in jobs if job.error)
    found = {(subject.series or subject.title, subject.host, subject.instance): subject}
    for job in jobs:
        found.setdefault((job.series or job.title, job.host, job.instance), job)
    return list(found.values())[1:]


def _responsible(news: AlertNotification, job: BrokenJob) -> str:
    """Return a suffix with a job's owner and runbook where they differ from the notification's, or ""."""
    own = news.profile_of(job)
    rows = (("owner", own.owner, news.profile.owner), ("runbook", own.runbook, news.runbook))
    text = ", ".join(f"{label}: {value}" for label, value, shown in rows if value and value != shown)
    return text and f" ({text})"


def _sentence(job: BrokenJob) -> str:
    place = ", ".join(text for _, text in job.place)
    subject = " ".join(filter(None, (job.series or job.title, place and f"on {place}", job.what)))
    return ": ".join(filter(None, (subject, job.reason)))
