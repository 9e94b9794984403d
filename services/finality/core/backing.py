"""The rules of the lease that backs the active site. This module does no I/O and reads no clock.

Three *parties*, the Redis of each site and the witness, each store one `Grant`, which changes only by compare-and-set.
A site is *backed* while two of them have renewed its lease. No decision compares the clocks of two machines:

- A process that sees a new renewal knows that it was written after its previous request to that party was sent. It
  trusts the party for `LEASE_S` from that moment.
- Another site takes a party only after it has seen the same renewal there for `LEASE_S + MARGIN_S`.

Two majorities share a party, so two sites are never backed at once. A party that restarts has a grant without a holder,
which every site must wait for like any other.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import NamedTuple

import msgspec
from msgspec.structs import replace

LEASE_S = 10.0
MARGIN_S = 3.0
MAJORITY = 2
WITNESS = "_witness"  # This is not a valid name for a site, and the other parties have the names of their sites.


class Position(msgspec.Struct, frozen=True):
    """The end of the active site's input log at the time `at_ms` of its own clock. `ends` may lack partitions."""

    at_ms: int
    ends: dict[int, int] = {}


class Grant(msgspec.Struct, frozen=True, omit_defaults=True):
    """What a party stores.

    - `token` is random, and changes with each renewal and each change of `holder`.
    - `is_renewed` is false until a quorum of the holder's voters has renewed the lease.
    - `voters` have asked for the next renewal.
    - `epoch` and `position` are those of the last renewal.
    - `stopped_until_ms` and `paused_until_ms` suspend failover after an orderly stop and by a command. They are UTC.
    - `alone_in` is the epoch in which a person has backed the site that this party belongs to, or 0.
    """

    token: str
    holder: str = ""
    is_renewed: bool = False
    voters: tuple[str, ...] = ()
    epoch: int = 0
    position: Position | None = None
    stopped_until_ms: int = 0
    paused_until_ms: int = 0
    alone_in: int = 0


class Sight(NamedTuple):
    """What one process knows about one party. The times are monotonic.

    `since_s` is when the grant's token was first received. `asked_s` is when the latest request was sent, or None if
    that request failed. The party backs the grant's holder until `trusted_until_s`.
    """

    grant: Grant = Grant("")
    since_s: float = float("inf")
    asked_s: float | None = None
    trusted_until_s: float = float("-inf")

    def answered(self, grant: Grant, sent_s: float, received_s: float) -> Sight:
        """Return the sight after a response.

        A change that follows a failed request is no renewal, because the party may have restarted with old data.
        """
        if grant.token == self.grant.token:
            return Sight(grant, min(self.since_s, received_s), sent_s, self.trusted_until_s)
        if grant.is_renewed and self.asked_s is not None:
            return Sight(grant, received_s, sent_s, self.asked_s + LEASE_S)
        if grant.is_renewed and grant.holder == self.grant.holder:
            return Sight(grant, received_s, sent_s, self.trusted_until_s)
        return Sight(grant, received_s, sent_s)

    def failed(self) -> Sight:
        """Return the sight after a request that got no response."""
        return self._replace(asked_s=None)

    @property
    def unchanged_s(self) -> float:
        """How long the party is known to have had no renewal."""
        return 0.0 if self.asked_s is None else max(self.asked_s - self.since_s, 0.0)

    @property
    def is_free(self) -> bool:
        """Whether no process can still trust the party's last renewal, so that any site may take it."""
        return self.unchanged_s >= LEASE_S + MARGIN_S


class Applicant(NamedTuple):
    """A voter that asks for its site's lease.

    `succeeds` is true if the other site has handed the log over in a switchover, and has thereby given its lease up.
    """

    site: str
    epoch: int
    voter: str
    quorum: int
    succeeds: bool = False


def has_majority(sights: Iterable[Sight], site: str, now_s: float) -> bool:
    """Whether two parties back a site."""
    return sum(row.grant.holder == site and now_s < row.trusted_until_s for row in sights) >= MAJORITY


def is_backed(sights: Mapping[str, Sight], site: str, now_s: float) -> bool:
    """Whether two parties or a person back a site."""
    return bool(sights[site].grant.alone_in) or has_majority(sights.values(), site, now_s)


def has_lapsed(sights: Mapping[str, Sight], site: str) -> bool:
    """Whether a site is known not to be backed, which a process that reaches only one party cannot know."""
    if sights[site].grant.alone_in and sights[site].asked_s is not None:
        return False
    return sum(row.unchanged_s >= LEASE_S or _is_claimed(row, but=site) for row in sights.values()) >= MAJORITY


def renewal(sight: Sight, others: Collection[Sight], me: Applicant, position: Position, token: str) -> Grant | None:
    """Return the grant with which a voter of the active site asks one party for a renewal, or None if it must not."""
    grant = sight.grant
    if any(row.grant.epoch > me.epoch for row in (sight, *others)):
        return None  # The other site has taken over.
    if grant.holder != me.site:
        is_given_up = me.succeeds and grant.is_renewed and grant.epoch < me.epoch
        if not (sight.is_free or is_given_up):
            return None
        grant = _taken(grant, me.site, token)
    voters = tuple(sorted({*grant.voters, me.voter}))
    if len(voters) < me.quorum:
        return replace(grant, voters=voters)
    return replace(
        grant, token=token, is_renewed=True, voters=(), epoch=me.epoch, position=position, stopped_until_ms=0
    )


def orderly_stop(grant: Grant, site: str, voter: str, until_ms: int) -> Grant | None:
    """Return the grant with which a stopping voter suspends failover until the next renewal or `until_ms`."""
    if grant.holder != site:
        return None
    voters = tuple(name for name in grant.voters if name != voter)
    return replace(grant, voters=voters, stopped_until_ms=grant.stopped_until_ms or until_ms)


def claimable(sights: Iterable[Sight], site: str) -> list[Sight]:
    """Return the parties that a standby has claimed or could claim. It may take over only with two of them."""
    return [row for row in sights if row.is_free or is_claimed_by(row, site)]


def claim(sight: Sight, site: str, token: str) -> Grant | None:
    """Return the grant with which a standby takes a party before a failover, or None if it must not or need not."""
    return _taken(sight.grant, site, token) if sight.is_free and not is_claimed_by(sight, site) else None


def is_claimed_by(sight: Sight, site: str) -> bool:
    """Whether a site has taken a party, and has not renewed its lease there yet."""
    return sight.grant.holder == site and _is_claimed(sight)


def last_position(parties: Collection[Sight], epoch: int) -> Position | None:
    """Return the log's position at the active site's last backing, or None if it is unknown.

    Any two parties include one that took part in that backing, unless they have lost their data.
    """
    known = [row.grant for row in parties if row.grant.position is not None]
    positions = [row.position for row in known if row.epoch == epoch and row.position is not None]
    if len(known) < MAJORITY or any(row.epoch > epoch for row in known):
        return None
    return max(positions, key=lambda row: row.at_ms, default=None)


def _is_claimed(sight: Sight, but: str = "") -> bool:
    return sight.asked_s is not None and sight.grant.holder not in ("", but) and not sight.grant.is_renewed


def _taken(grant: Grant, site: str, token: str) -> Grant:
    return replace(grant, token=token, holder=site, is_renewed=False, voters=())
