"""Dry runs, checks and analyses in real worker processes."""

import json
import os
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial

import pytest
from litestar.exceptions import TooManyRequestsException

from finality.api.analysis.pool import WorkerPool
from finality.api.analysis.worker import Budget
from finality.api.caller_identity import Principal
from finality.api.http.app import build_app
from finality.core.contracts.check import ContractError
from finality.core.contracts.contract import compile_contract
from finality.core.contracts.read_yaml import load_contract
from finality.core.errors import Retry, UsageError
from finality.features.contracts.apply import Applied
from finality.index.redacting_reader import RedactingReader
from support.api.api_case import api_dependencies
from support.api.costly_requests import costly_check, costly_dry_run, hold_memory
from support.api.incident import CONTRACT, incident_case, incident_events
from support.waiting import until

pytestmark = pytest.mark.slow
RED = frozenset({"red"})
BLUE = frozenset({"blue"})


@pytest.fixture
def pool():
    with closing(WorkerPool(Budget(cpu_s=60), wait_s=0)) as made:
        yield made


@pytest.fixture
def case(tmp_path):
    with closing(incident_case(tmp_path, incident_events())) as made:
        made.principals["acme"] = Principal("acme", "reader", frozenset({"acme"}))
        yield made


def ask(case, requests, **changes):
    hidden = frozenset(event.job for event in incident_events()[::7])
    applied = [Applied(load_contract(json.dumps(CONTRACT), "contract")[0], 1)]
    jobs = RedactingReader(case.jobs, lambda: hidden)
    case.app = build_app(api_dependencies(jobs, case.changes, contracts=lambda: applied, **changes), case, ())
    with case.client() as client:
        send = partial(client.request, headers={"x-who": "acme"})
        answers = [send("POST" if body else "GET", f"/api/v1/{path}", json=body) for path, body in requests]
    return [(answer.status_code, answer.json()) for answer in answers]


def test_a_worker_gives_the_same_answers(case, pool):
    history = {"contract": json.dumps(CONTRACT), "history": "2026-03-01T00:00:00Z"}
    foreign = history | {"contract": history["contract"].replace("acme", "other")}
    requests = [
        ("causes", None),
        ("contracts/suggestions?history=2026-03-01T00:00:00Z", None),
        ("contracts/check", costly_check("acme", 1)),
        *[("contracts/dry-run", body) for body in (costly_dry_run("acme", 1), history, foreign)],
        ("contracts/dry-run", history | {"contract": "{"}),
    ]
    expected = ask(case, requests)
    assert [status for status, _ in expected] == [200, 200, 200, 200, 200, 403, 400]
    assert (expected[2][1][0]["ok"], expected[3][1]["jobs"] > 1_000) == (True, True)
    found = ask(case, requests, analyses=pool, checks=pool)
    found[4][1]["history"]["until"] = expected[4][1]["history"]["until"]  # It is the time of the request.
    assert found == expected


def test_a_costly_request_is_stopped_and_the_next_one_is_served(case):
    requests = [("contracts/check", costly_check("acme")), ("contracts/dry-run", costly_dry_run("acme"))]
    with closing(WorkerPool(Budget(cpu_s=2))) as pool:
        for status, body in ask(case, requests, analyses=pool, checks=pool):
            assert status == 400
            assert body["detail"].startswith("this request needs more than 2 seconds of CPU time")
        assert pool.run(RED, os.getpid) != os.getpid()


@pytest.mark.skipif(sys.platform != "linux", reason="The limit needs /proc.")
def test_memory_is_limited(pool, tmp_path):
    with pytest.raises(UsageError, match="more than 500 MB"):
        pool.run(RED, partial(hold_memory, tmp_path / "held", 510))


def test_errors_keep_their_type_and_the_worker_is_reused(pool):
    pid = pool.run(RED, os.getpid)
    with pytest.raises(ContractError, match="is not JSON") as caught:
        pool.run(RED, partial(compile_contract, b"{"))
    assert len(caught.value.faults) == 1
    assert pool.run(RED, os.getpid) == pid


def test_a_tenant_leaves_a_worker_to_others_and_closing_ends_its_call(pool, tmp_path):
    with ThreadPoolExecutor() as threads, closing(pool):
        held = threads.submit(pool.run, RED, partial(hold_memory, tmp_path / "held"))
        until((tmp_path / "held").exists, "the first call")
        for tenants in (RED, RED | BLUE):
            with pytest.raises(TooManyRequestsException):
                pool.run(tenants, os.getpid)
        assert pool.run(BLUE, os.getpid) == pool.run(None, os.getpid)
    assert isinstance(held.exception(), Retry)


def test_further_requests_of_a_tenant_wait_for_their_turn():
    with closing(WorkerPool(Budget(cpu_s=60), wait_s=600)) as pool, ThreadPoolExecutor(4) as threads:
        assert len(set(threads.map(lambda _: pool.run(RED, os.getpid), range(12)))) == 1
