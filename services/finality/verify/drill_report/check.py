"""Checks a drill report's signature, its files and its measurements."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from itertools import islice, zip_longest
from pathlib import Path
from typing import Any

from finality.core.errors import UsageError
from finality.core.vote_signatures import is_key, is_signed
from finality.verify.drill_report.journal import Journal
from finality.verify.drill_report.measurements import compute
from finality.verify.drill_report.read_report_folder import MAX_REPORT_BYTES, Folder

_TAG = b"finality/drill/1"
_SHOWN = 100  # the most differences that are listed
_STATED = {"format", "id", "scenario", "version", "key", "ground", "files"}  # not derivable from raw records
_SINCE_FORMAT_3 = {"pause_ms", "unexpected_takeovers"}
_COMPUTED = {
    *(
        "began",
        "ended",
        "verdict",
        "trouble",
        "goals",
        "events",
        "takeovers",
        "leads",
        "load",
        "lost",
        "doubled",
        "wrong",
    ),
    *("wrong_jobs", "equal", "partitions", "seconds", "settings", "untouched", "clean"),
}


def check_report(folder: Path, key: str) -> dict[str, Any]:
    """Check a report against a public key (64 hex digits), and return the result (`schemas/cli/drills-verify.json`).

    Measurements are recomputed only if the raw files are exactly those that the report lists. Raises `UsageError` if
    there is no report, and `Failed` if its raw records are missing or unreadable.
    """
    if not is_key(key):
        raise UsageError("the public key must be 64 lower-case hex digits; get it from the report's signer")
    place = Folder(folder)
    packed = place.document("report.json", MAX_REPORT_BYTES)
    if packed is None:
        raise UsageError(f"{folder} has no report.json; specify the folder of a drill report")
    report = _read(folder / "report.json", packed)
    place.list_raw()
    differences = [*_check_signature(place, packed, report, key), *_check_files(place, report["files"])]
    if all(row["what"] in ("signature", "key", "report.json") for row in differences):
        found = compute(place, report["goals"], report["format"])
        differences += islice(_compare("", {name: report[name] for name in found}, found), _SHOWN)
        differences += _compare("ground", *_ground(place, report["ground"]))
    return {
        "ok": not differences,
        "report": report["id"],
        "format": int(report["format"]),
        "verdict": report["verdict"],
        "key": key,
        "differences": differences[:_SHOWN],
    }


def _read(path: Path, packed: bytes) -> dict[str, Any]:
    try:
        report = json.loads(packed)
    except ValueError, RecursionError:
        raise UsageError(f"{path} is not valid JSON") from None
    if not isinstance(report, dict) or report.get("format") not in (1, 2, 3):
        raise UsageError(f"{path} is not a drill report in format 1, 2 or 3")
    members = _STATED | _COMPUTED | (_SINCE_FORMAT_3 if report["format"] == 3 else set())
    if report.keys() != members:
        names = ", ".join(sorted(map(repr, report.keys() ^ members))[:5])
        raise UsageError(f"{path} is not a drill report: these keys are missing or unexpected: {names:.200}")
    goals = report["goals"]
    files = report["files"]
    sound = {
        "id": isinstance(report["id"], str),
        "key": isinstance(report["key"], str),
        "verdict": isinstance(report["verdict"], str),
        "goals": isinstance(goals, list) and all(map(_is_goal, goals)),
        "ground": isinstance(report["ground"], dict),
        "files": isinstance(files, dict) and all(isinstance(value, str) for value in files.values()),
    }
    for name, is_sound in sound.items():
        if not is_sound:
            raise UsageError(f"{path} is not a drill report: '{name}' is invalid")
    return report


def _is_goal(goal: Any) -> bool:
    return isinstance(goal, dict) and isinstance(goal.get("figure"), str) and type(goal.get("wanted")) is int


def _check_signature(place: Folder, packed: bytes, report: dict[str, Any], key: str) -> Iterator[dict[str, Any]]:
    signature = (place.document("report.json.sig", 1_000) or b"").decode("latin-1").strip()
    try:
        is_sound = is_signed(key, signature, _TAG + packed)
    except ModuleNotFoundError:
        raise UsageError("signatures need a library: pip install 'finality[signatures]'") from None
    if not is_sound:
        found = "not signed with this key" if signature else "no report.json.sig"
        yield _difference("signature", report["key"], found)
    elif report["key"] != key:
        yield _difference("key", report["key"], key)
    canonical = json.dumps(report, ensure_ascii=False, sort_keys=True, separators=(",", ":"))
    if canonical.encode(errors="replace") != packed:
        yield _difference("report.json", "canonical JSON", "other content; a key may occur twice")


def _ground(place: Folder, said: Mapping[str, Any]) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return the drill's setup as the report states it and as the journal records it, for comparison.

    Each has `real` (the drill ran in the real namespace) and `since` (the positions at which the stored records start).
    """
    journal = Journal(place)
    found = {"real": journal.real, "since": journal.positions or None}
    return {name: said.get(name) for name in found}, found


def _check_files(place: Folder, said: Mapping[str, str]) -> Iterator[dict[str, Any]]:
    """Yield a difference for each file that does not match its signed hash."""
    for name in sorted(said.keys() | place.files | place.odd):
        found = place.sha256(name) if name in place.files else "not a regular file" if name in place.odd else None
        if found is None or said.get(name) != found:
            yield _difference(name, said.get(name), found)


def _compare(what: str, said: Any, found: Any) -> Iterator[dict[str, Any]]:
    """Yield the differences between two documents, recursing as long as both have the same type."""
    if isinstance(said, dict) and isinstance(found, dict):
        for name in sorted(said.keys() | found.keys()):
            yield from _compare(f"{what}.{name}" if what else name, said.get(name), found.get(name))
    elif isinstance(said, list) and isinstance(found, list):
        for number, pair in enumerate(zip_longest(said, found)):
            yield from _compare(f"{what}[{number}]", *pair)
    elif type(said) is not type(found) or said != found:
        yield _difference(what, said, found)


def _difference(what: str, said: Any, found: Any) -> dict[str, Any]:
    return {"what": what, "said": said, "found": found}
