"""Reads the inputs and logs of all sites in a drill, and checks its source records against them."""

from __future__ import annotations

import re
from array import array
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import groupby
from operator import itemgetter

from finality.core.errors import Failed
from finality.verify.drill_report.active_site_history import Commands, Home, Takeover
from finality.verify.drill_report.compare_outcomes import Jobs
from finality.verify.drill_report.journal import JOURNAL, Journal
from finality.verify.drill_report.read_report_folder import Folder
from finality.verify.drill_report.read_site_logs import Partition, Site
from finality.verify.drill_report.read_topic_dumps import Record, Stream, records
from finality.verify.drill_report.start_positions import Since, since_of
from finality.verify.refold import Refold
from finality.verify.refold.commands import LARGEST
from finality.verify.refold.validate_certified_log import LogWalk

__all__ = ["Sources", "read_sites", "site_names"]

_TOPIC = re.compile(r"raw/([^/]+)/(?:input|log)(?:\.g([1-9][0-9]{0,8}))?\.ndjson\.gz")
_SOURCE = re.compile(r"raw/([^/]+)/(raw\.[^/]+)\.ndjson\.gz")


def site_names(folder: Folder) -> list[str]:
    """Sites that have raw files."""
    return sorted({name.split("/")[1] for name in folder.files if name.count("/") == 2})


def read_sites(folder: Folder, commands: Commands, journal: Journal, jobs: Jobs) -> dict[Home, Site]:
    """Read every generation of every site, and pass the final active site's certified entries to `jobs`."""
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
            partition = Partition(site, number, refold, jobs.take if leads else None, since[number] if since else None)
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
        for name in sorted(folder.files) if commands.genesis else ():
            match = _SOURCE.fullmatch(name)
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
        except (StopIteration, ValueError, TypeError, LookupError, AttributeError):
            raise Failed(f"{name} does not hold a valid state of partition {partition}") from None
        refold.follow(LogWalk(place.log, home, place.log_records))
        refold.first = place.log.index + 1  # Earlier entries are covered by the chain values of the later ones.
        yield refold
