"""Writes the title of a notification: one sentence that says what happened.

A title is a list of parts. Those at odd positions are users' text, which must not be read as markup.
"""

from __future__ import annotations

from finality.core.alerts import SITE_TAKEOVER
from finality.core.contracts.format_durations import rounded_duration
from finality.core.plurals import counted
from finality.features.alerts.alert_state import KNOWN, BrokenJob
from finality.features.alerts.notification import AlertNotification
from finality.features.alerts.problem import ENDINGS, NOTICES
from finality.features.alerts.run_description import as_clause, in_past_tense, one_line

_MAX_PART = 700  # characters
_STATES = {  # what is said of one job, and of several
    "VIOLATED": ("missed the contract", "missed the contract"),
    "EXPIRED": ("timed out", "timed out"),
    "UNPROVEN": ("is unproven", "are unproven"),
    "DRIFT": ("is overdue", "are overdue"),
    "PROBE": ("fails its liveness probe", "fail their liveness probe"),
    "AT_RISK": ("is at risk", "are at risk"),
}
_SUMMARIZED = {  # by the state of a run
    "failed": "failed",
    "expired": "timed out",
    "overdue": "timed out",
    "missed": "missed a slot",
    "unproven": "had an unproven result",
}
_OVER = {
    "DRIFT": "is overdue any more",
    "PROBE": "fails its liveness probe any more",
    "AT_RISK": "is at risk any more",
}
_WITHOUT_RECOVERY = {"aged": "Aged out without a recovery", "closed": "Closed by an operator"}
_NOTICE_ENDINGS = _WITHOUT_RECOVERY | {"aged": "This notice has expired"}


def title_of(notification: AlertNotification) -> str:
    """Return the title as one line without markup."""
    return "".join(title_parts_of(notification))


def current_title_of(notification: AlertNotification) -> str:
    """Return the title for human readers, which says so if the root-cause job has recovered.

    Receivers for programs use it, while their other fields still describe the root.
    """
    return title_of(notification.led_by_failing_job())


def title_parts_of(notification: AlertNotification) -> list[str]:
    """Return the title as a list of parts, of which those at odd positions are user-supplied text."""
    first, *rest = _uncut_parts(notification)
    return [one_line(part, _MAX_PART) for part in (notification.mark + first, *rest)]


def _uncut_parts(notification: AlertNotification) -> list[str]:
    if notification.mark:
        return ["this is a sample alert" if notification.is_open else "Resolved: the sample alert has ended"]
    if notification.bulletin is not None:
        return list(notification.bulletin.title)
    if notification.change is not None:
        return ["", notification.change.summary, ""]
    if notification.cause == "NOT_JUDGED" and not notification.is_open:
        return _joined(
            [f"{_NOTICE_ENDINGS.get(notification.why, 'Settled by late reports')}: "], _problem(notification)
        )
    if notification.is_good:
        return _recovery(notification)
    if not notification.is_open:
        return _joined(
            [f"{_WITHOUT_RECOVERY.get(notification.why, 'Ended')}{_lasted(notification)}: "], _problem(notification)
        )
    prefix = "Update: " if notification.is_update else "Still open: " if notification.reminder else ""
    return _joined([prefix], _problem(notification))


def _problem(notification: AlertNotification) -> list[str]:
    root = notification.subject
    if notification.cause in NOTICES and root is not None:
        return ["", root.text, ""]
    if (
        notification.is_summary
    ):  # It also counts series that have recovered since, so it must not say that they are failing.
        have = " has" if notification.number == 1 else " have"
        return _series_count(
            notification, notification.number, f"{have * notification.is_open} {_summarized(notification)}"
        )
    if notification.cause == "BUDGET":
        figures = root.text if root and notification.is_open else ""
        return _joined(["", _contract(notification), " is using its error budget too fast"], _after(": ", figures))
    if notification.cause == "PROBE" and root is not None:
        return _joined(_count(notification), _after(": ", root.gist_and_downstream[0]))
    if root is not None and notification.cause == "DRIFT" and notification.number == 1 and root.state == "failed":
        parts = ["", _name(notification, root), " failed, and no further attempt has succeeded"]
    elif root is not None and notification.former_root:
        parts = [
            "",
            _with_tenant(notification, notification.former_root),
            " is OK again, but ",
            root.series or root.title,
        ]
        parts += [f" is still failing{_extent(notification, root)}"]
    elif root is not None and _is_about_one_job(notification, root):
        parts = ["", _name(notification, root), f" {root.what}{_extent(notification, root)}"]
    else:
        parts = _count(notification)
        if root is None or not (notification.series or notification.number == 1):
            return parts
        parts = _joined(parts, _after(": ", root.name if notification.is_open and not notification.series else ""))
    parts = _joined(parts, _after(": ", root.reason if notification.describes_failure else ""))
    return _joined(parts, [f"; this happened at {notification.time_of(root)}"]) if notification.is_late else parts


def _summarized(notification: AlertNotification) -> str:
    """Say what has happened to the jobs of a summary. A stored alert has the states of only its first few runs."""
    states = notification.states or {job.state for job in notification.jobs}
    found = {_SUMMARIZED.get(state, "failed") for state in states}
    return " or ".join(verb for verb in dict.fromkeys(_SUMMARIZED.values()) if verb in found) or "failed"


