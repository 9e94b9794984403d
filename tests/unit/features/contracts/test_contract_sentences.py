"""No term of a contract is hidden: every field has a sentence, and the written form loses nothing."""

import copy

import pytest
from msgspec import inspect

from finality.core.contracts.contract import contract_of_tree
from finality.core.contracts.document import API_VERSION, KIND, Spec
from finality.features.contracts.sentences import sentences_of
from finality.features.contracts.written_form import written_form

CRON = {"expect": {"cron": "0 3 * * *"}}
SPLIT = CRON | {"splitBy": ["host"]}
LEASE = {"jobLease": {"ttl": "90s", "keepAlive": "20s", "longestStep": "40s"}}
PROBE = {"livenessProbe": {"httpGet": {"url": "http://model/healthz"}}}
RERUN = {"compensations": [{"on": "VIOLATED", "action": "rerun"}]}
ROUTE = {"alerts": {"routes": [{"receivers": ["oncall"]}]}}
RELATIVE = {"relative": {"runTime": {"atMost": "2x"}}}
AFTER = {"after": [{"series": "import"}]}
FOLLOWED = {"followedBy": [{"series": "mail", "within": "5m"}]}
ORDERED = {"ordering": {"revisions": "contiguous"}}
PREDICATE = {"predicates": [{"name": "has_rows", "cel": "rows > 0"}]}
PAUSE = {"expect": {"cron": "0 3 * * *", "pauses": [{"from": "2030-01-01"}]}}
OBJECTIVE = {"objective": {"met": "99%"}}
# For each field: a spec, another value for that field, and the words that only this value brings.
EXAMPLES = {
    "selector.source": ({}, "slurm", "slurm"),
    "selector.kind": ({}, "task", "task"),
    "selector.job": ({}, "load-*", "load-*"),
    "selector.labels": ({}, {"team": "data"}, "team=data"),
    "selector.series": ({}, "backup", "backup"),
    "selector.instance": ({}, "prod", "prod"),
    "targetState.phase": ({}, ["SUCCEEDED", "SKIPPED"], "SUCCEEDED or SKIPPED"),
    "targetState.metrics": ({}, {"rows": ">= 10"}, "rows >= 10"),
    "limits.runTime": ({"deadline": "1h"}, "7m", "7m"),
    "limits.latency": ({"deadline": "1h"}, "7m", "7m"),
    "limits.retries": ({}, 0, "0 times"),
    "expect.cron": ({}, "0 4 * * *\n0 5 * * 6", "0 4 * * *; 0 5 * * 6"),
    "expect.zone": (CRON, "Asia/Tokyo", "Asia/Tokyo"),
    "expect.grace": ({"expect": CRON["expect"] | {"reports": "end"}, "deadline": "1h"}, "7m", "7m"),
    "expect.dialect": (CRON, "kubernetes", "kubernetes"),
    "expect.jenkinsJob": ({"expect": {"cron": "H 3 * * *", "dialect": "jenkins"}}, "etl/nightly", "etl/nightly"),
    "expect.onCalendar": ({}, "Mon 05:00", "Mon 05:00"),
    "expect.every": ({}, "7h", "7h"),
    "expect.startAt": (CRON, "2030-01-01", "2030-01-01"),
    "expect.successEvery": ({}, "7h", "succeeded for 7h"),
    "expect.holidays": (CRON, ["12-24"], "12-24"),
    "expect.pauses.from": (PAUSE, "2031-01-01", "2031-01-01"),
    "expect.pauses.until": (PAUSE, "2031-01-01", "until 2031-01-01"),
    "expect.finishBy": (CRON, "06:00", "06:00"),
    "expect.per": (SPLIT, "series", "Each host that has run must run"),
    "expect.reports": (CRON, "end", "none has ended"),
    "deadline": ({}, "7h", "7h"),
    "settle": ({}, "7m", "7m"),
    "reconcilePolicy": ({}, "strict", "conflicting"),
    "ordering.revisions": ({}, "contiguous", "skip a revision"),
    "ordering.holdMax": (ORDERED, 7, "7 events"),
    "ordering.holdFor": (ORDERED, "7m", "7m"),
    "predicates.name": (PREDICATE, "is_full", "is_full"),
    "predicates.cel": (PREDICATE, "rows >\n7", "rows > 7"),
    "stages": ({}, ["Planned", "Applied"], "Planned, Applied"),
    "cascade.parent": ({}, "root", "root run"),
    "follow": ({}, "latest", "latest version"),
    "jobLease.ttl": (LEASE, "7m", "7m"),
    "jobLease.keepAlive": (LEASE, "7s", "7s"),
    "jobLease.longestStep": (LEASE, "7s", "7s"),
    "livenessProbe.httpGet.url": (PROBE, "http://other/", "http://other/"),
    "livenessProbe.httpGet.period": (PROBE, "7s", "7s"),
    "livenessProbe.httpGet.failureThreshold": (PROBE, 7, "7 failures"),
    "compensations.on": (RERUN, "EXPIRED", "EXPIRED"),
    "compensations.action": (RERUN, "restart", "restart"),
    "compensations.backoff": (RERUN, "7s", "7s"),
    "compensations.budget": (RERUN, 7, "7 times"),
    "compensations.expires": (RERUN, "7m", "7m"),
    "compensations.breaker": (RERUN, 7, "7 failures"),
    "alerts.groupBy": ({}, "series", "own alert"),
    "alerts.failureThreshold": ({}, 7, "7 runs"),
    "alerts.remindEvery": ({}, "7h", "7h"),
    "alerts.routes.receivers": (ROUTE, ["pager"], "pager"),
    "alerts.routes.labels": (ROUTE, {"team": "data"}, "team=data"),
    "alerts.atRisk": ({}, True, "likely to be late"),
    "relative.atMost": (RELATIVE, "7x", "at most 7x"),
    "relative.atLeast": (RELATIVE, "0.7x", "at least 0.7x"),
    "relative.of": (RELATIVE, "previous", "previous run"),
    "relative.last": (RELATIVE, 7, "last 7 runs"),
    "relative.minRuns": (RELATIVE, 7, "has 7"),
    "after.series": (AFTER, "export", "export"),
    "after.period": (AFTER, "week", "same week"),
    "after.zone": (AFTER, "Asia/Tokyo", "Asia/Tokyo"),
    "after.within": (AFTER, "7h", "7h"),
    "after.tenant": (AFTER, "beta", "beta"),
    "followedBy.series": (FOLLOWED, "export", "export"),
    "followedBy.within": (FOLLOWED, "7m", "7m"),
    "followedBy.when": (FOLLOWED, "rows > 7", "rows > 7"),
    "followedBy.sameLabels": (FOLLOWED, ["request"], "same request"),
    "evidenceWait": (AFTER, "7m", "7m"),
    "objective.met": (OBJECTIVE, "97%", "97%"),
    "objective.over": (OBJECTIVE, "7d", "7d"),
    "agent.priorityClass": ({}, "batch", "batch"),
    "agent.cpuQuota": ({}, "70%", "70%"),
    "agent.pinnedCores": ({}, [2, 7], "2, 7"),
    "agent.hangTimeout": ({}, "7m", "7m"),
    "splitBy": ({}, [], "a success on one host recovers"),
    "owner": ({}, "payments", "payments"),
    "description": ({}, "Sends\ninvoices", "Sends invoices"),
    "runbook": ({}, "https://wiki.example.com/a", "https://wiki.example.com/a"),
    "pingId": ({}, "7" * 40, "7" * 40),
    "severity": ({}, "critical", "critical"),
}


