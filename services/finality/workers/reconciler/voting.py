"""Exchanges a reconciler's votes, proposals and leases with Redis, and acts on the responses."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from finality.core.errors import Retry
from finality.core.interfaces import ActiveSite
from finality.core.metrics import Spread
from finality.core.quorum.replica import Replica
from finality.core.quorum.votes import PartitionView, Proposal, ProposeWrite, Vote, VoterState, VoteWrite, Write
from finality.workers.reconciler.leader import Identity, Role
from finality.workers.reconciler.partition_state import PartitionContext
from finality.workers.reconciler.write_ticks_and_commands import InputWriter

if TYPE_CHECKING:
    from finality.workers.reconciler.loop import ReconcilerInterfaces, ReconcilerOptions


_FIRST_RETRY_NS = 2_000_000  # The other voters got the same records at the same time, so their votes are close behind.


class Voting:
    """Exchanges one reconciler's votes, proposals and leases with Redis.

    `due_at` is the earliest time of the next exchange outside the periodic check of all partitions. `times` measures
    how long blocks waited for a quorum.
    """

    def __init__(
        self, me: Identity, ports: ReconcilerInterfaces, options: ReconcilerOptions, writer: InputWriter
    ) -> None:
        self._me = me
        self._ports = ports
        self._options = options
        self._writer = writer
        self.due_at = -(2**62)
        self.times = Spread()

    def step(self, places: Mapping[int, PartitionContext], is_round: bool, now: int) -> None:
        """Exchange votes with Redis: for all partitions if `is_round` (the periodic check) is true, and otherwise only
        for partitions that wait for a quorum.
        """
        if not is_round:
            if now < self.due_at:
                return
            places = {number: place for number, place in places.items() if place.awaits_votes}
            places = {number: place for number, place in places.items() if not self._publish_alone(place, now)}
        if places:
            has_news = any(place.voted != place.seat.replica.number for place in places.values())
            pause = self._options.busy_exchange_ms * 1_000_000
            was_quiet = now - self.due_at >= pause
            self.due_at = now + (min(pause, _FIRST_RETRY_NS) if has_news and was_quiet else pause)
            self._exchange(places, now)

    def _publish_alone(self, place: PartitionContext, now: int) -> bool:
        """Publish a block without contacting Redis if this is the site's only voter, and return whether one was
        published.

        A sole voter is its own quorum, and needs Redis only to renew its lease.
        """
        view = place.seat.with_sole_vote(place.view) if place.view is not None else None
        if view is None or not place.claim.holds(view) or not place.claim.is_fit(now) or not self._ports.is_backed():
            return False
        if _is_over(place.seat.replica, self._ports.others.newest()) or not place.seat.publish(view, now):
            return False
        self.times.add((self._ports.clock.monotonic_ns() - now) / 1e9)
        return True

    def _exchange(self, places: Mapping[int, PartitionContext], now: int) -> None:
        wall = self._ports.clock.wall_ns()
        elsewhere = self._ports.others.newest()
        writes: list[Write] = []
        reads: dict[int, Sequence[str]] = {}
        for partition, place in places.items():
            replica = place.seat.replica
            place.voted = replica.number
            voters = replica.tip.voters_of(replica.home.site)
            if voters is None:
                continue
            reads[partition] = voters.voters
            place.claim.is_over = _is_over(replica, elsewhere)
            lease = place.claim.write(place.view, place.clocks.moving(now), place.seat.take_lost_term(), now)
            if lease is not None:
                writes.append(lease)
                if lease.verb == "release":
                    place.seat.step_down()
                    place.view = None
            if replica.home not in (replica.tip.active, replica.input.active):
                # At a standby, the lease only selects who flushes the state, and the row only shows verification
                # progress.
                writes += self._attest(partition, place, None, now, wall)
                continue
            proposal = place.seat.proposal()
            if proposal is None and place.claim.holds(place.view):
                proposal = place.succession.proposal()
            if proposal is not None and place.asked[0] != replica.tip.index:
                place.asked = (replica.tip.index, now)
            known = place.view.proposal if place.view is not None else None
            if proposal is not None and proposal != known:
                writes.append(ProposeWrite(partition, proposal))
            writes += self._attest(partition, place, proposal or known, now, wall)  # A future voter votes too.
        if not reads:
            return
        self._ports.probe.at("ballots.exchange", -1)
        views = self._ports.ledger.exchange(writes, reads)
        self._ports.probe.at("ballots.exchanged", -1)
        for partition in reads:
            place = places[partition]
            place.view = views.get(partition) if views is not None else None
            if place.view is not None:
                self._decide(place, place.view, now)

    def _attest(
        self, partition: int, place: PartitionContext, proposal: Proposal | None, now: int, wall: int
    ) -> list[Write]:
        """Return the write of this replica's row, if Redis does not have its votes yet or its clock is due (every
        second).

        The replica votes at the proposed index, because a quorum must form at one index. While entries are uncertified,
        it also votes for its own last entry, which usually gives a quorum without waiting for a proposal. Both votes
        are written together, so that many of one kind cannot evict the other.
        """
        seat = place.seat
        row = place.view.rows.get(self._me.replica) if place.view is not None else None
        is_due = now - place.clock_at >= self._options.clock_ms * 1_000_000
        is_open = bool(seat.replica.window) and seat.replica.home in (
            seat.replica.tip.active,
            seat.replica.input.active,
        )
        said = (seat.standing() if is_due or is_open else None, seat.vote(proposal))
        votes = {vote.index: vote for vote in said if vote is not None}
        if is_due:
            place.clock_at = now
        elif all(row is not None and _is_said(vote, row, self._me.sign is not None) for vote in votes.values()):
            return []
        return [VoteWrite(partition, tuple([seat.signed(vote) for vote in votes.values()]), wall)]

    def _decide(self, place: PartitionContext, view: PartitionView, now: int) -> None:
        seat = place.seat
        place.clocks.look(view.rows, now)
        place.alarms.note_own_row(view, self._me.boot, now)
        place.claim.look(view, now)
        if not place.claim.holds(view):
            if seat.role is not Role.FOLLOWER:
                seat.step_down()
            return
        if not place.claim.is_fit(now):
            return
        if seat.replica.tip.active != seat.replica.home:
            self._succeed(place, view, now)
            return
        seat.stand(now, seat.replica.tip.epoch)
        if self._ports.is_backed() and seat.publish(view, now):
            self.times.add((self._ports.clock.monotonic_ns() - place.asked[1]) / 1e9)

    def _succeed(self, place: PartitionContext, view: PartitionView, now: int) -> None:
        """Take the next failover step, if this site is to become active."""
        seat = place.seat
        succession = place.succession
        if seat.role is Role.LEADER:
            seat.step_down()  # The log has been transferred to another site.
        order = succession.lacks
        entry = succession.entry
        if order is not None:
            with suppress(Retry):
                self._writer.append(place, order, now)
        elif entry is not None:
            proof = succession.proof(seat.votes_for(view, entry.number))
            if proof is not None:
                seat.stand(now, seat.replica.input.epoch, proof)


def _is_over(replica: Replica, elsewhere: ActiveSite | None) -> bool:
    """Whether another site is active in an epoch that this replica's input has not reached."""
    return (
        elsewhere is not None
        and elsewhere.epoch > replica.input.epoch
        and (elsewhere.site, elsewhere.generation) != replica.home
    )


def _is_said(vote: Vote, row: VoterState, signs: bool) -> bool:
    """Whether writing the vote would change nothing, because the row has it or has a conflict at or before
    its index.
    """
    if row.conflict is not None and row.conflict.index <= vote.index:
        return True
    return any(
        known.index == vote.index and known.fact == vote.fact and (known.signature or not signs) for known in row.votes
    )
