"""The refold's contract parser, which validates and normalises a contract and computes its version.

The schema is a table of small functions, each of which returns a value's canonical form or raises `BadJson`. It only
accepts or rejects a contract, and does not rank or explain the errors.
"""

from __future__ import annotations

import re
from fnmatch import fnmatchcase
from functools import partial
from hashlib import sha256
from typing import Any

from finality.core.cel import Predicate, compile_predicate
from finality.verify.refold.hashing import canonical
from finality.verify.refold.parse_events import ENDED
from finality.verify.refold.requirements.across_runs import check_terms, terms_of
from finality.verify.refold.requirements.quantities import (
    TEN_YEARS,
    VERSION_7_UNITS,
    Bound,
    duration,
    read_bound,
    short_time,
)
from finality.verify.refold.requirements.schedules import check_schedule
from finality.verify.refold.requirements.select_contract import most_specific, rank_of
from finality.verify.refold.strict_json import (
    BadJson,
    Shape,
    is_text,
    is_truth,
    is_whole,
    last_of_equals,
    list_of,
    map_of,
    shaped,
)

__all__ = ["Contract", "built_in", "compiled", "most_specific"]


def _word(pattern: str, longest: int) -> Shape:
    compiled_pattern = re.compile(pattern)

    def check(value: Any) -> str:
        text = is_text(value)
        if len(text) > longest or not compiled_pattern.fullmatch(text):
            raise BadJson("is not allowed here")
        return text

    return check


def _one_of(*words: str) -> Shape:
    def check(value: Any) -> str:
        if is_text(value) not in words:
            raise BadJson("is none of the known words")
        return str(value)

    return check


def _between(low: int, high: int) -> Shape:
    def check(value: Any) -> int:
        if not low <= is_whole(value) <= high:
            raise BadJson("is out of range")
        return int(value)

    return check


def _time(value: Any, zero: str | None = None, none: bool = False) -> str:
    """Normalise a duration. `zero` is the text for a zero duration, or None to reject it. `none` allows that word."""
    text = is_text(value)
    if none and text == "none":
        return text
    if len(text) > 64:
        raise BadJson("is too long a text")
    length = duration(text)
    if not length and zero is None:
        raise BadJson("is zero")
    return short_time(length) if length else str(zero)


def _bound(value: Any) -> str:
    text = is_text(value)
    if len(text) > 80:
        raise BadJson("is too long")
    return read_bound(text).text


def _bounds(value: Any) -> Any:
    if isinstance(value, str):
        return _bound(value)
    texts = list_of(_bound)(value)
    if not 1 <= len(texts) <= 4:
        raise BadJson("has no bound, or too many")
    if len({read_bound(text).base for text in texts} - {""}) > 1:
        raise BadJson("has bounds with different base units")
    return texts


def _at_most(count: int, shape: Shape) -> Shape:
    def check(value: Any) -> Any:
        found = shape(value)
        if len(found) > count:
            raise BadJson("has too many items")
        return found

    return check


def _map(keys: Shape, values: Shape, count: int) -> Shape:
    def check(value: Any) -> Any:
        found = _at_most(count, map_of(values))(value)
        for key in found:
            keys(key)
        return found

    return check


def _level(needed: dict[str, Shape], extra: dict[str, Shape], defaults: dict[str, Any]) -> Shape:
    def check(value: Any) -> dict[str, Any]:
        return {**defaults, **shaped(value, needed, extra)}

    return check


def _phases(value: Any) -> Any:
    return _one_of(*ENDED)(value) if isinstance(value, str) else list_of(_one_of(*ENDED))(value)


_longer = partial(_time, zero=None)
_pause = partial(_time, zero="0s")
_settle = partial(_time, zero="none", none=True)
_name = _word("[a-z0-9]([-a-z0-9]*[a-z0-9])?", 63)
_plain = _word("[A-Za-z0-9][-A-Za-z0-9_.:/]*", 128)
_any_text = _word("(?s:.*)", 256)
_labels = _map(_word("[!-~]+", 128), _any_text, 16)