def paths_in(kind, path=()):
    """Yield the path of each field that holds a plain value, without list positions and mapping keys."""
    if isinstance(kind, inspect.StructType):
        for field in kind.fields:
            yield from paths_in(field.type, (*path, field.encode_name))
    elif isinstance(kind, inspect.UnionType):
        for option in kind.types:
            yield from () if isinstance(option, inspect.NoneType) else paths_in(option, path)
    elif inner := next(
        (getattr(kind, name) for name in ("type", "item_type", "value_type") if hasattr(kind, name)), None
    ):
        yield from paths_in(inner, path)
    else:
        yield ".".join(path)


def compiled(spec):
    contract, faults = contract_of_tree(
        {"apiVersion": API_VERSION, "kind": KIND, "metadata": {"name": "a"}, "spec": spec}
    )
    assert contract is not None, faults
    return contract


def with_value(spec, path, value):
    changed = fields = copy.deepcopy(spec)
    *parents, name = path.split(".")
    for parent in parents:
        fields = fields.setdefault(parent, {})
        fields = fields["runTime"] if parent == "relative" else fields[0] if isinstance(fields, list) else fields
    fields[name] = value
    return changed


def test_every_field_has_an_example():
    assert set(paths_in(inspect.type_info(Spec))) == set(EXAMPLES), "give the field a sentence in sentences.py"


@pytest.mark.parametrize("has_starts", [True, False])
@pytest.mark.parametrize("path", EXAMPLES)
def test_every_field_has_a_sentence(path, has_starts):
    spec, value, words = EXAMPLES[path]
    before, after = (sentences_of(compiled(one), has_starts).notices for one in (spec, with_value(spec, path, value)))
    assert words not in " ".join(before), after
    assert words in " ".join(after), after
    assert all(sentence.isprintable() for sentence in after)


@pytest.mark.parametrize("path", EXAMPLES)
def test_the_written_form_of_a_contract_round_trips(path):
    spec, value, _ = EXAMPLES[path]
    contract = compiled(with_value(spec, path, value))
    written = written_form(contract)["spec"]
    assert compiled(written).version == contract.version
    assert written == with_value(spec, path, value) or "jobLease" in spec  # Its 90s is stored as 1m30s.


def test_a_contract_that_accepts_failures_does_not_claim_to_notice_them():
    assert "It notices a run that fails." not in sentences_of(compiled({"targetState": {"phase": "FAILED"}})).notices


@pytest.mark.parametrize(
    ("series", "more", "expected"), [("db.*", {}, True), ("db", {}, False), ("db.*", {"per": "contract"}, False)]
)
def test_a_schedule_on_a_pattern_describes_its_companions(series, more, expected):
    contract = compiled({"selector": {"series": series}, "expect": {"cron": "0 2 * * *"} | more})
    assert ("have run together" in str(sentences_of(contract).notices)) == expected


def test_a_job_without_starts_is_not_said_to_be_missed_after_its_grace():
    notices = str(sentences_of(compiled({"expect": {"cron": "0 2 * * *"}}), has_starts=False).notices)
    assert "if no end is reported when the next one is due" in notices
    assert "has not started" not in notices
