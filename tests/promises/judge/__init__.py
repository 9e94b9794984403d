"""Compares the company's ground truth with what a user observed. It imports no product code.

`evidence.py` matches the observations to the runs, and `alerts.py` computes when each alert must end. Each other module
has the checks for one or two promises. The number that starts a check's docstring is its promise.
"""

from __future__ import annotations

from promises.judge import (
    agreement,
    delivery,
    false_positives,
    last_resort,
    messages,
    other_receivers,
    output_topic,
    receipts,
    results,
    site,
    summaries,
    times,
)
from promises.judge.alerts import Alerts
from promises.judge.evidence import Evidence, Violation

__all__ = ["Judge", "Violation"]


class Judge(Evidence):
    def __init__(self, company, seen):
        super().__init__(company, seen)
        self.alerts = Alerts(self)

    def violations(self):
        modules = (
            results,
            delivery,
            messages,
            other_receivers,
            receipts,
            false_positives,
            site,
            agreement,
            output_topic,
        )
        modules += (times, summaries, last_resort)
        found = [violation for module in modules for check in module.CHECKS for violation in check(self)]
        return sorted(found, key=lambda violation: (violation.promise, violation.at))
