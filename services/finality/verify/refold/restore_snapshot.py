"""Loads a state snapshot into the second implementation, following section 10 of the specification."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from typing import Any
from urllib.parse import unquote

from finality.verify.refold.finished_jobs import IN_MEMORY, JobRow, Space
from finality.verify.refold.job_state import Job
from finality.verify.refold.lost_reports import LostReports
from finality.verify.refold.requirements.contracts import compiled
from finality.verify.refold.state_machine import Folding
from finality.verify.refold.strict_json import document_of


def restored(genesis: dict[str, Any], items: Iterable[bytes], index: int, space: Space = IN_MEMORY) -> Folding:
    """Rebuild a fold from its state `items`, given in any order. `index` is that of its last entry.

    Raises `ValueError` if an item is malformed.
    """
    fold = Folding(genesis, space)
    fold.index = index
    requests: dict[str, list[list[Any]]] = {}
    try:
        for final, key, body in space.sort(_job_rows(fold, items, requests)):
            job = fold.job_of_item(b"j/%b\0%b" % (key.encode(), body))
            job.requests = requests.get(key, [])
            fold.requesters |= {row[0]: key for row in job.requests}
            if final:
                fold.finished.add(job)
                fold.finished.store()
            else:
                _reopen(fold, job)
    except (LookupError, TypeError, AttributeError, RecursionError) as error:
        raise ValueError(f"a state item is malformed ({type(error).__name__})") from None
    return fold


def _job_rows(fold: Folding, items: Iterable[bytes], requests: dict[str, list[list[Any]]]) -> Iterator[JobRow]:
    """Yield the jobs among the items. Put the action requests into `requests`, and everything else into the fold."""
    contracts = []
    for item in items:
        key, _, body = item.partition(b"\0")
        if key.startswith(b"j/"):
            yield int(body[1:].partition(b",")[0]), key[2:].decode(), body
        elif key.startswith(b"r/"):
            requests[key[2:].decode()] = json.loads(body)
        elif key.startswith(b"c/"):
            contracts.append(json.loads(body))
        else:
            _load_item(fold, key.decode(), json.loads(body))
    for is_newest, document in contracts:  # The header, which has the fold version, is loaded by now.
        contract = compiled(document_of(document.encode()), fold.fold_version)
        fold.control.versions[contract.tenant, contract.name, contract.version] = contract
        if is_newest:
            fold.control.newest[contract.tenant, contract.name] = contract


def _load_item(fold: Folding, key: str, row: list[Any]) -> None:
    kind, _, rest = key.partition("/")
    if kind == "h":
        _load_header(fold, row)
    elif kind == "m":
        topic, _, partition = rest.rpartition("/")
        fold.marks[topic, int(partition)] = (int(row[0]), row[1])
    elif kind == "s":
        if row[0]:
            fold.source_times[rest] = int(row[0])
        if row[1]:
            fold.horizons[rest] = int(row[1])
    elif kind == "b":
        fold.breakers[key] = (row[0], int(row[1]))
    elif kind == "w":
        fold.watches[rest] = (int(row[0]), int(row[1]))
        _restart_timer(fold, rest, "attempt", int(row[1]))
    elif key == "g":
        fold.silence.restore(row)
    elif key == "p":
        fold.silence.polled = dict(row)
    elif key == "x":
        fold.loss = LostReports(row)
    elif kind == "t":
        fold.ageing.load(row)
    elif kind == "o":
        tenant, name = rest.split("/")
        fold.control.rollouts[tenant, name] = row
    elif kind == "l":
        fold.control.limits[rest] = row[0]
    elif kind == "n":
        tenant, name = rest.split("/")
        fold.control.names[tenant].change(unquote(name), row[0])
    else:
        raise ValueError(f"the state item {key[:40]!r} has an unknown kind")


def _load_header(fold: Folding, row: list[Any]) -> None:
    control = fold.control
    fold.position, fold.log_time = row[0], int(row[1])
    control.turn = (row[2], row[3])
    control.epoch, control.active, control.fold_version = row[4:7]
    control.sites = [dict(zip(("site", "voters", "quorum", "keys"), site, strict=False)) for site in row[7]]
    control.namespace = row[8]
    for root, timer in row[9]:
        fold.cascades[root] = int(timer)
        _restart_timer(fold, root, "cascade", int(timer))


def _restart_timer(fold: Folding, key: str, what: str, value: int) -> None:
    if value < 0:
        fold.start(key, what, -value)
    elif value > 0:
        fold.alarm(key, what, value)


def _reopen(fold: Folding, job: Job) -> None:
    fold.open_jobs[job.key] = job
    for what, value in job.timers.items():
        if what != "deadline" or not 0 < value <= fold.log_time:  # A deadline in the past has already fired.
            _restart_timer(fold, job.key, what, value)
    if job.root:
        fold.life.families.setdefault(job.root, set()).add(job.key)
