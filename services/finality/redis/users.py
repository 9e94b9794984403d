"""Who may do what in Redis: one user per voter, which may speak for itself only.

A voter may write the lease, the proposal and, of the vote keys, its own, in every partition of its site and topic
generation; it may read all of these. Of commands it has those that the vote store sends and those that its scripts
call. A stolen voter password can disturb (leases and proposals are hints), and can lie in one voter's name; it cannot
lie in two, nor delete what others said. A process slot is no part of a user: slots of a replica are one voter.

Works on Redis ≥ 7.0 (rules for reading alone, `%R~`, came with it) and Valkey.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping

from finality.core.errors import UsageError
from finality.core.names import Names
from finality.redis.vote_store import NAME

__all__ = ["acl_lines", "read_model_lines", "redis_user"]

# eval and evalsha need reading and writing on the key that they declare; the others are called inside the scripts.
_COMMANDS = "+eval +evalsha +mget +get +set +pttl +pexpire +del +ping +select"
_READING = "+hget +hmget +hscan +ping +select"
_EXTENDING = f"+eval +evalsha +hset +hlen +hrandfield +hdel +hincrby +unlink {_READING}"


def redis_user(names: Names, site: str, replica: str) -> str:
    """User of a voter. Sites may share a Redis, and both have an r1, so the site is in it."""
    return f"{names.namespace}.{site}.{replica}"


def acl_lines(
    names: Names, site: str, passwords: Mapping[str, str], serves: bool = False, reads_time: bool = False
) -> list[str]:
    """Lines of an ACL file: each voter of `passwords` (voter id → password), and the default user switched off.

    With `serves`, a voter may also write the job table: `finality serve` has one login for voter and projector.
    With `reads_time`, it may run TIME, against which a single voter checks its clock.
    Passwords stand in it as SHA-256. Other users (operators, `read_model_lines`) are for the caller to add.
    Raises `UsageError` for a name that would mean something else in a key pattern, and for an empty password.
    """
    partition = names.redis(site, 0, "").replace(":0}", ":*}")  # `*` for the partition; braces are plain letters here
    commands = f"{_COMMANDS} +time" if reads_time else _COMMANDS
    lines = ["user default reset off"]
    for replica, password in passwords.items():
        for what, name in (("site", site), ("replica", replica)):
            if not NAME.fullmatch(name):
                raise UsageError(f"{what} {name!r}: use up to 63 letters, digits, '_', '.', '-'")
        if not password:
            raise UsageError(
                f"replica {replica!r}: the password is empty, which would let anyone vote as this replica; set one"
            )
        secret = hashlib.sha256(password.encode()).hexdigest()
        keys = " ".join(f"~{partition}{what}" for what in ("lease", "prop", f"vote:{replica}"))
        lines.append(
            f"user {redis_user(names, site, replica)} reset on #{secret} resetchannels -@all {commands}"
            f" %R~{partition}* {keys}" + (f" ({_EXTENDING} ~{partition}jobs)" if serves else "")
        )
    return lines


def read_model_lines(names: Names, site: str, projector: str, reader: str, reads_votes: bool = False) -> list[str]:
    """Lines of an ACL file for the table of jobs: who writes it, and who only reads. Arguments: their passwords.

    With `reads_votes`, the reader also sees leases, proposals and votes, which the status and a takeover need.
    Raises `UsageError` as `acl_lines` does.
    """
    if not NAME.fullmatch(site):
        raise UsageError(f"site {site!r}: use up to 63 letters, digits, '_', '.', '-'")
    partition = names.redis(site, 0, "").replace(":0}", ":*}")
    reading, readable = _READING, f"%R~{partition}jobs"
    if reads_votes:
        reading += " +mget +pttl"
        readable += "".join(f" %R~{partition}{what}" for what in ("lease", "prop", "vote:*"))
    lines = []
    for user, password, commands, keys in (
        ("projector", projector, _EXTENDING, f"~{partition}jobs"),
        ("reader", reader, reading, readable),
    ):
        if not password:
            raise UsageError(f"{user}: the password is empty, which would let anyone connect; set one")
        secret = hashlib.sha256(password.encode()).hexdigest()
        name = redis_user(names, site, user)
        lines.append(f"user {name} reset on #{secret} resetchannels -@all {commands} {keys}")
    return lines
