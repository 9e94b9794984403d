"""A file with a record that no topic takes: all others are sent, and the long one is named."""

from __future__ import annotations

import pytest

from finality.core.errors import UsageError
from finality.lab.stack import Stack
from finality.testing import running_finality


def test_oversized_record_is_skipped_and_the_others_are_sent(stack1: Stack) -> None:
    keys = [f"acme/canonical/long/run/{number}" for number in range(3)]
    rows: list[dict[str, object]] = [{"job": key, "phase": "SUCCEEDED"} for key in keys]
    rows[1]["labels"] = {"text": "x" * 9_000_000}
    with running_finality(stack1.primary.bootstrap, stack1.redis_url) as site:
        with pytest.raises(UsageError, match="1 oversized record skipped, all others were sent"):
            site.send(*rows)
        assert [site.outcome(keys[0]), site.outcome(keys[2])] == ["SATISFIED", "SATISFIED"]
        assert site.outcomes().keys() == {keys[0], keys[2]}
