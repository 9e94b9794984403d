"""Runs that never came, on real servers: found by who was away, with an outcome like any other job."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from finality.components import validator as validator_component
from finality.components import validator_loop, validator_tasks
from finality.components.launch import Launch
from finality.core.notes import note_key
from finality.features.schedules.expected_runs import TIMETABLE, moment, timetable_id
from finality.host.shared_resources import Shared
from finality.lab.stack import Stack
from finality.settings import load_context
from finality.site.contract_commands import contract_history
from support.api.served_site import ServedSite
from support.command import finality
from support.waiting import until

MINUTE = 60 * 10**9
CONTRACT = """
apiVersion: finality.dev/v1alpha1
kind: StatefulJob
metadata: {name: nightly, tenant: acme}
spec:
  selector: {job: nightly, source: canonical}
  expect: {cron: "* * * * *", grace: 1s}
  deadline: 1d
  settle: none
"""


@pytest.fixture
def site(stack1: Stack, tmp_path: Path) -> Iterator[ServedSite]:
    made = ServedSite(stack1, tmp_path, log_time="ticks")
    yield made
    made.close()


def history_an_hour_earlier(site):
    """A contract owes no run from before it was applied, and the test cannot wait for three slots."""
    history = contract_history(site)
    changes = {
        place: [change._replace(at=change.at - 60 * MINUTE) for change in own] for place, own in history.changes.items()
    }
    return history._replace(changes=changes)


def test_a_slot_without_a_run_gets_an_outcome_and_a_run_gets_its_slot(site: ServedSite, monkeypatch) -> None:
    monkeypatch.setattr(validator_tasks, "contract_history", history_an_hour_earlier)
    (site.folder / "nightly.yaml").write_text(CONTRACT)
    site.command("contracts", "apply", str(site.folder / "nightly.yaml"))
    last = time.time_ns() // MINUTE * MINUTE - MINUTE
    slots = [last - 2 * MINUTE, last - MINUTE, last]
    run = {"job": "acme/canonical/nightly/job/run", "name": "nightly", "phase": "RUNNING", "start": str(slots[1] + 5)}
    (site.folder / "run.ndjson").write_text(json.dumps(run) + "\n")
    site.command("replay", "--source", "canonical", str(site.folder / "run.ndjson"))

    monkeypatch.setattr(validator_loop, "LOOK_S", 0.1)
    shared = Shared(load_context(str(site.config)), "primary")
    service = validator_component.build(Launch(shared, listen="127.0.0.1:0"))
    known = {"tenant": "acme", "contract": "nightly", "upto": (slots[0] - 1) // 10**6}
    service.notes.notes.put_note(note_key(TIMETABLE, timetable_id("acme", "nightly")), known, time.time_ns())
    wanted = {f"acme/canonical/expected/run/nightly@{moment(slot)}" for slot in (slots[0], slots[2])}
    try:
        until(lambda: wanted <= site.outcomes().keys(), lambda: f"{wanted}; there is {site.outcomes()}", service.step)
        until(lambda: service._tasks is None or not service._tasks.schedules.is_behind, "all to be told", service.step)
    finally:
        service.close()
    outcomes = site.outcomes()
    assert {outcomes[job] for job in wanted} == {"VIOLATED"}
    assert f"acme/canonical/expected/run/nightly@{moment(slots[1])}" not in outcomes
    missed = site.request(f"jobs/{min(wanted)}/contract-state")
    assert missed["reason"] == "NEVER_BEGAN"
    assert missed["delta"] == {"phase": "UNMET"}

    told = finality("--config", site.config, "contracts", "expected", "--json", folder=site.folder).document
    (row,) = told["contracts"]
    assert row["is_minded"]
    assert {entry["job"] for entry in row["missed"]} >= wanted
