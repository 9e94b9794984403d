"""A tenant that has filled a site-wide limit does not lock out the others."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from threading import Event
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from finality.api.caller_identity import Principal
from finality.api.http.change_stream import news_of
from finality.api.http.tenant_concurrency_limit import SharedSlots
from finality.api.routes import exports
from finality.core.errors import Retry, UsageError
from finality.core.note_collections import CollectionFull
from finality.core.notes import Notes
from finality.core.results.agent_reports import INTERVENTIONS, Interventions
from finality.core.results.node_reports import NODES, NodeReport
from finality.features.rollouts.commands import stable_of
from finality.features.topics import apply
from finality.features.topics.source_versions import Applied, Catalog
from finality.index.job_query import JobQuery
from support.api.api_case import ApiCase, model_events
from unit.features.topics.test_source_versions import CONTEXT, version

RED, BLUE = (Principal(name, "operator", frozenset({name})) for name in ("red", "blue"))


def test_one_tenant_has_the_whole_limit_and_all_have_at_most_twice_that():
    slots = SharedSlots(100)
    taken = [sum(slots.acquire(frozenset({tenant})) for _ in range(150)) for tenant in "abcdefghij"]
    assert (taken[:3], sum(taken)) == ([100, 50, 25], 200)
    slots.release(frozenset("a"))
    assert not slots.acquire(frozenset("az"))
    assert slots.acquire(frozenset("z"))


def test_stream_limit_does_not_lock_out_other_tenants(tmp_path):
    async def compete(case):
        streams = [news_of(case.changes, RED, "", None) for _ in range(1_001)]
        assert sum([bool(await anext(stream, None)) for stream in streams]) == 1_000
        case.changes.end()
        with case.client() as client:
            statuses = [client.get("/api/v1/events/stream", headers={"x-who": who}).status_code for who in "rb"]
        assert statuses == [503, 200]
        await streams[0].aclose()
        assert case.changes.slots.has_room(RED.tenants)

    with closing(ApiCase(tmp_path, ())) as case:
        case.principals |= {"r": RED, "b": BLUE}
        asyncio.run(compete(case))


@pytest.mark.parametrize("route", ["export", "verify"])
def test_slow_request_limit_does_not_lock_out_other_callers(tmp_path, monkeypatch, route):
    started = Event()
    finish = Event()
    calls = []

    def work(*_):
        calls.append(route)
        if not started.is_set():
            started.set()
            finish.wait(60)
        if route == "verify":
            raise Retry("stopped")
        return []

    monkeypatch.setattr(exports, "EXPORTS", 1)
    with closing(ApiCase(tmp_path, model_events(), verify=work)) as case, ThreadPoolExecutor() as pool:
        case.read()
        key = case.jobs.page(JobQuery(), 1)[0][0].run.job
        case.principals["team"] = RED._replace(tenants=frozenset({key.partition("/")[0]}))
        monkeypatch.setattr(case.jobs, "every", work)
        call = ("GET", "/api/v1/jobs.csv") if route == "export" else ("POST", f"/api/v1/jobs/{key}/verify")
        with case.client() as client:
            first = pool.submit(client.request, *call, headers={"x-who": "team"})
            try:
                assert started.wait(30)
                assert client.request(*call, headers={"x-who": "team"}).status_code == 429
                client.request(*call)
            finally:
                finish.set()
                first.result()
            client.request(*call, headers={"x-who": "team"})
    assert len(calls) == 3


@pytest.mark.parametrize("kind", [NODES, INTERVENTIONS], ids=["nodes", "interventions"])
def test_note_limit_does_not_lock_out_other_tenants(monkeypatch, kind):
    monkeypatch.setitem(vars(kind), "limit", kind.limit._replace(maximum=8))
    notes = Notes()

    def add(tenant, number):
        if kind is NODES:
            kind.put(notes, f"{tenant}/{number}", NodeReport(node="n"), 1, share=0.5)
        else:
            kind.put(notes, f"{tenant}{number}", Interventions(f"{tenant}/s/i/run/1", "n", ()), 1, share=0.5)

    for tenant, count in (("red", 4), ("blue", 2)):
        for number in range(count):
            add(tenant, number)
        with pytest.raises(CollectionFull):
            add(tenant, count)


def test_rollout_limit_does_not_lock_out_other_tenants():
    stable = SimpleNamespace(version="1")
    running = {("red", str(number)): None for number in range(20)}
    standing = SimpleNamespace(contracts={("red", "c"): stable, ("blue", "c"): stable}, running=running)
    assert stable_of(standing, SimpleNamespace(tenant="blue", name="c", version="2")) is stable
    with pytest.raises(UsageError, match="rollouts are running"):
        stable_of(standing, SimpleNamespace(tenant="red", name="c", version="2"))


def test_source_limit_does_not_lock_out_other_tenants():
    rows = [version(number, 0, f"s{number}") for number in range(1, 201)]
    catalog = Catalog([*rows, replace(version(201, 0), tenant="blue")], CONTEXT.sites)
    document = Applied(version(300, 0), frozenset()).document
    for tenant, name in (("blue", "new"), ("acme", "s1")):
        assert apply._plan(CONTEXT, catalog, [apply.Change(tenant, name, document)], {})[0].is_new
    with pytest.raises(UsageError, match="200 Sources"):
        apply._plan(CONTEXT, catalog, [apply.Change("acme", "new", document)], {})
