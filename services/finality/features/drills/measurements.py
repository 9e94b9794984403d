"""Computes the metrics of a drill from its raw records.

`schemas/drill-report.json` defines each, and `verify/drill_report/` recomputes them independently.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from itertools import groupby
from operator import attrgetter
from typing import Any, NamedTuple

from finality.core.log.accept_input import Home
from finality.core.log.commands import decode_command
from finality.core.log.genesis import decode_genesis
from finality.core.quorum.replica import Replica
from finality.core.records import COMMAND, FORCED, GENESIS, KIND, Record
from finality.features.drills.consumer_goals import CONSUMER_FILE, Consumable, consumer_figures
from finality.features.drills.outcome_times import Published, flowing_at, longest_pause, offsets_after, published_in
from finality.features.drills.partition_histories import InputHistory, LogHistory
from finality.features.drills.report_checkpoint_file import STATE_FILE, replicas_from
from finality.features.drills.report_start_checkpoint import Since, since_of
from finality.features.drills.topic_dumps import Raw
from finality.verify.refolded_state import RefoldedState

OF_TAKEOVERS = (
    *("recovery_ms", "fault_ms", "led_ms", "certified_ms"),
    *("stranded", "stranded_ms", "missed", "missed_ms", "unread"),
)
_MAX_WRONG = 20

Outcome = tuple[str, str]


class Ordered(NamedTuple):
    """An epoch record from the control topics. `at` is its earliest timestamp, in ms.

    The takeover command writes it after its start-up and its checks, so `at` is not the start of the command.
    """

    epoch: int
    old: Home
    new: Home
    at: int
    is_forced: bool


class _Start(NamedTuple):
    """How a takeover started: `by` a "command", by the "standby" as the drill expected, or else None.

    `at` is the start of the command, or without one the epoch record. `fault_ms` is the time from the fault until then.
    """

    by: str | None
    at: int
    fault_ms: int | None


class _Sites:
    """Lazily loads the histories of all sites and generations.

    `since` gives, by partition, where a site's records start. Sites that it omits have their complete history.
    """

    def __init__(
        self, raw: Raw, genesis: bytes, partitions: int, began: int, since: Mapping[str, Sequence[Since]]
    ) -> None:
        self._raw = raw
        self._began = began
        self._genesis = genesis
        self.partitions = partitions
        self._since = since
        self._inputs: dict[Home, list[InputHistory]] = {}
        self._logs: dict[Home, list[LogHistory]] = {}
        self._published: dict[Home, dict[int, list[Published]]] = {}

    def generations(self, site: str) -> list[Home]:
        """Return the generations of a site, oldest first."""
        names = self._raw.topics(site, "input")
        return sorted(Home(site, int(name.partition(".g")[2] or 1)) for name in names)

    def inputs(self, home: Home) -> list[InputHistory]:
        """Return the input history of each partition, or nothing if no records were saved."""
        if home not in self._inputs:
            rows = _by_partition(self._raw.records(home.site, _topic("input", home)), self.partitions)
            self._inputs[home] = [
                InputHistory(home, records, self._began, self._place(home, partition))
                for partition, records in enumerate(rows)
            ]
        return self._inputs[home]

    def logs(self, home: Home) -> list[LogHistory]:
        """Return the log history of each partition, or nothing if no records were saved."""
        if home not in self._logs:
            rows = _by_partition(self._raw.records(home.site, _topic("log", home)), self.partitions)
            self._logs[home] = [
                LogHistory(self._genesis, partition, home, records, self._began, self._place(home, partition))
                for partition, records in enumerate(rows)
            ]
        return self._logs[home]

    def published(self, home: Home, partition: int) -> list[Published]:
        """Return the outcomes in one partition of a site's output topic."""
        if home not in self._published:
            self._published[home] = published_in(self._raw.records(home.site, _topic("outcomes", home)))
        return self._published[home].get(partition, [])

    def times(self, home: Home, partition: int, epoch: int) -> list[int]:
        """Return when a site published each outcome of an epoch in one partition."""
        return [row.at for row in self.published(home, partition) if row.epoch == epoch]

    def has_outcomes(self, home: Home) -> bool:
        """Whether a site's output topic was saved."""
        return _topic("outcomes", home) in self._raw.topics(home.site, "outcomes")

    def _place(self, home: Home, partition: int) -> Since | None:
        return self._since[home.site][partition] if home.site in self._since else None


