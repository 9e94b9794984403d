"""Compares the company's truth with what a user observed. It imports no product code.

`case.py` relates the observations to the runs, and `alerts.py` says when each alert must end. Each other module has
the checks for one or two promises.
"""

from __future__ import annotations

from promises.judge import (
    agreement,
    delivery,
    messages,
    other_receivers,
    output_topic,
    receipts,
    restraint,
    results,
    site,
)
from promises.judge.alerts import Alerts
from promises.judge.case import Case, Violation

__all__ = ["Judge", "Violation"]


class Judge(Case):
    def __init__(self, company, seen):
        super().__init__(company, seen)
        self.alerts = Alerts(self)

    def violations(self):
        modules = (results, delivery, messages, other_receivers, receipts, restraint, site, agreement, output_topic)
        found = [violation for module in modules for check in module.CHECKS for violation in check(self)]
        return sorted(found, key=lambda violation: (violation.promise, violation.at))
