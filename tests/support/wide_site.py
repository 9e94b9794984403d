"""The contracts, events and job index of a site with many series and a month of runs. The last release runs it too."""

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


def contract_documents(series: int, hour: int = 0) -> list[dict[str, Any]]:
    """One contract for each series. All run in this hour of the day, and two of three also twelve hours later."""
    documents = []
    for number in range(series):
        hours = f"{hour},{(hour + 12) % 24}" if number % 3 else hour
        expect = {"cron": f"{number % 60} {hours} * * *", "zone": "UTC", "grace": "1h"}
        document = tree(
            {"selector": {"series": f"load-{number}"}, "expect": expect, "deadline": "2h"}, f"load-{number}"
        )
        document["metadata"]["tenant"] = tenant_of(number)
        documents.append(document)
    return documents


def contracts_of(series: int) -> list[Contract]:
    """The contracts that `build_index` applies."""
    return [compile_contract(encode(document)) for document in contract_documents(series)]


def tenant_of(number: int) -> str:
    """The tenant of the series `load-NUMBER`."""
    return f"t{number % _TENANTS}"


def run_events(
    number: int, start_ns: int, dice: Random, failure_rate: float = 0.03, is_history: bool = True
) -> Iterator[dict[str, Any]]:
    """The events of one run, which lasts less than seven minutes. One run in 50 is retried."""
    name = f"load-{number}"
    labels = {"env": "prod", "team": f"team-{number % 20}", "host": f"node-{dice.randrange(50)}", "tier": "b"}
    job = f"{tenant_of(number)}/canonical/prod/run/{name}-{start_ns // _SECOND}"
    run = {"job": job, "series": name, "name": name, "labels": labels, "attempt": 1, "history": is_history}
    failure = {"phase": "FAILED", "message": f"ConnectionError: db-{dice.randrange(9)} refused the connection"}
    if dice.random() < 0.02:
        yield run | {"phase": "RUNNING", "start": str(start_ns), "at": str(start_ns)}
        yield run | failure | {"phase": "RETRYING", "at": str(start_ns + _SECOND)}
        run = run | {"attempt": 2}
        start_ns += 2 * _SECOND
    success = {"phase": "SUCCEEDED", "metrics": {"rows": str(dice.randrange(9_000, 11_000))}}
    ending = failure if dice.random() < failure_rate else success
    yield run | {"phase": "RUNNING", "start": str(start_ns), "at": str(start_ns)}
    yield run | ending | {"start": str(start_ns), "at": str(start_ns + dice.randrange(200, 400) * _SECOND)}


def half_days(series: int, next_slot_ns: int, dice: Random) -> Iterator[tuple[int, list[dict[str, Any]]]]:
    """Yield each hour with slots in the 30 days before `next_slot_ns`, with its events. A series has about 50 runs."""
    for half_day in range(2 * _DAYS):
        slot_ns = next_slot_ns - _DAYS * _DAY + half_day * _DAY // 2
        due = [number for number in range(series) if number % 3 or half_day % 2 == 0]
        yield slot_ns, [one for number in due for one in run_events(number, slot_ns + number % 60 * 60 * _SECOND, dice)]


def build_index(file: Path, series: int) -> None:
    """Fold and index the runs of `PERIOD`, which are 50 for each series."""
    contracts = contracts_of(series)
    part = Partition(None, FOLD_VERSION)
    for contract in contracts:
        part.command(op="contract", document=json.loads(contract.document))
    with closing(IndexWriter(open_tables(file, "wide"), Versions(contracts))) as writer:
        for slot_ns, events in half_days(series, T0, Random(1)):
            tick, *later = ((TICK, encode({"at": str(slot_ns + hours * _DAY // 24)})) for hours in (2, 3, 5))
            changes = []
            for kind, value in (tick, *((EVENT, json.dumps(one).encode()) for one in events), *later):
                part.position += 1
                first = part.fold.state.index + 1
                for number, made in enumerate(part.fold.step(part.position, kind, None, value, ()), first):
                    certified = CertifiedEntry(number, part.position, 0, made.entry, b"", b"", 0, 1, 1, ())
                    changes.append(change_of(certified, 0, T0 // 10**6))
            writer.write([change for change in changes if change is not None], {})
