"""A fixture for the system alerts about failed parts of this process."""

import pytest

from finality.runtime.failure_alerts import FAILURES


@pytest.fixture
def failures(monkeypatch):
    """A function that gives the text of each alert that opened during the test, by its subject."""
    monkeypatch.setattr(FAILURES, "_open", {})
    return lambda: {row.subject: row.text for row in FAILURES.current()}
