"""Generates API tokens and session cookies, and defines their stored records, which never contain the secret.

A token has the form `finality_ID_SECRET`, so that secret scanners can look for `finality_[0-9a-f]{12}_[0-9a-f]{64}`.
The secret is 32 random bytes. It cannot be guessed from its SHA-256, so a slow hash would add no protection.
"""

from __future__ import annotations

import re
import secrets
from hashlib import sha256
from hmac import compare_digest
from typing import Literal, NamedTuple

import msgspec

from finality.core.note_collections import Collection, Expiry, after_days
from finality.features.alerts.notification import iso
from finality.site.audit.stored_changes import audited_as

Grade = Literal["reader", "operator", "admin", "producer"]
# kinds of notes
TOKEN = "token"
SESSION = "session"
USE = "token-use"
_TEXT = re.compile(r"finality_([0-9a-f]{12})_([0-9a-f]{64})", re.ASCII)


class Token(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The stored record of a token, keyed by its ID.

    `hash` is the hash of the secret. The role `producer` may only send events. `tenants` is None for all tenants.
    `created` and `ends` are ns UTC as text, and "0" means never.
    """

    hash: str
    name: str
    role: Grade
    tenants: tuple[str, ...] | None
    created: str
    ends: str = "0"

    def is_of(self, secret: str) -> bool:
        """Whether this is the token's secret. The comparison takes constant time."""
        return compare_digest(self.hash, _hash(secret))


class Session(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The stored record of a browser session.

    `token` is the ID of the API token that was used to sign in, and the session ends with that token. It is "" for a
    sign-in at the issuer, in which case `name`, `role` and `tenants` are stored here. `ends` is as in `Token`.
    """

    hash: str
    token: str
    ends: str
    name: str = ""
    role: Literal["reader", "operator", "admin"] = "reader"
    tenants: tuple[str, ...] | None = ()

    def is_of(self, secret: str) -> bool:
        """Whether this is the session's secret. The comparison takes constant time."""
        return compare_digest(self.hash, _hash(secret))


class Use(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """When a token was last used, to the hour, keyed by the token's ID.

    It is stored apart from the token, so that recording a use cannot restore a revoked token.
    """

    at: str


def _describe(ident: str, token: Token) -> tuple[str, str, dict[str, str]]:
    """What the audit trail shows of a token. It leaves out the hash."""
    expires = iso(int(token.ends) // 10**6) if int(token.ends) else "never"
    tenant = token.tenants[0] if token.tenants is not None and len(token.tenants) == 1 else ""
    return tenant, token.name, {"role": token.role, "tenants": ", ".join(token.tenants or ("*",)), "expires": expires}


TOKENS = Collection(
    TOKEN,
    Token,
    key="ID",
    about="An API token's hash, role and tenants",
    expiry=Expiry("Until the token expires or is removed", lambda token, _: int(token.ends)),
    audit=audited_as(TOKEN, _describe),
)
SESSIONS = Collection(
    SESSION,
    Session,
    key="ID",
    about="A browser that has signed in",
    expiry=Expiry("Until the session expires or the user signs out", lambda session, _: int(session.ends)),
)
USES = Collection(USE, Use, key="TOKEN", about="When a token was last used", expiry=after_days(400))


class Made(NamedTuple):
    """A newly generated token or session cookie. Only `id` and `hash` are stored."""

    id: str
    text: str
    hash: str


def make() -> Made:
    """Generate a random token or session cookie."""
    ident = secrets.token_hex(6)
    secret = secrets.token_hex(32)
    return Made(ident, f"finality_{ident}_{secret}", _hash(secret))


def parts_of(text: str) -> tuple[str, str] | None:
    """Split a token into its ID and secret, or return None if it does not have Finality's format."""
    found = _TEXT.fullmatch(text)
    return (found[1], found[2]) if found else None


def _hash(secret: str) -> str:
    return sha256(secret.encode()).hexdigest()
