"""What a site is called, and what is still owed, by what the control topics say."""

from __future__ import annotations

from finality.core.interfaces import ActiveSite
from finality.site.roles import Said, roles_of

BEGAN = ActiveSite(1, "a", 1)
TOOK = ActiveSite(2, "b", 1)


def test_initial_roles_are_active_and_standby() -> None:
    said = {"a": Said(BEGAN, False, 1), "b": Said(BEGAN, False, 1)}
    assert roles_of("a", True, said) == {"role": "active", "generation": 1, "debts": []}
    assert roles_of("b", False, said) == {"role": "standby", "generation": 1, "debts": []}


def test_the_pending_work_of_an_unreachable_site_is_unknown_and_not_empty() -> None:
    found = roles_of("c", None, {"a": Said(BEGAN, False, 1)})
    assert found["role"] == "unknown"
    assert [debt["what"] for debt in found["debts"]] == ["the recovery work that is pending at c is unknown"]


def test_old_site_becomes_standby_after_switchover() -> None:
    said = {"a": Said(TOOK, False, 1), "b": Said(TOOK, False, 1)}
    assert [roles_of("a", False, said)["role"], roles_of("b", True, said)["role"]] == ["standby", "active"]
    half_way = {"a": Said(TOOK, False, 1), "b": Said(BEGAN, False, 1)}
    (debt,) = roles_of("b", True, half_way)["debts"]
    assert "finality site switchover --to b" in debt["why"]


def test_old_site_is_an_archive_after_failover_until_it_gets_new_topics() -> None:
    said = {"a": Said(BEGAN, False, 1), "b": Said(TOOK, True, 1)}
    found = roles_of("a", True, said)
    assert found["role"] == "archive"
    assert [
        "does not record that b is active" in found["debts"][0]["what"],
        "failback" in found["debts"][1]["why"],
    ] == [True] * 2
    assert roles_of("a", False, {**said, "a": Said(TOOK, True, 2)}) == {"role": "standby", "generation": 2, "debts": []}


def test_with_a_witness_nobody_is_asked_to_finish_a_failover() -> None:
    (debt,) = roles_of("a", True, {"a": Said(BEGAN, False, 1), "b": Said(TOOK, True, 1)}, rejoins=True)["debts"]
    assert debt["why"].startswith("b took over; a becomes the standby once its services run")
