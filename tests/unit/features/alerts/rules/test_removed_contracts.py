"""The alerts of a contract end when it is removed."""

from contextlib import closing

import pytest

from finality.features.alerts.rules.removed_contracts import close_removed, last_version
from finality.site.contract_changes import ContractChange, ContractHistory
from support.across_runs.dependent_runs import contract
from support.api.alert_case import AlertCase, problem

NIGHTLY = contract("nightly", {"deadline": "1h"})
CLOSED = ("closed", "its contract was removed")


def history(*changes):
    """Each change is a time in ms, and whether the contract is applied then."""
    rows = [ContractChange(at * 10**6, NIGHTLY.document if is_applied else b"") for at, is_applied in changes]
    return ContractHistory({("acme", "nightly"): rows})


def endings(case):
    case.run(5_000)
    bodies = [body["data"] for body in case.servers["webhook"].bodies]
    return [(data["why"], data.get("reason")) for data in bodies if "why" in data]


@pytest.mark.parametrize("cause", ["VIOLATED", "BUDGET", "PROBE", "AT_RISK"])
@pytest.mark.parametrize("is_applied_again", [False, True])
def test_an_alert_ends_as_closed_and_says_why(cause, is_applied_again):
    with closing(AlertCase("webhook")) as case:
        case.alerting.broken(problem(1, case.now, cause))
        assert endings(case) == []
        changes = [(0, True), (case.now, False), (case.now + 1, is_applied_again)]
        close_removed(history(*changes), case.alerting)
        assert endings(case) == [CLOSED]


def test_a_miss_after_the_contract_has_returned_stays_open():
    with closing(AlertCase("webhook")) as case:
        case.alerting.broken(problem(1, case.now))
        close_removed(history((0, True), (case.now - 2, False), (case.now - 1, True)), case.alerting)
        assert endings(case) == []


def test_a_miss_after_the_removal_is_sent_before_it_is_closed():
    with closing(AlertCase("webhook")) as case:
        case.alerting.broken(problem(1, case.now))
        close_removed(history((0, True), (case.now - 1, False)), case.alerting)
        assert endings(case) == [CLOSED]
        assert [word for word, _ in case.servers["webhook"].notifications] == ["opened", "resolved"]


def test_a_removed_contract_still_describes_its_runs():
    assert last_version(history((0, True), (1, False)), "acme", "nightly").version == NIGHTLY.version
    assert last_version(history((0, True)), "acme", "other") is None


def test_a_missed_slot_that_its_contract_no_longer_selects_is_sent_under_that_contract(watched):
    site = watched(db={"owner": "storage"})
    slot = {"job": "default/canonical/expected/run/db@2024-10-04T00:00Z", "name": "other", "slot": str(site.time)}
    site.end(slot, "FAILED", reason="NEVER_BEGAN")
    assert site.jobs.job(slot["job"]).run.contract[1] == ""
    assert site.sent() == ["VIOLATED"]
    assert site.bodies[0]["data"].items() >= {"contract": "db", "owner": "storage"}.items()
