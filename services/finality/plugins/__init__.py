"""The interface for plugins: sources, action targets and alert receivers. docs/reference/PLUGINS.md is the manual.

A plugin is a class that a package registers in the entry point group `finality.sources`, `finality.targets` or
`finality.receivers`. Finality runs it in a child process and calls one method at a time. The modules inside this
package are internal.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any

__all__ = ["ActionRequest", "JobEvent", "Plugin", "ReceiverPlugin", "Reject", "Retry", "SourcePlugin", "TargetPlugin"]


class Reject(Exception):
    """The settings, record, request or alert cannot be accepted, and a retry would not change that."""


class Retry(Exception):
    """A target or receiver is temporarily unavailable, and nothing was changed. Finality tries again later."""


@dataclass(frozen=True, kw_only=True)
class JobEvent:
    """One job event from a record. Finality builds the job key from the source's settings, `kind` and `id`.

    `phase` is one of the phases in docs/sources/canonical.md. Times need a time zone.
    """

    id: str
    phase: str
    kind: str = "run"
    name: str = ""
    series: str = ""
    attempt: int = 0
    at: datetime | None = None
    start: datetime | None = None
    end: datetime | None = None
    message: str = ""
    url: str = ""
    labels: Mapping[str, str] = field(default_factory=dict)
    metrics: Mapping[str, float] = field(default_factory=dict)


@dataclass(frozen=True, kw_only=True)
class ActionRequest:
    """One request of an action. `id` is the same in every retry, so it can serve as an idempotency key.

    `arguments` are those of the action file, with the placeholders filled in. `is_retry` means that an earlier call may
    already have had its effect. A job that the target starts should carry `rerun_mark`, unless that is empty.
    """

    id: str
    job: str
    action: str
    attempt: int
    arguments: Mapping[str, Any]
    is_retry: bool = False
    rerun_mark: str = ""


class Plugin:
    """The base class of all plugins, with their life cycle methods. `settings` is the table `plugins.NAME.settings`."""

    def __init__(self, settings: Mapping[str, Any]) -> None:
        self.settings = settings

    def check(self) -> None:
        """Raise `Reject` if the settings are invalid. This must not use the network or change anything."""

    def start(self) -> None:
        """Open connections and files. An exception here rejects a reload."""

    def metrics(self) -> Mapping[str, float]:
        """Numbers for the metric `finality_plugin_value`. Finality reads them after each call, so this must be fast."""
        return {}

    def drain(self) -> None:
        """Finish buffered work and close everything. No other call follows."""


class SourcePlugin(Plugin):
    """Converts the records of another system into events."""

    def map(self, value: bytes, headers: Mapping[str, bytes]) -> Iterable[JobEvent]:
        """The events of one record. The same record must always give the same events. Raises `Reject`."""
        raise NotImplementedError


class TargetPlugin(Plugin):
    """Carries out actions."""

    def run(self, request: ActionRequest) -> str:
        """Do what the request asks, and return the text to record as its result. Raises `Reject` or `Retry`."""
        raise NotImplementedError


class ReceiverPlugin(Plugin):
    """Delivers job alerts."""

    def send(self, alert: Mapping[str, Any]) -> None:
        """Deliver an alert in the webhook payload format.

        Its `id` is the same in retries. Raises `Reject` or `Retry`.
        """
        raise NotImplementedError
