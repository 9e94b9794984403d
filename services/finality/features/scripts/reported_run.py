"""Represents one run of a script, and reports its start and its end.

The output is sent after the report, within the same 3 seconds, and not to an API that has said that it keeps none.
"""

from __future__ import annotations

import os
import re
import threading
import time
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any

from finality.core.error_excerpt import end_with_error
from finality.core.error_line import without_colours
from finality.core.errors import UsageError
from finality.features.scripts.background import Background, keep_trying, retry_for
from finality.features.scripts.environment_secrets import EnvironmentSecrets
from finality.features.scripts.output_capture import CapturedText
from finality.features.scripts.start_sender import start_sender

if TYPE_CHECKING:
    from finality.features.scripts.delivery import Delivery
    from finality.features.scripts.output_delivery import OutputDelivery


RUN_ID = r"^[A-Za-z0-9_-]{1,64}$"
MAX_METRICS = 50
_MAX_LABELS = 20
MAX_TAIL = 8_000  # characters. The API keeps fewer, but it needs their context to recognize secrets.
NAME = r"[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}"
WAIT_S = 3.0  # for Finality, after the script has ended


def check_name(name: str) -> str:
    """Validate and return a script's name, which must also be usable in a ping URL. Raises `UsageError`."""
    if not re.fullmatch(NAME, name):
        raise UsageError(
            f"{name[:40]!r} is not a valid name; use at most 128 letters, digits, '_', '.' and '-', "
            "such as nightly-backup"
        )
    return name


def check_labels(labels: Mapping[str, str]) -> Mapping[str, str]:
    """Validate and return the labels that a script gives to its run. Raises `UsageError`."""
    if len(labels) > _MAX_LABELS:
        raise UsageError(f"a run has {len(labels)} labels; give it at most {_MAX_LABELS}")
    for name, value in labels.items():
        if not re.fullmatch(r"[A-Za-z_][A-Za-z0-9_./-]{0,63}", name):
            raise UsageError(
                f"{name[:40]!r} is not a valid label name; start with a letter, and use at most 64 letters, digits, "
                "'_', '.', '/' and '-'"
            )
        if name == "host" or name.startswith("finality."):
            raise UsageError(f"the label {name} is set by Finality; choose another name")
        if not (0 < len(value) <= 128 and value.isprintable()):
            raise UsageError(f"the label {name} needs a value of 1 to 128 printable characters; write {name}=VALUE")
    return labels