def _is_about_one_job(notification: AlertNotification, root: BrokenJob) -> bool:
    has_series = bool(root.series) and notification.cause in ENDINGS
    return bool(root.what) and (has_series or notification.number == 1 or notification.is_incident)


def _extent(notification: AlertNotification, root: BrokenJob) -> str:
    if others := notification.affected_count - any(map(root.is_of, notification.affected)):
        return f" ({counted(others, 'more job', grouped=True)} affected)"
    return f" ({notification.number:,} misses)" if notification.number > 1 and not notification.is_incident else ""


def _count(notification: AlertNotification) -> list[str]:
    jobs = counted(notification.number, "run" if notification.series else "job", grouped=True)
    if notification.number > KNOWN and notification.cause not in ENDINGS:
        jobs = f"more than {KNOWN:,} jobs"
    one, several = _STATES.get(notification.cause, _STATES["VIOLATED"])
    return [f"{jobs} of ", _group(notification), f" {one if notification.number == 1 else several}"]


def _recovery(notification: AlertNotification) -> list[str]:
    """Return the title of an ending.

    A condition such as AT_RISK also ends when its job misses the contract, so its title is only "Resolved".
    """
    root = notification.subject
    if notification.cause in _OVER and not notification.is_summary:
        return [f"{_lead(notification, 'Resolved')}: no job of ", _group(notification), f" {_OVER[notification.cause]}"]
    if notification.cause == "APPROVAL" and root is not None:
        request = root.gist_and_downstream[0]
        return [f"{_lead(notification, 'Resolved')}: ", request or root.title, " no longer waits for approval"]
    lead = _lead(notification, "Recovered")
    if notification.cause == "SYSTEM" and root is not None and root.job == SITE_TAKEOVER:
        return [f"{_NOTICE_ENDINGS['aged']}. It said: ", root.text, ""]
    if notification.cause == "SYSTEM" and root is not None:
        return [f"{lead}. The problem was: ", root.text, ""]
    if notification.cause == "BUDGET" and not notification.is_summary:
        return [f"{lead}: ", _contract(notification), " is no longer using its error budget too fast"]
    parts = _joined([f"{lead}: "], _healthy(notification))
    if root is None or notification.is_summary or not notification.describes_failure:
        return parts
    what = in_past_tense(root.what) or "missed the contract"
    subject = (
        ["it"]
        if parts[1] == _name(notification, root) and len(notification.recovered) == 1
        else ["", root.series or root.title, ""]
    )
    return _joined(parts, [f"; at {notification.time_of(root)} "], subject, [f" {what}"], _after(": ", root.reason))


def _healthy(notification: AlertNotification) -> list[str]:
    """Return the title parts that say what is OK again. Series that only aged out of the alert are not called OK."""
    root = notification.subject
    count = len(notification.recovered)
    if notification.is_summary:
        return _series_count(notification, count or notification.number, f" {'is' if count == 1 else 'are'} OK again")
    if root is not None and notification.is_incident and not any(map(root.is_of, notification.recovered)):
        return ["the jobs that depend on ", _name(notification, root), " are OK again"]
    if not count:
        return ["", _group(notification), " is OK again" if notification.series else " has a successful job again"]
    first = (
        root.series if root is not None and any(map(root.is_of, notification.recovered)) else notification.recovered[0]
    )
    rest = " is OK again" if count == 1 else f" and {counted(count - 1, 'more job', grouped=True)} are OK again"
    return ["", _with_tenant(notification, first), rest]


def _lead(notification: AlertNotification, word: str) -> str:
    """An alert can stay open after its runs have recovered, and the title then says so."""
    return f"{word}, but still watched" if notification.is_open else f"{word}{_lasted(notification)}"


def _lasted(notification: AlertNotification) -> str:
    """Say how long the jobs were failing or, if that is unknown, how long the alert was open.

    The latter is left out if the receiver never saw the alert open, or if it has reopened since.
    """
    if notification.is_good and notification.failing_ms is not None:
        lasted_ms = notification.failing_ms
    else:
        lasted_ms = 0 if notification.is_late else notification.ended - notification.opened
    return f" after {rounded_duration(lasted_ms * 10**6)}" if lasted_ms > 0 else ""


def _name(notification: AlertNotification, job: BrokenJob) -> str:
    return _with_tenant(notification, job.series or job.title)


def _group(notification: AlertNotification) -> str:
    return _with_tenant(notification, notification.series or notification.contract)


def _contract(notification: AlertNotification) -> str:
    return _with_tenant(notification, notification.contract)


def _with_tenant(notification: AlertNotification, name: str) -> str:
    return f"{name} ({notification.tenant})" if notification.shows_tenant else name


def _series_count(notification: AlertNotification, count: int, predicate: str) -> list[str]:
    jobs = counted(count, "job", grouped=True)
    return [f"{jobs} of ", notification.tenant, predicate] if notification.shows_tenant else [f"{jobs}{predicate}"]


def _after(separator: str, text: str) -> list[str]:
    return [separator, text, ""] if text else [""]


def _joined(*pieces: list[str]) -> list[str]:
    """Concatenate lists of title parts. Each starts and ends with Finality's own text, so adjacent ends are merged."""
    parts = [""]
    for first, *rest in pieces:
        if first.startswith(";") and len(parts) > 1 and not parts[-1]:
            parts[-2] = as_clause(parts[-2])
        parts[-1] += first
        parts += rest
    return parts
