"""Creates, lists and revokes tokens. The routes and the direct commands both use `TokenAdmin`."""

from __future__ import annotations

import time
from collections.abc import Collection, Sequence

from finality.api.access.anonymous_series import anonymous_series
from finality.api.access.auth_required_marker import is_locked, lock
from finality.api.access.tokens import SESSIONS, TOKENS, Grade, Made, Token, make
from finality.api.access.valid_tokens import Register
from finality.api.documents.settings import ALL, AnonymousSeries, CreatedToken, TokenList, TokenRequest, TokenRow
from finality.clock import rfc3339
from finality.core.contracts.parse_durations import parse_written_duration
from finality.core.errors import UsageError
from finality.core.job_key import check_tenant
from finality.core.names import Names
from finality.core.note_collections import Write
from finality.core.notes import Notes
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.notes_topic import SharedNotes
from finality.settings import Context

__all__ = ["ALL", "MAX_TOKENS", "ExceedsOwnAccess", "TokenAdmin", "Tokens", "UnknownToken"]

MAX_TOKENS = 200  # for each tenant, unless an administrator of all tenants creates them


class ExceedsOwnAccess(UsageError):
    """The token would have a tenant or a lifetime that its creator lacks."""


class UnknownToken(UsageError):
    """The token does not exist, or the caller may not manage it."""


class TokenAdmin:
    """Creates, lists and revokes tokens for an administrator of `tenants` (None for all).

    The administrator manages a token only if all of its tenants are in `tenants`. `ends` is when the administrator's
    own access expires, or 0 for never. Times are ns UTC.
    """

    def __init__(
        self, notes: Notes, now: int, tenants: frozenset[str] | None = None, ends: int = 0, via: Write | None = None
    ) -> None:
        self._notes = notes
        self._now = now
        self._tenants = tenants
        self._ends = ends
        self._via = via
        self._register = Register.following(notes, now)

    def listing(self) -> TokenList:
        """The valid tokens, ordered by name."""
        rows = []
        for ident, token in sorted(self._managed().items(), key=lambda item: (item[1].name, item[0])):
            times = map(_time, (int(token.created), int(token.ends), self._register.uses.get(ident, 0)))
            tenants = [ALL] if token.tenants is None else list(token.tenants)
            rows.append(TokenRow(token.name, ident, token.role, tenants, *times))
        return TokenList(rows, _time(self._ends), self._anonymous_series())

    def create(self, request: TokenRequest) -> CreatedToken:
        """Create a token from a request whose lifetime is a duration such as `90d`. Raises `UsageError`."""
        try:
            lasts = parse_written_duration(request.expires) if request.expires else 0
        except ValueError as error:
            raise UsageError(f"--expires {request.expires!r} {error}") from None
        if request.expires and not lasts:
            raise UsageError("--expires must be greater than 0")
        series = self._anonymous_series()
        if request.with_job_token and series is None:
            raise UsageError("anonymous access has already ended; create the jobs' token separately, as a producer")
        made = self.add(request.name, request.role, request.tenants, lasts)
        created = CreatedToken(made.id, request.name, made.text, _time(self._expiry(lasts)), series)
        if request.with_job_token:
            # A token for all tenants leaves each report in the tenant that it had without a token.
            name = "other-jobs" if request.name == "jobs" else "jobs"
            created.job_token = self.add(name, "producer", [ALL]).text
        return created

    def add(self, name: str, role: Grade, tenants: Sequence[str], lasts_ns: int = 0) -> Made:
        """Create a token. Without a lifetime, it expires with the administrator's access. Raises `UsageError`."""
        if not name.strip() or not name.isprintable() or len(name) > 100:
            raise UsageError("a token name must have 1 to 100 printable characters")
        if not tenants or "" in tenants:
            raise UsageError(f"specify the token's tenants, or '{ALL}' for all tenants")
        for tenant in tenants:
            check_tenant(tenant, "--tenant")
        granted = None if ALL in tenants else tuple(sorted(set(tenants)))
        if not self._manages(granted):
            own = ", ".join(sorted(self._tenants or ())) or "none"
            raise ExceedsOwnAccess(f"a token cannot have a tenant that you lack; choose from your own ({own})")
        made = make()
        ends = self._expiry(lasts_ns)
        self._check_name(name)
        self._check_count(granted or ())
        token = Token(made.hash, name, role, granted, str(self._now), str(ends))
        TOKENS.put(self._notes, made.id, token, self._now, via=self._via)
        return made

    def remove(self, name: str) -> None:
        """Revoke the token with this ID or name, and end its sessions. Raises `UsageError`."""
        tokens = self._managed()
        found = [name] if name in tokens else sorted(ident for ident, token in tokens.items() if token.name == name)
        if not found:
            raise UnknownToken(f"token {name!r} does not exist; run 'finality api token list' to list them")
        if len({tokens[ident].tenants for ident in found}) > 1:
            raise UsageError(f"several tenants have a token {name!r}; use one of the IDs {', '.join(found)}")
        for ident in found:
            TOKENS.delete(self._notes, ident, self._now, via=self._via)
        for ident, session in self._register.sessions.items():
            if session.token in found:
                SESSIONS.delete(self._notes, ident, self._now, via=self._via)

    def _anonymous_series(self) -> list[AnonymousSeries] | None:
        return None if is_locked(self._notes) else anonymous_series(self._notes, self._now)

    def _manages(self, tenants: Collection[str] | None) -> bool:
        return self._tenants is None or self._tenants.issuperset(tenants or (ALL,))

    def _managed(self) -> dict[str, Token]:
        return {ident: token for ident, token in self._register.tokens.items() if self._manages(token.tenants)}

    def _expiry(self, lasts_ns: int) -> int:
        ends = self._now + lasts_ns if lasts_ns else self._ends
        if 0 < self._ends < ends:
            raise ExceedsOwnAccess(f"your tokens must expire by {_time(self._ends)}; choose a shorter lifetime")
        return ends

    def _check_name(self, name: str) -> None:
        """Raise `UsageError` if a token of an overlapping tenant already has this name.

        A name identifies an actor within a tenant. Unrelated tenants neither block nor learn each other's names.
        """
        for token in self._register.tokens.values():
            is_related = self._tenants is None or token.tenants is None or self._tenants.intersection(token.tenants)
            if is_related and token.name == name:
                raise UsageError(f"token {name!r} already exists; remove it first, or choose another name")

    def _check_count(self, tenants: Collection[str]) -> None:
        tokens = self._register.tokens.values()
        for tenant in tenants if self._tenants is not None else ():
            if sum(tenant in (token.tenants or ()) for token in tokens) >= MAX_TOKENS:
                raise UsageError(f"tenant {tenant} already has {MAX_TOKENS} tokens; revoke those that are not used")


