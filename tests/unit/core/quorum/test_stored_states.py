"""Items of any size in the topic `state`: one that no record can hold lies there in pieces."""

from __future__ import annotations

import pytest

from finality.core.quorum.state_topic import MARKER, Contents, records_of

SMALL = b"j/a/b/c/d/1\0[1]"
LARGE = b'j/a/b/c/d/2\0["' + b"x" * 2_000_000 + b'"]'


def written(*items: bytes) -> list[tuple[bytes, bytes]]:
    """The records of a flush at position 7."""
    return [(key, b"7 " + value) for item in items for key, value in records_of(item)]


def read(*flushes: list[tuple[bytes, bytes]]) -> Contents:
    """What a reader makes of flushes."""
    contents = Contents()
    for flush in flushes:
        for key, value in [*flush, (MARKER, b"")]:
            contents.read(key, value)
    return contents


def test_a_large_item_is_split_and_reassembled() -> None:
    flush = written(SMALL, LARGE)
    assert len(flush) == 4
    assert max(len(value) for _, value in flush) < 1_000_000
    assert list(read(flush).items()) == [SMALL, LARGE]


def test_a_missing_piece_raises_an_error() -> None:
    flush = written(SMALL, LARGE)
    with pytest.raises(ValueError, match="piece 1 of item"):
        list(read([row for row in flush if not row[0].endswith(b"\0" + b"1")]).items())


def test_stale_pieces_of_a_shrunken_item_are_ignored() -> None:
    shrunk = LARGE.partition(b"\0")[0] + b"\0[2]"
    assert list(read(written(SMALL, LARGE), written(shrunk)).items()) == [SMALL, shrunk]


def test_items_after_the_last_marker_are_ignored() -> None:
    contents = read(written(SMALL))
    contents.read(b"j/a/b/c/d/3", b"8 [3]")
    assert list(contents.items()) == [SMALL]
