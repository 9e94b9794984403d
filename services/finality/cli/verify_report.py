"""Prints the results of `finality verify`, including how much of each log was actually checked."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from finality.cli.output import show_json, show_table
from finality.core.errors import IntegrityFault
from finality.core.plurals import counted
from finality.runtime.stderr_messages import note

__all__ = ["raise_difference", "show_comparison", "show_verdicts"]

_COLUMNS = ("partition", "entries", "blocks", "ignored", "not yet published", "recomputed", "chain only", "verdict")
Verdicts = Sequence[dict[str, Any]]


def show_verdicts(subject: str, verdicts: Verdicts) -> None:
    """Print the table and its summary. `subject` names the site or the part of an archive."""
    rows = [
        (
            *(row["partition"], row["entries"], row["blocks"], sum(row["ignored"].values()), row["behind"]),
            *(row["recomputed"], row["chain_only"], _word(row)),
        )
        for row in verdicts
    ]
    show_table(_COLUMNS, rows)
    if not all(row["ok"] for row in verdicts):
        return
    recomputed, chain_only, expired = (_total(verdicts, name) for name in ("recomputed", "chain_only", "expired"))
    if not chain_only and not expired:
        note(f"every certified entry of {subject} matches its input")
        return
    note(f"{subject}: recomputed {_entries(recomputed)} from the stored input, and found no difference")
    if chain_only:
        note(f"checked {_entries(chain_only)} only by hash chain and quorum, because the earlier input is gone")
    if expired:
        note(f"did not check {_entries(expired)} that the log no longer holds")
    for text in dict.fromkeys(row["note"] for row in verdicts if row.get("note")):
        note(text)


def raise_difference(subject: str, verdicts: Verdicts) -> None:
    """Raise `IntegrityFault` (CHAIN_DIFFERS) with the first difference, if there is one."""
    for row in verdicts:
        if (first := row["difference"]) is not None:
            what = first.get("detail") or "the certified log does not match its input"
            if first["class"] == "LOG" and not first.get("detail") and not first["computed"]:
                what = "the stored block is damaged"
            place = f" index {first['index']} (input position {first['position']})" if first["index"] else ""
            raise IntegrityFault(
                "CHAIN_DIFFERS", f"{subject} partition {row['partition']}{place}: {what}; class {first['class']}"
            )


def show_comparison(site: str, against: str, verdicts: list[dict[str, Any]], json: bool) -> None:
    """Print the comparison of two sites' certified logs.

    Raises `IntegrityFault` (COPY_DIFFERS) with the first difference.
    """
    bad = [row for row in verdicts if not row["ok"]]
    if json:
        show_json({"ok": not bad, "site": site, "against": against, "partitions": verdicts})
    else:
        columns = ("partition", "equal up to index", "not yet replicated", "records read", "compared", "verdict")
        rows = [
            (row["partition"], row["index"], row["behind"], row["reads"], row.get("compared", 0), _compared_word(row))
            for row in verdicts
        ]
        show_table(columns, rows)
        if not bad:
            _summarize_comparison(site, against, verdicts)
    if bad:
        first = bad[0]["difference"]
        raise IntegrityFault(
            "COPY_DIFFERS",
            f"partition {bad[0]['partition']} index {first['index']}: {against} differs from {site}; class "
            f"{first['class']}",
        )


def _summarize_comparison(site: str, against: str, verdicts: Verdicts) -> None:
    compared, missing = _total(verdicts, "compared"), _total(verdicts, "missing")
    if not compared:
        note(f"{against} and {site} hold no entry in common, so nothing was compared")
    elif all(row.get("compared", 0) == row["index"] and _compared_word(row) == "equal" for row in verdicts):
        note(f"the certified log of {against} matches that of {site}, as far as it has been replicated")
    else:
        note(f"compared {_entries(compared)} of {against} with the log of {site}, and found no difference")
    if missing:
        note(f"{against} lacks {_entries(missing)} from the start of the log that {site} still holds")


def _word(row: dict[str, Any]) -> str:
    if not row["ok"]:
        return "DIFFERS"
    if row["recomputed"] or not row["entries"]:
        return "equal"
    return "chain intact" if row["chain_only"] else "not checked"


def _compared_word(row: dict[str, Any]) -> str:
    if not row["ok"]:
        return "DIFFERS"
    return "equal" if row["index"] or not row["behind"] else "not compared"


def _total(verdicts: Verdicts, name: str) -> int:
    return sum(int(row.get(name, 0)) for row in verdicts)


def _entries(count: int) -> str:
    return counted(count, "entry", "entries", grouped=True)
