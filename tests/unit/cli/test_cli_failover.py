"""`finality site switchover` and `failover` do exactly what `site takeover --planned` and `--forced` do."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from typer.testing import CliRunner, Result

from finality.cli import site_takeover
from finality.cli.main import command_line
from finality.core.errors import UsageError
from finality.core.interfaces import ActiveSite
from finality.site.takeover import TakeoverRequest
from finality.site.takeover.preconditions import ObservedSite, judge

CONFIGURATION = """
[sites.primary]
kafka = {"bootstrap.servers" = "primary.invalid:9092"}
[sites.dr]
kafka = {"bootstrap.servers" = "dr.invalid:9092"}
"""
ACTIVE = ActiveSite(1, "primary", 1)
SITES = {"primary": ObservedSite(leads=ACTIVE), "dr": ObservedSite(leads=ACTIVE, voters={"r1": 2})}


class Call(NamedTuple):
    """The arguments that a command passed to `take_over`."""

    wanted: TakeoverRequest
    wait: float
    dry_run: bool


RunCommand = Callable[..., tuple[Result, list[Call]]]


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> RunCommand:
    """Runs `finality site ...` with the real precondition checks, against two sites that exist only in memory."""
    path = tmp_path / "finality.toml"
    path.write_text(CONFIGURATION)

    def run(*arguments: str) -> tuple[Result, list[Call]]:
        calls = []

        def take_over(
            context: object, wanted: TakeoverRequest, wait: float, note: object, dry_run: bool
        ) -> dict[str, Any]:
            calls.append(Call(wanted, wait, dry_run))
            move = judge(wanted, SITES)
            moved = {"from": move.old, "to": move.target.site, "epoch": move.target.epoch, "ordered": not dry_run}
            return {**moved, "kind": "planned" if move.planned else "forced", "phases": [], "debts": []}

        monkeypatch.setattr(site_takeover, "take_over", take_over)
        return CliRunner().invoke(command_line("site"), ["--config", str(path), "site", *arguments]), calls

    return run


@pytest.mark.parametrize(
    ("command", "flag", "options"),
    [
        ("switchover", "--planned", ()),
        ("switchover", "--planned", ("--to", "dr", "--behind", "60000", "--wait", "5", "--dry-run", "--json")),
        ("failover", "--forced", ("--fenced", "powered off")),
        ("failover", "--forced", ("--to", "dr", "--accept-fork", "--wait", "5", "--dry-run", "--json")),
    ],
)
def test_the_command_matches_takeover(site: RunCommand, command: str, flag: str, options: tuple[str, ...]) -> None:
    new, new_calls = site(command, *options)
    old, old_calls = site("takeover", flag, *options)
    assert new.exit_code == 0, new.output
    assert len(new_calls) == 1, new.output
    assert new_calls == old_calls
    assert new.output == old.output


@pytest.mark.parametrize(
    ("arguments", "kind"), [(("switchover",), "planned"), (("failover", "--accept-fork"), "forced")]
)
def test_the_other_site_becomes_active(site: RunCommand, arguments: tuple[str, ...], kind: str) -> None:
    document = json.loads(site(*arguments, "--json")[0].stdout)
    assert document["kind"] == kind
    assert document["from"] == "primary"
    assert document["to"] == "dr"
    assert document["epoch"] == 2


def test_failover_requires_fencing_or_an_accepted_fork(site: RunCommand) -> None:
    result, _ = site("failover")
    assert isinstance(result.exception, UsageError)
    assert "--fenced" in str(result.exception)


@pytest.mark.parametrize(
    "arguments",
    [
        ("switchover", "--forced"),
        ("switchover", "--accept-fork"),
        ("switchover", "--fenced", "powered off"),
        ("switchover", "--behind", "-1"),
        ("failover", "--accept-fork", "--planned"),
        ("failover", "--accept-fork", "--behind", "5"),
        ("failover", "--accept-fork", "--wait", "-1"),
    ],
    ids=" ".join,
)
def test_an_option_that_does_not_apply_is_rejected(site: RunCommand, arguments: tuple[str, ...]) -> None:
    result, calls = site(*arguments)
    assert result.exit_code == 2
    assert calls == []
