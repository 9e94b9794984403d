"""Recomputes every measurement of a drill report from its raw records. schemas/drill-report.json defines them."""

from __future__ import annotations

import re
from array import array
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import groupby
from operator import itemgetter
from typing import Any

from finality.core.errors import Failed
from finality.verify.drill_report.active_site_history import Commands, Home, Takeover
from finality.verify.drill_report.compare_consumer import ConsumerTable
from finality.verify.drill_report.compare_outcomes import Jobs
from finality.verify.drill_report.journal import JOURNAL, Journal
from finality.verify.drill_report.outcome_flow import FreshRuns, Published, longest_gap
from finality.verify.drill_report.read_report_folder import Folder
from finality.verify.drill_report.read_site_logs import Partition, Site
from finality.verify.drill_report.read_topic_dumps import Place, Record, Stream, records
from finality.verify.drill_report.start_positions import Since, since_of
from finality.verify.drill_report.takeover_start import SOURCE_FILE, Start, fresh_offsets, start_of
from finality.verify.refold import Refold
from finality.verify.refold.commands import LARGEST
from finality.verify.refold.validate_certified_log import LogWalk

_OF_TAKEOVERS = (
    *("fault_ms", "led_ms", "certified_ms", "missed", "missed_ms", "unread"),
    *("recovery_ms", "stranded", "stranded_ms"),  # Format 1 lacks these.
)
_COUNTS = ("unexpected_takeovers", "lost", "doubled", "wrong")  # The last one needs a load with known outcomes.
_TRUTHS = ("equal", "untouched", "clean")
_TOPIC = re.compile(r"raw/([^/]+)/(?:input|log)(?:\.g([1-9][0-9]{0,8}))?\.ndjson\.gz")


def compute(folder: Folder, goals: Sequence[Mapping[str, Any]], report_format: int = 3) -> dict[str, Any]:
    """Return the recomputed measurements, as the report's format defines them.

    `goals` are the report's goals, each with `figure` and `wanted`.
    """
    journal = Journal(folder)
    commands = Commands(folder)
    jobs = Jobs()
    consumer = ConsumerTable(folder, journal)
    orders = [row for row in commands.takeovers if row.epoch > journal.epoch]
    starts = [start_of(order, journal) for order in orders] if report_format == 3 else []
    sites = read_sites(folder, commands, journal, jobs, consumer, fresh_offsets(folder, journal, starts))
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
    if report_format == 3:
        found |= _takeovers(folder, commands, journal, starts, sites, sources)
    else:
        measure = _takeover_of_format_1 if report_format == 1 else _takeover_of_format_2
        found["takeovers"] = [measure(order, journal, sites, sources) for order in orders]
    counts = [name for name in _COUNTS if name in found and not (name == "wrong" and journal.real)]
    log_starts = [partition.first_index for partition in leads.partitions] if leads and has_log else []
    witnessed = journal.witnessed.results() | consumer.results(log_starts)
    found["goals"] = _goals(goals, found, counts, witnessed)
    met = all(goal["met"] for goal in found["goals"])
    found["verdict"] = "broken" if journal.trouble else "met" if met else "missed"
    return found


def _takeovers(
    folder: Folder,
    commands: Commands,
    journal: Journal,
    starts: Sequence[Start],
    sites: Mapping[Home, Site],
    sources: Sources,
) -> dict[str, Any]:
    """Return the takeovers of format 3, whose recovery ends with published outcomes, and the figures about them all."""
    outputs = {}
    for home, site in sites.items():
        firsts = [(number, one.fresh.found) for number, one in enumerate(site.partitions)]
        wanted = {(number, epoch): first for number, found in firsts for epoch, first in found.items()}
        outputs[home] = Published(folder, home, wanted)
    rows = [_takeover(start, sites, sources, outputs) for start in starts]
    pauses = [row["pause_ms"] for row in rows if row["kind"] == "planned"]
    active = outputs.get(commands.leads)
    if not rows and active is not None and active.is_known and journal.faults and journal.load_ended is not None:
        span = (journal.faults[0][0], journal.load_ended)
        pauses = [longest_gap(active.times.get((number, 1), ()), *span) for number in range(commands.partitions)]
    return {
        "takeovers": rows,
        "unexpected_takeovers": [start.by for start in starts].count(None),
        "pause_ms": None if None in pauses else _greatest(pauses),
    }


def _takeover(
    start: Start, sites: Mapping[Home, Site], sources: Sources, outputs: Mapping[Home, Published]
) -> dict[str, Any]:
    order = start.order
    found = _until_certified(start, sites, sources)
    old = outputs.get(order.old)
    pauses = []
    for row in found["partitions"]:
        new = outputs[order.new]
        key = (row["partition"], order.epoch)
        at = new.first_at.get(key)
        row["published_ms"] = None if at is None else at - start.at
        if at is not None and old is not None and old.is_known and not order.is_forced:
            times = [*old.times.get((row["partition"], order.epoch - 1), ()), *new.times[key]]
            pauses.append(longest_gap(times, start.at, at))
    published = [row["published_ms"] for row in found["partitions"]]
    published_ms = None if None in published else _greatest(published)
    return {
        **found,
        "started_by": start.by,
        "published_ms": published_ms,
        "recovery_ms": _total(start.fault_ms or 0, published_ms),
        "pause_ms": None if published_ms is None else _greatest(pauses),
    }


