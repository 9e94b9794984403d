"""Finds out which topic settings a cluster rejects, and warns about the risks of omitting them.

A policy's error is free text, so this module has the cluster validate the topics with different subsets of their
settings.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cache

from finality.kafka.setup.topic_plan import COMPACTION_LAG, FLUSH, IN_SYNC, KEEPING, Difference, TopicPlan, compare

Accepts = Callable[[Sequence[TopicPlan]], set[str]]  # It returns the names of the topics that the cluster would create.

_RISKS = {
    "cleanup.policy": "Kafka could delete records that are still needed",
    "max.message.bytes": "large events could be rejected",
    "message.timestamp.type": "records would have the wrong time, so retention could delete them early",
    "message.timestamp.before.max.ms": "older records could not be replicated or restored",
    "message.timestamp.difference.max.ms": "older records could not be replicated or restored",
    "retention.bytes": "Kafka could delete records that are still needed",
    "retention.ms": "Kafka could delete records that are still needed",
    "unclean.leader.election.enable": "acknowledged records could be lost when a broker fails",
    IN_SYNC: "the failure of one broker could lose acknowledged records or stop all writes",
    FLUSH: "a power cut could lose acknowledged records, which have only one replica",
    COMPACTION_LAG: "a starting service may have to read its saved state more than once, but loses no data",
}


@cache
def warn(text: str) -> None:
    """Log a warning once per process. A command prints this logger's warnings, and a service logs them."""
    logging.getLogger("finality.setup").warning("%s", text)


def without_refused(plans: Sequence[TopicPlan], accepts: Accepts) -> list[TopicPlan]:
    """Return the topic plans without the settings that the cluster rejects, omitting any topic that it always rejects.

    A policy may also demand a setting, so the search starts from the largest subset that is likely to be accepted.
    """
    settings = sorted({name for plan in plans for name in plan.config})
    found: dict[str, TopicPlan] = {}
    for subset in (*({*settings} - {name} for name in settings), {*KEEPING, IN_SYNC}, {*KEEPING}, set[str]()):
        found |= _accepted([_with_only(plan, subset) for plan in plans if plan.name not in found], accepts)
    for name in settings:
        trials = [
            _with_only(plan, {*found[plan.name].config, name})
            for plan in plans
            if plan.name in found and name in plan.config.keys() - found[plan.name].config.keys()
        ]
        found |= _accepted(trials, accepts)
    return list(found.values())


def _with_only(plan: TopicPlan, settings: set[str]) -> TopicPlan:
    return plan._replace(config={name: value for name, value in plan.config.items() if name in settings})


def _accepted(trials: Sequence[TopicPlan], accepts: Accepts) -> dict[str, TopicPlan]:
    names = accepts(trials) if trials else set()
    return {plan.name: plan for plan in trials if plan.name in names}


def report_dropped(servers: str, plan: TopicPlan, dropped: Iterable[str], actual: Mapping[str, str]) -> None:
    """Warn about each setting that was omitted from a new topic. `actual` has the settings that the cluster reports."""
    own = plan._replace(foreign=False)
    unsafe = {row.setting for row in compare(own, plan.partitions, plan.replication, actual)}
    for name in dropped:
        text = f"Kafka at {servers} refuses the topic setting {name}={plan.config[name]}"
        if name not in _RISKS:
            warn(f"{text}; no data is at risk")
        elif name not in actual:
            warn(f"{text} and does not report its own value; if that is weaker, {_RISKS[name]}")
        elif name in unsafe:
            warn(f"{text} and uses {actual[name]}; {_RISKS[name]}")
        else:
            warn(f"{text} and uses {actual[name]}, which is safe")


def describe_differences(differences: Iterable[Difference]) -> str:
    """Summarize differences from the topic plan: for each setting, one example, the number of topics and the risk."""
    by_setting: dict[str, list[Difference]] = {}
    for row in differences:
        by_setting.setdefault(row.setting, []).append(row)
    parts = []
    for name, rows in by_setting.items():
        others = f" (and in {len(rows) - 1} more)" if len(rows) > 1 else ""
        parts.append(f"{rows[0]}{others}" + (f", because {_RISKS[name]}" if name in _RISKS else ""))
    return "; ".join(parts)
