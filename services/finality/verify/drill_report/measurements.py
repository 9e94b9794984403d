"""Recomputes every measurement of a drill report from its raw records. schemas/drill-report.json defines them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from finality.verify.drill_report.active_site_history import Commands, Home, Takeover
from finality.verify.drill_report.compare_outcomes import Jobs
from finality.verify.drill_report.journal import Journal
from finality.verify.drill_report.read_report_folder import Folder
from finality.verify.drill_report.read_site_logs import Site
from finality.verify.drill_report.sites_and_sources import Sources, read_sites, site_names

__all__ = ["compute"]

_OF_TAKEOVERS = ("fault_ms", "led_ms", "certified_ms", "missed", "missed_ms", "unread")
_COUNTS = ("lost", "doubled", "wrong")  # The last one needs a load with known outcomes.
_TRUTHS = ("equal", "untouched", "clean")


def compute(folder: Folder, goals: Sequence[Mapping[str, Any]]) -> dict[str, Any]:
    """Return the recomputed measurements. `goals` are the report's goals, each with `figure` and `wanted`."""
    journal = Journal(folder)
    commands = Commands(folder)
    jobs = Jobs()
    sites = read_sites(folder, commands, journal, jobs)
    sources = Sources(folder, commands, journal, sites)
    jobs.judge(folder)
    leads = sites.get(commands.leads)
    has_log = leads is not None and leads.has_log
    partitions, is_equal = _compare(commands, sites)
    found: dict[str, Any] = {
        "began": journal.began,
        "ended": journal.ended,
        "trouble": journal.trouble,
        "events": journal.events,
        "takeovers": [
            _takeover(row, journal, sites, sources) for row in commands.takeovers if row.epoch > journal.epoch
        ],
        "leads": {"site": commands.leads[0], "generation": commands.leads[1]},
        "load": {"records": sources.count, "jobs": jobs.known},
        "lost": sources.lost,
        "doubled": len(jobs.doubled) if has_log else None,
        "wrong": len(jobs.wrong) if has_log and jobs.is_known else None,
        "wrong_jobs": jobs.shown if has_log else [],
        "equal": is_equal,
        "partitions": partitions,
        "seconds": _seconds(site_names(folder) if commands.genesis else [], journal, sites),
        "settings": journal.settings,
        "untouched": journal.untouched,
        "clean": journal.clean,
    }
    found["goals"] = _goals(goals, found, _COUNTS[: 2 if journal.real else 3], journal.witnessed.results())
    met = all(goal["met"] for goal in found["goals"])
    found["verdict"] = "broken" if journal.trouble else "met" if met else "missed"
    return found


def _takeover(order: Takeover, journal: Journal, sites: Mapping[Home, Site], sources: Sources) -> dict[str, Any]:
    old, new = sites.get(order.old), sites.get(order.new)
    faults = [at for at in journal.faults if order.since < at <= order.at]
    rows = []
    for number, partition in enumerate(new.partitions if new is not None and new.has_log else ()):
        logs = (partition.led, partition.certified)
        led, certified = (log[order.epoch] - order.at if order.epoch in log else None for log in logs)
        rows.append({"partition": number, "led_ms": led, "certified_ms": certified})
    missed: list[tuple[int, int]] = []
    if old is not None and new is not None and old.has_input and new.has_input:
        pairs = zip(old.partitions, new.partitions, strict=True)
        missed = [one.missed(other, order.epoch) for one, other in pairs]
    led_all = [row["led_ms"] for row in rows]
    return {
        "epoch": order.epoch,
        "kind": "forced" if order.is_forced else "planned",
        "from": order.old[0],
        "to": order.new[0],
        "generation": order.new[1],
        "command_at": order.at,
        "fault_ms": order.at - faults[-1] if faults else None,
        "led_ms": _greatest(led_all) if None not in led_all else None,
        "certified_ms": _greatest(row["certified_ms"] for row in rows),
        "missed": sum(count for count, _ in missed) if missed else None,
        "missed_ms": _greatest(length for _, length in missed),
        "unread": sources.unread[order.epoch],
        "partitions": rows,
    }


def _greatest(numbers: Iterable[int | None]) -> int | None:
    return max((number for number in numbers if number is not None), default=None)


def _compare(commands: Commands, sites: Mapping[Home, Site]) -> tuple[list[dict[str, Any]], bool | None]:
    """Compare the sites' certified logs.

    Return a row for each partition, and whether all sites match the recomputed log, or None if that cannot be
    determined.
    """
    leads = sites.get(commands.leads)
    if leads is None or not leads.has_log:
        return [], None
    others = []
    for name in commands.others:
        logs = [home for home, site in sites.items() if home[0] == name and site.has_log]
        others.append(sites[max(logs)] if logs else None)
    archives = {row.old for row in commands.takeovers if row.is_forced}  # Their logs may have forked.
    rows, is_equal = [], True
    for number, own in enumerate(leads.partitions):
        shared = []
        for other in filter(None, others):
            its = other.partitions[number]
            shared.append(own.shared(its))
            is_whole = shared[-1] == min(own.log.index, its.log.index)
            is_equal = is_equal and (is_whole or other.home in archives)
        is_equal = is_equal and own.is_equal
        least = min(shared) if shared and None not in others else None
        rows.append({"partition": number, "index": own.log.index, "chain": own.log.chain.hex(), "shared": least})
    return rows, None if None in others or not leads.has_input else is_equal


def _seconds(names: list[str], journal: Journal, sites: Mapping[Home, Site]) -> dict[str, dict[str, list[int]]]:
    length = (journal.ended - journal.began) // 1_000 + 1
    found = {}
    for name in names:
        events: Counter[int] = Counter()
        certified: Counter[int] = Counter()
        for home, site in sites.items():
            if home[0] == name:
                events += site.events
                certified += site.certified
        found[name] = {
            "events": [events[second] for second in range(length)],
            "certified": [certified[second] for second in range(length)],
        }
    return found


def _goals(
    goals: Sequence[Mapping[str, Any]],
    figures: Mapping[str, Any],
    counts: Sequence[str],
    witnessed: Mapping[str, int | None],
) -> list[dict[str, Any]]:
    """Return the goals with their measured values.

    The goals that every drill has (`counts` and the boolean checks) must be 0, and are appended if the report omits
    them.
    """
    always = dict.fromkeys((*counts, *_TRUTHS, *(name for name in witnessed if name != "notified_ms")), 0)
    named = {goal["figure"] for goal in goals}
    rows = [(goal["figure"], always.get(goal["figure"], goal["wanted"])) for goal in goals]
    rows += [(figure, 0) for figure in always if figure not in named]
    found = []
    for figure, wanted in rows:
        value = witnessed[figure] if figure in witnessed else _value(figure, figures)
        found.append({"figure": figure, "wanted": wanted, "found": value, "met": value is not None and value <= wanted})
    return found


def _value(figure: str, figures: Mapping[str, Any]) -> int | None:
    if figure in _OF_TAKEOVERS:
        values = [row[figure] for row in figures["takeovers"]]
        return None if None in values and figure != "fault_ms" else _greatest(values)
    value = figures[figure] if figure in (*_COUNTS, *_TRUTHS) else None
    return int(not value) if isinstance(value, bool) else value
