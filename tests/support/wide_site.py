"""The job index of a site with many series and a month of imported runs. It also runs on the last release."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from random import Random
from typing import Any

from finality.core.contracts.contract import Contract, compile_contract
from finality.core.hashing import encode
from finality.core.log.genesis import FOLD_VERSION
from finality.core.log.read_entries import CertifiedEntry
from finality.core.records import EVENT, TICK
from finality.features.contracts.stored_runs import Period
from finality.index.tables import open_tables
from finality.index.write_index import IndexWriter, change_of
from support.api.written_runs import T0, Versions
from support.contract_documents import tree
from support.histories.small_partition import Partition

_SECOND = 10**9
_DAY = 86_400 * _SECOND
_DAYS = 30
_TENANTS = 4
PERIOD = Period(T0 - (_DAYS + 1) * _DAY, T0 - _DAY // 4)


def contracts_of(series: int) -> list[Contract]:
    """One contract for each series. Two of three series run twice a day, and the others once."""
    contracts = []
    for number in range(series):
        expect = {"cron": f"{number % 60} {'0,12' if number % 3 else '0'} * * *", "zone": "UTC", "grace": "1h"}
        document = tree(
            {"selector": {"series": f"load-{number}"}, "expect": expect, "deadline": "2h"}, f"load-{number}"
        )
        document["metadata"]["tenant"] = f"t{number % _TENANTS}"
        contracts.append(compile_contract(encode(document)))
    return contracts


def _events(number: int, start_ns: int, dice: Random) -> Iterator[dict[str, Any]]:
    name = f"load-{number}"
    labels = {"env": "prod", "team": f"team-{number % 20}", "host": f"node-{dice.randrange(50)}", "tier": "b"}
    job = f"t{number % _TENANTS}/canonical/prod/run/{name}-{start_ns // _SECOND}"
    run = {"job": job, "series": name, "name": name, "labels": labels, "attempt": 1, "history": True}
    failure = {"phase": "FAILED", "message": f"ConnectionError: db-{dice.randrange(9)} refused the connection"}
    if dice.random() < 0.02:
        yield run | {"phase": "RUNNING", "start": str(start_ns), "at": str(start_ns)}
        yield run | failure | {"phase": "RETRYING", "at": str(start_ns + _SECOND)}
        run = run | {"attempt": 2}
        start_ns += 2 * _SECOND
    success = {"phase": "SUCCEEDED", "metrics": {"rows": str(dice.randrange(9_000, 11_000))}}
    ending = failure if dice.random() < 0.03 else success
    yield run | {"phase": "RUNNING", "start": str(start_ns), "at": str(start_ns)}
    yield run | ending | {"start": str(start_ns), "at": str(start_ns + dice.randrange(200, 400) * _SECOND)}


def build_index(file: Path, series: int) -> None:
    """Fold and index the runs of `PERIOD`, which are 50 for each series."""
    contracts = contracts_of(series)
    part = Partition(None, FOLD_VERSION)
    for contract in contracts:
        part.command(op="contract", document=json.loads(contract.document))
    dice = Random(1)
    with closing(IndexWriter(open_tables(file, "wide"), Versions(contracts))) as writer:
        for half_day in range(2 * _DAYS):
            slot_ns = T0 - _DAYS * _DAY + half_day * _DAY // 2
            due = [number for number in range(series) if number % 3 or half_day % 2 == 0]
            events = [one for number in due for one in _events(number, slot_ns + number % 60 * 60 * _SECOND, dice)]
            tick, *later = ((TICK, encode({"at": str(slot_ns + hours * _DAY // 24)})) for hours in (2, 3, 5))
            changes = []
            for kind, value in (tick, *((EVENT, json.dumps(one).encode()) for one in events), *later):
                part.position += 1
                first = part.fold.state.index + 1
                for number, made in enumerate(part.fold.step(part.position, kind, None, value, ()), first):
                    certified = CertifiedEntry(number, part.position, 0, made.entry, b"", b"", 0, 1, 1, ())
                    changes.append(change_of(certified, 0, T0 // 10**6))
            writer.write([change for change in changes if change is not None], {})
