"""The order in which a drill gives its commands and starts its services."""

from __future__ import annotations

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from finality.core.errors import Failed
from finality.features.drills import steps
from finality.features.drills.scenario import Scenario, Step


def actions_of(monkeypatch, *scenario):
    actions = []

    def command(place, site, *words):
        if "--dry-run" not in words:
            actions.append(f"{site}: {' '.join(words[:3])}")
        return SimpleNamespace(pid=None, exit_code=0, new_lines=list)

    monkeypatch.setattr(steps, "Command", command)
    services = Mock(run=lambda site, *words: actions.append(f"{site}: {' '.join(words)}"), is_down=lambda site: False)
    ground = SimpleNamespace(place=SimpleNamespace(first="primary", second="dr"))
    operator = steps.Operator(ground, services, Mock(is_held=False), Mock(), lambda: None)
    operator.run(Scenario("A test", scenario))
    return actions


def test_ingest_waits_at_the_new_site_before_a_switchover_begins(monkeypatch):
    actions = actions_of(monkeypatch, Step("takeover"))
    assert actions[:2] == ["dr: ingest --from primary", "dr: site takeover --planned"]


def test_a_failover_is_not_prepared(monkeypatch):
    actions = actions_of(monkeypatch, Step("takeover", kind="forced"))
    assert actions == ["dr: site takeover --forced", "dr: ingest --from primary"]


def test_a_dry_run_that_does_not_end_in_time_is_not_reported_as_a_refusal(monkeypatch):
    running = SimpleNamespace(pid=1, exit_code=None, last_words=lambda: "dr is ready")
    monkeypatch.setattr(steps, "Command", lambda *words: running)
    monkeypatch.setattr(steps, "_READY_S", 0)
    ground = SimpleNamespace(place=SimpleNamespace(first="primary", second="dr"))
    operator = steps.Operator(ground, Mock(), Mock(), Mock(), lambda: None)
    with pytest.raises(Failed, match="the dry run of a switchover to dr did not end within"):
        operator.run(Scenario("A test", (Step("takeover"),)))
