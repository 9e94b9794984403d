"""Defines system alerts and their encoding as records of the alerts topic.

An alert is level-triggered: it is open while its condition holds, and resolved afterwards. Each alert has a key, so
publishing it again is idempotent and a pager can resolve the incident that it opened. The latest record of a key is the
alert's current state, which is why the topic is compacted.

| name | is open while | causes |
| --- | --- | --- |
| QUARANTINED | a replica's result differs from the quorum's | INPUT, FOLD |
| STALLED | entries are pending and none is certified | VOTERS, BUSY, BEHIND, SPLIT, REDIS, BACKING, LEADER, LOG |
| CLOCK | a machine's clock is far from the time of a quorum of voters | FAST, SLOW |
| DUPLICATE_VOTER | two processes have served one voter and partition for over a minute | PROCESS |
| RETENTION | a reader still needs records that have used up half of their retention | READER |
| SITE_UNAVAILABLE | the active site cannot read the topics of another site | the name of that site |
| DIFFERS | a learner's result differs from the quorum's | class of the first difference |
| COLLECTOR_BEHIND | a collector is more than its `max_lag` behind | ERROR, RATE_LIMIT, BACKLOG |

A `Failure` is a system alert about one process. It is sent in that process's report instead of the topic.

Alerts are only informational: no decision depends on one, and the fold never reads them.
"""

from __future__ import annotations

import msgspec

from finality.core.hashing import encode

# These alerts are valid only while the process that raised them is running. The others stay valid after it stops.
PASSING = ("STALLED", "CLOCK", "RETENTION", "SITE_UNAVAILABLE", "COLLECTOR_BEHIND", "DUPLICATE_VOTER")
COMPONENT_FAILED = "COMPONENT_FAILED"
COMPONENT_STALLED = "COMPONENT_STALLED"
TASK_FAILED = "TASK_FAILED"
ITEM_SET_ASIDE = "ITEM_SET_ASIDE"
LOGIN_FAILED = "LOGIN_FAILED"
DISK_LOW = "DISK_LOW"
DISK_FULL = "DISK_FULL"
FOLDER_GONE = "FOLDER_GONE"
GROUP_NOT_SYNCED = "GROUP_NOT_SYNCED"
RELOAD_FAILED = "RELOAD_FAILED"
FOLD_SWITCH_BLOCKED = "FOLD_SWITCH_BLOCKED"
FAILOVER_BLOCKED = "FAILOVER_BLOCKED"
REJOIN_BLOCKED = "REJOIN_BLOCKED"
STANDBY_MISSING = "STANDBY_MISSING"
COMMANDS_STRANDED = "COMMANDS_STRANDED"
FAILURE_NAMES = (
    COMPONENT_FAILED,
    COMPONENT_STALLED,
    TASK_FAILED,
    ITEM_SET_ASIDE,
    LOGIN_FAILED,
    DISK_LOW,
    DISK_FULL,
    FOLDER_GONE,
    GROUP_NOT_SYNCED,
    RELOAD_FAILED,
    FOLD_SWITCH_BLOCKED,
    FAILOVER_BLOCKED,
    REJOIN_BLOCKED,
    STANDBY_MISSING,
    COMMANDS_STRANDED,
)
# Self-monitoring raises these. They also travel as a `Failure`.
MONITOR_NAMES = (
    "COMPONENT_BUSY",
    "COMPONENT_STOPPED",
    "DEAD_LETTERS",
    "HEARTBEAT_FAILING",
    "KAFKA_UNREACHABLE",
    "LOG_TIME_HELD",
    "PROBE_LOST",
    "RECEIVER_DISABLED",
    "RECEIVER_FAILING",
    "SITE_NOT_BACKED",
    "SITE_SILENT",
    "SOURCE_BEHIND",
    "WITNESS_UNAVAILABLE",
)
SITE_TAKEOVER = "SITE_TAKEOVER"  # Receivers get this notice as a system alert, but it is no problem of the site.


class Failure(msgspec.Struct, frozen=True):
    """A failed part of a process.

    `name` is one of `FAILURE_NAMES`, `subject` names the part, and `since` is in ms UTC.
    """

    name: str
    subject: str
    text: str
    since: int


class Alert(msgspec.Struct, frozen=True, omit_defaults=True):
    """One alert condition.

    `text` is a line that explains what happened, where, and what to do. `index` and `position` are the log index and
    the input position at which the condition started, or 0 if they do not apply.
    """

    name: str
    site: str
    replica: str
    partition: int
    cause: str
    text: str
    index: int = 0
    position: int = 0

    @property
    def key(self) -> str:
        """The record key that identifies the condition, regardless of its details."""
        return f"{self.site}/{self.partition}/{self.name}/{self.replica}"


class PublishedAlert(msgspec.Struct, frozen=True, omit_defaults=True):
    """A published alert with its state. `at` is the wall clock time in ns UTC, as a decimal string."""

    alert: Alert
    at: str
    open: bool = False


_decoder = msgspec.json.Decoder(PublishedAlert)


def encode_alert(told: PublishedAlert) -> bytes:
    """Encode an alert as a record value."""
    return encode(told)


def decode_alert(value: bytes | None) -> PublishedAlert | None:
    """Decode a record value, or return None if it is not a valid alert."""
    try:
        return _decoder.decode(value or b"")
    except msgspec.DecodeError:
        return None
