"""Finds the action request that started a rerun, and creates the event that repairs the original job.

docs/monitor/RERUNS.md lists the marker that each target system puts on its reruns. All markers become the label
`finality.dev/order`. Other work that an action started is recognized by its name, and gets no action of its own.

Slurm's marker is read from `JobName` and not from a comment, because accounting stores comments only if configured to.
Airflow's is `dagRun.run_id` in the facet `airflowDagRun` or `airflow`. dbt's is in `info.extra` of a log line, in
`metadata.env` of an artifact, or in the OpenLineage tag `finality_order`.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from typing import Any

from msgspec.structs import replace

from finality.core.contracts.schedule_fields import NO_ACTION_METRIC
from finality.core.event import ORDER_LABEL, Event
from finality.sources.base import Mapped
from finality.sources.reading.payload import text_at

_TAG = "finality_order"  # The OpenLineage client derives the key of a tag from the name of an environment variable.
MARK_PREFIX = "finality-"
MARK_LABELS = (ORDER_LABEL, _TAG)
_MARK = re.compile(r"finality(?:-|__)([0-9a-f]{32})")
_ACTION_RUN = re.compile(r"finality_action__[0-9a-f]{32}")
_REQUEST = re.compile(r"[0-9a-f]{32}")


def airflow_mark(facets: dict[str, Any]) -> str:
    """The request ID in the run ID of the DAG run that an OpenLineage event belongs to, or ""."""
    return _request(_dag_run_id(facets))


def is_airflow_action(facets: dict[str, Any]) -> bool:
    """Whether an OpenLineage event belongs to a DAG run that an action triggered, and that is no rerun."""
    return bool(_ACTION_RUN.fullmatch(_dag_run_id(facets)))


def without_actions(event: Event) -> Event:
    """Return the event with the metric that keeps its job from requesting actions."""
    return event if event.ends_children else replace(event, metrics={**event.metrics, NO_ACTION_METRIC: "1"})


def dbt_mark(record: dict[str, Any]) -> str:
    """The request ID in a log line or an artifact of dbt, or ""."""
    return _request(
        text_at(record, "info", "extra", "FINALITY_ORDER") or text_at(record, "metadata", "env", "FINALITY_ORDER")
    )


def marked(found: Mapped, request: str) -> Mapped:
    """The events of a record, labelled with a request ID if there is one."""
    return Mapped(tuple([_labelled(event, request) for event in found.events]), found.unknown) if request else found


def has_mark(event: Event) -> bool:
    """Check cheaply whether an event may carry the marker of a rerun that Finality started."""
    return ORDER_LABEL in event.labels or _TAG in event.labels or event.name.startswith(MARK_PREFIX)


def with_repairs(events: Iterable[Event], source: str) -> Iterator[Event]:
    """Label each event of a rerun with its action request, and add a copy whose `repairs` links it to the original job.

    A child or an element of a Slurm array is only a part of the rerun and gets no copy, because its success must not
    repair the original.
    """
    for given in events:
        request = _request(given.name if source == "slurm" else given.labels.get(_TAG, ""))
        event = _labelled(given, request) if request else given
        request = event.labels.get(ORDER_LABEL, "")
        is_other_work = not request and (_MARK.match(event.name) or _ACTION_RUN.fullmatch(event.labels.get(_TAG, "")))
        yield without_actions(event) if is_other_work else event
        is_part = event.parent or (source == "slurm" and not event.job.rpartition("/")[2].isdigit())
        if _REQUEST.fullmatch(request) and not (is_part or event.repairs or event.ends_children):
            yield replace(event, repairs=request)


def _dag_run_id(facets: dict[str, Any]) -> str:
    return text_at(facets, "airflowDagRun", "dagRun", "run_id") or text_at(facets, "airflow", "dagRun", "run_id")


def _request(text: str) -> str:
    found = _MARK.fullmatch(text)
    return found[1] if found else ""


def _labelled(event: Event, request: str) -> Event:
    return event if event.ends_children else replace(event, labels={**event.labels, ORDER_LABEL: request})