_SELECTOR = _level(
    {},
    {
        "source": _plain,
        "kind": _plain,
        "instance": _word("(?s:.+)", 256),
        "job": _word("(?s:.+)", 256),
        "labels": _labels,
        "series": _word("(?s:.+)", 256),
    },
    {"labels": {}},
)
_TARGET = _level({}, {"phase": _phases, "metrics": _map(_plain, _bounds, 32)}, {"phase": "SUCCEEDED", "metrics": {}})
_LIMITS = _level({}, {"runTime": _longer, "latency": _longer, "retries": _between(0, 1_000_000)}, {})
_ORDERING = _level(
    {},
    {"revisions": _one_of("contiguous", "any"), "holdMax": _between(1, 4096), "holdFor": _longer},
    {"revisions": "any"},
)
_PREDICATE = _level(
    {"name": _word("[A-Za-z_][A-Za-z0-9_]*", 63), "cel": _word("(?s:.*)", 1024)},
    {},
    {},
)
_LEASE = _level({"ttl": _longer, "keepAlive": _longer, "longestStep": _longer}, {}, {})
_HTTP = _level(
    {"url": _word(r"https?://[^\s/]+[^\s]*", 2048)},
    {"period": _longer, "failureThreshold": _between(1, 1000)},
    {"period": "10s", "failureThreshold": 3},
)
_COMPENSATION = _level(
    {"on": _one_of("VIOLATED", "EXPIRED", "UNPROVEN"), "action": _name},
    {"backoff": _pause, "budget": _between(1, 1000), "expires": _longer, "breaker": _between(1, 1000)},
    {"backoff": "10s", "budget": 1, "expires": "5m", "breaker": 5},
)
_tenant = _word("[A-Za-z0-9][-A-Za-z0-9_.]*", 63)
_METADATA = _level({"name": _name}, {"tenant": _tenant}, {"tenant": "default"})
_SPEC_DEFAULTS: dict[str, Any] = {
    "selector": {"labels": {}},
    "targetState": {"phase": "SUCCEEDED", "metrics": {}},
    "limits": {},
    "settle": "30s",
    "reconcilePolicy": "eventual",
    "ordering": {"revisions": "any"},
    "predicates": [],
    "stages": [],
    "follow": "pinned",
    "compensations": [],
}
_lines = _word("[\t\n -~]+", 2000)
_local = _word("[0-9]{4}-[0-9]{2}-[0-9]{2}([T ][0-9]{2}:[0-9]{2})?", 16)
_EXPECT = _level(
    {},
    {
        **{"cron": _lines, "onCalendar": _lines, "every": _longer, "successEvery": _longer, "startAt": _local},
        **{"zone": _word("[A-Za-z0-9_+-]+(/[A-Za-z0-9_+-]+)*", 64), "grace": _longer},
        "dialect": _one_of("vixie", "kubernetes", "croniter", "airflow", "quartz", "spring", "aws", "jenkins"),
        "per": _one_of("contract", "series"),
        "reports": _one_of("start", "end"),
        "jenkinsJob": _word("(?s:.+)", 256),
        "holidays": _at_most(400, list_of(_word("([0-9]{4}-)?[0-9]{2}-[0-9]{2}|[A-Z]{2,4}(-[A-Za-z0-9]{1,8})?", 13))),
        "pauses": _at_most(64, list_of(_level({"from": _local}, {"until": _local}, {}))),
        "finishBy": _word("([01][0-9]|2[0-3]):[0-5][0-9]", 5),
    },
    {"zone": "UTC", "grace": "5m"},
)
_ROUTE = _level({"receivers": _at_most(16, list_of(_plain))}, {"labels": _labels}, {"labels": {}})
_ALERTS = _level(
    {},
    {
        "atRisk": is_truth,
        "groupBy": _one_of("contract", "series"),
        "failureThreshold": _between(1, 1000),
        "remindEvery": _longer,
        "routes": _at_most(16, list_of(_ROUTE)),
    },
    {"groupBy": "contract", "failureThreshold": 1, "routes": []},
)
_factor = _word(r"[0-9]{1,6}(\.[0-9]{1,6})?x", 20)
_series = _word("(?s:.+)", 256)
_count = _between(1, 100)
_RELATIVE = _level(
    {},
    {"atMost": _factor, "atLeast": _factor, "of": _one_of("median", "previous"), "last": _count, "minRuns": _count},
    {"of": "median"},
)
_zone = _word("[A-Za-z0-9_+-]+(/[A-Za-z0-9_+-]+)*", 64)
_AFTER = _level(
    {"series": _series},
    {"period": _one_of("hour", "day", "week", "month"), "zone": _zone, "within": _longer, "tenant": _tenant},
    {},
)
_FOLLOWED = _level(
    {"series": _series, "within": _longer},
    {"when": _word("(?s:.*)", 1024), "sameLabels": _at_most(4, list_of(_word("[!-~]+", 128)))},
    {"sameLabels": []},
)
_AGENT = _level(
    {},
    {
        "priorityClass": _one_of("critical", "normal", "batch"),
        "cpuQuota": _word("[1-9][0-9]{0,5}%", 7),
        "pinnedCores": _at_most(256, list_of(_between(0, 8191))),
        "hangTimeout": _longer,
    },
    {"priorityClass": "normal"},
)
_PROFILE = {
    "owner": _word("(?s:.+)", 100),
    "description": _word("(?s:.+)", 500),
    "runbook": _word(r"https?://[\[0-9A-Za-z][-\[\]!#$%&'()*+,./:;=?@_~0-9A-Za-z]*", 500),
    "severity": _one_of("critical", "error", "warning", "info"),
}


