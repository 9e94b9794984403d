"""Builds and parses job keys: `tenant/source/instance/kind/id`, percent-encoded and at most 512 bytes in total.

The kind is part of the identity, because a workflow run and one of its jobs can have the same number.
"""

from __future__ import annotations

import re
import struct
from functools import lru_cache
from hashlib import sha256
from typing import NamedTuple
from urllib.parse import quote, unquote

from finality.core.errors import Rejected, UsageError

MAX_KEY_BYTES = 512
_SAFE = "-._~:@!$'()*+,;="
_CONTROL = re.compile("[\x00-\x1f\x7f-\x9f\u2028\u2029]")


class JobKey(NamedTuple):
    """The five decoded parts of a job key."""

    tenant: str
    source: str
    instance: str
    kind: str
    id: str


def tenant_fault(name: str) -> str:
    """Return why a tenant name is invalid for new input, or "" if it is valid.

    The fold still accepts such names, because stored jobs have them.
    """
    found = _CONTROL.search(name)
    return f"the tenant {name[:40]!r} contains the control character {found[0]!r}; remove it" if found else ""


def check_tenant(name: str, where: str) -> str:
    """Return the name, or raise `UsageError` if it has a `tenant_fault`."""
    if fault := tenant_fault(name):
        raise UsageError(f"{where}: {fault}")
    return name


def key_part(text: str) -> str:
    """Return a tenant or another part of a job key as the key spells it."""
    return quote(text, safe=_SAFE)


def job_key(tenant: str, source: str, instance: str, kind: str, ident: str) -> str:
    """The key of a job. Raises `Rejected` (code KEY_EMPTY, KEY_NOT_TEXT or KEY_TOO_LONG)."""
    parts = (tenant, source, instance, kind, ident)
    if not all(parts):
        raise Rejected("KEY_EMPTY", "tenant, source, instance, kind and id must not be empty")
    if fault := tenant_fault(tenant):
        raise Rejected("KEY_NOT_TEXT", fault)
    try:
        key = "/".join([quote(part, safe=_SAFE) for part in parts])
    except UnicodeEncodeError:
        raise Rejected("KEY_NOT_TEXT", "a part of the key holds a lone surrogate") from None
    if len(key) > MAX_KEY_BYTES:
        raise Rejected("KEY_TOO_LONG", f"{len(key)} bytes, at most {MAX_KEY_BYTES}")
    return key


def parse_job_key(key: str) -> JobKey:
    """The parts of a key made by `job_key`. Raises `Rejected` (KEY_MALFORMED)."""
    if not is_job_key(key):
        raise Rejected("KEY_MALFORMED", "a job key is tenant/source/instance/kind/id, percent-encoded")
    return JobKey(*[unquote(part) for part in key.split("/")])


@lru_cache(maxsize=4096)
def source_and_kind(prefix: str) -> tuple[str, str]:
    """Return the decoded source and kind from a job key's prefix, `tenant/source/instance/kind`."""
    _, source, _, kind = prefix.split("/")
    return unquote(source), unquote(kind)


def is_job_key(key: str) -> bool:
    """Return whether `key` is a valid job key: five non-empty parts of printable ASCII within the size limit."""
    return (
        key.count("/") == 4
        and len(key) <= MAX_KEY_BYTES
        and key.isascii()
        and key.isprintable()
        and "//" not in key
        and key[0] != "/"
        and key[-1] != "/"
    )


def partition_of(key: bytes, partitions: int) -> int:
    """Return the input partition for a partition key. The partitioner is `sha256-8`, which the genesis record fixes."""
    number: int = struct.unpack(">Q", sha256(key).digest()[:8])[0]
    return number % partitions