def _topic(kind: str, home: Home) -> str:
    return kind if home.generation == 1 else f"{kind}.g{home.generation}"


def _by_partition(records: Iterator[Record], partitions: int) -> Iterator[list[Record]]:
    """Yield the records of each partition, or nothing if there are no records at all."""
    done = 0
    for partition, rows in groupby(records, attrgetter("partition")):
        while done < partition:
            yield []
            done += 1
        yield list(rows)
        done += 1
    while 0 < done < partitions:
        yield []
        done += 1


def orders_of(raw: Raw) -> tuple[bytes, list[Ordered]]:
    """Return the genesis (b"" if none was saved) and all takeovers, merged from all control topics."""
    genesis = b""
    found: dict[int, tuple[Home, int]] = {}
    forced = set()
    for site in raw.sites():
        for record in raw.records(site, "control"):
            headers = dict(record.headers)
            if headers.get(KIND) == GENESIS and not genesis:
                genesis = record.value or b""
            command = decode_command(record.value or b"") if headers.get(KIND) == COMMAND else None
            if command is None or command.op != "epoch":
                continue
            first = found.get(command.epoch, (None, record.timestamp))[1]
            found[command.epoch] = Home(command.site, command.generation), min(first, record.timestamp)
            if FORCED in headers:
                forced.add(command.epoch)
    rows: list[Ordered] = []
    if genesis:
        begun = decode_genesis(genesis)
        old = Home(begun.site, begun.generation)
        for epoch, (new, at) in sorted(found.items()):
            rows.append(Ordered(epoch, old, new, at, epoch in forced))
            old = new
    return genesis, rows


def figures_of(
    raw: Raw, journal: Sequence[Mapping[str, Any]], truth: Mapping[str, Outcome] | None, span: tuple[int, int]
) -> dict[str, Any]:
    """Compute the part of the report that comes from records, and under `consumer` the results of its goals.

    `truth` has the expected outcomes, or is None if they are unknown. `span` is the drill's start and end, in ms.
    """
    genesis, orders = orders_of(raw)
    if not genesis:
        return _nothing(truth) | {"consumer": consumer_figures(journal, None, [])}
    first = decode_genesis(genesis)
    since = {row["site"]: since_of(row["partitions"], genesis) for row in journal if row["do"] == "since"}
    sites = _Sites(raw, genesis, first.partitions, span[0], since)
    ids = {row["site"]: row["ids"] for row in journal if row["do"] == "topics"}
    sources = {site: _sources(raw, site, ids.get(site, {})) for site in raw.sites()}
    lead = orders[-1].new if orders else Home(first.site, first.generation)
    leader = sites.logs(lead)
    inputs = sites.inputs(lead)
    held = {source for history in inputs for row in history.rows for source in row.sources}
    places = [place for rows in sources.values() for place in rows]
    before = [0, *(order.at for order in orders)]
    is_whole = {row.site for row in first.sites} <= sources.keys()
    wrong = _wrong(truth, leader) if truth is not None and leader else None
    replicas = _replicas(raw, journal, genesis, lead)
    is_sound = partial(_is_what_it_says, raw, replicas, lead) if replicas else partial(_is_of, inputs, leader)
    partitions, alike = _partitions(sites, lead, [site for site in raw.sites() if site != lead.site], orders)
    takeovers = [
        _takeover(order, sites, sources, journal, last)
        for order, last in zip(orders, before, strict=False)
        if order.epoch > journal[0].get("epoch", 1)
    ]
    pauses = [row["pause_ms"] for row in takeovers if row["kind"] == "planned"]
    return {
        "takeovers": takeovers,
        "unexpected_takeovers": sum(row["started_by"] is None for row in takeovers),
        "pause_ms": _greatest(pauses) if takeovers else _pause_without_takeover(sites, lead, journal),
        "leads": lead._asdict(),
        "load": {"records": len(places), "jobs": len(truth or ())},
        "lost": sum(place not in held for place in places) if inputs and is_whole else None,
        "doubled": sum(count > 1 for log in leader for count in log.outcomes.values()) if leader else None,
        "wrong": len(wrong) if wrong is not None else None,
        "wrong_jobs": wrong[:_MAX_WRONG] if wrong is not None else [],
        "equal": is_sound() and all(alike) if leader and is_whole else None,
        "partitions": partitions,
        "seconds": _seconds(sites, raw.sites(), span),
        "consumer": consumer_figures(
            journal,
            raw.rows("", CONSUMER_FILE) if raw.has(CONSUMER_FILE) else None,
            [Consumable(log.chain.first, log.consumable) for log in leader],
        ),
    }


