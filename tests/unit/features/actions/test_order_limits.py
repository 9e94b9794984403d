"""Each limit holds back its own orders only, for a minute."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from finality.features.actions.action_file import Action
from finality.features.actions.rate_limits import Limits
from finality.options import ActionOptions
from support.api.order_case import action_of

MINUTE = 60 * 10**9


def action(tenant: str, name: str, host: str) -> Action:
    made = action_of(f'http: {{url: "https://{host}.example/{tenant}/{name}"}}', name)
    return replace(made, metadata=replace(made.metadata, tenant=tenant))


@pytest.mark.parametrize(
    ("limit", "held", "free"),
    [
        ("rate_per_minute", ("acme", "rerun", "east"), ("acme", "clear", "east")),
        ("tenant_rate_per_minute", ("acme", "clear", "west"), ("other", "rerun", "east")),
        ("target_rate_per_minute", ("other", "clear", "EAST"), ("acme", "clear", "west")),
    ],
)
def test_a_rate_limit_delays_only_requests_in_its_scope(
    limit: str, held: tuple[str, ...], free: tuple[str, ...]
) -> None:
    limits = Limits(ActionOptions(**{limit: 1}))
    assert limits.admit(action("acme", "rerun", "east"), 0)
    assert not limits.admit(action(*held), MINUTE - 1)
    assert limits.admit(action(*free), MINUTE - 1)
    assert limits.admit(action(*held), MINUTE)


def test_a_request_held_by_its_target_limit_uses_no_tenant_quota() -> None:
    limits = Limits(ActionOptions(tenant_rate_per_minute=2, target_rate_per_minute=1))
    assert [limits.admit(action("acme", "rerun", "east"), 0) for _ in range(3)] == [True, False, False]
    assert limits.admit(action("acme", "clear", "west"), 0)


def test_each_program_has_its_own_target_rate_limit() -> None:
    limits = Limits(ActionOptions(target_rate_per_minute=1))
    specs = ("command: {run: [mend, a]}", "command: {run: [mend, b]}", "command: {run: [other]}")
    assert [limits.admit(action_of(spec), 0) for spec in specs] == [True, False, True]
