"""Mistakes in a schedule get a message that leads to the fix."""

import json

import pytest
from typer.testing import CliRunner

from finality.cli.contracts import app
from finality.core.contracts.document import Expect
from finality.core.contracts.read_yaml import load_contract
from finality.features.schedules.validation_and_slots import fault_of

HEAD = (
    "apiVersion: finality.dev/v1alpha1\nkind: StatefulJob\nmetadata: {name: nightly}\nspec:\n  selector: {series: s}\n"
)
MIDNIGHT = 1_699_833_600


@pytest.mark.parametrize("dialect", [None, "quartz"])
@pytest.mark.parametrize("line", ["Mon..Fri *-*-* 06:00:00", "daily", "*:0/15", "OnCalendar=Sat 03:00 Europe/Rome"])
def test_a_calendar_event_under_cron_names_its_field(line, dialect):
    assert "onCalendar" in fault_of(Expect(cron=line, dialect=dialect))[2]


def test_a_cron_line_under_on_calendar_names_its_field():
    assert "under cron" in fault_of(Expect(on_calendar="0 6 * * 1-5"))[2]


def test_a_time_without_quotes_asks_for_them():
    faults = load_contract(HEAD + "  expect:\n    cron: 0 5 * * *\n    finishBy: 17:30\n", "")[1]
    assert "put it in quotes" in faults[0].render()


@pytest.mark.parametrize(
    ("hours", "hint"),
    [([3] * 8, "2 hours before"), ([10.5] * 8, "5.5 hours after"), ([5, 7, 9.3, 5, 2, 14, 5, 1], "")],
)
def test_runs_at_a_constant_distance_from_their_slots_point_to_the_zone(tmp_path, hours, hint):
    (tmp_path / "c.yaml").write_text(HEAD + '  expect: {cron: "0 5 * * *"}\n  targetState: {metrics: {rows: "> 0"}}\n')
    starts = [int(MIDNIGHT + day * 86_400 + hour * 3_600 + 20) * 10**9 for day, hour in enumerate(hours)]
    common = {"series": "s", "phase": "SUCCEEDED", "metrics": {"rows": "1"}}
    events = [
        common | {"job": f"default/canonical/x/run/{at}", "start": str(at), "at": str(at + 10**9)} for at in starts
    ]
    (tmp_path / "events").write_text("\n".join(map(json.dumps, events)))
    said = CliRunner().invoke(app, ["dry-run", str(tmp_path / "c.yaml"), str(tmp_path / "events")]).output
    assert ("set expect.zone" in said) == bool(hint)
    assert hint in said
    assert "the run did not start" in said
    assert "MISSING" not in said