def _nothing(truth: Mapping[str, Outcome] | None) -> dict[str, Any]:
    return {
        "takeovers": [],
        "unexpected_takeovers": 0,
        "leads": {"site": "", "generation": 0},
        "load": {"records": 0, "jobs": len(truth or ())},
        **dict.fromkeys(("lost", "doubled", "wrong", "equal", "pause_ms")),
        "wrong_jobs": [],
        "partitions": [],
        "seconds": {},
    }


def _sources(raw: Raw, site: str, ids: Mapping[str, str]) -> dict[tuple[str, int, int], int]:
    """Return the timestamp of each source record of a site, keyed by the position that input records refer to."""
    return {
        (ids.get(topic, topic), record.partition, record.offset): record.timestamp
        for topic in raw.topics(site, "raw")
        for record in raw.records(site, topic)
    }


def _takeover(
    order: Ordered,
    sites: _Sites,
    sources: Mapping[str, Mapping[tuple[str, int, int], int]],
    journal: Sequence[Mapping[str, Any]],
    previous_at: int,
) -> dict[str, Any]:
    """Measure one takeover. `previous_at` is the time of the epoch record before it, or 0."""
    start = _start_of(order, journal, previous_at)
    return {
        "epoch": order.epoch,
        "kind": "forced" if order.is_forced else "planned",
        "from": order.old.site,
        "to": order.new.site,
        "generation": order.new.generation,
        **_recovery_time(order, start, sites, offsets_after(sources.values(), start.at - (start.fault_ms or 0))),
        **_recovery_point(order, sites, sources.get(order.old.site)),
    }


def _start_of(order: Ordered, journal: Sequence[Mapping[str, Any]], previous_at: int) -> _Start:
    new = order.new.site
    lines = [row for row in journal if previous_at < row["at"] <= order.at]
    commands = [row["at"] for row in lines if row["do"] in ("takeover", "failback") and row["to"] == new]
    faults = [row["at"] for row in lines if row.get("fault") and row["what"].partition(".")[0] != new]
    awaited = [(row["to"], row["epoch"]) for row in journal if row["do"] == "await-failover"]
    if commands:
        return _Start("command", commands[-1], commands[-1] - faults[0] if faults else None)
    if faults and (new, order.epoch) in awaited:
        return _Start("standby", order.at, order.at - faults[0])
    return _Start(None, order.at, None)


