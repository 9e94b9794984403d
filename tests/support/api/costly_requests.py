"""Small requests that are expensive for the API, and functions that a worker process can import."""

import json
import os
import time


def _documents(tenant, specs):
    head = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob"}
    rows = (head | {"metadata": {"name": f"c{n}", "tenant": tenant}, "spec": spec} for n, spec in enumerate(specs))
    return "\n---\n".join(map(json.dumps, rows))


def costly_check(tenant, count=3_000):
    """Each contract has a different pattern that is slow to compile."""
    conditions = (rf"name.matches(r'^{n}[\pL\pN_-]{{1,64}}$')" for n in range(count))
    return {"text": _documents(tenant, ({"predicates": [{"name": "p", "cel": cel}]} for cel in conditions))}


def costly_dry_run(tenant, count=300):
    """Each contract misses a thousand hourly slots."""
    specs = ({"selector": {"series": f"s{n}"}, "expect": {"cron": "0 * * * *"}} for n in range(count))
    runs = [(n, day) for day in (20_000, 20_045) for n in range(count)]
    events = (
        {"job": f"{tenant}/canonical/prod/run/{n}-{day}", "series": f"s{n}", "phase": "SUCCEEDED"}
        | {"at": str(day * 86_400 * 10**9)}
        for n, day in runs
    )
    return {"contract": _documents(tenant, specs), "events": "\n".join(map(json.dumps, events))}


def hold_memory(path, megabytes=0):
    """Create a file, and keep memory until the file is deleted."""
    _kept = b"x" * megabytes * 10**6
    path.touch()
    while path.exists():
        time.sleep(0.02)
    return os.getpid()
