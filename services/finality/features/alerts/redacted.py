"""Hides the text of redacted jobs in alerts, also in those that were stored before the redaction."""

from __future__ import annotations

from msgspec.structs import replace

from finality.core.notes import Notes
from finality.features.alerts.alert_state import BrokenJob, StoredAlert
from finality.features.alerts.notification import AlertNotification
from finality.features.redaction.records import REDACTIONS
from finality.index.redaction import REDACTED


def redacted_alert(alert: StoredAlert, notes: Notes, now_ms: int) -> StoredAlert:
    """Return the alert with its redacted jobs' text hidden.

    The alert's labels come from its runs, so they are hidden too.
    """
    if not any(job and REDACTIONS.get(notes, job.job, now_ms * 10**6) for job in (alert.root, *alert.worst)):
        return alert
    alert = replace(alert, profile=replace(alert.profile, tags=()))
    worst = tuple(_shown(job, notes, now_ms) for job in alert.worst)
    return replace(alert, worst=worst, root=alert.root and _shown(alert.root, notes, now_ms))


def redacted_news(notification: AlertNotification, notes: Notes, now_ms: int) -> AlertNotification:
    """Return the notification with its redacted jobs' text hidden.

    The top cause is dropped, as it may quote a label.
    """
    jobs = tuple(_shown(job, notes, now_ms) for job in notification.jobs)
    root = notification.root and _shown(notification.root, notes, now_ms)
    top_cause = notification.top_cause if (jobs, root) == (notification.jobs, notification.root) else ""
    return notification._replace(jobs=jobs, root=root, top_cause=top_cause)


def _shown(job: BrokenJob, notes: Notes, now_ms: int) -> BrokenJob:
    if REDACTIONS.get(notes, job.job, now_ms * 10**6) is None:
        return job
    wordings = {field: wording for field, wording in job.wordings.items() if field != "message"}
    return replace(job, message=job.message and REDACTED, url="", host="", recovered_on="", wordings=wordings)
