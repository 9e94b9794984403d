"""The turns of the benchmark `verdicts`. They count the CPU time of the validator and the API.

Each turn reads `sizes.json` in the site's folder, and writes its seconds to `costs.json`.
"""

from __future__ import annotations

import gc
import json
import sqlite3
import time
from contextlib import closing, contextmanager

from finality.accelerator import ACCELERATOR
from promises.releases.stored_site import SECOND

_TIMED = ("validator", "api")
_OVERVIEW = ("series", "summary?broken=false", "job-alerts")
_OVERVIEWS = 10
_FAILING_EVERY = 10
_ENTRIES = 12  # They take two minutes, so each measurement has the same periodic tasks.
_ENTRY_S = 10


class _Clock:
    """Sums the CPU time of the steps of the timed services."""

    def __init__(self, site):
        self._seconds = 0.0
        for service in _services(site):
            service.step = self._timed(service.step)

    def cost_of(self, work):
        gc.collect()
        before = self._seconds
        work()
        return self._seconds - before

    def _timed(self, step):
        def timed_step():
            began = time.process_time()
            step()
            self._seconds += time.process_time() - began

        return timed_step


def compare(site):
    """An import, a backlog with failures, and the overview. There is one contract for each series."""
    sizes = _sizes(site)
    names = [f"load-{number}" for number in range(sizes["series"])]
    _apply(site, names)
    clock = _Clock(site)
    with _timed_services_held(site):
        _certify(site, _history(site, names, sizes["imported"], every_s=86_400))
    total = len(names) * sizes["imported"]
    costs = {"import": clock.cost_of(lambda: _wait_for_index(site, total))}

    with _timed_services_held(site):
        for number in range(sizes["waiting"]):
            _certify(site, _runs_now(site, names, number))
    total += len(names) * sizes["waiting"]
    costs["backlog"] = clock.cost_of(lambda: (_wait_for_index(site, total), site.site.wait(60)))
    assert any(one["type"] == "finality.alert.opened" for one in site.sent("acme"))

    costs["overview"] = sum(_overview_s(site, names[0], number) for number in range(_OVERVIEWS)) / _OVERVIEWS
    _write(site, costs | {"accelerator": ACCELERATOR.status})


def grow(site):
    """The cost of an entry, above that of the idle site. Each round has a short series of its own."""
    sizes = _sizes(site)
    short_names = [f"short-{number}" for number in range(sizes["rounds"])]
    _apply(site, ["long", *short_names])
    with _timed_services_held(site):
        _certify(site, _history(site, ["long"], sizes["long"], every_s=60))
        _certify(site, _history(site, short_names, sizes["short"], every_s=60))
    _wait_for_index(site, sizes["long"] + len(short_names) * sizes["short"])
    clock = _Clock(site)
    _add_entries(site, "long", "warm-up")
    costs = {"long": [], "short": []}
    for short in short_names:
        idle = clock.cost_of(lambda: site.site.wait(_ENTRIES * _ENTRY_S))
        for size, name in (("long", "long"), ("short", short)):
            busy = clock.cost_of(lambda name=name, short=short: _add_entries(site, name, short))
            costs[size].append((busy - idle) / _ENTRIES)
    _write(site, costs)


def _sizes(site):
    return json.loads((site.site.folder / "sizes.json").read_text())


def _write(site, costs):
    (site.site.folder / "costs.json").write_text(json.dumps(costs))


def _services(site):
    return [service for service in site.site.sites["primary"].services if service.name in _TIMED]


@contextmanager
def _timed_services_held(site):
    for service in _services(site):
        service.is_held = True
    yield
    for service in _services(site):
        service.is_held = False


def _apply(site, names):
    """No slot of the schedule comes during the benchmark."""
    spec = {"settle": "none", "expect": {"cron": "0 3 1 6 *"}, "objective": {"met": "50%"}}
    head = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob"}
    documents = [
        head | {"metadata": {"name": name, "tenant": "acme"}, "spec": spec | {"selector": {"series": name}}}
        for name in names
    ]
    path = site.site.folder / "contracts.yaml"
    path.write_text("\n---\n".join(map(json.dumps, documents)))
    site.command("contracts", "apply", str(path))
    site.site.wait(30)


def _event(series, ident, end_ns, is_failed):
    times = {"start": str(end_ns - SECOND // 2), "end": str(end_ns), "at": str(end_ns)}
    phase = "FAILED" if is_failed else "SUCCEEDED"
    return {"job": f"acme/canonical/prod/run/{series}-{ident}", "series": series, "phase": phase, **times}


def _history(site, names, runs, every_s):
    """Every thirtieth run has failed, but not the last one."""
    for age in range(runs, 0, -1):
        for name in names:
            yield _event(name, f"old-{age}", site.now - age * every_s * SECOND, age % 30 == 0) | {"history": True}


def _runs_now(site, names, number):
    return [_event(name, number, site.now, (at + number) % _FAILING_EVERY == 0) for at, name in enumerate(names)]


def _produce(site, events):
    kafka = site.site.sites["primary"].kafka
    for event in events:
        kafka.append("finality.raw.canonical", 0, None, json.dumps(event).encode(), ())


def _certify(site, events):
    """Return when every event has its outcome on the output topic."""
    topics = site.site.sites["primary"].kafka.topics

    def published():
        return sum(len(one.records) for one in topics["outcomes"])

    events = list(events)
    wanted = published() + len(events)
    _produce(site, events)
    _wait_for(site, lambda: published() >= wanted)


def _wait_for_index(site, runs):
    def has_all():
        with closing(sqlite3.connect(site.site.folder / "primary.sqlite")) as tables:
            return tables.execute("select count(*) from jobs").fetchone() == (runs,)

    _wait_for(site, has_all)


def _wait_for(site, is_ready):
    for _ in range(200):
        site.site.wait(2)
        if is_ready():
            return
    raise AssertionError("The site has not processed all runs.")


def _overview_s(site, series, number):
    """A new run comes first, so that no cache has the whole answer."""
    _produce(site, [_event(series, f"seen-{number}", site.now, is_failed=False)])
    site.site.wait(_ENTRY_S)
    began = time.process_time()
    for path in _OVERVIEW:
        site.ask("acme", path)
    return time.process_time() - began


def _add_entries(site, series, prefix):
    """Every fourth run fails, and the next one recovers it."""
    for number in range(_ENTRIES):
        _produce(site, [_event(series, f"{prefix}-{number}", site.now, number % 4 == 0)])
        site.site.wait(_ENTRY_S)
