"""Judges a played sequence by the promises, using only what was observed from outside the site."""

import json
import re
from typing import NamedTuple

GAP = "GAP_IN_REPORTS"
_OUTCOMES = {"succeeds": "SATISFIED", "fails": "VIOLATED", "hangs": "EXPIRED"}
_OUTAGE_S = 300  # Promise 6: after this long, a receiver must have heard of it, or the heartbeat must have stopped.
_MONITOR_S = 180  # The manual tells the outside monitor to page after this long without a heartbeat.
_ALERT_DELAY_S = 240  # A system alert can open this long after its fault has ended.
# What a system alert blames, by its name and text. The first match decides. "stall" reports only that work has stopped.
_CAUSES = (
    ("bug", r"unexpected|QUARANTINED|\(SPLIT\)"),
    ("clock", r"^CLOCK|clock is too far"),
    ("duplicate", r"^DUPLICATE_VOTER"),
    ("site", r"^SITE_(SILENT|UNAVAILABLE)|^RETENTION.*standby"),
    ("disk", r"disk is full|disk full|No space"),
    ("damage", r"damaged|set aside"),
    ("redis", r"\(REDIS\)|^COMPONENT_STALLED.*Redis"),
    ("voters", r"\(VOTERS\)|or start .*\(BEHIND\)"),
    ("kafka", r"^KAFKA_UNREACHABLE|\(LOG\)|^COMPONENT_STALLED.*new connection fails"),
    ("stopped", r"^COMPONENT_STOPPED"),
    ("stall", r"^(LOG_TIME_HELD|PROBE_LOST|COMPONENT_STALLED|SOURCE_BEHIND)|\((LEADER|BEHIND)\)"),
)


class Period(NamedTuple):
    """A fault as it was played. `causes` are those that a system alert may name for it."""

    name: str
    began: float
    ended: float
    causes: frozenset


class Observed(NamedTuple):
    """`published` has the entries by run of each site, and of a consumer of both.

    The last four fields hold the calls that the receivers got.
    """

    runs: list
    rejections: list
    faults: list
    published: dict
    job_alerts: list
    system_alerts: list
    heartbeats: list
    actions: list


def notified_at(job_alerts):
    """Return when a receiver first heard of each run's miss."""
    found = {}
    for call in job_alerts:
        if call.body["type"] != "finality.alert.resolved":
            for name in re.findall(r"run-\d{4}", json.dumps(call.body)):
                found.setdefault(name, call.at)
    return found


def settled_at(run, published, notified):
    """Return when the run had its true outcome at every site and its miss was notified, or None if it has not."""
    times = [run.acknowledged or None]
    for entries in published.values():
        right = [row.at for row in entries.get(run.name, ()) if row.entry["outcome"] == _OUTCOMES[run.truth]]
        times.append(min(right, default=None))
    if run.truth != "succeeds":
        times.append(notified.get(run.name))
    return None if None in times else max(times)


def violations(observed):
    """Return one line for each broken promise."""
    notified = notified_at(observed.job_alerts)
    found = [f"a report was rejected: {text}" for text in observed.rejections]
    for run in observed.runs:
        about = f"{run.name} ({run.truth}, by {run.channel})"
        found += [f"{about}: {text}" for text in _of_run(run, observed, notified)]
    return found + list(_unfitting_alerts(observed))


def _of_run(run, observed, notified):
    if not run.acknowledged:
        yield "its reports were never accepted"
        return
    has_gap = False
    for site, by_name in observed.published.items():
        entries = [row.entry for row in by_name.get(run.name, ())]
        has_gap |= any(GAP in entry.get("marks", ()) for entry in entries)
        yield from (f"at {site}, {text}" for text in _of_entries(run, entries))
    actions = [call for call in observed.actions if call.path.endswith(run.name)]
    if run.truth == "succeeds":
        if run.name in notified and not has_gap:
            yield "it was healthy, but a receiver was paged"
        if actions:
            yield "it was healthy, but an action was started"
    elif run.name not in notified:
        yield "nobody was notified"
    settled = settled_at(run, observed.published, notified)
    if settled is not None and settled - run.ended > _OUTAGE_S and not _was_reported(run.ended, observed):
        yield f"it waited {settled - run.ended:.0f} s, while the heartbeat continued and no system alert was open"


def _of_entries(run, entries):
    outcomes = sum(entry["kind"] == "outcome" for entry in entries)
    if outcomes != 1:
        yield f"it has {outcomes} outcomes"
    elif entries[-1]["outcome"] != _OUTCOMES[run.truth]:
        yield f"its last outcome is {entries[-1]['outcome']}"
    for entry in entries[:-1]:
        is_allowed = entry["outcome"] == "EXPIRED" and GAP in entry.get("marks", ())
        if run.truth == "succeeds" and entry["outcome"] != "SATISFIED" and not is_allowed:
            yield f"it was {entry['outcome']} without the mark {GAP}"


def _was_reported(began, observed):
    """Whether a system alert was open, or the heartbeat had stopped, five minutes into a delay."""
    limit = began + _OUTAGE_S
    is_open = {}
    for call in observed.system_alerts:
        ident = call.body["data"]["alert"]
        if call.at <= limit and (call.at < began or not is_open.get(ident)):
            is_open[ident] = call.body["type"] != "finality.alert.resolved"
    beats = [began, *(call.at for call in observed.heartbeats if began < call.at <= limit), limit]
    return any(is_open.values()) or max(map(float.__sub__, beats[1:], beats, strict=False)) >= _MONITOR_S


def system_alert_text(call):
    data = call.body["data"]
    return f"{data['jobs'][0]['job']}: {data['summary']}" if data["jobs"] else data["summary"]


def _unfitting_alerts(observed):
    for call in observed.system_alerts:
        if call.body["type"] == "finality.alert.opened":
            text = system_alert_text(call)
            cause = next((name for name, pattern in _CAUSES if re.search(pattern, text)), "unknown")
            recent = [row for row in observed.faults if row.began <= call.at <= row.ended + _ALERT_DELAY_S]
            if not any(cause in row.causes for row in recent):
                yield f"a system alert does not fit {[row.name for row in recent]}: {text}"
