"""Explains who was notified of a job and when, or why not. The command and the API give the same answer."""

from __future__ import annotations

from typing import Literal

import msgspec

from finality.core.contracts.parse_durations import parse_written_duration
from finality.core.jobs.entry_flags import is_history
from finality.core.note_collections import Index
from finality.core.notes import Notes
from finality.features.alerts.alert_state import ALERTS
from finality.features.alerts.checkpoints import MARKS
from finality.features.alerts.notification import iso, moment
from finality.features.alerts.outbox.miss_records import MAX_MISSES, MISSES, Miss, Receipt
from finality.features.alerts.silences import SILENCES
from finality.features.series.settings_lookup import Registry
from finality.index.launched_spark_runs import is_left_to_launcher
from finality.index.runs import StoredRun
from finality.index.series_members import is_placeholder_key

MISSES_OF_JOB = Index(MISSES, lambda miss: miss.subject)
_State = Literal[
    "pending", "sent", "merged", "silenced", "below_threshold", "history", "failed", "no_receiver", "unknown"
]


class Notification(msgspec.Struct, kw_only=True):
    """The notification state of a miss for one receiver, or for all if `receiver` is empty.

    `alert` and `silence` are IDs. `fault` is the receiver's response to the alert's last request, if that has failed.
    """

    receiver: str = ""
    state: _State
    at: str = ""
    alert: str = ""
    silence: str = ""
    text: str
    fault: str = ""


class JobNotifications(msgspec.Struct):
    """The notifications of a job. `miss` is the cause under which it alerts, or empty if it has never been a miss."""

    job: str
    miss: str
    text: str
    notifications: list[Notification]


def notifications_of(
    run: StoredRun, partition: int, position: int, notes: Notes, max_age: str, now_ns: int
) -> JobNotifications:
    """Explain a job's notifications.

    `run` is the job's latest entry, at `position` as in `Mark.number`.
    """
    miss = max(MISSES_OF_JOB.get(notes, run.job, now_ns).values(), key=lambda miss: miss.sequence, default=None)
    if miss is not None and miss.was_punctual and not miss.receipts and is_placeholder_key(run.job):
        return JobNotifications(run.job, "", "No notification is due, because a run was on time for this slot.", [])
    if miss is not None and (run.miss or miss.receipts or not miss.was_punctual):
        rows = [_receipt(name, one, miss, notes, now_ns) for name, one in sorted(miss.receipts.items())]
        ending = (
            f" Its failure was over at {moment(miss.ended)}." if miss.end_reason in ("recovered", "repaired") else ""
        )
        if miss.end_reason == "closed":
            ending = f" It was closed, because {miss.dismissal or 'an operator closed its alert'}."
        elif miss.end_reason == "aged" and not miss.unreached_threshold:
            ending = " It has aged out of its alert without a recovery."
        text = f"This run {miss.run.what or 'missed its contract'}.{ending}"
        none = Notification(state="no_receiver", text=f"No receiver was configured for it.{miss.unmatched}")
        return JobNotifications(run.job, miss.cause, text, rows or [none])
    if run.is_rerun:
        return JobNotifications(run.job, "", "This run is an attempt of another job, which alerts in its place.", [])
    if not run.miss:
        state = "did not miss its contract" if run.outcome else "has no outcome yet"
        return JobNotifications(run.job, "", f"No notification is due, because this run {state}.", [])
    if is_left_to_launcher(run):
        text = f"This run is a part of {run.parent}, which alerts in its place if spark-submit fails."
        return JobNotifications(run.job, run.miss, text, [])
    cursor = MARKS.get(notes, str(partition), now_ns)
    is_processed = cursor is not None and position <= cursor.number and run.job not in cursor.retries
    row = _unrecorded(run, is_processed, max_age)
    if row.state == "unknown" and (dismissal := Registry(notes, lambda: now_ns).dismissal(run)):
        row = Notification(state="silenced", text=f"No notification is due, because {dismissal}.")
    return JobNotifications(run.job, run.miss, "This run missed its contract.", [row])


def _unrecorded(run: StoredRun, is_processed: bool, max_age: str) -> Notification:
    """Explain a miss that has no record. Imported misses get none, because their entries identify them as history."""
    age = parse_written_duration(max_age)
    arrived = (run.stored or run.time) if is_processed else ""
    if is_history(arrived, run.end, run.reason, run.labels, run.marks, age):
        reason = f"it was imported as history, or had ended more than {max_age} before it arrived"
        return Notification(state="history", text=f"No one was notified, because {reason}.")
    if not is_processed:
        text = "Finality has not processed it yet. If that lasts for minutes, run 'finality site status'."
        return Notification(state="pending", text=text)
    reasons = f"predates the validator, has been over for 7 days, or exceeded the tenant's {MAX_MISSES:,} receipts"
    return Notification(state="unknown", text=f"No receipt is stored. The run {reasons}.")


def _receipt(name: str, receipt: Receipt, miss: Miss, notes: Notes, now_ns: int) -> Notification:
    alert = ALERTS.get(notes, miss.delivering_alert, now_ns)
    (state, at, detail) = msgspec.structs.astuple(receipt)
    silence = SILENCES.get(notes, detail, now_ns) if state == "silenced" else None
    knows = f"knew by {moment(at)}" if at else "knows"
    texts = {
        "pending": "The notification has not been delivered yet.",
        "sent": f"It was notified at {moment(at)}.",
        "merged": f"The miss is part of alert {detail}, which this receiver {knows}.",
        "silenced": f"Silence {detail} held it back" + (f" ({silence.owner}: {silence.reason})." if silence else "."),
        "below_threshold": f"The contract alerts only after {miss.unreached_threshold} unsuccessful runs in a row.",
        "failed": f"It was not notified: {detail}.",
    }
    if state == "silenced" and not detail:
        texts[state] = f"No notification is due, because {miss.dismissal}."
    text = texts[state] + " The next update will name it." * (state == "merged" and not at)
    if miss.first_notice is not None and (first := miss.first_notice.notified.get(name)):
        text = f"It was first notified at {moment(first)}, and the miss has returned since. {text}"
        at = first if receipt.reaches and at else at
    if receipt.is_waiting and not miss.end_reason and now_ns // 10**6 < miss.confirmed:
        text += " A later run has reported success, so a message for people waits for that run's outcome."
    fault = alert.faults.get(name, "") if alert is not None and receipt.reaches else ""
    if fault:
        text += f" The alert's last request gave: {fault}"
    ident = detail if state in ("sent", "merged") else alert.id if alert else ""
    ids = {"alert": ident, "silence": detail if state == "silenced" else ""}
    return Notification(receiver=name, state=state, at=iso(at) if at else "", text=text, fault=fault, **ids)
