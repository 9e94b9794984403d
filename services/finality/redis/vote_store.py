"""Implements the vote store in Redis: for each partition, a lease, a proposal and one row per voter under one hash tag.

Safety does not depend on Redis (I7). It may lose, repeat, restore or delay anything, because a block counts only if the
log accepts it. There is therefore no persistence to configure, no WAIT, and no lock over a majority of servers.

With several servers, everything is written to all of them and read from all that respond:

* Rows are merged. Votes only accumulate, so one server that has them is enough and no majority is needed.
* The proposal with the highest term wins. For equal terms, the first listed server wins.
* The lease is that of the first listed server that responds, and is only a hint. Two replicas that reach different
  servers may both hold it, and then compete in the log, where one LEADER record wins. Requiring a majority would
  prevent that, but would also prevent any leader when one of two servers is lost.

A process writes its exchanges in order over one connection per server. An exchange that timed out may still run when
the server recovers. A lease acquired that way belongs to (replica, boot), which simply acquires it again.
"""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from importlib.resources import files
from typing import Any, NamedTuple

from finality.core.errors import FinalityError, UsageError
from finality.core.names import Names
from finality.core.quorum.votes import (
    KEEP_VOTES,
    LeaderLease,
    LeaseWrite,
    PartitionView,
    Proposal,
    ProposeWrite,
    VoterState,
    VoteWrite,
    Write,
    merge_rows,
)
from finality.redis.redis_service import Reads, RedisService
from finality.redis.server_connection import Call, RedisOptions, Script
from finality.redis.vote_text import proposal_args, read_lease, read_proposal, read_row, vote_args

PROPOSAL_TTL_MS = 10_000
ROW_TTL_MS = 600_000
NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,62}")


class Scripts(NamedTuple):
    """The three Lua scripts. Each declares the one key that it touches."""

    lease: Script
    propose: Script
    attest: Script

    @classmethod
    def load(cls) -> Scripts:
        """The scripts as shipped in this package."""
        folder = files("finality.redis")
        texts = (folder.joinpath(f"{name}.lua").read_text("utf-8") for name in cls._fields)
        return cls(*(Script.of(text) for text in texts))


