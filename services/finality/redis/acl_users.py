"""Generates the Redis ACL rules, with one user per voter that can write only that voter's votes.

A voter may write the lease, the proposal and its own vote key in every partition of its site and topic generation, and
may read all of these keys. It may use only the commands that the vote store sends and that its scripts call. A stolen
voter password can disrupt progress (leases and proposals are only hints) and forge one voter's votes. It cannot forge a
second voter's votes or delete those of others. All process slots of a replica are one voter and share one user.

This needs Redis 7.0 or later, which added read-only key rules (`%R~`), or Valkey.
"""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Mapping, Sequence

from finality.core.errors import UsageError
from finality.core.names import Names
from finality.redis.vote_store import NAME

# eval and evalsha need reading and writing on the key that they declare; the others are called inside the scripts.
_COMMANDS = "+eval +evalsha +mget +get +set +pttl +pexpire +del +ping +select"
FAILOVER_USER = "failover"
_GRANTING = "+eval +evalsha +mget +get +set +info"
_READING = "+hget +hmget +hscan +ping +select"
_EXTENDING = f"+eval +evalsha +hset +hlen +hrandfield +hdel +hincrby +unlink {_READING}"


def redis_user(names: Names, site: str, replica: str) -> str:
    """Return a voter's user name. It includes the site, because sites may share a Redis and use the same voter IDs."""
    return f"{names.namespace}.{site}.{replica}"


def acl_lines(
    names: Names,
    site: str,
    passwords: Mapping[str, str],
    serves: bool = False,
    reads_time: bool = False,
    reads_memory: bool = False,
) -> list[str]:
    """Return ACL file lines for each voter in `passwords` (voter ID → password), and disable the default user.

    With `serves`, a voter may also write the job table, because `finality serve` has one login for voter and projector.
    With `reads_time`, it may run TIME, against which a single voter checks its clock. For `reads_memory`, see
    `read_model_lines`. Passwords are written as SHA-256 hashes. The caller adds other users.

    Raises `UsageError` for a name that has a special meaning in a key pattern, and for an empty password.
    """
    # `*` matches any partition, and braces are literal here.
    partition = names.redis(site, 0, "").replace(":0}", ":*}")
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
            f" %R~{partition}* {keys}" + (f" ({_extending(reads_memory)} ~{partition}jobs)" if serves else "")
        )
    return lines


def failover_lines(names: Names, site: str, lines: Sequence[str], writers: Collection[str]) -> list[str]:
    """Add the rights for the automatic failover to the lines of a site's users.

    The users in `writers` may change the site's grant, and all others may read it.
    """
    key = names.grant(site)
    users = {redis_user(names, site, name) for name in writers}
    rights = {True: f" ({_GRANTING} ~{key})", False: f" (+mget %R~{key})"}
    return [line if line.endswith(" off") else line + rights[line.split()[1] in users] for line in lines]


def _extending(reads_memory: bool) -> str:
    return f"{_EXTENDING} +info" if reads_memory else _EXTENDING


def read_model_lines(
    names: Names, site: str, projector: str, reader: str, reads_votes: bool = False, reads_memory: bool = False
) -> list[str]:
    """Return ACL file lines for the job table's writer and reader. `projector` and `reader` are their passwords.

    With `reads_votes`, the reader also sees leases, proposals and votes, which the status and a failover need. With
    `reads_memory`, the writer may run INFO, so that it can shrink the table before Redis is full. Raises
    `UsageError` as `acl_lines` does.
    """
    if not NAME.fullmatch(site):
        raise UsageError(f"site {site!r}: use up to 63 letters, digits, '_', '.', '-'")
    partition = names.redis(site, 0, "").replace(":0}", ":*}")
    writer = _user_line(names, site, "projector", projector, f"{_extending(reads_memory)} ~{partition}jobs")
    return [writer, reader_line(names, site, "reader", reader, reads_votes)]


def reader_line(names: Names, site: str, user: str, password: str, reads_votes: bool) -> str:
    """Return the ACL file line of a user that reads the job table, and with `reads_votes` also the votes."""
    partition = names.redis(site, 0, "").replace(":0}", ":*}")
    reading = _READING
    readable = f"%R~{partition}jobs"
    if reads_votes:
        reading += " +mget +pttl"
        readable += "".join(f" %R~{partition}{what}" for what in ("lease", "prop", "vote:*"))
    return _user_line(names, site, user, password, f"{reading} {readable}")


def _user_line(names: Names, site: str, user: str, password: str, rights: str) -> str:
    if not password:
        raise UsageError(f"{user}: the password is empty, which would let anyone connect; set one")
    secret = hashlib.sha256(password.encode()).hexdigest()
    return f"user {redis_user(names, site, user)} reset on #{secret} resetchannels -@all {rights}"
