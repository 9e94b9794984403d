"""Runs a takeover, from its checks to the first block that the new site certifies.

All progress is stored in the control topics and logs, so the next attempt resumes one that was killed at any point.

| phase | condition in a partition |
| --- | --- |
| certified | The old site's log has the command's entry (switchover only). |
| copied | The new site's log has it too (switchover only). |
| led | A voter of the new site is the partition leader. |
| serving | That leader has certified a block. An idle partition does so only with its next entry. |
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from contextlib import closing
from datetime import UTC, datetime
from time import monotonic
from typing import Any

from finality.core.errors import Failed, Fenced, FinalityError
from finality.core.interfaces import ActiveSite, RecordReader
from finality.core.log.accept_blocks import Block, LogTip, accept_log, decode_log_record
from finality.core.log.accept_input import Home
from finality.core.plurals import counted
from finality.core.records import COPY, Record
from finality.kafka.client.concurrent_calls import map_concurrently
from finality.kafka.send_command import read_control
from finality.settings import Context
from finality.site.open_site import OpenSite
from finality.site.parties import back_alone
from finality.site.status import tails_of
from finality.site.takeover.epoch_command import carry_over, order, ordered_at
from finality.site.takeover.preconditions import Move, ObservedSite, TakeoverRequest, judge
from finality.site.takeover.query_sites import Sites, ask

Tell = Callable[[str], None]
_POLL_S = 0.1
# The timeouts for a site's response in a switchover and in a failover.
_PLANNED_S = 8.0
_FORCED_S = 3.0
PHASES = ("certified", "copied", "led", "serving")
_BATCH = 2_000


def take_over(
    context: Context, wanted: TakeoverRequest, wait_s: float, tell: Tell, *, dry_run: bool = False
) -> dict[str, Any]:
    """Make a site active, and return the document of `schemas/cli/site-takeover.json`.

    `tell` receives a line for each phase. Raises as `judge` and `order` do, and `Failed` if a partition has no leader
    after `wait_s`.
    """
    sites = Sites(context, _FORCED_S if wanted.forced else _PLANNED_S)
    seen = ask(context, sites)
    move = judge(wanted, seen)
    if dry_run:
        return _document(move, wanted, {}, [], 0)
    new = sites.opened[move.target.site]
    old = sites.opened.get(move.old)
    if not move.is_ordered:
        tell(f"{move.target.site} is taking over from {move.old}, in epoch {move.target.epoch}")
    if not move.planned:
        order_failover(new, move, seen, wanted.fenced)
        if context.failover.is_on:
            _back(new, move, tell)
    # In a switchover, no event is ingested between the epoch command and the moment at which this code sees it
    # replicated. The logs are therefore opened first.
    with closing(_Follower(move, new, old if move.planned else None)) as follower:
        if move.planned and old is not None:
            order(old, move.target)
        is_led = follower.wait(wait_s, tell)
    if not is_led:
        rows = ", ".join(f"{count} {phase}" for phase, count in follower.counts().items())
        raise Failed(
            f"after {wait_s:g} s: {rows} of {counted(new.genesis.partitions, 'partition')}; run the command again to "
            "continue"
        )
    debts = _settle(context, sites, move, wanted, tell)
    began_ms = min(filter(None, (ordered_at(site, move.target) for site in sites.opened.values())), default=0)
    return _document(move, wanted, follower.logs[-1].rows, debts, began_ms)


def order_failover(new: OpenSite, move: Move, seen: Mapping[str, ObservedSite], fenced: str) -> None:
    """Write a failover's epoch command to the new site's control topic. The site then does the rest.

    The topic must first name the previously active site, for the fork report and the failback.
    """
    leads = max(row.leads for row in seen.values() if row.leads is not None)
    if not move.is_ordered and read_control(new.kafka, new.names).last[0] < leads.epoch:
        order(new, leads)
    order(new, move.target, fenced)


def _back(new: OpenSite, move: Move, tell: Tell) -> None:
    """Spare the new site the wait for its lease, because the operator has vouched for the old site."""
    try:
        back_alone(new, move.target.epoch)
    except FinalityError as error:
        tell(f"{new.name} must wait until the witness backs it: {error}")


class _Follower:
    """Follows the logs until the new site is active. `logs` has the old site's, if it is read, and the new site's."""

    def __init__(self, move: Move, new: OpenSite, old: OpenSite | None) -> None:
        self._move = move
        self._new = new
        self._old = old
        self.logs = map_concurrently(lambda site: FollowedLog(site, move.target), filter(None, (old, new)))
        self._told: set[str] = set()
        self._is_passed_on = not move.planned

    def counts(self) -> dict[str, int]:
        """How many partitions have reached each phase."""
        new = self.logs[-1].rows.values()
        found = {name: sum(name in row.at for row in new) for name in ("led", "serving")}
        if not self._move.planned:
            return found
        certified = {"certified": _count(self.logs[0].rows.values())} if len(self.logs) > 1 else {}
        return {**certified, "copied": _count(new), **found}

    def wait(self, wait_s: float, tell: Tell) -> bool:
        """Wait until every partition has a leader, and in a failover also for its first block.

        Returns False if a partition has no leader at the timeout.
        """
        deadline = monotonic() + wait_s
        total = self._new.genesis.partitions
        while True:
            for log in self.logs:
                log.step(_POLL_S / len(self.logs))
            counts = self.counts()
            for phase, count in counts.items():
                if count == total and phase not in self._told:
                    self._told.add(phase)
                    tell(f"{phase}: {total} of {counted(total, 'partition')}")
            if not self._is_passed_on and counts["copied"] == total:
                self._is_passed_on = True
                if self._old is not None:  # Any earlier, a standby would treat the command as a failover.
                    carry_over(self._old, self._new, self._move.target)
                order(self._new, self._move.target)
            if counts["led"] == total and (counts["serving"] == total or self._move.planned):
                return True
            if monotonic() > deadline:
                return counts["led"] == total

    def close(self) -> None:
        """Close the connections."""
        for log in self.logs:
            log.close()


def _count(rows: Any) -> int:
    return sum("passed" in row.at for row in rows)


def _settle(context: Context, sites: Sites, move: Move, wanted: TakeoverRequest, tell: Tell) -> list[dict[str, Any]]:
    """Finish the takeover, and return the steps that are still pending.

    This applies the commands again after a failover, and records the epoch in the other sites' control topics.
    Raises `Fenced` if one of them has another takeover in this epoch or a later one.
    """
    # This loads the fork report and the verifier, which must not delay the epoch command.
    from finality.site.takeover.reapply_commands import give_again_if_retained

    debts = []
    new = sites.opened[move.target.site]
    if not move.planned and (given := give_again_if_retained(new, move.target.epoch)):
        tell(f"reapplied {counted(len(given), 'replicated command')} at the new active site")
    sites.open(context, move.old)
    for name in dict.fromkeys([move.old, *context.sites]):
        if name != new.name and (why := _record_epoch(sites, name, move, wanted)):
            debts.append({"what": f"control topic of {name}", "why": why})
            if name == move.old:
                debts.append({"what": f"sources of {name}", "why": "the number of unread records there is unknown"})
    return debts


def _record_epoch(sites: Sites, name: str, move: Move, wanted: TakeoverRequest) -> str:
    """Write the epoch command to another site's control topic. Return why that is not possible now, or ""."""
    if name not in sites.opened:
        return sites.troubles[name]
    try:
        order(sites.opened[name], move.target, None if move.planned else wanted.fenced)
    except Fenced:
        raise  # That site knows of a later takeover, so the target of this one is not active.
    except FinalityError as error:
        return str(error)
    return ""


