"""Tokens of an OpenID Connect issuer that runs on loopback."""

from __future__ import annotations

import time
from collections.abc import Iterator

import jwt
import pytest

from finality.api.access import oidc_token_validator as module
from finality.api.access.oidc_token_validator import Issuer
from finality.api.caller_identity import Principal
from finality.core.errors import Retry
from finality.settings import IssuerOptions
from support.api.gate_case import GateCase
from support.web.issuer import LoopbackIssuer, loopback_issuer

CLAIMS = {"finality_role": "operator", "finality_tenants": ["acme", "ops"]}


@pytest.fixture
def there() -> Iterator[LoopbackIssuer]:
    with loopback_issuer() as found:
        yield found


def believed(there: LoopbackIssuer) -> Issuer:
    found = Issuer(IssuerOptions(there.address, "finality"))
    found.renew()
    return found


def test_token_grants_its_role_and_tenants_and_can_start_a_session(there: LoopbackIssuer) -> None:
    issuer = believed(there)
    guest = issuer.guest(there.token(**CLAIMS))
    assert guest is not None
    assert guest.principal == Principal("ada", "operator", frozenset({"acme", "ops"}))
    several = issuer.guest(there.token(finality_role=["staff", "reader", "admin"], finality_tenants="*"))
    assert several is not None
    assert several.principal == Principal("ada", "admin", None)
    none = issuer.guest(there.token(finality_role="reader"))
    assert none is not None
    assert not none.principal.sees("acme"), "who names no tenant sees none"
    case = GateCase(issuer)
    found = case.gate.sign_in(there.token(**CLAIMS))
    assert found is not None
    assert case.gate.principal({}, {"finality_session": found.text}) == guest.principal
    assert case.gate.sender({"authorization": f"Bearer {there.token(**CLAIMS)}"}) == guest.principal
    case.gate.close()


@pytest.mark.parametrize(
    "claims",
    [
        {"aud": "another"},
        {"aud": None},
        {"iss": "https://another.example"},
        {"exp": 1},
        {"exp": None},
        {"sub": None},
        {"finality_role": None},
        {"finality_role": "root"},
        {"nbf": 2**40},
    ],
)
def test_token_with_invalid_claims_is_rejected(there: LoopbackIssuer, claims: dict[str, object]) -> None:
    assert believed(there).guest(there.token(**{**CLAIMS, **claims})) is None


def test_unsigned_or_wrongly_signed_token_is_rejected(there: LoopbackIssuer) -> None:
    issuer = believed(there)
    claims = {"iss": there.address, "aud": "finality", "sub": "ada", "exp": int(time.time()) + 3600, **CLAIMS}
    there.new_key("first")  # the same name
    assert issuer.guest(there.token(**CLAIMS)) is None
    assert issuer.guest(jwt.encode(claims, None, "none", {"kid": "first"})) is None
    public = there.answer("/keys")["keys"][0]["x"]
    assert issuer.guest(jwt.encode(claims, jwt.Key.load(public.ljust(32), "HS256"), "HS256", {"kid": "first"})) is None
    assert issuer.guest("a.b.c") is None


def test_a_new_key_is_fetched_when_a_token_names_it(there: LoopbackIssuer, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "_PAUSE_S", float("inf"))
    issuer = believed(there)
    asked = len(there.asked)
    there.new_key("second")
    assert issuer.guest(there.token(**CLAIMS)) is None, "it was asked just now"
    issuer.renew()
    assert len(there.asked) == asked, "nobody may have it asked at will"
    monkeypatch.setattr(module, "_PAUSE_S", 0.0)
    with pytest.raises(Retry):
        issuer.guest(there.token(**CLAIMS))
    issuer.renew()
    assert issuer.guest(there.token(**CLAIMS)) is not None


def test_cached_keys_stay_valid_while_the_issuer_is_unreachable(
    there: LoopbackIssuer, monkeypatch: pytest.MonkeyPatch
) -> None:
    issuer = believed(there)
    monkeypatch.setattr(module, "_RENEWED_S", 0.0)
    there.is_away = True
    issuer.renew()
    assert "cannot fetch signing keys from http://127.0.0.1" in issuer.trouble
    assert issuer.guest(there.token(**CLAIMS)) is not None
    with pytest.raises(Retry):
        believed(there).guest(there.token(**CLAIMS))


def test_issuer_identifier_mismatch_is_reported(there: LoopbackIssuer) -> None:
    issuer = Issuer(IssuerOptions(there.address + "/", "finality"))
    issuer.renew()
    assert f"identifies itself as '{there.address}'; set api.oidc.issuer to that value" in issuer.trouble


def test_a_version_1_token_of_entra_id_is_refused_with_the_remedy(there: LoopbackIssuer, monkeypatch) -> None:
    lines = []
    monkeypatch.setattr(module, "log_refusal", lines.append)
    issuer = believed(there)
    token = there.token(**CLAIMS, iss="https://sts.windows.net/the-directory-id/")
    assert [issuer.guest(token), issuer.guest(token)] == [None, None]
    (line,) = lines
    assert "has the issuer 'https://sts.windows.net/the-directory-id/'" in line
    assert "requestedAccessTokenVersion" in line