class ReportedRun:
    """A run that is reported to Finality.

    Empty arguments default to FINALITY_URL, FINALITY_TOKEN and FINALITY_TENANT. `warn` receives one line for each
    problem. Only an invalid name or label raises an exception, `UsageError`. Set `has_application` if the run launches
    a Spark application that is linked to it. Set `is_detached` if its success says nothing about the work that it
    launches. Set `output` before `end` to send the run's output after its report.
    """

    def __init__(self, name: str, warn: Callable[[str], None], tenant: str = "", url: str = "", token: str = ""):
        self.name = check_name(name)
        self.id = os.urandom(8).hex()
        self.has_application = False
        self.is_detached = False
        self.output: list[CapturedText] = []
        self._warn = warn
        self._url = (url or os.environ.get("FINALITY_URL", "")).strip()
        self._token = (token or os.environ.get("FINALITY_TOKEN", "")).strip()
        self._tenant = tenant or os.environ.get("FINALITY_TENANT", "").strip()
        # A wrapped cleanup that an action starts has another name, so it cannot count as the rerun.
        is_rerun = os.environ.get("FINALITY_RERUN_OF") == self.name
        order = os.environ.get("FINALITY_ORDER", "")
        self._rerun: dict[str, Any] = {"order": order} if is_rerun else {"is_from_action": True} if order else {}
        self._metrics: dict[str, str] = {}
        self._labels: dict[str, str] = {}
        self._start = time.time_ns()
        self._began = time.monotonic_ns()
        self._starting: Background | None = None
        self._ended = threading.Event()
        self._deliveries: list[Delivery] = []
        self._tries: dict[str, Any] = {}
        self._ending: dict[str, Any] = {}

    @property
    def is_reported(self) -> bool:
        """Whether Finality's URL is known."""
        return bool(self._url)

    def secrets(self) -> EnvironmentSecrets:
        """Return what no report may contain. A Python program can change its environment during the run."""
        return EnvironmentSecrets(dict(os.environ), self._token)

    def retry(self, run_id: str) -> None:
        """Make this the next attempt of an earlier run. Call it before `begin`. Raises `UsageError` for a bad ID."""
        if not re.fullmatch(RUN_ID, run_id):
            raise UsageError(f"--retry {run_id[:70]!r} is not the ID of a run; copy the option from that run's page")
        self.id = run_id
        self._rerun = {"is_retry": True}

    def next_try(self) -> ReportedRun:
        """Return the next attempt of this run, which starts now."""
        run = ReportedRun(self.name, self._warn, self._tenant, self._url, self._token)
        run.id = self.id
        run.is_detached = self.is_detached
        run._rerun = self._rerun
        run._labels = self._labels
        run._tries = {
            "is_retry": True,
            "earlier_tries": self._tries.get("earlier_tries", 0) + 1,
            "first_try": self._tries.get("first_try", self._start if self._rerun.get("is_retry") else 0),
        }
        return run

    def label(self, labels: Mapping[str, str]) -> None:
        """Set the labels of both reports. Call it before `begin`. Raises `UsageError` for an invalid label."""
        mask = self.secrets().mask
        self._labels = {name: mask(value) for name, value in check_labels(labels).items() if mask(name) == name}

    def metric(self, name: str, value: float | str) -> None:
        """Add a metric to the final report, or replace it. A value that is no number is reported as unreadable."""
        text = _decimal(value)
        if not re.fullmatch(r"[A-Za-z_][A-Za-z0-9_]{0,63}", name):
            self._warn(f"skipped the metric {name[:64]!r}; use a name and a number such as rows=1200 or ratio=0.93")
        elif name not in self._metrics and len(self._metrics) >= MAX_METRICS:
            self._warn(f"skipped the metric {name!r}, because a run can have at most {MAX_METRICS}")
        else:
            if not text and self._metrics.get(name) != "":
                self._warn(f"the metric {name!r} is not a finite number, so it is reported as unreadable")
            self._metrics[name] = text

    def begin(self) -> None:
        """Send the run's start, and any reports that earlier runs left in the spool, in the background.

        Retries last until `end`.
        """
        if self._url:
            self._starting = Background(lambda: keep_trying(self._stored({"phase": "RUNNING"}).flush, self._ended))

    def end(
        self, phase: str, reason: str, message: str, measured: Mapping[str, float | str], will_retry: bool = False
    ) -> None:
        """Report the end. It waits at most `WAIT_S` for Finality. `will_retry` says that another try will follow."""
        self._ended.set()
        if self._starting is None:
            if not will_retry:
                self._warn(f"the run of {self.name} was not reported; set FINALITY_URL to the URL of Finality's API")
            return
        elapsed = time.monotonic_ns() - self._began
        deadline = time.monotonic() + WAIT_S
        secrets = self.secrets()
        own = {name: value for name, value in self._metrics.items() if secrets.mask(name) == name}
        metrics = {name: "" if secrets.is_secret(value) else value for name, value in own.items()}
        metrics |= {name: _decimal(value) for name, value in measured.items()}
        text = end_with_error(secrets.mask(without_colours(message)).strip(), MAX_TAIL)
        if self.is_detached and phase == "SUCCEEDED":
            reason = "DETACHED"
        ending = {"phase": phase, "reason": reason, "message": text, "end": self._start + elapsed}
        ending["metrics"] = {name: value for name, value in metrics.items() if value}
        ending["unreadable"] = [name for name, value in metrics.items() if not value]
        if self.has_application:
            ending["has_application"] = True
        self._starting.wait(WAIT_S / 6)  # This wait usually prevents the start from being sent twice.
        self._ending = ending
        self._send_ending(ending | ({"will_retry": True} if will_retry else {}), deadline)

    def give_up(self) -> None:
        """Report that the try which was to be repeated is the last one after all."""
        self.output = []
        if self._ending:
            self._send_ending(self._ending, time.monotonic() + WAIT_S)

    def _send_ending(self, ending: dict[str, Any], deadline: float) -> None:
        delivery = self._stored(ending)
        results = []
        deadline = max(deadline, time.monotonic() + WAIT_S / 2)

        def flush() -> bool:
            results.append(delivery.flush())
            return results[-1]

        def send() -> None:
            if not flush() and delivery.may_be_short_outage():
                retry_for(flush, deadline - time.monotonic())

        sending = Background(send)
        outputs = self._stored_output(delivery, ending["phase"], ending["end"])
        sending.wait(max(deadline - time.monotonic(), 0))
        if not results:  # The first attempt is still waiting for a response.
            delivery.trim()
        for line in dict.fromkeys(line for one in self._deliveries for line in one.warnings):
            self._warn(line)
        if not any(results):
            trouble = delivery.trouble or f"no response within {WAIT_S:g} s"
            can_be_sent = not (delivery.is_denied or delivery.spool_trouble)
            has_sender = can_be_sent and start_sender(delivery.spool.folder, self._url, self._token, self._tenant)
            self._warn(f"the report of {self.name} was not sent ({trouble}); {delivery.outlook(has_sender)}")
        elif any(one.keeps_output is not None for one in self._deliveries):
            delivery.keeps_output = any(one.keeps_output for one in self._deliveries)
            Background(outputs.flush).wait(max(deadline - time.monotonic(), 0))
        outputs.trim()

    def _stored_output(self, delivery: Delivery, phase: str, end: int) -> OutputDelivery:
        from finality.features.scripts.output_delivery import OutputDelivery

        secrets = self.secrets()

        def hide(text: str) -> str:
            return secrets.mask(without_colours(text))  # A colour code can interrupt a secret.

        streams = [CapturedText(hide(one.head), one.omitted, hide(one.tail)) for one in self.output]
        outputs = OutputDelivery(delivery)
        outputs.add({"name": self.name, "id": self.id, "start": self._start, "end": end, "phase": phase}, streams)
        return outputs

    def _stored(self, fields: dict[str, Any]) -> Delivery:
        import socket

        from finality.features.scripts.delivery import Delivery

        delivery = Delivery(self._url, self._token, self._tenant)
        self._deliveries.append(delivery)
        run = {"name": self.name, "id": self.id, "start": self._start, "host": socket.gethostname()}
        labels = {"labels": self._labels} if self._labels else {}
        delivery.add({**run, **self._rerun, **self._tries, **labels, **fields})
        return delivery


def _decimal(value: object) -> str:
    """A number as plain decimal text of at most 40 characters, or "" for anything else."""
    from decimal import Decimal, InvalidOperation

    try:
        number = Decimal(str(int(value) if isinstance(value, bool) else value))
    except (InvalidOperation, ValueError):
        return ""
    if not number.is_finite() or number.adjusted() > 30:
        return ""
    return format(number, "f")[:40] if number.adjusted() > -38 else "0"
