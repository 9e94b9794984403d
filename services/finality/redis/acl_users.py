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
_READING = "+mget +pttl +ping +select"
READERS = ("reader", FAILOVER_USER)  # These users read leases and votes, which the status and a failover need.


def redis_user(names: Names, site: str, replica: str) -> str:
    """Return a voter's user name. It includes the site, because sites may share a Redis and use the same voter IDs."""
    return f"{names.namespace}.{site}.{replica}"


def acl_lines(names: Names, site: str, passwords: Mapping[str, str], reads_time: bool = False) -> list[str]:
    """Return ACL file lines for each voter in `passwords` (voter ID → password), and disable the default user.

    With `reads_time`, a voter may run TIME, against which a single voter checks its clock. Passwords are written as
    SHA-256 hashes. The caller adds other users.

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
            f" %R~{partition}* {keys}"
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


def reader_line(names: Names, site: str, user: str, password: str) -> str:
    """Return the ACL file line of a user that reads leases, proposals and votes. Raises `UsageError`."""
    if not password:
        raise UsageError(f"{user}: the password is empty, which would let anyone connect; set one")
    secret = hashlib.sha256(password.encode()).hexdigest()
    partition = names.redis(site, 0, "").replace(":0}", ":*}")
    keys = " ".join(f"%R~{partition}{what}" for what in ("lease", "prop", "vote:*"))
    return f"user {redis_user(names, site, user)} reset on #{secret} resetchannels -@all {_READING} {keys}"