class RedisVoteStore:
    """A `VoteStore` over one or several Redis-compatible servers (Redis ≥ 7.0, Valkey), for one replica process.

    `urls` (see `redis_service.py`) must be in the same order in every replica. `replica` is the voter ID under which
    rows and leases are written, and `boot` is this process's random ID. Raises `UsageError` for an invalid name or
    address.
    """

    def __init__(
        self,
        urls: Sequence[str],
        names: Names,
        site: str,
        replica: str,
        boot: str,
        options: RedisOptions | None = None,
        scripts: Scripts | None = None,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        if not urls:
            raise UsageError("no Redis address is configured; specify at least one")
        for what, name in (("site", site), ("replica", replica), ("boot id", boot)):
            if not NAME.fullmatch(name):
                raise UsageError(f"{what} {name!r}: use up to 63 letters, digits, '_', '.', '-'")
        self._names = names
        self._site = site
        self._replica = replica
        self._boot = boot
        self._scripts = scripts or Scripts.load()
        self._servers = [RedisService(url, options or RedisOptions(), clock) for url in urls]
        self._reads: dict[tuple[int, tuple[str, ...]], Reads] = {}  # cached, because the same reads are sent constantly
        self._seen: dict[tuple[int, int, str], tuple[bytes, VoterState | None]] = {}

    def exchange(
        self, writes: Sequence[Write], reads: Mapping[int, Collection[str]]
    ) -> dict[int, PartitionView] | None:
        """Send leases, proposals and votes to every Redis server, and return the merged view of each partition.

        Return None if no server responds. This blocks for at most one timeout to connect and another for the response.
        """
        calls = [self._call(write) for write in writes]
        wanted = [(partition, tuple(voters)) for partition, voters in reads.items()]
        packs = [self._reads.get(row) or self._pack(row) for row in wanted]
        commands = Reads(
            tuple([command for pack in packs for command in pack.commands]),
            [b"".join([part for pack in packs for part in pack.packed])],
        )
        asked = [server.begin(calls, commands) for server in self._servers]
        answers = [
            (place, answer)
            for place, server in enumerate(self._servers)
            if asked[place] and (answer := server.finish()) is not None
        ]
        if not answers:
            return None
        return {
            partition: self._view(partition, voters, 2 * at, answers) for at, (partition, voters) in enumerate(wanted)
        }

    @property
    def troubles(self) -> tuple[str, ...]:
        """A one-line error for each server that is failing."""
        return tuple(str(server.trouble) for server in self._servers if server.trouble is not None)

    def check(self, may_write: bool = True) -> None:
        """Test every server with a voter's or a reader's permissions. One must respond, and none may reject this user.

        This is for startup, so that a wrong password is reported instead of retried. It leaves no data behind. Raises
        `DependencyError` or `UsageError`.
        """
        probe = (LeaseWrite(0, "release"),) if may_write else ()
        tries = max(server.tries for server in self._servers)
        is_answered = any(self.exchange(probe, {0: (self._replica,)}) is not None for _ in range(tries))
        troubles: list[FinalityError] = [server.trouble for server in self._servers if server.trouble is not None]
        for trouble in troubles:
            if isinstance(trouble, UsageError) or not is_answered:
                raise trouble

    def close(self) -> None:
        """Close all connections. Never raises."""
        for server in self._servers:
            server.close()

    def _key(self, partition: int, what: str) -> str:
        return self._names.redis(self._site, partition, what)

    def _call(self, write: Write) -> Call:
        if isinstance(write, LeaseWrite):
            claim = (write.verb, self._replica, self._boot, str(write.ttl_ms))
            return Call(self._scripts.lease, self._key(write.partition, "lease"), claim)
        if isinstance(write, ProposeWrite):
            args = (str(PROPOSAL_TTL_MS), *proposal_args(write.proposal))
            return Call(self._scripts.propose, self._key(write.partition, "prop"), args)
        return self._attest(write)

    def _attest(self, write: VoteWrite) -> Call:
        head = (str(ROW_TTL_MS), str(KEEP_VOTES), self._boot, str(write.clock_ns))
        votes = tuple(part for vote in write.votes for part in vote_args(vote))
        return Call(self._scripts.attest, self._key(write.partition, f"vote:{self._replica}"), head + votes)

    def _pack(self, wanted: tuple[int, tuple[str, ...]]) -> Reads:
        """Encode and cache the read commands of one partition."""
        partition, voters = wanted
        lease = self._key(partition, "lease")
        rows = (self._key(partition, f"vote:{voter}") for voter in voters)
        commands = [("MGET", lease, self._key(partition, "prop"), *rows), ("PTTL", lease)]
        self._reads[wanted] = packed = self._servers[0].pack(commands)
        return packed

    def _view(
        self, partition: int, voters: tuple[str, ...], at: int, answers: list[tuple[int, list[Any]]]
    ) -> PartitionView:
        lease: LeaderLease | None = None
        proposal: Proposal | None = None
        rows: dict[str, VoterState] = {}
        for number, (place, answer) in enumerate(answers):
            values = answer[at]
            remaining_ms = answer[at + 1]
            if number == 0:
                lease = read_lease(values[0], remaining_ms)
            proposed = read_proposal(values[1])
            if proposed is not None and (proposal is None or proposed.term > proposal.term):
                proposal = proposed
            for voter, text in zip(voters, values[2:], strict=True):
                row = self._row(place, partition, voter, text)
                if row is not None:
                    rows[voter] = merge_rows(rows[voter], row) if voter in rows else row
        return PartitionView(lease, proposal, rows)

    def _row(self, place: int, partition: int, voter: str, text: bytes | None) -> VoterState | None:
        """Parse a voter's stored votes. They are read far more often than they change, so the last result is cached."""
        if text is None:
            return None
        key = (place, partition, voter)
        seen = self._seen.get(key)
        if seen is None or seen[0] != text:
            seen = (text, read_row(text, voter))
            self._seen[key] = seen
        return seen[1]
