"""Summarises the latest takeovers, each with what it left unreplicated at the previously active site."""

from __future__ import annotations

from typing import Any

from finality.core.errors import FinalityError
from finality.core.log.commands import decode_command
from finality.core.log.control_topic import ControlLog
from finality.settings import Context
from finality.site.fork.query_sites import epoch_record, fork_of, newest_control
from finality.site.fork.report import changed_outcomes, takeover_of, time_of
from finality.site.open_site import OpenSite


def takeovers_of(context: Context, most: int) -> list[dict[str, Any]]:
    """Return the latest takeovers, newest first. Raises `DependencyError` if no site is reachable.

    If `trouble` is not empty, it explains why `not_copied` is None, and so are `owed` and `changed` unless the
    recovery was recorded as complete. `changed` is also None if the fork report has more outcomes than it lists.
    """
    if len(context.sites) < 2:
        return []
    site, control = newest_control(context)
    commands = [decode_command(row.value) for row in control.commands]
    epochs = [command.epoch for command in commands if command is not None and command.op == "epoch"]
    epochs = [one for one in epochs if not takeover_of(site.genesis_value, control.commands, one).is_restore]
    return [_row_of(context, site, control, epoch) for epoch in reversed(epochs[-most:])]


def _row_of(context: Context, site: OpenSite, control: ControlLog, epoch: int) -> dict[str, Any]:
    """Describe one takeover. The control topic of any site shows when and how it was requested."""
    takeover = takeover_of(site.genesis_value, control.commands, epoch)
    row: dict[str, Any] = {
        "epoch": epoch,
        "old": takeover.sides.old.site,
        "new": takeover.sides.new.site,
        "planned": epoch not in control.forced,
        **dict.fromkeys(("at", "not_copied", "owed", "changed")),
    }
    if (recovery := control.recoveries.get(epoch)) is not None and not recovery.has_commands:
        row |= {"owed": 0, "changed": recovery.changed}  # The old site may since have been lost.
    try:
        row["at"] = time_of(epoch_record(site, takeover).timestamp)
        report, trouble = fork_of(context, epoch)
    except FinalityError as error:
        return {**row, "trouble": str(error)}
    row["planned"] = report["kind"] == "planned"
    if report["complete"]:
        row["not_copied"] = report["recovery_point"]["records"]
        row["owed"] = report["sums"]["fates"]["OPEN"] + report["sums"]["unread"]
        row["changed"] = changed_outcomes(report)
    return {**row, "trouble": trouble}
