"""Learns whether a contract's runs report their start, which decides `expect.reports` if it is not stated."""

from __future__ import annotations

from typing import Literal

from finality.features.schedules.run_facts import StartedRun

Reporting = Literal["unknown", "start", "end"]


class ReportedStarts:
    """The state is `end` once a run has succeeded without a start, and `start` for good once any run has had one.

    A run's creation stands in for its start. All timetables of a contract share one such object.
    """

    def __init__(self) -> None:
        self.state: Reporting = "unknown"

    def learn(self, run: StartedRun) -> bool:
        """Take a run into account, and return whether that has changed the state."""
        before = self.state
        if not run.is_ending or run.created:
            self.state = "start"
        elif run.has_succeeded and before == "unknown":
            self.state = "end"
        return self.state != before
