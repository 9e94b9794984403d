"""Builds the fork report of a takeover from the logs of both sites alone. All I/O goes through `Histories`.

For a switchover, it proves that nothing diverged: both sites have the same input up to the epoch command, as its chain
value shows, and the same log up to that command's entry.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from itertools import count
from time import monotonic
from typing import Any, NamedTuple

from finality.clock import rfc3339
from finality.core.errors import Failed, UsageError
from finality.core.hashing import stream_id
from finality.core.log.accept_input import Home
from finality.core.log.commands import decode_command
from finality.core.log.control_topic import Numbered
from finality.core.log.genesis import decode_genesis
from finality.core.log.partition_copy import InputTail
from finality.core.plurals import counted
from finality.core.records import FORCED, Record
from finality.kafka.unread_sources import UnreadSource
from finality.site.fork.diverged_outcomes import DivergedOutcome, outcomes_behind, shared_log
from finality.site.fork.divergence_point import Sides, follow_new, follow_old
from finality.site.fork.epoch_start import Opening, find_opening
from finality.site.fork.partition_reader import Partition
from finality.site.fork.unreplicated_commands import find_commands
from finality.site.fork.unreplicated_records import FATES, Beyond, Orphan, find_earlier, orphans_of

Keep = Callable[[Orphan, Record], None]
Progress = Callable[[int, int], None]  # It receives the number of compared partitions and their total.
_INTERVAL_S = 5.0


class Takeover(NamedTuple):
    """A switchover or failover: its epoch and its two sites. `given` has its epoch command and all later commands."""

    epoch: int
    sides: Sides
    given: Sequence[Numbered]

    @property
    def is_restore(self) -> bool:
        """Whether this is one of the two epochs with which a restore passes the log through a negative generation."""
        return min(self.sides.old.generation, self.sides.new.generation) < 0


class Histories(NamedTuple):
    """The data from which a fork report is built.

    - `old`, `new`: open a partition of `input` or `log`. `old` is None while that site is unreachable.
    - `now_of`: returns a job's outcome at the new site, or "" while it is open.
    - `unread`: returns the unread ranges of the old site's source topics.
    - `order`: the takeover's record in the control topic.
    - `before`: the commands of the old site's control topic.
    - `most`: how many records and outcomes are listed. The others are only counted.
    """

    genesis: bytes
    new: Callable[[str, int], Partition]
    old: Callable[[str, int], Partition] | None
    now_of: Callable[[int, str], str]
    unread: Callable[[], Sequence[UnreadSource]]
    order: Record
    before: Sequence[Numbered] = ()
    most: int = 100_000


class _Part(NamedTuple):
    row: dict[str, Any]
    beyond: Beyond | None = None
    told: Sequence[DivergedOutcome] = ()
    outcomes: int = 0
    lag_ms: int | None = None


def takeover_of(genesis: bytes, commands: Sequence[Numbered], epoch: int = 0) -> Takeover:
    """Find the takeover of an epoch (0 for the latest) in a control topic's commands. Raises `UsageError` for none."""
    first = decode_genesis(genesis)
    before = Home(first.site, first.generation)
    led = 1
    found: Takeover | None = None
    for place, row in enumerate(commands):
        command = decode_command(row.value)
        if command is None or command.op != "epoch":
            continue
        now = Home(command.site, command.generation)
        if epoch in (0, command.epoch):
            found = Takeover(command.epoch, Sides(before, led, now), commands[place:])
        before = now
        led = command.epoch
    if found is None:
        wanted = f"epoch {epoch} did not start with a takeover" if epoch else "no site has taken over yet"
        raise UsageError(f"{wanted}: {before.site} is active in epoch {led}")
    return found


def report_of(
    takeover: Takeover,
    histories: Histories,
    keep: Keep = lambda orphan, record: None,
    progress: Progress = lambda done, total: None,
    each: Callable[[Callable[[int], _Part], Iterable[int]], Iterable[_Part]] = map,
) -> dict[str, Any]:
    """Build the fork report; see `schemas/cli/site-fork.json`.

    While the old site is unreachable, every figure that needs it is None.
    `keep` receives each record that only the old site has. `each` runs the comparison of every partition, like `map`.
    Raises `Failed` while a partition has no leader in that epoch, and `IntegrityFault` if sites or logs disagree.
    """
    total = decode_genesis(histories.genesis).partitions
    done = count(1)

    def compare(partition: int) -> _Part:
        part = _part_of(takeover, histories, partition, keep)
        progress(next(done), total)
        return part

    parts = list(each(compare, range(total)))
    beyond = [part.beyond for part in parts if part.beyond is not None]
    unread = histories.unread() if histories.old is not None else []
    old = takeover.sides.old
    new = takeover.sides.new
    forced = dict(histories.order.headers).get(FORCED)
    planned = all(part.row["planned"] for part in parts)
    fates = sum([row.fates for row in beyond], Counter[str]())
    lags_ms = [part.lag_ms for part in parts if part.lag_ms is not None]

    def known(value: int) -> int | None:
        return value if histories.old is not None else None

    return {
        "epoch": takeover.epoch,
        "kind": "planned" if planned else "forced",
        "from": old._asdict(),
        "to": new._asdict(),
        "ordered": {
            "at": time_of(histories.order.timestamp),
            "fenced": (forced or b"").decode("utf-8", "replace") or None,
        },
        "complete": histories.old is not None,
        "fork": known(any(row.counted for row in beyond)),
        "partitions": [part.row for part in parts],
        "orphans": [_orphan_row(orphan) for row in beyond for orphan in row.listed],
        "outcomes": [_told_row(partition, row) for partition, part in enumerate(parts) for row in part.told],
        "unread": [row._asdict() for row in unread],
        "sums": {
            "fates": {fate: known(fates[fate]) for fate in FATES},
            "outcomes": known(sum(part.outcomes for part in parts)),
            "unread": known(sum(row.last - row.first + 1 for row in unread)),
        },
        "recovery_point": {
            "records": known(sum(row.sourced for row in beyond)),
            "ms": max(lags_ms) if len(lags_ms) == total else None,
        },
    }