def _takeover_of_format_2(
    order: Takeover, journal: Journal, sites: Mapping[Home, Site], sources: Sources
) -> dict[str, Any]:
    """Measure a takeover as format 2 does, whose recovery time ends with the first certified entries."""
    found = _until_certified(start_of(order, journal), sites, sources)
    return {**found, "recovery_ms": _total(found["fault_ms"] or 0, found["certified_ms"])}


def _until_certified(start: Start, sites: Mapping[Home, Site], sources: Sources) -> dict[str, Any]:
    """Return the measurements that formats 2 and 3 share. The times of an unexpected takeover are unknown."""
    order = start.order
    is_forced = order.is_forced
    found = _measured_from(start.at if start.by else None, order, sites, sources)
    if found["led_ms"] is None or (is_forced and any(row["certified_ms"] is None for row in found["partitions"])):
        found["certified_ms"] = None
    return {
        **found,
        "command_at": start.at,
        "epoch_at": order.at,
        "fault_ms": start.fault_ms,
        "stranded": _total(found["missed"], found["unread"] if is_forced else 0),
        "stranded_ms": _total(found["missed_ms"], sources.unread_ms(order.epoch) if is_forced else 0),
    }


def _takeover_of_format_1(
    order: Takeover, journal: Journal, sites: Mapping[Home, Site], sources: Sources
) -> dict[str, Any]:
    """Measure a takeover as format 1 does, which treats the epoch record as the start of the command."""
    faults = [at for at, _ in journal.faults if order.since < at <= order.at]
    found = _measured_from(order.at, order, sites, sources)
    return {**found, "command_at": order.at, "fault_ms": order.at - faults[-1] if faults else None}


def _measured_from(
    start_at: int | None, order: Takeover, sites: Mapping[Home, Site], sources: Sources
) -> dict[str, Any]:
    """Return the measurements that all formats share, with times that count from `start_at`."""
    old = sites.get(order.old)
    new = sites.get(order.new)
    rows = []
    for number, partition in enumerate(new.partitions if new is not None and new.has_log else ()):
        led, certified = (
            log[order.epoch] - start_at if order.epoch in log and start_at is not None else None
            for log in (partition.led, partition.certified)
        )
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
        "led_ms": _greatest(led_all) if None not in led_all else None,
        "certified_ms": _greatest(row["certified_ms"] for row in rows),
        "missed": sum(count for count, _ in missed) if missed else None,
        "missed_ms": _greatest(length for _, length in missed),
        "unread": sources.unread[order.epoch],
        "partitions": rows,
    }


def _total(first: int | None, second: int | None) -> int | None:
    return None if first is None or second is None else first + second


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
    rows = []
    is_equal = True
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
        values = [row.get(figure) for row in figures["takeovers"]]
        return None if None in values and figure != "fault_ms" else _greatest(values)
    value = figures.get(figure) if figure in (*_COUNTS, *_TRUTHS, "pause_ms") else None
    return int(not value) if isinstance(value, bool) else value


def site_names(folder: Folder) -> list[str]:
    """Sites that have raw files."""
    return sorted({name.split("/")[1] for name in folder.files if name.count("/") == 2})


def read_sites(
    folder: Folder,
    commands: Commands,
    journal: Journal,
    jobs: Jobs,
    consumer: ConsumerTable | None = None,
    fresh: Mapping[int, Mapping[Place, int]] | None = None,
) -> dict[Home, Site]:
    """Read every generation of every site, and pass the final active site's entries to `jobs` and `consumer`.

    `fresh` has the source offsets for `FreshRuns`.
    """
    if not commands.genesis:
        return {}
    matches = filter(None, map(_TOPIC.fullmatch, folder.files))
    found = {}
    for home in sorted({(match[1], int(match[2] or 1)) for match in matches}):
        suffix = f".g{home[1]}" if home[1] > 1 else ""
        names = [f"raw/{home[0]}/{kind}{suffix}.ndjson.gz" for kind in ("input", "log")]
        there = [name in folder.files for name in names]
        site = found[home] = Site(commands.genesis, home, journal.began, *there)
        streams = [Stream(folder, name) for name in names]
        leads = home == commands.leads
        since = _since(journal, commands, home[0])
        refolds: Iterable[Refold | None] = [None] * commands.partitions
        if leads and all(there) and since:
            refolds = _resumed_refolds(folder, commands.genesis, home, since)
        elif leads and all(there):
            refolds = (Refold(commands.genesis, number, *home) for number in range(commands.partitions))
        for number, refold in enumerate(refolds):
            start = since[number] if since else None
            own = {
                row.epoch: fresh[row.epoch]
                for row in commands.takeovers
                if fresh and row.epoch in fresh and row.new == home
            }
            partition = Partition(
                site, number, refold, jobs.take if leads else None, start, consumer if leads else None, FreshRuns(own)
            )
            partition.read(*[stream.of(number) for stream in streams])
            site.partitions.append(partition)
        for stream in streams:
            stream.end()
    return found


