"""The order in which a drill gives its commands and moves its load."""

from __future__ import annotations

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from finality.core.errors import Failed
from finality.features.drills import steps
from finality.features.drills.scenario import Scenario, Step

GROUND = Mock(place=SimpleNamespace(first="primary", second="dr", context=None))


def actions_of(monkeypatch, *scenario):
    actions = []

    def command(place, site, *words):
        if "--dry-run" not in words:
            actions.append(f"{site}: {' '.join(words[:3])}")
        return SimpleNamespace(pid=None, exit_code=0, new_lines=list)

    monkeypatch.setattr(steps, "Command", command)
    monkeypatch.setattr(steps, "open_site", lambda context, site: site)
    load = Mock(is_held=False, send_to=lambda site: actions.append(f"load to {site}"))
    witness = Mock(end_jobs=lambda site, lost_at: actions.append(f"jobs end at {site}"))
    operator = steps.Operator(GROUND, Mock(), load, Mock(), lambda: None, lambda epoch: True, witness)
    operator.run(Scenario("A test", scenario))
    return actions


def test_the_producers_stay_in_a_switchover(monkeypatch):
    assert actions_of(monkeypatch, Step("takeover")) == ["dr: site takeover --planned", "jobs end at dr"]


def test_the_producers_move_in_a_failover_even_if_the_old_site_still_accepts_events(monkeypatch):
    actions = actions_of(monkeypatch, Step("cut"), Step("takeover", kind="forced"), Step("failback"))
    assert actions[:3] == ["dr: site takeover --forced", "load to dr", "jobs end at dr"]
    assert "load to primary" not in actions


def test_without_a_takeover_the_test_jobs_end_once_after_the_first_fault(monkeypatch):
    assert actions_of(monkeypatch, Step("cut"), Step("kill", "witness"), Step("heal")) == ["jobs end at primary"]


def test_a_dry_run_that_does_not_end_in_time_is_not_reported_as_a_refusal(monkeypatch):
    running = SimpleNamespace(pid=1, exit_code=None, last_words=lambda: "dr is ready")
    monkeypatch.setattr(steps, "Command", lambda *words: running)
    monkeypatch.setattr(steps, "_READY_S", 0)
    operator = steps.Operator(GROUND, Mock(), Mock(), Mock(), lambda: None, lambda epoch: True)
    with pytest.raises(Failed, match="the dry run of a switchover to dr did not end within"):
        operator.run(Scenario("A test", (Step("takeover"),)))