def _deadline(value: Any) -> Any:
    return value if value == "none" else _longer(value)


_SPEC = _level(
    {},
    {
        **_PROFILE,
        "relative": _map(_word(r"runTime|latency|metrics\.[A-Za-z0-9][-A-Za-z0-9_.:/]*", 136), _RELATIVE, 4),
        "after": _at_most(8, list_of(_AFTER)),
        "followedBy": _at_most(4, list_of(_FOLLOWED)),
        "evidenceWait": _longer,
        "objective": _level({"met": _word(r"[1-9][0-9]?(\.[0-9]{1,4})?%", 8)}, {"over": _longer}, {"over": "30d"}),
        "alerts": _ALERTS,
        "agent": _AGENT,
        "splitBy": _at_most(4, list_of(_word("[!-~]+", 128))),
        "pingId": _word("[0-9a-f]{40}|[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}", 40),
        "expect": _EXPECT,
        "selector": _SELECTOR,
        "targetState": _TARGET,
        "limits": _LIMITS,
        "deadline": _deadline,
        "settle": _settle,
        "reconcilePolicy": _one_of("eventual", "strict"),
        "ordering": _ORDERING,
        "predicates": _at_most(16, list_of(_PREDICATE)),
        "stages": _at_most(64, list_of(_plain)),
        "cascade": _level({"parent": _one_of("root")}, {}, {}),
        "follow": _one_of("pinned", "latest"),
        "jobLease": _LEASE,
        "livenessProbe": _level({"httpGet": _HTTP}, {}, {}),
        "compensations": _at_most(16, list_of(_COMPENSATION)),
    },
    _SPEC_DEFAULTS,
)
_DOCUMENT = _level(
    {
        "apiVersion": _one_of("finality.dev/v1alpha1"),
        "kind": _one_of("StatefulJob"),
        "metadata": _METADATA,
        "spec": _SPEC,
    },
    {},
    {},
)


class Contract:
    """One version of a contract. Times are in ns, and 0 or None means unset. `expected` maps each item to its text."""

    def __init__(self, document: dict[str, Any], predicates: dict[str, Predicate]) -> None:
        self.bytes = canonical(document)
        self.version = sha256(self.bytes).hexdigest()[:12]
        self.tenant: str = document["metadata"]["tenant"]
        self.name: str = document["metadata"]["name"]
        spec = self.spec = document["spec"]
        limits = spec["limits"]
        ordering = spec["ordering"]
        phases = spec["targetState"]["phase"]
        self.targets = [phases] if isinstance(phases, str) else [phase for phase in ENDED if phase in phases]
        self.run_time = _ns(limits.get("runTime"))
        self.latency = _ns(limits.get("latency"))
        self.retries: int | None = limits.get("retries")
        self.deadline = None if spec.get("deadline") == "none" else _ns(spec.get("deadline"))
        self.settle = 0 if spec["settle"] == "none" else duration(spec["settle"])
        self.strict: bool = spec["reconcilePolicy"] == "strict"
        self.contiguous: bool = ordering["revisions"] == "contiguous"
        self.hold_max: int | None = ordering.get("holdMax")
        self.hold_for = _ns(ordering.get("holdFor"))
        self.stages: list[str] = spec["stages"]
        self.cascade = "cascade" in spec
        self.follows: bool = spec["follow"] == "latest"
        self.lease = duration(spec["jobLease"]["ttl"]) if "jobLease" in spec else None
        self.bounds: dict[str, list[Bound]] = {
            name: [read_bound(text) for text in ([written] if isinstance(written, str) else written)]
            for name, written in spec["targetState"]["metrics"].items()
        }
        self.predicates = predicates
        self.compensations: list[dict[str, Any]] = [
            {**row, "backoff": duration(row["backoff"]), "expires": duration(row["expires"])}
            for row in spec["compensations"]
        ]
        self.needs_labels = self.follows or any(predicate.needs_labels for predicate in predicates.values())
        self.rank = rank_of(spec["selector"])
        self.terms = terms_of(spec)
        self.expected = self._expected() | self.terms

    def _expected(self) -> dict[str, str]:
        items = {"phase": " or ".join(self.targets)}
        for name, limit in (("runTime", self.run_time), ("latency", self.latency)):
            if limit is not None:
                items[name] = "<= " + short_time(limit)
        if self.retries is not None:
            items["retries"] = f"<= {self.retries}"
        if "finishBy" in self.spec.get("expect", {}):
            items["finishBy"] = "{finishBy} {zone}".format_map(self.spec["expect"])
        if self.stages:
            items["stage"] = self.stages[-1]
        for name, bounds in self.bounds.items():
            items[f"metrics.{name}"] = " and ".join(bound.text for bound in bounds)
        items |= {f"predicates.{name}": predicate.source for name, predicate in self.predicates.items()}
        return items

    def selects(self, source: str, kind: str, name: str, labels: dict[str, str], series: str = "") -> bool:
        """Whether the contract's selector matches the job."""
        selector = self.spec["selector"]
        return (
            selector.get("source", source) == source
            and selector.get("kind", kind) == kind
            and all(labels.get(key) == value for key, value in selector["labels"].items())
            and ("job" not in selector or fnmatchcase(name, selector["job"]))
            and ("series" not in selector or (series != "" and fnmatchcase(series, selector["series"])))
        )


