"""`finality drills run --for-real`: print the plan, and start only after the user confirms the final active site."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Any

import typer

from finality.cli.progress import Bar
from finality.cli.stack import ended_by_signals
from finality.core.errors import UsageError
from finality.runtime.stderr_messages import note
from finality.settings import Context

__all__ = ["run_for_real"]


def run_for_real(
    scenario: str, context: Context, first: str, confirm: str, out: Path, key: Path | None
) -> tuple[dict[str, Any], Path]:
    """Run the drill, and return the report and its folder.

    `confirm` is the site that will be active afterwards. If it is empty, the user is prompted for it.
    """
    from finality.features.drills.production.lifecycle import conduct_real
    from finality.features.drills.production.plan import plan_of, require_harmless
    from finality.features.drills.production.saved_records import require_room
    from finality.features.drills.scenario import read_scenario

    told = read_scenario(scenario)
    require_harmless(told)
    if not confirm and not sys.stdin.isatty():
        raise UsageError(
            "--for-real needs confirmation, but this is not a terminal; add --confirm SITE with the site that will be "
            "active afterwards"
        )
    plan = plan_of(told, context, first)
    require_room(out, plan.extent)
    for line in [*plan.lines, f"report: {out}"]:
        note(line)
    typed = confirm or typer.prompt("Type the name of the site that will be active afterwards", err=True)
    if typed != plan.last:
        raise UsageError(f"{plan.last} would be active afterwards, not {typed}; nothing was changed")
    with ended_by_signals("interrupted; no service was stopped"), Bar("drill") as bar:
        return conduct_real(plan, out, key, bar.say if bar.live else note)
