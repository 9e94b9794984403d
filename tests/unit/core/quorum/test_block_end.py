"""Where a block ends, measured step by step as the window grows, against counting all of it each time."""

from __future__ import annotations

import random

import pytest

from finality.accelerator import ACCELERATOR
from finality.core.log.accept_blocks import MAX_BLOCK_BYTES, OwnEntry
from finality.core.quorum.block_boundary import BlockEnd
from finality.core.quorum.window import Window


def slowly(window: Window) -> int:
    size = 2_048
    rows = []
    for row in window:
        size += len(row.entry) + 40
        if size > MAX_BLOCK_BYTES and rows:
            if rows[0].position != row.position:
                rows = [known for known in rows if known.position != row.position]
            break
        rows.append(row)
        if row.kind == "control":
            break
    return rows[-1].number


@pytest.mark.parametrize("seed", range(30))
def test_the_incremental_block_end_matches_a_full_recount(seed: int) -> None:
    rng = random.Random(seed)
    window = ACCELERATOR.module.Window(OwnEntry) if ACCELERATOR.module and seed % 4 < 2 else Window()
    end = BlockEnd()
    number = 0
    position = 1
    seen = set()
    for _ in range(300):
        for _ in range(rng.randrange(20)):
            number += 1
            position += rng.random() < rng.choice((0.01, 0.5))
            size = rng.choice((300, 60_000)) if seed % 2 else 65_000
            kind = "control" if rng.random() < 0.005 else "delta"
            window.append(OwnEntry(number, position, 0, kind, bytes(size), bytes(32), bytes(32)))
        if window:
            found = end.of(window)
            assert found == slowly(window)
            seen.add(found)
        if window and rng.random() < 0.4:
            window.drop_first(found - window[0].number + 1)
    assert len(seen) > 50
