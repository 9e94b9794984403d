"""Publishes this process's settings and failures, for `finality site status` and as metrics."""

from __future__ import annotations

import os
import socket
import threading
import time
from collections.abc import Callable
from contextlib import suppress

import msgspec

from finality.components.launch import Launch
from finality.components.reloading.reloader import Reloader, Revision, needed_plugins
from finality.core.alerts import Failure
from finality.core.errors import FinalityError
from finality.core.log.genesis import FOLD_VERSION
from finality.core.metrics import MetricSample
from finality.core.names import Names
from finality.core.progress import Delay
from finality.kafka.client.appender import KafkaAppender
from finality.kafka.client.connection import KafkaSettings
from finality.runtime.failure_alerts import FAILURES
from finality.runtime.service_log import SERVICE_LOG
from finality.runtime.stages import STAGES
from finality.settings.fingerprints import fingerprint_of, sections_of
from finality.settings.scrubbing import scrub, secrets_of
from finality.site.changes.process_reports import EVERY_S, ProcessReport
from finality.site.open_site import open_site

_LOOK_S = 1.0
_AFTER_ERROR_S = 60.0
_SLOW_START_S = 3.0
# After these errors, the reports must resume as soon as Kafka does, or other processes take this one for stopped.
_OUTAGE_ERRORS = ("_MSG_TIMED_OUT", "_TIMED_OUT", "_TRANSPORT", "REQUEST_TIMED_OUT", "INVALID_TIMESTAMP")
_LAST_S = 0.5
_TEXT = 400


class Reports:
    """Publishes this process's status to the `processes` topic.

    `role` is the service, with its replica if it has one.
    """

    def __init__(self, reloader: Reloader, launch: Launch, role: str) -> None:
        self._reloader = reloader
        self._launch = launch
        self._site = launch.shared.site
        self._name = f"{role}@{socket.gethostname()}:{os.getpid()}"
        self._lock = threading.Lock()
        self._appender: KafkaAppender | None = None
        self._connected: Revision | None = None
        self._hashed: tuple[Revision, str, dict[str, str]] | None = None
        self._stop = threading.Event()
        self._has_warned = False

    def await_topics(self, has_started: Callable[[], bool]) -> None:
        """Wait until the site has its topics, which a new installation lacks until the process has started.

        A start can take minutes, in which the status must show the process. A slow one therefore checks the site.
        """
        check_at_s = time.monotonic() + _SLOW_START_S
        while not has_started():
            time.sleep(0.2)
            if time.monotonic() >= check_at_s:
                with suppress(FinalityError):
                    open_site(self._reloader.good.context, self._site)
                    return
                check_at_s = time.monotonic() + EVERY_S

    def run(self) -> None:
        """Report every few seconds, and at once after a change."""
        sent = None
        due = 0.0
        while not self._stop.is_set() and self._reloader.good.context.sites:
            report = self.report()
            state = msgspec.structs.replace(report, at=0)
            if state != sent or time.monotonic() >= due:
                error = self._send(report)
                is_refused = bool(error) and error not in _OUTAGE_ERRORS
                sent = state
                due = time.monotonic() + (_AFTER_ERROR_S if is_refused else EVERY_S)
                if error and not self._has_warned:
                    self._has_warned = True
                    advice = "; if the topic 'processes' or its permission is missing, run 'finality setup apply'"
                    text = f"'finality site status' cannot show this process ({error}){advice if is_refused else ''}"
                    SERVICE_LOG.event("not_reported", text)
            self._stop.wait(_LOOK_S)

    def close(self) -> None:
        """Report that the process has stopped."""
        self._stop.set()
        if self._appender is not None:
            self._send(msgspec.structs.replace(self.report(), has_stopped=True), _LAST_S)

    def report(self) -> ProcessReport:
        """Return this process's current status report."""
        reloader = self._reloader
        good, fingerprint, sections = self._fingerprints()
        return ProcessReport(
            self._name,
            self._site,
            time.time_ns() // 10**6,
            int(good.since * 1000),
            fingerprint,
            sections,
            reloader.restart_needed[:50],
            reloader.error[:_TEXT],
            {name: plugin.trouble[:_TEXT] for name, plugin in needed_plugins(good).items()},
            failures=tuple(map(self._without_secrets, FAILURES.current())),
            receivers=tuple(good.context.alerts.receivers) if "validator" in good.selected else (),
            actions=reloader.action_names(),
            index=self._launch.shared.index_path.encode(errors="replace").decode(),
            delays=self._delays(),
            fold=FOLD_VERSION,
            postpones_fold_switch=self._launch.postpones_fold_switch,
            slot=self._launch.slot,
        )

    def metrics(self) -> list[MetricSample]:
        """The metrics of the settings, the reloads, the failures and the plugins."""
        good, _, sections = self._fingerprints()
        return [
            *(MetricSample("finality_settings_info", 1, labels) for labels in sections.items()),
            *self._reloader.metrics(),
            *FAILURES.metrics(),
            *(sample for plugin in needed_plugins(good).values() for sample in plugin.metrics()),
        ]

    def _delays(self) -> tuple[Delay, ...]:
        delays = sorted(filter(None, (stage.delay() for stage in STAGES.copy())), key=lambda row: row.stage)
        context = self._reloader.good.context
        return tuple(msgspec.structs.replace(row, text=scrub(row.text, secrets_of(context))[:_TEXT]) for row in delays)

    def _without_secrets(self, failure: Failure) -> Failure:
        text = scrub(failure.text, secrets_of(self._reloader.good.context))
        return msgspec.structs.replace(failure, text=text)

    def _fingerprints(self) -> tuple[Revision, str, dict[str, str]]:
        good = self._reloader.good
        hashed = self._hashed
        if hashed is None or hashed[0] is not good:
            hashed = self._hashed = (good, fingerprint_of(good.flat), sections_of(good.flat, good.selected))
        return hashed

    def _send(self, report: ProcessReport, wait_s: float = 0.0) -> str:
        """Publish a report, and return the delivery error of this or an earlier report, or ""."""
        good = self._reloader.good
        with self._lock, suppress(FinalityError):
            if self._stop.is_set() and not report.has_stopped:
                return ""
            if self._appender is None or self._connected is not good:
                settings = KafkaSettings.of(good.context.site(self._site).kafka)
                self._appender = KafkaAppender(settings, Names.of(good.context.namespace).processes)
                self._connected = good
            if error := next((row.error for row in self._appender.poll() if row.error), ""):
                self._appender.reset()
            self._appender.append(0, self._name.encode(), msgspec.json.encode(report), ())
            self._appender.flush(wait_s)
            return error
        return "the record was not accepted"
