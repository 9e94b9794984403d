"""The retention check runs rarely, but a warning is checked again soon so that its alert can end."""

from types import SimpleNamespace

import pytest

from finality.core.errors import DependencyError
from finality.kafka.retention import reader_warnings


class Watched:
    """A watch on a clock that the test sets. Its check runs in the caller's thread."""

    def __init__(self, monkeypatch):
        self.now = 0
        self.answer = []
        self.checks = []
        monkeypatch.setattr(reader_warnings, "time", SimpleNamespace(monotonic=lambda: self.now))
        monkeypatch.setattr(
            reader_warnings, "threading", SimpleNamespace(Thread=lambda target, **_: SimpleNamespace(start=target))
        )
        self.watch = reader_warnings.RetentionWatch(self.check)

    def check(self):
        self.checks.append(self.now)
        if isinstance(self.answer, Exception):
            raise self.answer
        return self.answer

    def run_until(self, end):
        while self.now < end:
            self.now += 10
            warnings = self.watch()
        return warnings


@pytest.fixture
def site(monkeypatch):
    return Watched(monkeypatch)


def test_a_healthy_site_is_checked_every_ten_minutes(site):
    assert site.run_until(1_500) == []
    assert site.checks == [60, 660, 1_260]


def test_a_warning_ends_within_a_minute_of_its_cause(site):
    site.answer = ["the standby is unreachable"]
    assert site.run_until(130) == ["the standby is unreachable"]
    site.answer = []
    assert site.run_until(180) == []
    site.run_until(800)
    assert site.checks == [60, 120, 180, 780]


def test_a_failed_check_keeps_the_last_warning(site):
    site.answer = ["ingest is behind"]
    site.run_until(60)
    site.answer = DependencyError("Kafka is unreachable")
    assert site.run_until(180) == ["ingest is behind"]
    assert site.checks == [60, 120, 180]
