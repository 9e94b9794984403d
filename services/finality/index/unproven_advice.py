"""Explains what the source of an UNPROVEN run must send so that the run can be judged."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from finality.index.unproven_remedies import BY_SOURCE, MAPPED, OWN_EVENTS, Remedies

_SHOWN = 3


def what_to_send(job: str, outcome: str, unmet: Iterable[str], actual: Mapping[str, str], mapping: str = "") -> str:
    """Advice on the first three unmet requirements that lack evidence, or "" if the outcome is not UNPROVEN.

    `job` is the run's key, and `mapping` the name of a Source document that is known to have read the run.
    """
    if outcome != "UNPROVEN":
        return ""
    source = job.partition("/")[2].partition("/")[0]
    remedies = MAPPED if mapping and source == mapping else BY_SOURCE.get(source, OWN_EVENTS)
    lines = [line for item in unmet if (line := _advice(item, actual.get(item, "MISSING"), remedies))]
    return "; ".join(lines[:_SHOWN])


def _advice(item: str, value: str, remedies: Remedies) -> str:
    group, _, name = item.partition(".")
    if item == "phase" and value == "CONFLICT":
        return f"the reports contradict each other; {remedies.conflict}"
    if item == "phase" and value == "INCONCLUSIVE":
        return f"the ending did not say whether the run succeeded; {remedies.result}"
    if item in ("runTime", "latency") and value.startswith("-"):
        return f"{item} is negative; send all times from one clock, with their time zone"
    if value not in ("MISSING", "CONFLICT", "UNREADABLE", "ERROR"):
        return ""
    if group == "metrics":
        return {
            "MISSING": f"the last attempt did not report the metric {name}; {remedies.metric}",
            "CONFLICT": f"the metric {name} has two values for the same time; {remedies.conflict}",
        }.get(value, f"the metric {name} was not a number; {remedies.number}")
    if group == "predicates":
        return f"the condition {name} could not be evaluated; send a valid value for everything that it reads"
    if group == "relative":
        return f"{name} could not be compared with earlier runs, which must all have it; {remedies.series}"
    if group in ("after", "followedBy"):
        return f"{item} could not be checked; {remedies.series}"
    return {
        "phase": f"no ending was reported; {remedies.ending}",
        "runTime": f"the start time or the end time was not reported; {remedies.run_time}",
        "latency": f"the creation time or the end time was not reported; {remedies.latency}",
        "finishBy": f"the end time or the scheduled time is unknown; {remedies.finish_by}",
        "retries": f"no attempt number was reported; {remedies.retries}",
    }.get(item, "")
