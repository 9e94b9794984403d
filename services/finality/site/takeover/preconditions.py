"""Checks whether a site may take over. It does no I/O, and each rejection has its exit code and advice."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from finality.core.errors import DependencyError, Failed, IntegrityFault, UsageError
from finality.core.interfaces import ActiveSite
from finality.core.plurals import counted
from finality.site.status_lines import quorum_advice

RECENT_S = 3600.0  # For this long, repeating a command resumes its takeover and never reverses it.
FIRST_FOLD = 2


class TakeoverRequest(NamedTuple):
    """The requested switchover (`planned`) or failover (`forced`).

    `to` is the target site, or "" for the other one. `fenced` describes how the old site was stopped. `behind` and
    `behind_s` are the largest acceptable replication lag, in records and in seconds.
    """

    planned: bool
    forced: bool
    to: str = ""
    fenced: str = ""
    accept_fork: bool = False
    behind: int = 10_000
    behind_s: float = 30.0


class ObservedSite(NamedTuple):
    """The observed state of one site.

    - `trouble`: why it is unreachable, or "".
    - `leads`: the active site according to its control topic.
    - `age_s`, `is_forced`: the age of that epoch command, and whether it was a failover.
    - `epoch`, `fold`: those of its log, in the partition that is furthest behind.
    - `generation`: that of its topics.
    - `voters`: its live voters, each with the newest fold version that it supports.
    - `lag`: its replication lag in records and seconds, or None if that is unknown.
    - `before`, `before_generation`: the site that was active before `leads`, and the generation of its topics then.
    - `is_member`: whether the log lists voters for this site.
    - `has_missed_takeover`: whether `leads` comes from the log, because the control topic does not record it.
    - `catching_up`: its voters whose process is running, but which do not vote yet.
    """

    trouble: str = ""
    leads: ActiveSite | None = None
    age_s: float = 0.0
    is_forced: bool = False
    epoch: int = 1
    fold: int = FIRST_FOLD
    generation: int = 1
    quorum: int = 1
    voters: Mapping[str, int] = {}
    quarantined: str = ""
    is_mirrored: bool = False
    lag: tuple[int, float] | None = (0, 0.0)
    before: str = ""
    is_member: bool = True
    has_missed_takeover: bool = False
    catching_up: tuple[str, ...] = ()
    before_generation: int = 0


class Move(NamedTuple):
    """The takeover to perform. `is_ordered` is true if an earlier attempt wrote the command, which this one resumes."""

    old: str
    target: ActiveSite
    planned: bool
    is_ordered: bool


def judge(wanted: TakeoverRequest, seen: Mapping[str, ObservedSite]) -> Move:
    """Return the takeover to perform.

    Raises `UsageError`, `DependencyError`, `Failed` or `IntegrityFault` to reject it.
    """
    if wanted.planned == wanted.forced:
        raise UsageError(
            "specify either --planned or --forced, or use 'finality site switchover' or 'finality site failover'"
        )
    known = [row.leads for row in seen.values() if row.leads is not None]
    if not known:
        raise DependencyError(next(row.trouble for row in seen.values()))
    newest = max(known)
    rivals = {row[1:] for row in known if row.epoch == newest.epoch}
    if len(rivals) > 1:
        names = " and ".join(sorted(f"{site}.g{generation}" for site, generation in rivals))
        raise IntegrityFault(
            "EPOCH_FORKED", f"the control topics list {names} for epoch {newest.epoch}; see 'finality site fork'"
        )
    ordered_s = min((row.age_s for row in seen.values() if row.leads == newest), default=0.0)
    target = wanted.to or _other(newest, seen, ordered_s)
    if target not in seen:
        raise UsageError(f"unknown site {target!r}; use one of {', '.join(seen)}")
    goes_on = newest.epoch > 1 and ordered_s < RECENT_S
    if target == newest.site:
        is_unrecorded = any(row.has_missed_takeover or row.leads not in (None, newest) for row in seen.values())
        if not goes_on and not is_unrecorded and seen[target].epoch >= newest.epoch:
            raise UsageError(f"{target} is already active, in epoch {newest.epoch}")
        before = [row.before for row in seen.values() if row.leads == newest and row.before in seen]
        old = next(iter(before), "") or next((name for name in seen if name != target), target)
        was_forced = any(row.is_forced for row in seen.values() if row.leads == newest)
        return Move(old, newest, wanted.planned and not was_forced, is_ordered=True)
    move = Move(newest.site, ActiveSite(newest.epoch + 1, target, seen[target].generation), wanted.planned, False)
    replaced = {(row.before, row.before_generation) for row in seen.values() if row.leads == newest and row.is_forced}
    _check_target(move, seen[target], is_archive=(target, seen[target].generation) in replaced)
    if newest.site not in seen:
        raise UsageError(f"the active site {newest.site} is not in the configuration; add it, even if it is lost")
    under_way = seen[newest.site]
    if not under_way.trouble and under_way.epoch < newest.epoch:
        raise Failed(
            f"{newest.site} is still taking over; to finish that first, run the command again with --to {newest.site}"
        )
    (_check_planned if wanted.planned else _check_forced)(wanted, move, seen)
    return move


def _other(newest: ActiveSite, seen: Mapping[str, ObservedSite], ordered_s: float) -> str:
    others = [name for name in seen if name != newest.site]
    if len(others) != 1:
        raise UsageError(f"specify the site to make active: --to {' or --to '.join(others) or 'SITE'}")
    if newest.epoch > 1 and ordered_s < RECENT_S:
        raise UsageError(
            f"{newest.site} took over {ordered_s:.0f} s ago; use --to {newest.site} to finish that takeover, or --to "
            f"{others[0]} to switch again"
        )
    return others[0]


def _check_target(move: Move, target: ObservedSite, is_archive: bool) -> None:
    name = move.target.site
    if target.trouble:
        raise DependencyError(f"{name} cannot take over: {target.trouble}")
    if not target.is_member:
        raise Failed(f"{name} is not a site of this installation yet; run 'finality site add {name}', and start it")
    if target.is_mirrored:
        raise Failed(
            f"{name} is fed by an external mirror, so Finality cannot tell which records were not replicated; "
            "replicate with 'finality run copier' instead"
        )
    if target.quarantined:
        raise IntegrityFault("QUARANTINED", f"{name} computed different results: {target.quarantined}")
    if target.fold < FIRST_FOLD:
        raise Failed(f"{name} cannot take over until the upgrade is complete; see 'finality site status'")
    if len(target.voters) < target.quorum and is_archive:
        raise Failed(f"{name} is an archive since the failover; run 'finality site failback --prepare --to {name}'")
    if len(target.voters) < target.quorum:
        running = counted(len(target.voters) + len(target.catching_up), "running voter")
        state = f"but its quorum is {target.quorum}"
        if target.catching_up:
            state = f"but only {len(target.voters)} can vote yet, and its quorum is {target.quorum}"
        advice = quorum_advice(name, target.quorum - len(target.voters), target.catching_up)
        raise Failed(f"{name} has {running}, {state}; {advice}")


def _check_planned(wanted: TakeoverRequest, move: Move, seen: Mapping[str, ObservedSite]) -> None:
    old = seen[move.old]
    target = seen[move.target.site]
    if old.trouble:
        raise DependencyError(
            f"the active site {move.old} is unreachable ({old.trouble}); if it is lost, use 'finality site failover'"
        )
    if target.lag is None:
        raise Failed(
            f"{move.target.site} has no replicated data yet; start 'finality run copier --from {move.old} --site "
            f"{move.target.site}'"
        )
    records, seconds = target.lag
    if records > wanted.behind or seconds > wanted.behind_s:
        raise Failed(
            f"{move.target.site} is {counted(records, 'record')} ({seconds:.0f} s) behind, and no site would be "
            f"active until it catches up; wait, or use --behind {records}"
        )


def _check_forced(wanted: TakeoverRequest, move: Move, seen: Mapping[str, ObservedSite]) -> None:
    if not (wanted.fenced or wanted.accept_fork):
        raise UsageError(
            f"specify how {move.old} was stopped (--fenced 'power off'), or use --accept-fork if it may still be "
            "running; both sites may then write, and the old site's extra records are recovered later"
        )
    old = seen[move.old]
    if not old.trouble and old.voters and not wanted.accept_fork:
        raise Failed(
            f"{move.old} is reachable and has running voters ({', '.join(sorted(old.voters))}); use 'finality site "
            "switchover', stop them, or add --accept-fork"
        )
