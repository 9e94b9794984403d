"""What a learner says otherwise is counted by what differs, and one additional entry shifts nothing."""

from __future__ import annotations

from finality.core.quorum.compare_learner_entries import Comparison, Difference


def entry(job: str, outcome: str, kind: str = "outcome") -> bytes:
    return b'{"job":"%b","kind":"%b","outcome":"%b"}' % (job.encode(), kind.encode(), outcome.encode())


def test_differences_are_counted_by_class_and_the_first_of_each_is_kept() -> None:
    comparison = Comparison()
    certified = [
        (2, 1, entry("a", "SATISFIED")),
        (2, 2, entry("b", "SATISFIED")),
        (3, 3, entry("c", "SATISFIED")),
        (4, 4, entry("d", "SATISFIED")),
        (6, 5, entry("e", "SATISFIED")),
    ]
    own = [
        (2, 1, entry("a", "SATISFIED", "delta")),
        (2, 2, entry("a", "SATISFIED")),
        (2, 3, entry("b", "VIOLATED")),
        (4, 4, entry("d", "SATISFIED")),
        (5, 5, entry("x", "SATISFIED")),
    ]
    comparison.feed(own[:1], certified)
    comparison.compare(2)
    assert not comparison.counts, "position 2 is not over yet"
    comparison.feed(own[1:], ())
    comparison.compare(6)
    assert comparison.counts == {"EQUAL": 2, "EXTRA": 2, "MISSING": 1, "outcome: outcome": 1}
    assert comparison.first["MISSING"] == Difference("MISSING", 3, 3, b"", certified[2][2])
    assert comparison.first["EXTRA"] == Difference("EXTRA", 0, 2, own[0][2], b"")
    assert comparison.first["outcome: outcome"].number == 2
    assert comparison.waiting == (0, 1)