def _recovery_time(
    order: Ordered, start: _Start, sites: _Sites, offsets: Mapping[tuple[str, int], int]
) -> dict[str, Any]:
    """Return the times of a takeover. `offsets` are those of the first source records after the fault."""
    inputs = sites.inputs(order.new)
    rows = []
    for partition, log in enumerate(sites.logs(order.new)):
        led = log.led.get(order.epoch) if start.by else None
        flowing = None
        if start.by and inputs:
            flowing = flowing_at(order.epoch, offsets, inputs[partition], log, sites.published(order.new, partition))
        rows.append(
            {
                "partition": partition,
                "led_ms": led.led - start.at if led is not None else None,
                "certified_ms": led.certified - start.at if led is not None and led.certified else None,
                "published_ms": flowing - start.at if flowing is not None else None,
            }
        )
    led_ms = _greatest([row["led_ms"] for row in rows])
    published_ms = _greatest([row["published_ms"] for row in rows])
    # After a failover, every partition has work to do, because the new site certifies the epoch's own entry.
    certified = [row["certified_ms"] for row in rows if row["certified_ms"] is not None or order.is_forced]
    return {
        "started_by": start.by,
        "command_at": start.at,
        "epoch_at": order.at,
        "recovery_ms": (start.fault_ms or 0) + published_ms if published_ms is not None else None,
        "fault_ms": start.fault_ms,
        "led_ms": led_ms,
        "certified_ms": _greatest(certified) if led_ms is not None else None,
        "published_ms": published_ms,
        "pause_ms": _pause(order, start.at, sites, [row["published_ms"] for row in rows]),
        "partitions": rows,
    }


def _pause(order: Ordered, command_at: int, sites: _Sites, published_ms: Sequence[int | None]) -> int | None:
    """Return the longest time in a switchover in which the active site published no outcome in some partition."""
    if order.is_forced or not sites.has_outcomes(order.old):
        return None
    pauses = []
    for partition, after_ms in enumerate(published_ms):
        times = sites.times(order.old, partition, order.epoch - 1) + sites.times(order.new, partition, order.epoch)
        pauses.append(None if after_ms is None else longest_pause(times, command_at, command_at + after_ms))
    return _greatest(pauses)


def _pause_without_takeover(sites: _Sites, lead: Home, journal: Sequence[Mapping[str, Any]]) -> int | None:
    """Return the longest time without an outcome in some partition, from the first fault to the end of the load."""
    faults = [row["at"] for row in journal if row.get("fault")]
    ends = [row["at"] for row in journal if row["do"] == "load-ended"]
    if not faults or not ends or not sites.has_outcomes(lead):
        return None
    return max(longest_pause(sites.times(lead, number, 1), faults[0], ends[-1]) for number in range(sites.partitions))


def _greatest(values: Sequence[int | None]) -> int | None:
    """Return the greatest value, or None if there is none or one is unknown."""
    known = [value for value in values if value is not None]
    return max(known) if known and len(known) == len(values) else None


def _recovery_point(
    order: Ordered, sites: _Sites, sources: Mapping[tuple[str, int, int], int] | None
) -> dict[str, int | None]:
    """Return what only the old site had at a takeover.

    A switchover strands no unread records, because the old site stays up and the new one reads them there.
    """
    missed, missed_ms = _missed(order, sites)
    unread = None
    if sources is not None and sites.inputs(order.old):
        held = {source for history in sites.inputs(order.old) for row in history.rows for source in row.sources}
        unread = [at for place, at in sources.items() if at <= order.at and place not in held]
    found = {"missed": missed, "missed_ms": missed_ms, "unread": None if unread is None else len(unread)}
    left = unread if order.is_forced else []
    if missed is None or missed_ms is None or left is None:
        return {**found, "stranded": None, "stranded_ms": None}
    return {
        **found,
        "stranded": missed + len(left),
        "stranded_ms": missed_ms + max(left, default=0) - min(left, default=0),
    }