class Tokens:
    """Manages all tokens directly in Kafka. `away` has the unreachable sites, which receive the changes later."""

    def __init__(self, context: Context) -> None:
        """Raises `UsageError` or `DependencyError` if no site can be read."""
        clusters = {name: KafkaSettings.of(site.kafka) for name, site in context.sites.items()}
        self._shared = SharedNotes(clusters, Names.of(context.namespace))
        self._notes = self._shared.notes
        self.away = self._shared.away

    @property
    def register(self) -> Register:
        """The valid tokens and sessions."""
        return Register.of(self._notes, time.time_ns())

    def listing(self) -> TokenList:
        """See `TokenAdmin`."""
        return self._admin().listing()

    def create(self, request: TokenRequest) -> CreatedToken:
        """See `TokenAdmin`."""
        created = self._admin().create(request)
        self._write()
        return created

    def add(self, name: str, role: Grade, tenants: Sequence[str], lasts_ns: int = 0) -> Made:
        """See `TokenAdmin`."""
        made = self._admin().add(name, role, tenants, lasts_ns)
        self._write()
        return made

    def remove(self, name: str) -> None:
        """See `TokenAdmin`."""
        self._admin().remove(name)
        self._write()

    def _admin(self) -> TokenAdmin:
        return TokenAdmin(self._notes, time.time_ns())

    def _write(self) -> None:
        lock(self._notes, time.time_ns())
        self._shared.write()


def _time(time_ns: int) -> str:
    return rfc3339(time_ns) if time_ns else ""
