"""Scenarios: those that are shipped are right, and a wrong one gets one clear line."""

from __future__ import annotations

from pathlib import Path

import pytest
from msgspec.structs import replace

from finality.core.errors import UsageError
from finality.features.drills.scenario import MAX_RATE, MOVES, read_scenario, shipped
from support.command import finality


@pytest.mark.parametrize("name", shipped())
def test_every_shipped_scenario_limits_the_recovery_or_else_the_pause(name):
    found = read_scenario(name)
    goals = found.scenario.goals
    assert found.name == name
    if any(step.do in MOVES for step in found.scenario.steps):
        assert None not in (goals.recovery_ms, goals.stranded)
    else:
        assert goals.pause_ms < 10_000  # A site that loses its backing would pause for longer.


@pytest.mark.parametrize("name", ["site-lost", "site-cut-off", "link-lost", "witness-lost"])
def test_the_scenarios_of_the_automatic_failover_give_no_command(name):
    scenario = read_scenario(name).scenario
    assert scenario.automatic_failover
    assert {step.do for step in scenario.steps}.isdisjoint(("takeover", "failback"))


def test_a_rate_replaces_only_the_scenarios_own():
    own = read_scenario("planned").scenario
    assert read_scenario("planned", 70).scenario == replace(own, rate=70)


@pytest.mark.parametrize(
    ("options", "line"),
    [
        (("--stack", "--rate", 0), "--rate"),
        (("--stack", "--rate", MAX_RATE + 1), f"{MAX_RATE}"),
        (("--for-real", "--rate", 5), "sends no load; omit --rate"),
    ],
)
def test_an_unusable_rate_is_rejected(tmp_path, options, line):
    done = finality("drills", "run", "planned", *options, folder=tmp_path)
    assert done.code == 2
    assert line in done.err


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
        ("- {do: heal, what: first}\n- {do: takeover}", ":4: steps[0]: needs no 'what'"),
        ("- {do: cut, what: first}\n- {do: takeover}", ":4: steps[0]: cut first needs a witness; add automatic_"),
        ("- {do: kill, what: witness}\n- {do: takeover}", ":4: steps[0]: kill witness needs a witness"),
        ("- {do: await-failover}", ":4: steps[0]: await-failover needs a witness"),
        ("- {do: heal}\nautomatic_failover: true", ":1: steps: contain no fault and no takeover"),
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
