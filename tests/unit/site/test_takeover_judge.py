"""When a site may take over: every refusal has its exit code and one line that says what to do."""

from __future__ import annotations

from math import inf
from typing import Any
from unittest.mock import Mock

import pytest

from finality.core.errors import FinalityError, IntegrityFault
from finality.core.interfaces import ActiveSite
from finality.site.roles import Said, roles_of
from finality.site.takeover import reapply_commands, run
from finality.site.takeover.preconditions import Move, ObservedSite, TakeoverRequest, judge

FIRST = ActiveSite(1, "a", 1)
A = ObservedSite(leads=FIRST, voters={"r1": 2}, quorum=1)
B = ObservedSite(leads=FIRST, voters={"s1": 2, "s2": 2}, quorum=2, lag=(12, 0.4))
PLANNED = TakeoverRequest(planned=True, forced=False)
FORCED = TakeoverRequest(planned=False, forced=True, fenced="power off")
AWAY = ObservedSite(trouble="no broker answers")
MOVED = ActiveSite(2, "b", 1)


def seen(**changes: ObservedSite) -> dict[str, ObservedSite]:
    return {"a": A, "b": B, **changes}


def test_switchover_and_failover_are_allowed() -> None:
    planned = judge(PLANNED, seen())
    assert (planned.old, planned.target, planned.planned, planned.is_ordered) == ("a", MOVED, True, False)
    forced = judge(FORCED, seen(a=AWAY))
    assert (forced.old, forced.target, forced.planned, forced.is_ordered) == ("a", MOVED, False, False)
    alive = judge(FORCED._replace(fenced="", accept_fork=True), seen())
    assert alive.target == MOVED


def test_failback_targets_the_new_topic_generation() -> None:
    back = judge(
        PLANNED._replace(to="a"),
        seen(a=A._replace(leads=MOVED, generation=2, epoch=2), b=B._replace(leads=MOVED, epoch=2)),
    )
    assert back.target == ActiveSite(3, "a", 2)


@pytest.mark.parametrize(
    ("wanted", "sites", "code", "says"),
    [
        (TakeoverRequest(False, False), seen(), 2, "either --planned or --forced"),
        (TakeoverRequest(True, True), seen(), 2, "either --planned or --forced"),
        (PLANNED._replace(to="c"), seen(), 2, "unknown site 'c'"),
        (PLANNED._replace(to="a"), seen(), 2, "a is already active, in epoch 1"),
        (PLANNED, {"a": A}, 2, "--to SITE"),
        (PLANNED, seen(c=B), 2, "--to b or --to c"),
        (FORCED._replace(fenced=""), seen(a=AWAY), 2, "--fenced"),
        (PLANNED, seen(a=AWAY), 3, "if it is lost, use 'finality site failover'"),
        (PLANNED, seen(b=AWAY), 3, "b cannot take over: no broker answers"),
        (FORCED, seen(a=AWAY, b=AWAY), 3, "no broker answers"),
        (PLANNED, seen(b=B._replace(voters={"s1": 2})), 1, "b has 1 running voter, but its quorum is 2"),
        (PLANNED, seen(b=B._replace(fold=1)), 1, "b cannot take over until the upgrade is complete"),
        (PLANNED, seen(b=B._replace(is_mirrored=True)), 1, "fed by an external mirror"),
        (PLANNED, seen(b=B._replace(quarantined="s1 at index 7")), 4, "QUARANTINED: b computed different results: s1"),
        (PLANNED, seen(b=B._replace(lag=None)), 1, "b has no replicated data yet"),
        (PLANNED, seen(b=B._replace(lag=(20_000, 3.0))), 1, "--behind 20000"),
        (PLANNED, seen(b=B._replace(lag=(20, 45.0))), 1, "is 20 records (45 s) behind"),
        (FORCED, seen(), 1, "a is reachable and has running voters (r1); use 'finality site switchover'"),
        (PLANNED, seen(b=B._replace(leads=MOVED), a=A._replace(leads=ActiveSite(2, "c", 1))), 4, "EPOCH_FORKED"),
    ],
    ids=str,
)
def test_rejection_has_exit_code_and_one_line_remedy(
    wanted: TakeoverRequest, sites: dict[str, ObservedSite], code: int, says: str
) -> None:
    with pytest.raises(FinalityError) as refusal:
        judge(wanted, sites)
    assert refusal.value.exit_code == code, refusal.value
    assert says in str(refusal.value), refusal.value
    assert "\n" not in str(refusal.value)


def after(age_s: float, **changes: Any) -> dict[str, ObservedSite]:
    """Some time after b was told to take over."""
    told = {"leads": MOVED, "age_s": age_s, **changes}
    return seen(a=A._replace(**told), b=B._replace(**told))


def test_repeated_command_resumes_a_takeover_and_never_reverses_it() -> None:
    again = judge(PLANNED._replace(to="b"), after(5.0))
    assert (again.target, again.planned, again.is_ordered) == (MOVED, True, True)
    assert not judge(PLANNED._replace(to="b"), after(5.0, is_forced=True)).planned
    assert not judge(FORCED._replace(to="b"), after(5.0)).planned
    with pytest.raises(FinalityError, match="b took over 5 s ago; use --to b to finish that takeover, or --to a"):
        judge(PLANNED, after(5.0, epoch=2))
    assert judge(PLANNED, after(9_999.0, epoch=2)).target == ActiveSite(3, "a", 1)
    with pytest.raises(FinalityError, match="b is already active, in epoch 2"):
        judge(PLANNED._replace(to="b"), after(9_999.0, epoch=2))


def test_the_command_that_the_status_advises_is_accepted_at_any_age() -> None:
    said = {"a": Said(FIRST, False, 1), "b": Said(MOVED, True, 1)}
    assert roles_of("a", True, said)["debts"][0]["why"].endswith("finality site failover --accept-fork --to b")
    wanted = TakeoverRequest(False, True, "b", accept_fork=True)
    active = after(9_999.0, epoch=2, is_forced=True)["b"]
    for old in (A, A._replace(leads=MOVED, age_s=inf, epoch=2, has_missed_takeover=True)):
        assert judge(wanted, seen(a=old, b=active)) == ("a", MOVED, False, True)
    third = after(9_999.0, epoch=2) | {"c": A}
    assert judge(PLANNED._replace(to="b"), third) == ("a", MOVED, True, True)
    with pytest.raises(FinalityError, match="b is already active"):
        judge(wanted, seen(a=AWAY, b=active))


def test_a_failover_that_the_logs_no_longer_hold_is_still_recorded_at_the_old_site(monkeypatch) -> None:
    sites = Mock(opened={"a": Mock(), "b": Mock()})
    order = Mock()
    monkeypatch.setattr(
        reapply_commands, "give_again", Mock(side_effect=IntegrityFault("RETENTION_OVERTOOK", "too old"))
    )
    monkeypatch.setattr(run, "order", order)
    assert run._settle(Mock(sites=()), sites, Move("a", MOVED, False, True), FORCED, print) == []
    order.assert_called_once_with(sites.opened["a"], MOVED, "power off")


def test_unfinished_takeover_blocks_a_new_one() -> None:
    with pytest.raises(
        FinalityError, match="b is still taking over; to finish that first, run the command again with --to b"
    ):
        judge(PLANNED._replace(to="a"), after(60.0, epoch=1))
