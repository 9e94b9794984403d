"""Lists and tests receivers. No response has a URL, a mail address, a key, or any text that a receiver returned."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from functools import partial
from math import ceil
from threading import Lock
from typing import Any

from litestar import Request, Router, get, post
from litestar.exceptions import NotFoundException, TooManyRequestsException
from litestar.params import JSONBody
from msgspec.structs import replace

from finality.api.access.authenticator import Gate
from finality.api.caller_identity import Principal
from finality.api.documents.settings import (
    DestinationReceiver,
    LastDelivery,
    ReceiverAnswer,
    ReceiverList,
    ReceiverRow,
    ReceiverTestRequest,
    ReceiverTestResult,
)
from finality.api.http.auth_guard import acting_for, authenticated_principal, doorkeeper, must_be
from finality.api.http.error_responses import may_answer
from finality.api.http.tenant_concurrency_limit import SharedSlots
from finality.api.http.timestamps import time_of_ms
from finality.core.errors import UsageError
from finality.features.alerts.tenant_receivers import (
    RECEIVER_TESTS,
    Attempt,
    ReceiverTest,
    attempts_of,
    explained,
    routable,
)
from finality.features.alerts.try_receivers import require_testable, try_receivers
from finality.features.series.destinations import receiver_for
from finality.options import AlertOptions

_INTERVAL_MS = 60_000  # between a tenant's tests of one receiver
_AT_ONCE = 4
_Request = Request[Any, Any, Any]
_Attempts = Mapping[tuple[str, str], list[Attempt]]


def receiver_routes(gate: Gate, options: Callable[[], AlertOptions]) -> Router:
    """Return the routes of `/api/v1/receivers`. `options` returns the current settings, which a reload can change."""
    starting = Lock()
    free = SharedSlots(_AT_ONCE)

    @get("/", summary="List receivers", responses=may_answer(403), sync_to_thread=True)
    def list_receivers(request: _Request) -> ReceiverList:
        """Lists the receivers to which the caller's tenants can route alerts. Requires the operator role."""
        must_be(authenticated_principal(request), "operator")
        return _listing(gate, options(), authenticated_principal(request))

    @post("/test", summary="Test a receiver", responses=may_answer(403, 404, 413), status_code=200, sync_to_thread=True)
    def test_receiver(request: _Request, data: JSONBody[ReceiverTestRequest]) -> ReceiverTestResult:
        """Sends a test alert and resolves it, at most once a minute. Requires the admin role."""
        principal = authenticated_principal(request)
        current = options()
        must_be(principal, "admin")
        try:
            require_testable(current, data.receiver, principal.tenants)
        except UsageError as error:
            raise NotFoundException(str(error)) from None
        known = routable(current, principal.tenants)
        if not data.receiver:
            raise NotFoundException(f"no receiver is named; use one of {', '.join(known)}")
        own = principal.tenants
        tenant = "" if own is None else min(own.intersection(known[data.receiver].tenants or own))
        if not free.acquire(principal.tenants):
            raise TooManyRequestsException("too many tests are in progress; retry later", headers={"Retry-After": "10"})
        try:
            with starting:
                test = _start(gate, tenant, data.receiver, principal)
            answers = _send(current, data.receiver)
        finally:
            free.release(principal.tenants)
        _store(gate, replace(test, accepted=all(answer.is_taken for answer in answers)), principal)
        return ReceiverTestResult(answers)

    return Router("/api/v1/receivers", route_handlers=[list_receivers, test_receiver], guards=[doorkeeper(gate)])


