"""Decides whether a mapping can still read one value, and what becomes of each status."""

from __future__ import annotations

from collections.abc import Iterable
from itertools import product
from math import prod
from typing import NamedTuple

from finality.core.errors import Rejected
from finality.core.event import PHASES
from finality.features.topics.interfaces.avro import LOCAL_TIME
from finality.features.topics.interfaces.mapping_reads import Use
from finality.features.topics.interfaces.schema_path_lookup import Found
from finality.features.topics.interfaces.variants import Sorted, Variant
from finality.sources.declared.fields import IGNORE
from finality.sources.declared.schema import Take
from finality.sources.declared.times import time_reader
from finality.sources.declared.values import lookup, status_lookup

BREAK = "break"
UNCHECKED = "unchecked"
WARNING = "warning"
_TIMES = ("at", "createdAt", "startedAt", "endedAt", "scheduledAt")
_TEXTS = frozenset({"string", "date-time", LOCAL_TIME})
_SAMPLES = {"date-time": "2026-05-04T03:02:01+00:00", LOCAL_TIME: "2026-05-04T03:02:01"}
_DIGITS = {None: 3, "s": 0, "ms": 3, "us": 6, "ns": 9}
_MAX_STATUSES = 10_000


class Problem(NamedTuple):
    """A problem with one value. `change` is a stable keyword for scripts, and `text` continues a sentence after the
    path.
    """

    severity: str
    change: str
    text: str
    values: tuple[str, ...] = ()


def listed(values: Iterable[str], word: str = ", ") -> str:
    """The first few values, for a message."""
    every = sorted(values)
    return word.join(one[:60] for one in every[:8]) + (f" and {len(every) - 8} more" if len(every) > 8 else "")


def judge(use: Use, old: Found | None, new: Found, zone: str) -> Problem | None:
    """Return the worst problem with one mapped value, or None.

    `old` is None if there is no previous schema version. `zone` is the Source's time zone.
    """
    if new.unchecked:
        return Problem(UNCHECKED, "unreadable", f"was not checked, because {new.unchecked}")
    if new.is_absent:
        if old is not None and old.shapes:
            return Problem(BREAK, "removed", "was removed")
        if old is not None and old.is_absent:
            return (
                Problem(BREAK, "missing", "is in neither version") if use.field == "id" and use.how == "value" else None
            )
        return None if use.how == "guarded" else Problem(BREAK, "missing", "is not in the schema")
    if not new.shapes or (new.is_undescribed and not (old and old.is_undescribed)):
        if old is not None and old.shapes and not old.is_undescribed:
            return Problem(BREAK, "type", f"was {listed(old.types, ' or ')} and is no longer described")
        is_same = old is not None and old.is_undescribed
        return Problem(WARNING if is_same else UNCHECKED, "undescribed", "is not described, so it was not checked")
    if old is None or not old.shapes or old.unchecked:
        if wrong := [one for one in new.types if _reads(use, one, zone) is False]:
            return Problem(BREAK, "type", f"is {listed(wrong, ' or ')}, which the mapping cannot read")
        if old is not None and old.unchecked:
            return Problem(UNCHECKED, "unreadable", f"was not compared, because in the old version {old.unchecked}")
        return None
    return _compared(use, old, new, zone)


def _compared(use: Use, old: Found, new: Found, zone: str) -> Problem | None:
    if any(not _is_harmless(use, old.types, one, zone) for one in new.types - old.types):
        return Problem(BREAK, "type", f"changed from {listed(old.types, ' or ')} to {listed(new.types, ' or ')}")
    optional = Problem(BREAK, "optional", "became optional or nullable") if new.gaps - old.gaps else None
    if optional and use.take.default is None and use.how != "guarded":
        return optional
    if use.how in ("cel", "guarded") and use.field in ("phase", "where") and old.values is not None:
        added = ["any value"] if new.values is None else new.values - old.values
        if added:
            return Problem(UNCHECKED, "status", f"can now be {listed(added)}, and CEL is not evaluated; test a record")
    if old.values and new.values is not None and (lost := old.values - new.values):
        return Problem(WARNING, "value-removed", f"can no longer be {listed(lost)}", tuple(sorted(lost)))
    return optional and optional._replace(severity=WARNING)


def _is_harmless(use: Use, before: frozenset[str], kind: str, zone: str) -> bool:
    if use.how in ("cel", "guarded"):  # CEL does not mix integers with other numbers.
        return kind in _TEXTS and "string" in before
    if use.field in _TIMES and use.how == "value":
        return _reads(use, kind, zone) is True
    if kind == "number" and use.field.startswith("metrics."):
        return "integer" in before
    return (
        use.field == "message" or (kind == "integer" and "number" in before) or (kind in _TEXTS and "string" in before)
    )


def _reads(use: Use, kind: str, zone: str) -> bool | None:
    """Whether the mapping can read values of a type. None if that depends on the value."""
    group = use.field.partition(".")[0]
    if use.how != "value" or use.take.map:
        return False if kind in ("object", "array") and use.how == "value" else None
    if group in ("labelsFrom", "metricsFrom", "each"):
        return kind in ("object", "string") or (kind, group) == ("array", "each")
    if kind in ("object", "array"):
        return group in ("message", "parts", "labels", "name", "series", "word")
    if group == "metrics":
        return False if kind in ("boolean", *_SAMPLES) else None
    if group not in _TIMES or kind == "string":
        return None
    sample = _SAMPLES.get(kind) or (kind == "boolean" or 1_777_863_721 * 10 ** _DIGITS[use.take.unit])
    try:
        return bool(time_reader(use.take, use.field, zone)(sample, [])[0])
    except Rejected:
        return False


def unmapped(records: Sorted, variants: list[Variant], take: Take) -> tuple[set[str], bool]:
    """Return the schema's statuses that a mapping does not know, and whether the schema allows unlisted statuses."""
    first = (take.from_,) if isinstance(take.from_, str) else take.from_
    parts = [first] if first and take.cel is None else [(path,) for path in take.join or ()]
    find = status_lookup(take.map) if take.map else lambda word: word.upper() in (*PHASES[1:], IGNORE) or None
    found: set[str] = set()
    is_open = False
    for variant in variants if parts else ():
        values = [records.values(variant, paths) for paths in parts]
        # A part without listed values is represented by *, which only a pattern in the map can match.
        options = [sorted({"*"} if one is None else one) for one in values]
        if prod(map(len, options)) > _MAX_STATUSES:
            is_open = True
            continue
        for words in product(*options):
            if any(words) and find(status := "/".join(words)) is None:
                is_known = any(word not in ("", "*") for word in words) and not _has_prefix(take, status)
                found |= {status} if is_known else set()
                is_open |= not is_known
    return found, is_open


def _has_prefix(take: Take, status: str) -> bool:
    """Whether the map has some value for the parts of a joined status that the schema leaves open."""
    return "*" in status and any(map(lookup({status: True}), take.map))
