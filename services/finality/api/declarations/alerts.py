"""The declarations of the operations on job alerts and silences."""

from typing import Any, NotRequired, TypedDict

import msgspec

from finality.api.declarations.operation import operation
from finality.api.documents import Acknowledged
from finality.features.alerts.explain_notifications import JobNotifications
from finality.features.alerts.silences import Silence
from finality.formats.if_version import IfVersion


class ListedAlert(TypedDict):
    """An open job alert, with the fields of `JobAlert`. `told` is the earlier name of `notified`."""

    id: str
    cause: str
    tenant: str
    contract: str
    jobs: int
    opened: str
    silence: str
    worst: list[dict[str, Any]]
    title: str
    root: dict[str, Any] | None
    error: str
    affected: list[str]
    affected_count: int
    notified: list[str]
    told: list[str]
    closable: bool
    merged_into: str
    version: NotRequired[str]
    dismissal: NotRequired[str]
    series: NotRequired[str]
    summary: NotRequired[bool]
    owner: NotRequired[str]
    description: NotRequired[str]
    runbook: NotRequired[str]
    severity: NotRequired[str]
    labels: NotRequired[dict[str, str]]
    acknowledged: NotRequired[Acknowledged]
    recovered: NotRequired[str]
    closes: NotRequired[str]
    is_root_ok: NotRequired[bool]


class StoredSilence(msgspec.Struct):
    """A new silence with its ID. `advice` recommends a repeating pause if the silence covers scheduled runs."""

    id: str
    silence: Silence
    advice: str = ""


@operation("/operations/alerts/list", "reader")
def list_job_alerts() -> list[ListedAlert]:
    """Lists open job alerts, newest first."""


@operation("/operations/alerts/why", "reader")
def explain_notifications(key: str) -> JobNotifications:
    """Returns who was notified of a job and when, or why not."""


@operation("/operations/alerts/close", "operator")
def close_job_alert(alert: str, comment: str = "", if_version: IfVersion = None) -> None:
    """Ends an alert although its jobs have not recovered."""


@operation("/operations/alerts/acknowledge", "operator")
def acknowledge_job_alert(alert: str, comment: str = "", owner: str = "", if_version: IfVersion = None) -> Acknowledged:
    """Records that the caller is handling an open alert, which stops its reminders."""


@operation("/operations/alerts/silence", "operator")
def create_silence(silence: Silence) -> StoredSilence:
    """Stores a silence, and returns it with its ID. Only a token for all tenants can use a pattern of tenants."""


@operation("/operations/alerts/silences", "reader")
def list_silences() -> dict[str, Silence]:
    """Lists current and future silences by ID, in the order of their start."""


@operation("/operations/alerts/unsilence", "operator")
def remove_silence(silence: str) -> None:
    """Ends a silence now. The caller needs every tenant that the silence can cover."""
