"""The vote store in Redis: one lease, one proposal and one row per voter for each partition, all under one hash tag.

Safety does not live here (I7). Whatever Redis forgets, repeats, brings back or answers late, a block counts because the
log accepts it; so there is no persistence to configure, no WAIT, no lock over a majority of servers.

With several servers everything is written to all and read from all that answer:

* rows are united: facts only add up, so one server that kept them is enough, and no majority is asked for;
* the proposal of the highest term counts, at equal terms that of the server listed first;
* the lease is what the first server that answers, in listed order, says. It is a hint. Two replicas that reach
  different servers may both hold it, and then duel in the log, where one LEADER wins; a majority would prevent that
  duel, but with one of two servers lost it would prevent leading at all.

Exchanges of one process are written in order over one connection for each server. One that timed out may still run
when the server wakes up: a lease gained in this way belongs to (replica, boot), which simply acquires it again.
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
from finality.redis.server import Call, RedisOptions, Script
from finality.redis.vote_text import proposal_args, read_lease, read_proposal, read_row, vote_args

__all__ = ["PROPOSAL_TTL_MS", "ROW_TTL_MS", "RedisVoteStore", "Scripts"]

PROPOSAL_TTL_MS = 10_000
ROW_TTL_MS = 600_000
NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,62}")


class Scripts(NamedTuple):
    """The three scripts; each names the one key that it touches."""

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
    """`VoteStore` over one or several Redis-compatible servers (Redis ≥ 7.0, Valkey), for one process of one replica.

    urls: see `redis_service.py`; the same order in every replica. replica: the voter id that rows and
    leases are written under. boot: random id of this process. Raises `UsageError` for names or addresses it cannot use.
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
        self._reads: dict[tuple[int, tuple[str, ...]], Reads] = {}  # packed once: they are sent again all the time
        self._seen: dict[tuple[int, int, str], tuple[bytes, VoterState | None]] = {}

    def exchange(
        self, writes: Sequence[Write], reads: Mapping[int, Collection[str]]
    ) -> dict[int, PartitionView] | None:
        """See `VoteStore.exchange`. Waits at most the time-out to connect and once more to be answered."""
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
        """What each server that does not answer says, one line for people each. Empty when all is well."""
        return tuple(str(server.trouble) for server in self._servers if server.trouble is not None)

    def check(self) -> None:
        """Ask every server, with the rights that voting needs. One that answers is enough, but none may refuse us.

        For the start of a process, where a wrong password should be said and not waited out. Leaves nothing behind.
        Raises `DependencyError` or `UsageError`.
        """
        probe = (LeaseWrite(0, "release"),)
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
        """What is read of one partition."""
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
            values, remaining_ms = answer[at], answer[at + 1]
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
        """Rows are read far more often than they change, so the last one is kept beside its text."""
        if text is None:
            return None
        key = (place, partition, voter)
        seen = self._seen.get(key)
        if seen is None or seen[0] != text:
            seen = (text, read_row(text, voter))
            self._seen[key] = seen
        return seen[1]
