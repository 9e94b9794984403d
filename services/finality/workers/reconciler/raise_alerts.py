"""Derives the system alerts of one partition from this replica's state. `core/alerts.py` lists their names.

A quarantined replica knows only that a quorum computed a different result, and not which side is wrong. The alert
therefore says that the majority may be wrong, and nothing is repaired automatically.

Entries that wait too long are a stall. Its cause is found by checking, in order, whether the vote store is reachable,
this process has time to vote, enough voters are alive, enough of them agree, there is a leader, and enough of them have
reached those entries. The lease holder raises this alert, or every replica if there is no lease holder.

A process that is busy reads the vote store rarely. What it has read is then too old to blame another voter or a clock.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

from finality.core.alerts import Alert
from finality.core.log.genesis import Voters
from finality.core.plurals import counted
from finality.core.quorum.replica import Replica
from finality.core.quorum.votes import HashAtIndex, PartitionView, quorum_clock, quorum_index
from finality.workers.reconciler.reader_liveness import WINDOW_NS

_CLOCK_NS = 5_000_000_000  # the tolerated clock skew; the clocks in the rows are up to a second old
_TWIN_NS = 60 * 10**9  # A rolling restart may overlap two processes for this long.
_TWIN_SILENT_NS = 15 * 10**9


class _Twin(NamedTuple):
    """Another process of the same voter: its last clock, and when it was first and last seen (monotonic ns)."""

    clock_ns: int
    first: int
    last: int


class Alarms:
    """Computes one partition's alerts. `name` is the voter ID, and `stall_ms` is how long entries may wait.

    `redis_trouble` returns the vote store's last error, and `is_backed` whether the site may publish.
    """

    __slots__ = (
        "_busy_until",
        "_index",
        "_is_backed",
        "_looked_at",
        "_name",
        "_redis_trouble",
        "_replica",
        "_since",
        "_stale_until",
        "_stall_ns",
        "_twin",
        "_unread",
    )

    def __init__(
        self,
        replica: Replica,
        name: str,
        stall_ms: int,
        redis_trouble: Callable[[], str] = str,
        is_backed: Callable[[], bool] = lambda: True,
    ) -> None:
        self._is_backed = is_backed
        self._redis_trouble = redis_trouble
        self._replica = replica
        self._name = name
        self._stall_ns = stall_ms * 1_000_000
        self._index = -1
        self._since = 0
        self._twin: _Twin | None = None
        self._looked_at: int | None = None
        self._stale_until = 0  # until when the other voters' clocks may be from before a long step
        self._busy_until = 0
        self._unread = 0

    def note_slow_fold(self, unread: int, now: int) -> None:
        """Record that folding has kept this process from voting. It has yet to read `unread` input records."""
        self._busy_until = now + self._stall_ns
        self._unread = unread

    def note_own_row(self, view: PartitionView, boot: str, now: int) -> None:
        """Notice when a process with another boot ID has written this voter's row in Redis."""
        row = view.rows.get(self._name)
        twin = self._twin
        if row is None or row.boot == boot or (twin is not None and twin.clock_ns == row.clock_ns):
            return
        first = twin.first if twin is not None and now - twin.last <= _TWIN_SILENT_NS else now
        self._twin = _Twin(row.clock_ns, first, now)

    def look(
        self, view: PartitionView | None, clocks: Mapping[str, int], speaks: bool, wall: int, now: int
    ) -> list[Alert]:
        """Return the partition's system alerts that are open now.

        `clocks` has the live voters' clocks, and `wall` is in ns UTC. `speaks` is true if no other process holds the
        lease.
        """
        replica = self._replica
        voters = replica.tip.voters_of(replica.home.site)
        clocks = {**clocks, self._name: wall}  # This voter runs, however old its own row is.
        if self._looked_at is not None and now - self._looked_at > WINDOW_NS:
            self._stale_until = now + WINDOW_NS
        self._looked_at = now
        if replica.quarantine is not None:
            return [self._quarantined()]
        if not replica.window or replica.tip.index != self._index or not replica.agrees:
            self._index = replica.tip.index
            self._since = now
        found = self._duplicate(now)
        if voters is None or replica.tip.active != replica.home:
            return found
        if now >= self._stale_until:
            found += self._clock(quorum_clock(clocks, voters.voters, voters.quorum), wall)
        if speaks and now - self._since > self._stall_ns:
            found.append(self._stalled(view, clocks, voters, now))
        return found

    def site_wide(self, warnings: Sequence[str]) -> list[Alert]:
        """Return an alert for the first warning of each kind. A warning starts with the name of its alert."""
        site = self._replica.home.site
        found: dict[str, Alert] = {}
        for line in warnings:
            if line.startswith("SITE_UNAVAILABLE"):
                alert = Alert("SITE_UNAVAILABLE", site, self._name, 0, line.split()[1], line)
            else:
                cause = "READER"
                alert = Alert("RETENTION", site, self._name, 0, cause, line)
            found.setdefault(alert.name, alert)
        return list(found.values())

    def waits_ns(self, now: int) -> int:
        """Return how long entries have waited without any being certified.

        Its precision is the interval between `look` calls.
        """
        return now - self._since if self._replica.window and self._since else 0

    def _alert(self, name: str, cause: str, text: str, index: int = 0, position: int = 0) -> Alert:
        site = self._replica.home.site
        partition = self._replica.partition
        line = f"{name}: {site} partition {partition}, {self._name}: {text}"
        return Alert(name, site, self._name, partition, cause, line, index, position)

    def _quarantined(self) -> Alert:
        left = self._replica.quarantine
        assert left is not None
        whose = "read different input" if left.cause == "INPUT" else "computed a different result from the same input"
        text = (
            f"a quorum certified different entries from index {left.number} on (input position {left.position}); this "
            f"replica {whose} ({left.cause}) and no longer votes. The majority may be wrong: run 'finality verify "
            f"--partition {self._replica.partition}', then fix and restart the faulty replica"
        )
        return self._alert("QUARANTINED", left.cause, text, left.number, left.position)

    def _duplicate(self, now: int) -> list[Alert]:
        twin = self._twin
        if twin is None or twin.last - twin.first <= _TWIN_NS or now - twin.last > _TWIN_SILENT_NS:
            return []
        text = (
            f"two processes have been running as the voter {self._name} for over a minute, and count as one in the "
            "quorum; stop one of them, or give it its own --replica. 'finality site status' lists both"
        )
        return [self._alert("DUPLICATE_VOTER", "PROCESS", text)]

    def _clock(self, quorum_ns: int | None, wall: int) -> list[Alert]:
        if quorum_ns is None or abs(wall - quorum_ns) <= _CLOCK_NS:
            return []
        seconds = (wall - quorum_ns) / 1e9
        cause, word = ("FAST", "ahead of") if seconds > 0 else ("SLOW", "behind")
        text = (
            f"this machine's clock is {abs(seconds):.0f} s {word} the quorum's; correct it. Log time follows the quorum"
        )
        return [self._alert("CLOCK", cause, text)]

    def _stalled(self, view: PartitionView | None, clocks: Mapping[str, int], voters: Voters, now: int) -> Alert:
        alive = [voter for voter in voters.voters if voter in clocks]
        silent = ", ".join(voter for voter in voters.voters if voter not in clocks)
        first = self._replica.window[0]
        if view is None:
            cause = "REDIS"
            why = self._redis_trouble() or "Redis has given no answer"
        elif now < self._busy_until:
            cause = "BUSY"
            why = (
                f"this voter is busy with its input ({counted(self._unread, 'record', grouped=True)} left); leave it "
                "running, because a restart repeats that work"
            )
        elif len(alive) < voters.quorum:
            cause = "VOTERS"
            why = f"{counted(len(alive), 'voter')} running, but the quorum is {voters.quorum}; start {silent}"
        elif not self._is_backed():
            cause = "BACKING"
            why = "the site is not backed; check its connections to the witness and to the other site's Redis"
        elif _is_split(view, voters):
            cause = "SPLIT"
            why = (
                "the voters computed different results and no quorum agrees; keep them running, and compare their "
                "releases"
            )
        elif view.lease is None:
            cause = "LEADER"
            why = "no voter can become leader; check the other system alerts"
        elif len(behind := self._behind(view, alive, first.number)) > len(alive) - voters.quorum:
            cause = "BEHIND"
            why = (
                f"the quorum needs a voter that is running but has not reached that entry; wait for {', '.join(behind)}"
                f" to catch up{f', or start {silent}' if silent else ''}"
            )
        else:
            cause = "LOG"
            why = "written blocks cannot be read back from the certified log; check the brokers"
        text = (
            f"{counted(len(self._replica.window), 'entry', 'entries')} waiting since index {first.number}: {why} "
            f"({cause})"
        )
        return self._alert("STALLED", cause, text, first.number, first.position)

    def _behind(self, view: PartitionView, alive: list[str], index: int) -> list[str]:
        """Return the other live voters that have not voted at this index or a later one."""
        return [voter for voter in alive if voter != self._name and quorum_index(view.rows, (voter,), 1) < index]


def _is_split(view: PartitionView, voters: Voters) -> bool:
    """Whether enough voters have voted at some index, but no result there has a quorum."""
    facts: defaultdict[int, Counter[HashAtIndex]] = defaultdict(Counter)
    for replica, row in view.rows.items():
        if replica in voters.voters:
            for vote in row.votes:
                facts[vote.index][vote.fact] += 1
    return any(said.total() >= voters.quorum > max(said.values()) for said in facts.values())
