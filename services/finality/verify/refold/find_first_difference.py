"""Checks that one partition's certified log is exactly what its input produces, and finds the first difference.

There are two kinds of difference. An accepted block can differ from what the refold computes (`Refold.verdict`). Or the
next block's hash chain does not recompute, which means damaged bytes, because a leader's mistake would carry a quorum
of different hashes. Records that are ignored for other reasons, such as those of deposed or duplicate leaders, are only
counted.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from finality.verify.refold.recompute_partition import Refold
from finality.verify.refold.validate_records import Log

Headers = Sequence[tuple[str, bytes | None]]


def check_partition(
    refold: Refold,
    log: Iterable[tuple[bytes | None, Headers]],
    inputs: Iterable[tuple[bytes | None, bytes | None, Headers]],
) -> dict[str, Any]:
    """Recompute a partition from its input, and compare the result with its certified log.

    The returned document has `ok`, `entries`, `blocks`, `ignored`, `behind`, `repeats` and `difference`. `behind`
    counts computed entries that no block covers yet, and `repeats` counts duplicate input records. `difference` is
    None, or has the index, position, ordinal, class (INPUT, FOLD or LOG), and the certified and computed entries as
    text.
    """
    for value, headers in log:
        refold.feed_log(value, headers)
    for key, value, headers in inputs:
        refold.feed_input(key, value, headers)
    difference = difference_of(refold)
    if difference is None and refold.walk.damaged is not None:
        difference = damage_in(refold.walk.damaged, refold.log, refold.computed)
    return {
        "ok": difference is None,
        "entries": refold.log.index,
        "blocks": refold.walk.blocks,
        "leaders": refold.walk.leaders,
        "ignored": dict(sorted(refold.refused.items())),
        "behind": max(0, refold.index - refold.log.index),
        "repeats": refold.repeats,
        "chain": refold.log.chain.hex(),
        "difference": difference,
    }


def difference_of(refold: Refold) -> dict[str, Any] | None:
    """The first certified entry that the input does not produce. The whole input must have been fed."""
    verdict = refold.verdict()
    if verdict is not None:
        return {
            "index": verdict.index,
            "position": verdict.position,
            "ordinal": verdict.ordinal,
            "class": verdict.cause,
            "certified": verdict.certified.decode(errors="replace"),
            "computed": verdict.own.decode(errors="replace"),
        }
    if refold.index < refold.log.index:
        return {
            "index": refold.index + 1,
            "position": refold.input.position,
            "ordinal": 0,
            "class": "INPUT",
            "certified": "",
            "computed": "",
        }
    return None


def damage_in(value: bytes, log: Log, computed: Callable[[int], bytes | None]) -> dict[str, Any]:
    """Describe the first entry of a damaged block that differs from the computed one, or else the block's
    first entry.
    """
    index = log.index + 1
    place: dict[str, Any] = {"index": index, "position": log.position, "ordinal": 0, "class": "LOG"}
    for number, (position, ordinal, certified) in enumerate(_entries(value), start=index):
        own = computed(number)
        if own is None or own != certified:
            return {
                **place,
                "index": number,
                "position": position,
                "ordinal": ordinal,
                "certified": certified.decode(errors="replace"),
                "computed": (own or b"").decode(errors="replace"),
            }
    return {**place, "certified": "", "computed": (computed(index) or b"").decode(errors="replace")}


def _entries(value: bytes) -> list[tuple[int, int, bytes]]:
    """Return (position, ordinal, entry) for each row of a possibly damaged block, or [] if it is not valid JSON.

    The entries are re-encoded canonically for the comparison, which only affects the message that users see.
    """
    try:
        rows = json.loads(value)["entries"]
        return [(int(row[0]), int(row[1]), _canonical(row[2])) for row in rows]
    except ValueError, KeyError, TypeError, IndexError:
        return []


def _canonical(entry: object) -> bytes:
    return json.dumps(entry, sort_keys=True, ensure_ascii=False, separators=(",", ":")).encode()
