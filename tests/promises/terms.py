"""Interprets a contract as the manual describes it, independently of the product's parser."""

from __future__ import annotations

import operator
import re
from math import inf

_UNITS = {"d": 86_400, "h": 3_600, "m": 60, "s": 1, "ms": 0.001}
_NEXT_SLOT_S = 5  # An ending this close to the next slot can belong to either.
_COMPARISONS = {">=": operator.ge, ">": operator.gt, "<=": operator.le, "<": operator.lt, "==": operator.eq}


def seconds(text):
    """Convert a duration such as `1h30m` or `none` to seconds. An absent limit is infinite."""
    parts = re.findall(r"([\d.]+)(ms|[dhms])", text or "")
    return inf if text is None else sum(float(number) * _UNITS[unit] for number, unit in parts)


class ContractTerms:
    """One version of a contract. Without a name, it represents a job that has no contract and only has to succeed.

    `period` is the usual number of seconds between two of its slots. With `implies_end`, its job succeeds without ever
    reporting a start, so an empty slot waits until the next one.
    """

    def __init__(self, tenant, name="", spec=None, period=inf, implies_end=False):
        spec = spec or {}
        self.tenant = tenant
        self.name = name
        self.spec = spec
        self.period = period
        self.owner = spec.get("owner", "")
        self.run_time = seconds(spec.get("limits", {}).get("runTime"))
        self.deadline = seconds(spec.get("deadline"))
        self.settle = seconds(spec.get("settle", "30s"))
        self.reports_start = spec.get("expect", {}).get("reports") != "end"
        self.grace = seconds(spec["expect"].get("grace", "5m")) if "expect" in spec else None
        if not self.reports_start:
            self.grace = self.deadline
        if implies_end:
            self.reports_start = False
            self.grace = period - _NEXT_SLOT_S
        expect = spec.get("expect", {})
        has_limit = "deadline" in spec or spec.get("limits", {}).keys() & {"runTime", "latency"}
        is_unlimited = expect and not has_limit and not expect.keys() & {"finishBy", "successEvery"}
        self.implied_limit = max(period, _UNITS["d"]) if is_unlimited else inf  # for an open run that filled a slot
        self.is_rolling = "successEvery" in expect or ("every" in expect and "startAt" not in expect)
        self.good_endings = [phase.lower() for phase in spec.get("targetState", {}).get("phase", ["SUCCEEDED"])]
        self.bounds = spec.get("targetState", {}).get("metrics", {})
        self.evidence_wait = seconds(spec.get("evidenceWait", "10m"))
        self.upstream = [term["series"] for term in spec.get("after", ()) if "tenant" not in term]
        self.alerts = spec.get("alerts", {})
        self.is_grouped_by_series = not name or self.alerts.get("groupBy") == "series"
        self.compensation = next(iter(spec.get("compensations", ())), {})
        self.action = self.compensation.get("action", "")
        self.budget = self.compensation.get("budget", 1) if self.compensation else 0
        self.action_wait = self.budget * (seconds(self.compensation.get("expires", "5m")) + 10)
        if self.action == "approved":  # The run settles again after each request that the executor reports as failed.
            self.action_wait += self.budget * self.settle

    @property
    def contract_key(self):
        """The tenant and the name, which identify the contract across its versions."""
        return self.tenant, self.name

    def document(self, **changes):
        head = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob"}
        return {**head, "metadata": {"name": self.name, "tenant": self.tenant}, "spec": self.spec | changes}

    def metric_problem(self, metrics):
        """Return why these final metrics violate the contract, or an empty string."""
        for name, bound in self.bounds.items():
            comparison, limit = bound.split()
            if name not in metrics:
                return "missing metric"
            if not _COMPARISONS[comparison](float(metrics[name]), float(limit)):
                return "bad metric"
        return ""