def open_records(report: dict[str, Any]) -> tuple[int, int]:
    """Return how many event records and copies of commands are still only at the old site of a complete report."""
    commands = sum(row["fate"] == "OPEN" and row["kind"] == "command" for row in report["orphans"])
    return report["sums"]["fates"]["OPEN"] - commands, commands


def changed_outcomes(report: dict[str, Any]) -> int | None:
    """Return how many jobs have another outcome than the old site had decided, or None if not all are listed."""
    is_listed = len(report["outcomes"]) == report["sums"]["outcomes"]
    return sum(row["verdict"] != "same" for row in report["outcomes"]) if is_listed else None


def opening_of(log: Partition, stream: bytes, takeover: Takeover, partition: int) -> Opening:
    """The entry that began the epoch in a partition of the new site's log. Raises `Failed` while there is none."""
    found = find_opening(log, stream, takeover.epoch)
    if found is None:
        raise Failed(
            f"partition {partition}: {takeover.sides.new.site} has not certified the command of epoch {takeover.epoch} "
            "yet; see 'finality site status', and run this again"
        )
    return found


def _part_of(takeover: Takeover, histories: Histories, partition: int, keep: Keep) -> _Part:
    sides = takeover.sides
    stream = stream_id(histories.genesis, partition)
    log = histories.new("log", partition)
    inputs = histories.new("input", partition)
    opening = opening_of(log, stream, takeover, partition)
    found = follow_new(inputs, opening, sides)
    row = {
        "partition": partition,
        "planned": found.is_planned,
        "position": found.shared.position,
        "input_chain": found.shared.chain.hex(),
        "copied": found.copied if found.copied >= 0 else None,
        "index": opening.number if found.is_planned else opening.number - 1,
        "chain": (opening.chain if found.is_planned else opening.previous).hex(),
        "stream": stream.hex(),
        "builds": {"old": opening.builds[0], "new": opening.builds[1]},
        "beyond": None,
    }
    if histories.old is None:
        return _Part(row)
    tail, start = follow_old(old_inputs := histories.old("input", partition), found, sides)
    most = max(1, histories.most // decode_genesis(histories.genesis).partitions)
    beyond = Beyond(old_inputs, most)
    for orphan in orphans_of(old_inputs, tail, start, keep):
        beyond.add(orphan)
    beyond.find_fates(opening.marks, inputs, InputTail(sides.new, found.tip), found.behind)
    find_commands(beyond.listed, histories.before, takeover.given)
    find_earlier(beyond.listed, inputs, found.behind - 1)
    beyond.settle()
    logs = (histories.old("log", partition), log)
    shared = shared_log(*logs, stream, opening, found.is_planned)
    told, outcomes = outcomes_behind(
        logs, stream, shared, opening.offset, lambda job: histories.now_of(partition, job), most
    )
    row |= {"copied": start - 1, "index": shared.number, "chain": shared.chain.hex()}
    row["beyond"] = {  # After a switchover, the old site's log continues as a copy of the new site's.
        "old_records": beyond.counted,
        "old_entries": 0 if found.is_planned else max(0, shared.old - shared.number),
        "new_entries": 0 if found.is_planned else max(0, shared.new - shared.number),
    }
    if found.at < 0:  # Nothing was copied, so no record shows since when the new site is behind.
        return _Part(row, beyond, told, outcomes, None if beyond.counted else 0)
    return _Part(row, beyond, told, outcomes, max(0, beyond.last_at - found.at))


def _told_row(partition: int, row: DivergedOutcome) -> dict[str, Any]:
    now = row.now or None
    place = {"partition": partition, "index": row.number, "job": row.job}
    return {**place, "outcome": row.outcome, "now": now, "verdict": row.verdict}


def time_of(at_ms: int) -> str:
    """Format a record's timestamp as fork reports show it."""
    return rfc3339(max(at_ms, 0) * 10**6, "milliseconds")


def _orphan_row(orphan: Orphan) -> dict[str, Any]:
    source = None
    if orphan.source is not None:
        (topic, partition), at = orphan.source
        source = {"topic": topic, "partition": partition, "offset": at.offset, "ordinal": at.ordinal}
    return {
        "partition": orphan.partition,
        "offset": orphan.offset,
        "kind": orphan.kind,
        "job": orphan.job,
        "source": source,
        "length": orphan.length,
        "sha256": orphan.sha256,
        "at": time_of(orphan.at),
        "counted": orphan.counted,
        "fate": orphan.fate,
        "position": orphan.position or None,
        "command": list(orphan.command) if orphan.command is not None else None,
    }


class ProgressLines:
    """A `Progress` for a fork report, which takes dozens of Kafka requests for each partition.

    It writes at most one line every five seconds, so a quick comparison writes none.
    """

    def __init__(self, write: Callable[[str], None], clock: Callable[[], float] = monotonic) -> None:
        self._write = write
        self._clock = clock
        self._written_at = clock()

    def __call__(self, done: int, total: int) -> None:
        if (now := self._clock()) - self._written_at >= _INTERVAL_S:
            self._written_at = now
            self._write(f"comparing the logs of both sites: {done} of {counted(total, 'partition')}")
