"""Generated histories of a pipeline whose contracts have terms across runs, and their dry-run results."""

from __future__ import annotations

import json
import random
from pathlib import Path

from finality.core.contracts.contract import Contract, contract_of_tree
from finality.features.contracts.dry_run import Rehearsal
from finality.sources.files import FileRecords

SECOND = 10**9
MINUTE = 60 * SECOND
SPECS = {
    "import": {"relative": {"runTime": {"atMost": "2x", "last": 3, "minRuns": 2}}},
    "report": {
        "after": [{"series": "import", "period": "hour"}],
        "relative": {"metrics.rows": {"atLeast": "0.8x", "of": "previous"}},
    },
    "mail": {"after": [{"series": "report", "within": "20m"}]},
    "edge": {
        "followedBy": [{"series": "cloud", "within": "5m", "when": "confidence >= 0.8", "sameLabels": ["request"]}]
    },
    "cloud": {},
}


def document(name: str, spec: dict, **more) -> dict:
    spec = {"selector": {"job": name}, **spec, **more}
    return {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob", "metadata": {"name": name}, "spec": spec}


def contract(name: str, spec: dict, **more) -> Contract:
    found, faults = contract_of_tree(document(name, spec, **more))
    assert found is not None, [fault.render() for fault in faults]
    return found


def key(name: str, number: object = 0) -> str:
    return f"default/canonical/default/run/{name}-{number}"


def run(name: str, number: object, start: int, end: int | None, phase: str = "SUCCEEDED", **fields) -> list[dict]:
    """The events of one attempt. Without an end it keeps running."""
    common = {"job": key(name, number), "name": name, "start": str(start), "precision": "ns", **fields}
    metrics = common.pop("metrics", {})
    ending = [{**common, "phase": phase, "at": str(end), "end": str(end), "metrics": metrics}] if end else []
    return [{**common, "phase": "RUNNING", "at": str(start)}, *ending]


def history(seed: int, first_hour: int, hours: int) -> list[dict]:
    """Events in the order of their times. Runs fail, overrun, overlap, are retried, or are left out."""
    rng = random.Random(seed)
    events = []

    def maybe(name, number, start, minutes, **fields):
        if rng.random() < 0.1:
            return
        end = start + minutes * MINUTE
        phase = "FAILED" if rng.random() < 0.15 else "SUCCEEDED"
        events.extend(run(name, number, start, end, phase, attempt=1, **fields))
        if phase == "FAILED" and rng.random() < 0.5:
            again = end + rng.choice((1, 30)) * MINUTE
            events.extend(run(name, number, again, again + minutes * MINUTE, attempt=2, **fields))

    for hour in range(hours):
        base = first_hour + hour * 60 * MINUTE
        maybe("import", hour, base, rng.choice((8, 9, 10, 10, 25, 70)))
        maybe("report", hour, base + 20 * MINUTE, 5, metrics={"rows": str(rng.choice((100, 100, 95, 60)))})
        maybe("mail", hour, base + rng.choice((24, 30, 30, 50)) * MINUTE, 1)
        for request in (f"{hour}a", f"{hour}b"):
            start = base + rng.randrange(40) * MINUTE
            labels = {"request": request}
            maybe("edge", request, start, 1, labels=labels, metrics={"confidence": rng.choice(("0.5", "0.8", "0.95"))})
            if rng.random() < 0.7:
                maybe("cloud", request, start + rng.choice((2, 6, 7)) * MINUTE, 1, labels=labels)
    last = first_hour + (hours + 2) * 60 * MINUTE
    return sorted([*events, *run("cloud", "last", last, last + 1)], key=lambda event: int(event["at"]))


def dry_run(contracts: list[Contract], events: list[dict], folder: Path) -> Rehearsal:
    file = folder / "events.ndjson"
    file.write_text("".join(json.dumps(event) + "\n" for event in events))
    rehearsal = Rehearsal(contracts)
    rehearsal.read(FileRecords([file], "canonical", ""), lambda *_: None)
    return rehearsal


def verdicts(entry: dict) -> tuple:
    """What a dry run and a live site must agree on."""
    return entry.get("outcome", ""), entry["delta"], "NO_HISTORY" in entry.get("marks", ())