def _ns(text: str | None) -> int | None:
    return duration(text) if text is not None else None


def compiled(tree: Any, version: int = 7) -> Contract:
    """Compile a contract from the result of `document_of` under a fold version. Raises ValueError.

    A site that has not switched yet shows users the message about a feature that its version lacks.
    """
    document = _DOCUMENT(last_of_equals(tree))
    spec = document["spec"]
    if "expect" in spec and version < 2:
        raise BadJson("expect needs fold version 2")
    if "expect" in spec:
        check_schedule(spec, version)
    if version < 3 and ("alerts" in spec or "agent" in spec or "series" in spec["selector"]):
        raise BadJson("alerts, agent and selector.series need fold version 3")
    lists = [value for value in (spec.get("splitBy"), spec["targetState"]["phase"]) if isinstance(value, list)]
    if version < 4 and (lists or "instance" in spec["selector"] or spec.get("expect", {}).keys() & {"per", "reports"}):
        raise BadJson("splitBy, a list of phases, selector.instance, per and reports need fold version 4")
    if version < 4 and spec.keys() & _PROFILE.keys():
        raise BadJson("owner, description, runbook and severity need fold version 4")
    if version < 7 and spec.get("deadline") == "none":
        raise BadJson("deadline: none needs fold version 7")
    if version < 5 and "pingId" in spec:
        raise BadJson("pingId needs fold version 5")
    if spec.get("splitBy") == []:
        if version < 5:
            raise BadJson("an empty splitBy needs fold version 5")
        lists.remove([])
    _check_bounds(spec["targetState"]["metrics"], version)
    if not all(0 < len(items) == len(set(items)) for items in lists):
        raise BadJson("a list is empty or repeats an item")
    check_terms(spec, len(canonical(document)), version)
    alerts = spec.get("alerts", {})
    if duration(alerts.get("remindEvery", "1m")) < duration("1m"):
        raise BadJson("the reminders are too frequent")
    if not all(route["receivers"] for route in alerts.get("routes", [])):
        raise BadJson("a route has no receiver")
    if spec.get("agent", {}).get("pinnedCores") == []:
        raise BadJson("the list of cores is empty")
    if document["metadata"]["name"] == "default":
        raise BadJson("the name is taken")
    predicates = {row["name"]: compile_predicate(row["cel"]) for row in spec["predicates"]}
    if sum(len(canonical(row["cel"])) for row in spec["predicates"]) > 32_768:
        raise BadJson("the predicates do not fit into an entry")
    if "jobLease" in spec:
        ttl, keep, step = [duration(spec["jobLease"][name]) for name in ("ttl", "keepAlive", "longestStep")]
        if 2 * ttl < 3 * step or 3 * keep > ttl:
            raise BadJson("the lease's times do not fit")
    pairs = [(row["on"], row["action"]) for row in spec["compensations"]]
    rows: tuple[list[Any], ...] = (spec["stages"], [row["name"] for row in spec["predicates"]], pairs)
    if any(len(set(items)) < len(items) for items in rows):
        raise BadJson("something is named twice")
    return Contract(document, predicates)


def _check_bounds(metrics: dict[str, Any], version: int) -> None:
    for name, written in metrics.items() if version < 7 else ():
        if isinstance(written, list):
            raise BadJson(f"the list of bounds of the metric {name} needs fold version 7")
        if (unit := written.split()[-1]) in VERSION_7_UNITS:
            raise BadJson(f"the unit {unit} of the metric {name} needs fold version 7")
    if sum(len(written) if isinstance(written, list) else 1 for written in metrics.values()) > 32:
        raise BadJson("the bounds do not fit into an entry")


def built_in(tenant: str, settle: int) -> Contract:
    """Return a tenant's built-in contract, which applies to jobs that no other contract selects. `settle` is in ns."""
    rule = short_time(min(settle, TEN_YEARS)) if settle > 0 else "none"
    spec = {**_SPEC_DEFAULTS, "settle": rule}
    contract = Contract({"metadata": {"name": "default", "tenant": tenant}, "spec": spec}, {})
    contract.version = ""
    return contract
