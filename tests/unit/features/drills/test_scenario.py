"""Scenarios: those that are shipped are right, and a wrong one gets one clear line."""

from __future__ import annotations

from pathlib import Path

import pytest

from finality.core.errors import UsageError
from finality.features.drills.scenario import read_scenario, shipped


@pytest.mark.parametrize("name", shipped())
def test_every_shipped_scenario_loads_and_switches_sites(name: str) -> None:
    found = read_scenario(name)
    assert found.name == name
    assert any(step.do in ("takeover", "failback") for step in found.scenario.steps)


@pytest.mark.parametrize("name", shipped())
def test_every_shipped_scenario_limits_the_recovery_time_and_point(name: str) -> None:
    goals = read_scenario(name).scenario.goals
    assert goals.recovery_ms is not None
    assert goals.stranded is not None


@pytest.mark.parametrize(
    ("steps", "line"),
    [
        ("- {do: kil, what: first}", ":4: steps[0].do: 'kil' is not allowed here; did you mean 'kill'?"),
        ("- {do: takeover}\n- {do: kill, what: frist}", ":5: steps[1]: kill of 'frist'; did you mean 'first'?"),
        ("- {do: takeover}\n- {do: pause, what: first}", ":5: steps[1]: pause of a whole site; specify a service"),
        ("- {do: kill, what: first}", ":1: steps: contain no takeover; add {do: takeover}"),
        ("- {do: takeover, wait: 2h}", ":1: steps: take 7,200 s; a drill may take at most 3,600 s"),
        ("- {do: takeover, wait: 5}", ":4: steps[0].wait: 5 is not a string; add a unit, as in 5s"),
        ("- {do: takeover, what: dr}", ":4: steps[0]: takeover to 'dr'; write what: first, or what: second"),
        ("- {do: cut, what: first}\n- {do: takeover}", ":4: steps[0]: needs no 'what'"),
    ],
)
def test_an_invalid_step_is_reported_with_its_line(tmp_path: Path, steps: str, line: str) -> None:
    path = tmp_path / "own.yaml"
    path.write_text(f"title: try\npartitions: 2\nsteps:\n{steps}\n")
    with pytest.raises(UsageError) as refused:
        read_scenario(str(path))
    assert str(refused.value).startswith(str(path) + line)


def test_an_unknown_scenario_name_suggests_the_nearest_one() -> None:
    with pytest.raises(UsageError, match="did you mean 'planned'"):
        read_scenario("planed")
    with pytest.raises(UsageError, match="run 'finality drills list' to list them"):
        read_scenario("xyz")