def _document(
    move: Move, wanted: TakeoverRequest, rows: dict[int, Reached], debts: list[dict[str, Any]], began_ms: int
) -> dict[str, Any]:
    """Build the result of `take_over`. Its times come from the log records."""
    phases = []
    for name in ("led", "serving"):
        times = [row.at[name] for row in rows.values() if name in row.at]
        if times:
            at = datetime.fromtimestamp(max(times) / 1000, UTC).isoformat(timespec="milliseconds")
            phases.append({"name": name, "at": at, "ms": max(times) - began_ms, "partitions": len(times)})
    return {
        "ok": True,
        "kind": "planned" if move.planned else "forced",
        "from": move.old,
        "to": move.target.site,
        "epoch": move.target.epoch,
        "generation": move.target.generation,
        "fenced": wanted.fenced,
        "ordered": bool(rows),
        "phases": phases,
        "partitions": [{"partition": number, **_times(row, began_ms)} for number, row in sorted(rows.items())],
        "debts": debts,
    }


def _times(row: Reached, began_ms: int) -> dict[str, int | None]:
    return {f"{name}_ms": row.at[name] - began_ms if name in row.at else None for name in ("led", "serving")}


class Reached:
    """The progress of one partition. `at` maps `passed`, `led` and `serving` to the time of their record, in ms."""

    def __init__(self, tip: LogTip, home: Home, target: ActiveSite) -> None:
        self._tip = tip
        self._home = home
        self._target = target
        self.at: dict[str, int] = {}
        if self._is_passed(tip):
            self.at["passed"] = 0  # It happened before the records that were read.

    def look_back(self, records: Iterable[Record]) -> None:
        """Find the time of each takeover phase in log records that were written before tracking began."""
        if "passed" in self.at:
            for record in records:
                self._note(record)

    def read(self, record: Record) -> None:
        """Process the next log record."""
        copied = any(name == COPY for name, _ in record.headers)
        answer = accept_log(record.value, self._tip, self._home, copied)
        if isinstance(answer, str):
            return
        self._tip = answer
        if self._is_passed(answer):
            self.at.setdefault("passed", record.timestamp)
            self._note(record)

    def _is_passed(self, tip: LogTip) -> bool:
        return tip.epoch >= self._target.epoch

    def _note(self, record: Record) -> None:
        """Record the phases that a record proves, if the new site wrote it in the new epoch."""
        row = decode_log_record(record.value)
        if row is None or row.epoch < self._target.epoch or any(name == COPY for name, _ in record.headers):
            return
        self.at.setdefault("led", record.timestamp)
        if isinstance(row, Block):
            self.at.setdefault("serving", record.timestamp)


class FollowedLog:
    """Follows all partitions of a site's log, starting shortly before its end."""

    def __init__(self, site: OpenSite, target: ActiveSite) -> None:
        self.rows: dict[int, Reached] = {}
        starts = {}
        for partition, (tip, records) in tails_of(site).items():
            self.rows[partition] = Reached(tip, site.home, target)
            self.rows[partition].look_back(records)
            starts[partition] = records[-1].offset + 1 if records else 0
        self._reader: RecordReader = site.reader("log", starts)

    def step(self, wait_s: float) -> None:
        """Read new records, waiting at most `wait_s`."""
        for record in self._reader.poll(_BATCH, wait_s):
            self.rows[record.partition].read(record)

    def close(self) -> None:
        """Close the connection."""
        self._reader.close()
