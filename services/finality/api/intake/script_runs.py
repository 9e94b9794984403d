"""Turns the reports of `finality exec`, and pings, into canonical events."""

from __future__ import annotations

import time
from typing import Annotated, Literal

import msgspec

from finality.api.intake.request_to_records import Sent, series_of
from finality.core.contracts.schedule_fields import NO_ACTION_METRIC
from finality.core.errors import Rejected, UsageError
from finality.core.event import BY_START, DELAYED, ORDER_LABEL, PING, UNREADABLE, Event, check_event, encode_event
from finality.core.job_key import job_key
from finality.features.scripts.arguments import MAX_ATTEMPTS
from finality.features.scripts.reported_run import RUN_ID, check_labels, check_name

__all__ = ["RUN_ID", "ScriptReport", "record_of", "script_key"]

_Time = Annotated[int, msgspec.Meta(ge=0)]
_Name = Annotated[str, msgspec.Meta(pattern=r"^[A-Za-z_][A-Za-z0-9_]{0,63}$")]
_PROMPT_NS = 60 * 10**9  # An older report has waited in a spool.
_REVISIONS = 10**13  # of one attempt, which is more than any time in ms


class ScriptReport(msgspec.Struct):
    """The start or the end of one run. start, end: nanoseconds since the Unix epoch, or 0 if unknown. message: the end
    of the output. metrics: decimal numbers as text. unreadable: the metrics whose last value was no number.
    order: the action request of which this run is the rerun. labels: the script's own.
    is_from_action: an action started this run, which is no rerun.
    has_application: the run has launched a Spark application that is linked to it.
    is_retry: this is a further attempt of the run with this ID. will_retry: the wrapper will repeat this failed
    attempt. earlier_tries: how often the same call of the wrapper has run the command before. first_try: when it first
    did, or 0 if that was the run's first attempt."""

    name: str
    id: Annotated[str, msgspec.Meta(pattern=RUN_ID)]
    phase: Literal["RUNNING", "SUCCEEDED", "FAILED", "CANCELLED"]
    start: _Time = 0
    end: _Time = 0
    reason: str = ""
    message: str = ""
    host: Annotated[str, msgspec.Meta(max_length=255)] = ""
    metrics: Annotated[dict[_Name, str], msgspec.Meta(max_length=100)] = {}
    unreadable: Annotated[tuple[_Name, ...], msgspec.Meta(max_length=100)] = ()
    order: Annotated[str, msgspec.Meta(max_length=255)] = ""
    labels: dict[str, str] = {}
    has_application: bool = False
    is_retry: bool = False
    will_retry: bool = False
    earlier_tries: Annotated[int, msgspec.Meta(ge=0, lt=MAX_ATTEMPTS)] = 0
    first_try: _Time = 0
    is_from_action: bool = False

    @property
    def is_by_hand(self) -> bool:
        """Whether the wrapper was called with `--retry`, so that it does not know the attempt's number."""
        return self.is_retry and (not self.earlier_tries or bool(self.first_try))


def script_key(tenant: str, report: ScriptReport) -> str:
    """The job key of a report's run. Raises `UsageError` for an invalid name, and `Rejected` for a long key."""
    return job_key(tenant, "script", "default", "run", f"{check_name(report.name)}@{report.id}")


def record_of(tenant: str, report: ScriptReport, is_ping: bool = False, series: str = "") -> Sent:
    """Convert a script's report into a canonical source record. Raises `UsageError` for an invalid report.

    All end pings of a run have the same revision, so contradictory ones are treated as a conflict. A retry by hand has
    no attempt number. The fold derives that from its start, and finds its events by their revision epoch.
    """
    if report.is_by_hand and not report.start:
        raise UsageError(f"the retry of {report.name} has no start, so it cannot be ordered among the run's attempts")
    start, end = (str(moment) if moment else "" for moment in (report.start, report.end))
    is_delayed = 0 < (report.end or report.start) < time.time_ns() - _PROMPT_NS
    is_retrying = report.will_retry and report.phase == "FAILED"
    # An end wins over its start, and an attempt over the earlier ones, even if clocks disagree.
    revision = 1 if report.phase == "RUNNING" else 2 if is_ping or is_retrying else 2 + report.end // 10**6
    labels = {
        **check_labels(report.labels),
        "host": "" if report.is_by_hand else report.host,  # A retry elsewhere must not move the run to another member.
        PING: "true" if is_ping and report.host else "",
        ORDER_LABEL: report.order,
        DELAYED: "true" * is_delayed,
    }
    own_metrics = {NO_ACTION_METRIC: "1"} if report.is_from_action else {}
    try:
        event = Event(
            at=end or start,
            attempt=0 if report.is_by_hand else 1 + report.earlier_tries,
            conditions={BY_START: True} if report.is_by_hand else {},
            created=start,  # The end may arrive before the start.
            end=end,
            job=script_key(tenant, report),
            labels={name: value for name, value in labels.items() if value},
            message="" if report.phase == "SUCCEEDED" else report.message,
            metrics=report.metrics | dict.fromkeys(report.unreadable, UNREADABLE) | own_metrics,
            name=series or report.name,
            phase="RETRYING" if is_retrying else report.phase,
            precision="ns",
            reason=report.reason,
            revision=str(report.earlier_tries * _REVISIONS + revision),
            revision_epoch=str(report.start // 10**6) if report.is_by_hand else "",
            series=series or report.name,
            start=start,
        )
        check_event(event)
    except Rejected as error:
        raise UsageError(f"the run of {report.name} is invalid: {error}") from None
    return Sent(event.job.encode(), encode_event(event), (), (tenant,), series_of(event))
