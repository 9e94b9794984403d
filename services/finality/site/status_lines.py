"""Formats advice from a site's status. It needs only the document, so a command that uses the API can call it."""

from __future__ import annotations

from typing import Any

from finality.core.plurals import counted

__all__ = ["idle_line", "restart_line"]


def idle_line(document: dict[str, Any]) -> str:
    """Return what to do if no voter is left that could raise an alert, and otherwise ""."""
    voters = document["voters"]
    partitions = document["partitions"]
    if not document["active"] or document.get("role") == "archive" or any(row["lives"] is not False for row in voters):
        return ""
    if any(row["leader"] is not None for row in partitions):  # It stopped a moment ago, or is only slow.
        return ""
    names = [row["voter"] for row in voters]
    return (
        f"{document['site']}: no voter is running, so no outcomes are decided (VOTERS); start {', '.join(names)}: "
        f"'finality run reconciler --replica {names[0]}'"
    )


def restart_line(process: dict[str, Any]) -> str:
    """What a restart of this process would apply, or ""."""
    names = process["restart_needed"]
    if not names:
        return ""
    return f"{process['process']} needs a restart for {counted(len(names), 'setting')}: {', '.join(names)}"
