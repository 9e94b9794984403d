"""Promises 3 and 6 for a tenant that has only a Slack channel, which is the last resort of its misses.

A card does not identify runs, so these checks follow its series and its colour.
"""

from __future__ import annotations

import re
from math import inf

from promises.channel import CHANNEL
from promises.exemptions import exempt
from promises.judge.delivery import notification_deadline
from promises.judge.evidence import MINUTE, SKEW_S, Violation
from promises.receivers import Receiver

_OWN_FAILURE = re.compile(r"Kafka|Redis|reconciler|ingest|outcomes", re.IGNORECASE)


def misses_reach_the_channel(judge):
    """3. The channel gets a card or an update about each miss, unless it has an open card about that series."""
    tenant = judge.company.channel_tenant
    for miss in judge.misses:
        if miss.run.series.tenant != tenant or miss.run.trigger == "import" or judge.is_not_judged(miss.run):
            continue
        due = notification_deadline(judge, miss, Receiver(CHANNEL, tenant))
        cards = [one for one in _cards(judge) if one.at <= due and miss.run.series.name in one.text]
        latest = {one.alert: one for one in _cards(judge) if one.at < miss.known}
        is_ongoing = any(one.is_open and one in cards for one in latest.values())
        is_heard = any(one.at >= miss.at - SKEW_S for one in cards) or exempt("further-miss", is_ongoing)
        if due < judge.seen.until and not is_heard:
            yield Violation(3, "never heard in the channel", miss.run, due, CHANNEL)


def own_failures_reach_the_channel(judge):
    """6. Without another receiver, the channel hears of each long outage that the validator survives."""
    company = judge.company
    if company.receivers:
        return
    for fault in company.faults:
        due = fault.begin + 5 * MINUTE
        reports = (one.at for one in _cards(judge) if one.at > fault.begin and _OWN_FAILURE.search(one.text))
        if is_seen_by_validator(fault) and fault.end > due and min(reports, default=inf) > due:
            yield Violation(6, "own failure not in the channel", None, due, f"{fault.kind} {fault.target}")


def is_seen_by_validator(fault):
    return fault.kind in ("kafka", "redis") or fault.target in ("ingest", "reconciler")


def _cards(judge):
    return [message for message in judge.seen.messages if message.receiver == CHANNEL]


CHECKS = (misses_reach_the_channel, own_failures_reach_the_channel)
