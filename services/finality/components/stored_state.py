"""What becomes of each kind of stored state in a failover and in a restore.

A restore follows this table, the reference prints it, and a test fails for a topic or a kind of note that it lacks.
"""

from __future__ import annotations

import time
from typing import NamedTuple

from msgspec.structs import replace

from finality.api.access.auth_required_marker import lock
from finality.core.notes import Notes
from finality.features.actions.request_store import ALL_ACTIONS, PAUSES, Pause
from finality.features.alerts.alert_state import ALERTS
from finality.features.archive.notes_topic_copy import archived_notes
from finality.features.archive.store import Store
from finality.site.audit.actor import actor


class Behaviour(NamedTuple):
    """How some kinds of stored state are treated in a failover and in a restore.

    `kinds` has their names, separated by spaces. `restore` is "" for records of the notes topic that are not restored.
    """

    kinds: str
    failover: str
    restore: str


_ENDED_NS = 7 * 86_400 * 10**9  # A restored alert that has ended is kept this long.
_COPIED = "Replicated"
_RESTORED = "Restored"
_OWN = "Each site has its own"
TOPICS = (
    Behaviour("input log", "Replicated by the copier", _RESTORED),
    Behaviour("control", "Replicated by the standby's validator", _RESTORED),
    Behaviour("notes", "Replicated by the services that use notes", "Restored as listed below"),
    Behaviour("state snapshots", "Computed by the standby", "Written from the newest snapshot"),
    Behaviour("outcomes deltas commands dead-letters progress", "Written by each site", "Written again from the log"),
    Behaviour("raw", "Read by the new site when the old Kafka is reachable", "Empty"),
    Behaviour("alerts processes placement", _OWN, "Empty"),
)
NOTES = (
    Behaviour("access", _COPIED, "Always set"),
    Behaviour("pause", _COPIED, "Always set, until an operator resumes actions"),
    Behaviour("token token-use receiver-test audit audit-sent sender-key rejected-report", _COPIED, _RESTORED),
    Behaviour("order approval actions redaction", _COPIED, _RESTORED),
    Behaviour("alert alert-closing alert-heartbeat alert-message alert-miss alert-unwanted", _COPIED, _RESTORED),
    Behaviour("acknowledgement alert-unanswered silence system-alert summary summary-sent", _COPIED, _RESTORED),
    Behaviour("destinations series series-break series-share excuse series-names receiver-names", _COPIED, _RESTORED),
    Behaviour("series-rename series-deletion", _COPIED, _RESTORED),
    Behaviour("alert-mark", "Replicated, and checked against the log", "Restored, and checked against the log"),
    Behaviour("source", "Replicated; a returning site adds its offsets", _RESTORED),
    Behaviour("interface kubernetes-owner monitor-contract last-selected", _COPIED, _RESTORED),
    Behaviour("rollout timetable unjudged-slots outages takeover", _COPIED, _RESTORED),
    Behaviour("ping-start ping-end ping-exit-code intervention usage-summary", _COPIED, _RESTORED),
    Behaviour("policy placer-delivered decision fleet settings-in-use", _COPIED, _RESTORED),
    Behaviour("collector", "Replicated, and set back by an hour", ""),  # A position may be ahead of the archived log.
    Behaviour("session monitor node placer bundle-consumer request-check request-checker", _COPIED, ""),
    Behaviour("anonymous-series", _COPIED, ""),  # A restored site has no anonymous access.
)
OTHER = (
    Behaviour("Read positions in source topics", "Derived from the log", "Derived from the log"),
    Behaviour("Votes in Redis, and the validator's lease", _OWN, "Created again"),
    Behaviour("The job index", "Built from the log", "Built from the log"),
    Behaviour("Configuration, action files and keys", "You deploy them to each site", "You restore them"),
)


def notes_to_restore(store: Store) -> Notes:
    """Return the archived records of the notes topic, changed so that authentication is required, actions are
    paused, and further messages about the stored alerts get new IDs.
    """
    notes = archived_notes(store, frozenset(kind for row in NOTES if not row.restore for kind in row.kinds.split()))
    now = time.time_ns()
    lock(notes, now)
    if PAUSES.get(notes, ALL_ACTIONS, now) is None:
        PAUSES.put(notes, ALL_ACTIONS, Pause(actor(), "the site was restored from an archive", now // 10**6), now)
    for key, alert in list(ALERTS.all(notes, now).items()):
        ALERTS.put(notes, key, replace(alert, restored=now // 10**6), now, ends=0 if alert.is_open else now + _ENDED_NS)
    return notes
