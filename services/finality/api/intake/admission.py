"""What all intake endpoints share: authentication, rate limits, and the statuses of rejections."""

from __future__ import annotations

from collections import Counter
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any

from litestar import Request
from litestar.concurrency import sync_to_thread
from litestar.exceptions import (
    ClientException,
    HTTPException,
    NotAuthorizedException,
    PermissionDeniedException,
    TooManyRequestsException,
)

from finality.api.access.authenticator import Gate
from finality.api.caller_identity import Principal
from finality.api.http.limits import Rate
from finality.api.intake.bodies import TooLarge
from finality.api.intake.kafka_producer import Outbox
from finality.api.intake.rate_buckets import RateBuckets
from finality.api.intake.request_to_records import Foreign, Sent
from finality.core.errors import DependencyError, OutOfContact, Rejected, UsageError
from finality.core.note_collections import Write
from finality.core.records import ADMITTED
from finality.site.audit.sender_signatures import signer

_BEARER = {"WWW-Authenticate": "Bearer"}
_BASIC = {"WWW-Authenticate": 'Basic realm="Finality pings", Bearer'}
# Signing this much costs less than handing it to a thread.
_FEW = 16
_FEW_BYTES = 65_536


class _WouldBlockError(Exception):
    """The site has no signing key yet, and storing one would block the event loop."""


def _never_write(*note: object) -> None:
    raise _WouldBlockError


class Admission:
    """Authenticates, rate-limits and forwards intake requests. Only the server's event loop may use it."""

    def __init__(self, gate: Gate, outbox: Outbox, buckets: RateBuckets) -> None:
        self._gate = gate
        self._outbox = outbox
        self._buckets = buckets
        self._rate = Rate()

    def caller(self, request: Request[Any, Any, Any], key: str = "") -> Principal | None:
        """Apply the rate limit to a request, and return its authenticated sender, or None.

        `key` is a token from the URL path.
        """
        sender = self._gate.sender(_credentials(request, key))
        address = request.client.host if request.client else ""
        if not self._rate.takes(f"sender {sender.identity}" if sender is not None else f"address {address}"):
            raise TooManyRequestsException(
                "rate limit exceeded; send more events in each request", headers={"Retry-After": "1"}
            )
        return sender

    def sender(self, request: Request[Any, Any, Any], job: str = "") -> Principal:
        """Return the request's authenticated sender, or raise 401 or 403. For endpoints that accept no webhooks.

        Here and below, `job` is the name under which a rejection is recorded.
        """
        if (sender := self.caller(request)) is None:
            raise self.unknown(request.headers, job)
        return sender

    def agent(self, request: Request[Any, Any, Any]) -> Principal:
        """Like `sender`, but a caller without a token must be the owner, because the response describes jobs."""
        sender = self.sender(request)
        if not sender.is_verified and self._gate.principal(request.headers, {}) is None:
            raise self.unknown(request.headers)
        return sender

    def ping_sender(self, request: Request[Any, Any, Any], key: str, job: str) -> Principal:
        """Return a ping's authenticated sender, or raise 401 or 403.

        The 401 offers Basic authentication, because clients such as wget send a password only after that challenge.
        """
        if (sender := self.caller(request, key)) is not None:
            return sender
        if self._gate.is_undecided or self._gate.principal(_credentials(request, key), {}) is not None:
            raise self.unknown(_credentials(request, key), job)
        self._gate.rejected_report(job)
        if key:
            raise NotAuthorizedException(
                "the ping key is not valid; use a token with the role producer as the key", headers=_BEARER
            )
        raise NotAuthorizedException(
            "authentication is required; send a token as the password or as a bearer token", headers=_BASIC
        )

    def unknown(self, headers: Mapping[str, str], job: str = "") -> Exception:
        """Return the 401 or 403 error for a caller who may not send events, or 503 if that cannot be decided.

        It gives no details about a bad webhook signature.
        """
        if self._gate.is_undecided:
            return OutOfContact(self._gate.advice)
        self._gate.rejected_report(job)
        if self._gate.principal(headers, {}) is not None:
            return PermissionDeniedException("this request requires a token with the role producer or operator")
        return NotAuthorizedException(
            "authentication is required; send a token or a configured webhook secret", headers=_BEARER
        )

    @contextmanager
    def checking_tenants(self, job: str = "") -> Iterator[None]:
        """Like `refusals`, and also record the rejection of a report for a tenant that its token does not cover."""
        with refusals():
            try:
                yield
            except Foreign:
                self._gate.rejected_report(job)
                raise

    async def send(self, source: str, records: list[Sent], sender: Principal | None) -> None:
        """Sign the records with their sender's name, and wait until Kafka has stored them.

        `sender` is None for a webhook.
        """

        def signed(rows: list[Sent], write: Write) -> list[Sent]:
            sign = signer(self._gate.notes.records, write, source, _name_of(sender, source))
            return [row._replace(headers=sign(row.value, row.headers)) for row in rows]

        async def store(rows: list[Sent]) -> None:
            ready: list[Sent] = []
            if len(rows) <= _FEW and sum(len(row.value) for row in rows) <= _FEW_BYTES:
                with suppress(_WouldBlockError):
                    ready = signed(rows, _never_write)
            if not ready:
                ready = await sync_to_thread(signed, rows, self._gate.put_note)
            await self._outbox.send(source, ready)

        try:
            if sender is None:
                await store(records)
            elif records:
                await _send_limited(store, self._buckets, records)
        except Rejected as error:
            raise HTTPException(error.detail, status_code=413) from None
        if sender is not None and not sender.is_verified:
            self._gate.accepted_anonymously(series for record in records for series in record.series)


def _credentials(request: Request[Any, Any, Any], key: str) -> Mapping[str, str]:
    return {"authorization": f"Bearer {key}"} if key else request.headers


def _name_of(sender: Principal | None, source: str) -> str:
    """Return the sender's name. A user's name is prefixed if it could be mistaken for a topic or a webhook."""
    if sender is None:
        return f"webhook {source}"
    return f"user {sender.name}" if sender.name.startswith(("topic ", "webhook ", "user ")) else sender.name


async def _send_limited(
    store: Callable[[list[Sent]], Awaitable[None]], limits: RateBuckets, records: list[Sent]
) -> None:
    """Store the records if their tenants are within their event rate limits, and otherwise raise 429.

    Signed webhooks bypass this function, because GitHub and GitLab never retry. Ingest turns their excess into dead
    letters.
    """
    counts = Counter(tenant for record in records for tenant in record.tenants)
    if not limits.covers(counts):
        await store(records)
        return
    if (refusal := limits.take(counts)) is not None:
        raise TooManyRequestsException(
            f"tenant {refusal[0]} exceeded its events_per_second; no event was stored, so send them all again later",
            headers={"Retry-After": str(refusal[1])},
        )
    try:
        await store([row._replace(headers=(*row.headers, (ADMITTED, b"api"))) for row in records])
    except DependencyError:
        limits.settle(counts, is_stored=False)
        raise
    limits.settle(counts, is_stored=True)


@contextmanager
def refusals() -> Iterator[None]:
    """Turn a `UsageError` into its HTTP status."""
    try:
        yield
    except Foreign as error:
        raise PermissionDeniedException(str(error)) from None
    except TooLarge as error:
        raise HTTPException(str(error), status_code=413) from None
    except UsageError as error:
        raise ClientException(str(error)) from None
