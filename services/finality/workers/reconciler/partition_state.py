"""Holds a reconciler's state for one partition, and computes that partition's metrics."""

from __future__ import annotations

from dataclasses import dataclass, field

from finality.core.log.accept_input import Home
from finality.core.metrics import MetricSample
from finality.core.quorum.votes import PartitionView
from finality.workers.reconciler.failover import Succession
from finality.workers.reconciler.flusher import Flusher
from finality.workers.reconciler.leader import Leadership, Role
from finality.workers.reconciler.lease import LeaseHolder
from finality.workers.reconciler.raise_alerts import Alarms
from finality.workers.reconciler.reader_liveness import Liveness
from finality.workers.reconciler.voter_clocks import Clocks


@dataclass(slots=True, eq=False)
class PartitionContext:
    """A reconciler's state for one partition.

    - `feeds` tracks the input and log readers. `view` is the last response from Redis.
    - `asked` is the accepted index at which the next block was first proposed, and the time of that proposal.
    - `has_news` is true if records have arrived since the last step.
    - `voted` is the last entry that had been computed at the last vote exchange.
    """

    seat: Leadership
    feeds: tuple[Liveness, Liveness]
    claim: LeaseHolder
    alarms: Alarms
    flusher: Flusher | None
    succession: Succession
    clocks: Clocks = field(default_factory=Clocks)
    view: PartitionView | None = None
    clock_at: int = -(2**62)
    tick_at: int = -(2**62)
    inject_at: int = -(2**62)
    injected: tuple[int, int] = (0, 0)
    asked: tuple[int, int] = (-1, 0)
    has_news: bool = True
    voted: int = 0

    @property
    def is_awake(self) -> bool:
        """Whether the partition needs attention in every step of the loop, and not only in the periodic check of all
        partitions.

        Waiting for a block to be read back does not count, unless the leader already has entries for the next one.
        """
        seat = self.seat
        flusher = self.flusher
        return (
            self.has_news
            or (seat.role is Role.LEADER and seat.has_more)
            or (seat.role is Role.FOLLOWER and self.awaits_votes)
            or seat.role is Role.CANDIDATE
            or (flusher is not None and flusher.is_comparing)
        )

    @property
    def awaits_votes(self) -> bool:
        """Whether the next block needs a vote exchange.

        A sole voter needs none while a block is in flight. A follower that has voted for its last entry waits for a
        proposal only if the next block must end earlier. If the leader lags, the follower responds to its proposal in
        the next round.
        """
        replica = self.seat.replica
        if not replica.window or replica.home not in (replica.tip.active, replica.input.active):
            return False
        if self.seat.role is Role.LEADER and not self.seat.has_more:
            return False
        if self.seat.role is Role.FOLLOWER and self.voted == replica.number and not self.claim.holds(self.view):
            return replica.certifiable(replica.number) != replica.number
        voters = replica.tip.voters_of(replica.home.site)
        return self.seat.is_idle or (voters is not None and len(voters.voters) > 1)

    def is_calm(self, active: Home | None) -> bool:
        """Whether this process holds the lease and is either the leader or at a standby site.

        `active` is the active site according to the control topic.
        """
        if not self.claim.holds(self.view):
            return False
        replica = self.seat.replica
        return self.seat.role is Role.LEADER or replica.home not in (active, replica.tip.active, replica.input.active)

    def metrics(self, now: int) -> list[MetricSample]:
        """Return the partition's metrics. `now` is in monotonic ns."""
        replica = self.seat.replica
        state = replica.fold.state
        found = {
            "finality_input_position": replica.input.position,
            "finality_folded_entries": replica.number,
            "finality_certified_entries": replica.tip.index,
            "finality_waiting_seconds": self.alarms.waits_ns(now) / 1e9,
            "finality_leads": int(self.seat.role is Role.LEADER),
            "finality_quarantined": int(replica.quarantine is not None),
            "finality_jobs_open": state.count_open_jobs(),
            "finality_jobs_remembered": len(state.tombstones),
            "finality_blocks_written_total": self.seat.appended,
        }
        for name, feed in zip(("input", "log"), self.feeds, strict=True):
            if (lag := feed.lag) is not None:
                found[f"finality_{name}_lag_records"] = lag
        voters = replica.tip.voters_of(replica.home.site)
        if voters is not None:
            found["finality_voters_needed"] = voters.quorum
        if voters is not None and self.view is not None:  # Only Redis shows which voters are alive.
            moving = self.clocks.moving(now)
            found["finality_voters_alive"] = sum(voter in moving for voter in voters.voters)
        samples = [MetricSample(name, value, (str(replica.partition),)) for name, value in found.items()]
        samples.append(
            MetricSample(
                "finality_accelerator", int((fast := replica.fold.fast) is not None), (str(replica.partition),)
            )
        )
        for path, count in () if fast is None else (("accelerator", fast.accelerated), ("python", fast.fallbacks)):
            samples.append(MetricSample("finality_folded_events_total", count, (str(replica.partition), path)))
        return samples + state.tenants.metrics(replica.partition)
