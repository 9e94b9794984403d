"""What a drill of the real namespace refuses before it asks any server, and where it leads."""

from __future__ import annotations

from pathlib import Path

import pytest

from finality.core.errors import UsageError
from finality.features.drills.production.plan import Move, moves_of, require_harmless
from finality.features.drills.scenario import ScenarioFile, read_scenario, shipped
from support.command import finality

SITES = """
[sites.eu]
kafka = {"bootstrap.servers" = "eu.invalid:9092"}
[sites.us]
kafka = {"bootstrap.servers" = "us.invalid:9092"}
"""


def own(folder: Path, *steps: str) -> ScenarioFile:
    path = folder / "own.yaml"
    path.write_text("\n".join(["title: try", "steps:", *[f"  - {{{step}}}" for step in steps]]) + "\n")
    return read_scenario(str(path))


def test_only_switchover_scenarios_count_as_harmless() -> None:
    def is_harmless(name: str) -> bool:
        try:
            require_harmless(read_scenario(name))
        except UsageError:
            return False
        return True

    assert [name for name in shipped() if is_harmless(name)] == ["planned", "there-and-back-twice"]


@pytest.mark.parametrize(
    ("step", "line"),
    [
        ("do: kill, what: first", "own: steps[1] is 'kill', but a production drill allows only switchovers"),
        ("do: pause, what: first.ingest", "own: steps[1] is 'pause'"),
        ("do: takeover, kind: forced", "own: steps[1] is a forced failover, which leaves unreplicated data behind"),
        ("do: takeover, kill_tool_at: led", "own: steps[1] kills the command halfway"),
    ],
)
def test_a_destructive_step_is_rejected_and_identified(tmp_path: Path, step: str, line: str) -> None:
    with pytest.raises(UsageError) as refused:
        require_harmless(own(tmp_path, "do: takeover", step))
    assert str(refused.value).startswith(line)


def test_the_plan_has_the_active_site_after_each_step(tmp_path: Path) -> None:
    told = own(tmp_path, "do: takeover, wait: 2s, times: 2, every: 3s", "do: takeover, what: second", "do: failback")
    assert moves_of(told, "eu", "us") == [
        Move(2.0, False, "us"),
        Move(3.0, False, "eu"),
        Move(0.0, False, "us"),
        Move(0.0, True, "eu"),
    ]
    with pytest.raises(UsageError, match=r"steps\[1\]: us is already active at that step"):
        moves_of(own(tmp_path, "do: takeover", "do: takeover, what: second"), "eu", "us")


@pytest.mark.parametrize(
    ("words", "line"),
    [
        (["planned", "--for-real"], "this is not a terminal; add --confirm SITE"),
        (["planned", "--for-real", "--stack"], "specify only one of them"),
        (["planned", "--confirm", "eu"], "--confirm requires --for-real"),
        (["primary-killed", "--for-real", "--confirm", "eu"], "primary-killed: steps[0] is 'kill'"),
    ],
)
def test_invalid_arguments_give_a_one_line_error(tmp_path: Path, words: list[str], line: str) -> None:
    """These servers do not exist: nobody was asked."""
    (tmp_path / "sites.toml").write_text(SITES)
    done = finality("--config", "sites.toml", "drills", "run", *words, folder=tmp_path)
    assert done.code == 2, done
    assert done.out == "", done
    assert done.err.count("\n") == 1, done
    assert line in done.err
    assert not (tmp_path / ".finality").exists()
