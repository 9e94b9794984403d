"""Builds and signs a drill's report, which compares the metrics with the goals and gives a verdict."""

from __future__ import annotations

import shutil
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from finality import __version__
from finality.core.errors import DependencyError
from finality.core.hashing import encode
from finality.features.drills.measurements import OF_TAKEOVERS, figures_of
from finality.features.drills.page import page_of
from finality.features.drills.scenario import Scenario, ScenarioFile, seconds
from finality.features.drills.topic_dumps import Raw, hashes_of
from finality.site.voter_keys import make_key, public_key, signer_of

TAG = b"finality/drill/1"
KEY = Path(".finality/drills/key.pem")
BREAKING = ("kill", "pause", "resume", "start", "cut", "heal", "flush-redis")
_ZERO = ("unexpected_takeovers", "lost", "doubled", "wrong")  # The last one needs known outcomes.
_HOLDS = ("equal", "untouched", "clean")
_NOTIFIED_S = 120


@contextmanager
def new_folder(out: Path, name: str) -> Iterator[Path]:
    """Provide the path of a new report's folder, which the caller creates. `name` is the scenario's.

    If writing fails, for example on a full disk, this removes the folder and raises `DependencyError`.
    """
    folder = out / f"{datetime.now(UTC):%Y%m%dT%H%M%S}-{name}"
    try:
        yield folder
    except BrokenPipeError, FileExistsError:  # The output was closed, or the folder belongs to another drill.
        raise
    except OSError as error:
        shutil.rmtree(folder, ignore_errors=True)
        why = error.strerror or str(error)
        raise DependencyError(
            f"no report was created, because {folder} could not be written ({why}); free some disk space, or choose "
            "another --out"
        ) from None


def signing_key(path: Path) -> tuple[Path, str]:
    """Return the path of the private key for signing drills, creating it on first use, and its public key."""
    if not path.exists():
        path.parent.mkdir(parents=True, exist_ok=True)
        make_key(path)
    return path, public_key(path)


def report_of(
    folder: Path,
    told: ScenarioFile,
    ground: Mapping[str, Any],
    journal: list[dict[str, Any]],
    truth: Mapping[str, tuple[str, str]] | None,
    key: str,
) -> dict[str, Any]:
    """Build the report document; see `schemas/drill-report.json`.

    `ground` describes the servers that the drill ran on. `truth` has the expected outcomes, or is None if they are
    unknown.
    """
    began = int(journal[0]["at"])
    ended = int(journal[-1]["at"])
    trouble = str(journal[-1].get("trouble", ""))
    figures = figures_of(Raw(folder), journal, truth, (began, ended))
    consumer = figures.pop("consumer")
    document: dict[str, Any] = {
        "format": 3,
        "id": folder.name,
        "scenario": {
            "name": told.name,
            "title": told.scenario.title,
            "text": told.text,
            "rate": None if ground["real"] else told.scenario.rate,
        },
        "version": __version__,
        "key": key,
        "began": began,
        "ended": ended,
        "ground": ground,
        "events": _events(journal),
        **figures,
        "settings": _settings(journal),
        "untouched": _is_untouched(journal),
        "clean": not any(row["names"] for row in journal if row["do"] == "left"),
        "trouble": trouble,
        "files": hashes_of(folder),
    }
    document["goals"] = _goals(told, document, journal, consumer)
    met = all(row["met"] for row in document["goals"])
    document["verdict"] = "broken" if trouble else "met" if met else "missed"
    return document


def _settings(journal: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Return the settings that differ between the sites."""
    values = {row["site"]: row["values"] for row in journal if row["do"] == "settings"}
    names = sorted({name for row in values.values() for name in row})
    rows = [
        {"name": name, "values": {site: row[name] for site, row in values.items() if name in row}} for name in names
    ]
    return [row for row in rows if len(row["values"]) < len(values) or len(set(row["values"].values())) > 1]


def _events(journal: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Return the faults that were injected and their repairs."""
    return [
        {"at": row["at"], "what": f"{row['do']} {row['what']}".strip(), "fault": bool(row.get("fault"))}
        for row in journal
        if row["do"] in BREAKING
    ]


def _is_untouched(journal: list[dict[str, Any]]) -> bool:
    seen = {
        when: {row["site"]: row["seen"] for row in journal if row["do"] == "around" and row["when"] == when}
        for when in ("before", "after")
    }
    return seen["before"] == seen["after"]


def _goals(
    told: ScenarioFile, document: Mapping[str, Any], journal: list[dict[str, Any]], consumer: Mapping[str, int | None]
) -> list[dict[str, Any]]:
    rows = []
    for figure in OF_TAKEOVERS:
        wanted = getattr(told.scenario.goals, figure)
        if wanted is not None:
            values = [row[figure] for row in document["takeovers"]]
            if figure == "fault_ms":  # A switchover has no preceding fault.
                values = [value for value in values if value is not None]
            found = None if not values or None in values else max(values)
            rows.append((figure, wanted, found))
    if told.scenario.goals.pause_ms is not None:
        rows.append(("pause_ms", told.scenario.goals.pause_ms, document["pause_ms"]))
    known = _ZERO[:-1] if document["ground"]["real"] else _ZERO
    rows += [(figure, 0, document[figure]) for figure in known]
    rows += [(figure, 0, None if document[figure] is None else int(not document[figure])) for figure in _HOLDS]
    rows += witness_goals(told.scenario, journal)
    rows += [(figure, 0, found) for figure, found in consumer.items()]
    return [
        {"figure": figure, "wanted": wanted, "found": found, "met": found is not None and found <= wanted}
        for figure, wanted, found in rows
    ]


def write_report(folder: Path, document: dict[str, Any], key: Path) -> None:
    """Write the report, its signature and its HTML page."""
    content = encode(document)
    (folder / "report.json").write_bytes(content)
    (folder / "report.json.sig").write_text(signer_of(key)(TAG + content).hex() + "\n")
    (folder / "report.html").write_text(page_of(document), "utf-8")


def witness_goals(scenario: Scenario, journal: Sequence[Mapping[str, Any]]) -> list[tuple[str, int, int | None]]:
    """Return the name, target and result of each notification goal. Without a failover, the results are unknown.

    The goals are about notifications and reruns, and are computed from the drill's journal.
    """

    def lines(kind: str) -> list[Mapping[str, Any]]:
        return [row for row in journal if row["do"] == kind]

    if checks := lines("readiness"):
        return [("unready", 0, len({problem for row in checks for problem in row["problems"]}))]
    if not lines("witness"):
        return []
    trials = lines("trial")
    reruns = [row["job"] for row in lines("rerun")]
    notified = {row["job"]: row["received"] for row in reversed(lines("notified"))}
    delays = [notified[row["failing"]] - row["since"] for row in trials if row["failing"] in notified]
    wanted = scenario.goals.notified_ms
    if wanted is None:
        waits = sum(seconds(step.wait) + seconds(step.every) * (step.times - 1) for step in scenario.steps)
        wanted = round((_NOTIFIED_S + waits) * 1000)
    rows = [
        ("unnotified", 0, len(trials) - len(delays)),
        ("not_rerun_once", 0, sum(reruns.count(row["failing"]) != 1 for row in trials)),
        ("healthy_touched", 0, sum(row["healthy"] in notified or row["healthy"] in reruns for row in trials)),
        ("notified_ms", wanted, max(delays, default=None) if len(delays) == len(trials) else None),
    ]
    return [(figure, target, found if trials else None) for figure, target, found in rows]
