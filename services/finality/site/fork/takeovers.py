"""Summarises the latest takeovers, each with what it left unreplicated at the previously active site."""

from __future__ import annotations

from typing import Any

from finality.core.errors import FinalityError
from finality.core.log.commands import decode_command
from finality.settings import Context
from finality.site.fork.query_sites import fork_of, newest_control

__all__ = ["takeovers_of"]


def takeovers_of(context: Context, most: int) -> list[dict[str, Any]]:
    """Return the latest takeovers, newest first. Raises `DependencyError` if no site is reachable.

    If `trouble` is not empty, it explains why `not_copied`, `owed`, `changed` and perhaps `planned` are None.
    """
    if len(context.sites) < 2:
        return []
    _, control = newest_control(context)
    commands = [decode_command(row.value) for row in control.commands]
    epochs = [command.epoch for command in commands if command is not None and command.op == "epoch"]
    return [_row_of(context, epoch) for epoch in reversed(epochs[-most:])]


def _row_of(context: Context, epoch: int) -> dict[str, Any]:
    row = dict.fromkeys(("at", "old", "new", "planned", "not_copied", "owed", "changed"))
    try:
        report, trouble = fork_of(context, epoch)
    except FinalityError as error:
        return {"epoch": epoch, **row, "trouble": str(error)}
    row |= {"at": report["ordered"]["at"], "old": report["from"]["site"], "new": report["to"]["site"]}
    row["planned"] = report["kind"] == "planned"
    if report["complete"]:
        row["not_copied"] = report["recovery_point"]["records"]
        row["owed"] = report["sums"]["fates"]["OPEN"] + report["sums"]["unread"]
        row["changed"] = sum(told["verdict"] != "same" for told in report["outcomes"])
    return {"epoch": epoch, **row, "trouble": trouble}
