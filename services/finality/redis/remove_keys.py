"""Deletes a namespace's keys from Redis by their known names, without scanning other users' keys."""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import closing

from finality.core.names import Names
from finality.redis.redis_service import RedisService
from finality.redis.server_connection import RedisOptions


def remove_keys(
    url: str, options: RedisOptions, names: Names, site: str, partitions: int, voters: Sequence[str]
) -> list[str]:
    """Delete the keys of all partitions, and return those that still exist.

    That is all of them if Redis does not respond or the user may not delete. Most expire within ten minutes anyway.
    """
    what = ["lease", "prop", *(f"vote:{voter}" for voter in voters)]
    keys = [names.redis(site, partition, one) for partition in range(partitions) for one in what]
    with closing(RedisService(url, options, time.monotonic)) as service:
        found = None if _send(service, "DEL", keys) is None else _send(service, "EXISTS", keys)
    return keys if found is None else [key for key, exists in zip(keys, found, strict=True) if exists]


def remove_job_table(url: str, options: RedisOptions, names: Names, site: str, partitions: int) -> None:
    """Delete the cache of jobs that releases up to 1.3 kept, which never expires.

    Nothing happens if Redis does not respond or the user may not delete it.
    """
    with closing(RedisService(url, options, time.monotonic)) as service:
        _send(service, "UNLINK", [names.redis(site, partition, "jobs") for partition in range(partitions)])


def _send(service: RedisService, command: str, keys: Sequence[str]) -> list[object] | None:
    """Send a command for each key, and return the answers, or None after an error."""
    for _ in range(service.tries + 1):
        is_sent = service.begin((), service.pack([(command, key) for key in keys]))
        if is_sent and (answers := service.finish()) is not None:
            return answers
    return None