def _missed(order: Ordered, sites: _Sites) -> tuple[int | None, int | None]:
    """Return how much was never replicated from the old site to the new one, in records and in ms."""
    old = sites.inputs(order.old)
    new = sites.inputs(order.new)
    if not old or not new:
        return None, None
    count = longest = 0
    for left, right in zip(old, new, strict=True):
        shared = max(left.chain.shared(right.chain) - left.chain.first, 0)
        behind = [row for row in left.rows[shared:] if row.epoch < order.epoch and row.sources]
        count += sum([len(row.sources) for row in behind])
        if behind:
            longest = max(longest, behind[-1].at - left.rows[max(shared - 1, 0)].at)
    return count, longest


def _wrong(truth: Mapping[str, Outcome], logs: Sequence[LogHistory]) -> list[dict[str, str]]:
    said = {job: words for log in logs for job, words in log.said.items()}
    return [
        {"job": job, "wanted": _told(truth.get(job)), "found": _told(said.get(job))}
        for job in sorted(truth.keys() | said.keys())
        if truth.get(job) != said.get(job)
    ]


def _told(outcome: Outcome | None) -> str:
    if outcome is None:
        return ""
    return " ".join(outcome) if outcome[1] else "open"


def _partitions(
    sites: _Sites, lead: Home, others: Sequence[str], orders: Sequence[Ordered]
) -> tuple[list[dict[str, Any]], list[bool]]:
    """Return each partition's last entry, and whether the other site's log matches as far as it goes.

    A site that lost a failover is only an archive, and may differ.
    """
    newest = sites.generations(others[0])[-1:] if others else []
    other = sites.logs(newest[0]) if newest else []
    is_archive = any(order.is_forced and order.old in newest for order in orders)
    rows = []
    alike = []
    for partition, log in enumerate(sites.logs(lead)):
        there = other[partition].chain if other else None
        shared = log.chain.shared(there) if there is not None else None
        last = log.chain.values[-1].hex()
        rows.append({"partition": partition, "index": log.chain.last, "chain": last, "shared": shared})
        alike.append(is_archive or there is None or shared == min(log.chain.last, there.last))
    return rows, alike


def _is_of(inputs: Sequence[InputHistory], logs: Sequence[LogHistory]) -> bool:
    """Whether each block has the input's chain value at its position, which proves that this input was certified.

    This is the check for records whose start is missing, and which therefore cannot be replayed.
    """
    return bool(inputs) and all(
        own.chain.at(position) == chain
        for own, log in zip(inputs, logs, strict=True)
        for position, chain in log.attested
    )


def _replicas(raw: Raw, journal: Sequence[Mapping[str, Any]], genesis: bytes, lead: Home) -> list[Replica]:
    """Return one replica per partition, positioned at the start of the active site's saved records.

    Returns none if the report lacks the checkpoint for that position.
    """
    for row in journal:
        if row["do"] == "since" and row["site"] == lead.site:
            return replicas_from(raw.rows(lead.site, STATE_FILE), genesis, lead, row["partitions"])
    partitions = range(decode_genesis(genesis).partitions)
    return [Replica(genesis, partition, lead, earlier=RefoldedState) for partition in partitions]


def _is_what_it_says(raw: Raw, replicas: Sequence[Replica], lead: Home) -> bool:
    """Whether replaying the active site's input reproduces its log."""
    for record in raw.records(lead.site, _topic("log", lead)):
        replicas[record.partition].read_log(record)
    for record in raw.records(lead.site, _topic("input", lead)):
        replicas[record.partition].feed(record)
    return all(one.quarantine is None and one.number >= one.tip.index for one in replicas)


def _seconds(sites: _Sites, names: Sequence[str], span: tuple[int, int]) -> dict[str, dict[str, list[int]]]:
    count = (span[1] - span[0]) // 1000 + 1
    found = {}
    for site in names:
        homes = sites.generations(site)
        events = [history.seconds for home in homes for history in sites.inputs(home)]
        certified = [history.seconds for home in homes for history in sites.logs(home)]
        found[site] = {
            name: [sum(row.get(second, 0) for row in rows) for second in range(count)]
            for name, rows in (("events", events), ("certified", certified))
        }
    return found