def _listing(gate: Gate, options: AlertOptions, principal: Principal) -> ReceiverList:
    attempts = attempts_of(gate.notes.records, principal.sees, gate.now())
    stored_tests = RECEIVER_TESTS.all(gate.notes.records, gate.now()).values()
    tests = [test for test in stored_tests if test.accepted is not None and principal.sees(test.tenant)]
    rows = []
    for name, receiver in routable(options, principal.tenants).items():
        is_own = all(map(principal.sees, receiver.tenants or ("",)))
        own = [one for (_, recipient), found in attempts.items() if recipient == name for one in found]
        row = ReceiverRow(
            name=name,
            kind=receiver.kind,
            tenants=list(filter(principal.sees, receiver.tenants)),
            contracts=list(receiver.contracts) if is_own or not receiver.contracts else None,
            owners=list(receiver.owners) if is_own or not receiver.owners else None,
            labels=receiver.labels if is_own or not receiver.labels else None,
            causes=list(receiver.causes),
            last_delivery=_last_delivery(own),
            undelivered=_undelivered(own),
            last_test=_last_test([test for test in tests if test.receiver == name]),
        )
        rows.append(row)
    for_teams = list(_destination_receivers(options, principal, attempts, tests))
    entries = {entry for row in for_teams for entries in row.allowed.values() for entry in entries}
    return ReceiverList(rows, sorted(entries), for_teams)


def _destination_receivers(
    options: AlertOptions, principal: Principal, attempts: _Attempts, tests: list[ReceiverTest]
) -> Iterator[DestinationReceiver]:
    through = partial(receiver_for, options.receivers)
    for name, receiver in options.receivers.items():
        prefix = "@" if receiver.kind == "email" else ""
        entries = {
            tenant: [prefix + entry for entry in allowed]
            for tenant, allowed in sorted(receiver.allow.items())
            if allowed and principal.sees(tenant)
        }
        if entries:
            own = [one for place, found in attempts.items() if through(*place) == name for one in found]
            yield DestinationReceiver(
                name=name,
                kind=receiver.kind,
                allowed=entries,
                last_delivery=_last_delivery(own),
                undelivered=_undelivered(own),
                last_test=_last_test([test for test in tests if through(test.tenant, test.receiver) == name]),
            )


def _last_delivery(attempts: list[Attempt]) -> LastDelivery | None:
    last = max(attempts, default=None)
    return last and LastDelivery(time_of_ms(last.at), not last.fault, last.fault and explained(last.fault))


def _undelivered(attempts: list[Attempt]) -> int:
    return sum(1 for attempt in attempts if attempt.fault and attempt.is_owed)


def _last_test(tests: list[ReceiverTest]) -> LastDelivery | None:
    last = max(tests, key=lambda test: test.at, default=None)
    return None if last is None else LastDelivery(time_of_ms(last.at), bool(last.accepted))


def _start(gate: Gate, tenant: str, name: str, principal: Principal) -> ReceiverTest:
    """Record the start of a receiver test, or raise 429 if the last one was less than a minute ago.

    The test is stored before it is sent, so that it is audited and other API processes apply the limit too.
    """
    test = ReceiverTest(tenant, name, gate.now() // 10**6)
    last = RECEIVER_TESTS.get(gate.notes.records, f"{tenant}/{name}", gate.now())
    if last is not None and (wait_s := ceil((last.at + _INTERVAL_MS - test.at) / 1000)) > 0:
        raise TooManyRequestsException(
            f"receiver {name} can be tested once a minute; retry in {wait_s} s", headers={"Retry-After": str(wait_s)}
        )
    _store(gate, test, principal)
    return test


def _store(gate: Gate, test: ReceiverTest, principal: Principal) -> None:
    ident = f"{test.tenant}/{test.receiver}"
    with acting_for(principal):
        RECEIVER_TESTS.put(gate.notes.records, ident, test, gate.now(), via=gate.put_note)


def _send(options: AlertOptions, name: str) -> list[ReceiverAnswer]:
    try:
        tried = list(try_receivers(options, name))
    except UsageError:  # The message names files of the server.
        text = "not sent, because the API cannot use the receiver's key or CA file"
        return [ReceiverAnswer(name, "opened", False, text)]
    answers = []
    for row in tried:
        status = row.answer.partition(" ")[0]
        text = status if status.isdigit() else "the alert ends by itself" if row.is_taken else "no response"
        answers.append(ReceiverAnswer(name, row.message, row.is_taken, text))
    return answers