def _since(journal: Journal, commands: Commands, site: str) -> list[Since]:
    """Return the starting state of each of a site's partitions, or [] if its records are complete."""
    if site not in journal.since:
        return []
    rows = journal.since[site]
    try:
        if not isinstance(rows, list) or len(rows) != commands.partitions:
            raise ValueError
        return [since_of(row, commands.genesis, number) for number, row in enumerate(rows)]
    except ValueError:
        raise Failed(f"{JOURNAL}: 'since' of {site} does not specify where each partition starts") from None


class Sources:
    """Counts the records of the source topics. A value is None if it cannot be determined.

    `count` is the total, and `lost` counts those missing from the final active site's input. `unread` counts, by epoch,
    those that the old site had not read.
    """

    def __init__(self, folder: Folder, commands: Commands, journal: Journal, sites: Mapping[Home, Site]) -> None:
        self.count = 0
        leads = sites.get(commands.leads)
        is_whole = leads is not None and leads.has_input and set(commands.sites) <= set(site_names(folder))
        self.lost: int | None = 0 if is_whole else None
        inputs = {home: site for home, site in sites.items() if site.has_input}
        self.unread: dict[int, int | None] = {row.epoch: 0 if row.old in inputs else None for row in commands.takeovers}
        self._unread_times: dict[int, tuple[int, int]] = {}  # the oldest and the newest timestamp, by epoch
        for name in sorted(folder.files) if commands.genesis else ():
            match = SOURCE_FILE.fullmatch(name)
            if match is None:
                continue
            topic = journal.ids.get((match[1], match[2]))
            left = [row for row in commands.takeovers if row.old[0] == match[1]]
            if topic is None:  # Without its ID, input records cannot be traced to this topic.
                self.lost = None
                self.unread |= {row.epoch: None for row in left}
            for number, rows in groupby(records(folder, name), itemgetter(0)):
                places = {home: site.places.get((topic or "", number), ()) for home, site in inputs.items()}
                self._read(rows, places, commands.leads, left)

    def unread_ms(self, epoch: int) -> int | None:
        """Return the time between the oldest and the newest record that the old site had not read."""
        oldest_at, newest_at = self._unread_times.get(epoch, (0, 0))
        return None if self.unread[epoch] is None else newest_at - oldest_at

    def _read(
        self, rows: Iterator[Record], places: Mapping[Home, array[int] | tuple[()]], leads: Home, left: list[Takeover]
    ) -> None:
        """Count the records of one source partition. `left` lists the switchovers and failovers away from its site."""
        known = {home: set(places.get(home, ())) for home in (leads, *[row.old for row in left])}
        for record in rows:
            self.count += 1
            if self.lost is not None and record.offset not in known[leads]:
                self.lost += 1
            for row in left:
                unread = self.unread[row.epoch]
                if unread is not None and record.timestamp <= row.at and record.offset not in known[row.old]:
                    self.unread[row.epoch] = unread + 1
                    times = (*self._unread_times.get(row.epoch, ()), record.timestamp)
                    self._unread_times[row.epoch] = (min(times), max(times))


def _resumed_refolds(folder: Folder, genesis: bytes, home: Home, since: Sequence[Since]) -> Iterator[Refold | None]:
    """Yield a `Refold` for each partition, resumed from the state saved in the drill report, or None for each if the
    report has no state.

    Raises `Failed` for an invalid file.
    """
    name = f"raw/{home[0]}/state.ndjson.gz"
    if name not in folder.files:
        yield from [None] * len(since)
        return
    groups = groupby(folder.rows(name), lambda row: row[0])
    for partition, place in enumerate(since):
        refold = Refold(genesis, partition, *home)
        try:
            number, group = next(groups)
            _, index, chain = next(group)
            if number != partition or type(index) is not int or not 0 <= index <= LARGEST:
                raise ValueError
            items = [item.encode() for _, item in group]
            refold.resume(items, index, bytes.fromhex(chain), place.input)
            if sorted(refold.state_items()) != sorted(items):
                raise ValueError
        except StopIteration, ValueError, TypeError, LookupError, AttributeError:
            raise Failed(f"{name} does not hold a valid state of partition {partition}") from None
        refold.follow(LogWalk(place.log, home, place.log_records))
        refold.first = place.log.index + 1  # Earlier entries are covered by the chain values of the later ones.
        yield refold
