"""Who asks: by token, by session, by nothing; and who may send events."""

from __future__ import annotations

import base64
from collections.abc import Iterator
from typing import get_args

import pytest

from finality.api.access.authenticator import COOKIE
from finality.api.access.tokens import Grade
from finality.api.caller_identity import EVERYBODY, Principal
from finality.core.errors import DependencyError
from support.api.gate_case import DAY_NS, GateCase

AT_HOME = {"host": "127.0.0.1:8080"}


@pytest.fixture
def case() -> Iterator[GateCase]:
    found = GateCase()
    yield found
    found.gate.close()


def bearer(text: str) -> dict[str, str]:
    return {**AT_HOME, "authorization": f"Bearer {text}"}


@pytest.mark.parametrize("role", get_args(Grade))
def test_token_grants_its_role_and_tenants_until_it_is_removed(case: GateCase, role: Grade) -> None:
    made = case.add(role)
    found = case.gate.principal(bearer(made.text), {})
    if role == "producer":
        assert found is None, "it sends events and sees nothing"
    else:
        assert found is not None
        assert found.role == role
        assert found.tenants == frozenset({"acme"})
        assert (found.sees("acme"), found.sees("other")) == (True, False)
    sender = case.gate.sender(bearer(made.text))
    assert (sender is not None) == (role != "reader")
    assert sender is None or not sender.sees("other")
    case.remove(made)
    assert case.gate.principal(bearer(made.text), {}) is None
    assert case.gate.sender(bearer(made.text)) is None


def test_only_the_exact_token_is_accepted_and_its_secret_is_not_stored(case: GateCase) -> None:
    made = case.add("admin")
    other = case.add("admin")
    mixed = f"finality_{made.id}_{other.text[-64:]}"
    stored = f"finality_{made.id}_{made.hash}"
    for text in ("", "x", mixed, stored, made.text[:-1], made.text + "0", made.text.upper()):
        assert case.gate.principal(bearer(text), {}) is None, text
    assert case.gate.principal({"authorization": made.text}, {}) is None
    assert case.gate.principal({"authorization": f"bearer {made.text}"}, {}) is not None, "schemes have no letter case"
    kept = [bytes(value or b"") for value in case.kept.notes.lacking("here", case.now).values()]
    assert kept, "something is stored"
    assert not any(made.text[-64:].encode() in value for value in kept), "and never a secret"


def test_session_expires_with_its_token(case: GateCase) -> None:
    made = case.add("reader", ends=case.now + DAY_NS // 24)
    found = case.gate.sign_in(made.text)
    assert found is not None
    assert found.ends == case.now + DAY_NS // 24, "not after twelve hours"
    case.now = found.ends - 1
    assert case.gate.principal(AT_HOME, {COOKIE: found.text}) == found.principal
    case.now += 1
    assert case.gate.principal(bearer(made.text), {}) is None
    assert case.gate.principal(AT_HOME, {COOKIE: found.text}) is None


def test_session_ends_on_sign_out_timeout_or_token_removal(case: GateCase) -> None:
    made = case.add("operator")
    first, second = (case.gate.sign_in(made.text) for _ in range(2))
    assert first is not None
    assert second is not None
    case.gate.sign_out(first.text)
    assert case.gate.principal(AT_HOME, {COOKIE: first.text}) is None
    assert case.gate.principal(AT_HOME, {COOKIE: second.text}) == second.principal
    assert case.gate.principal(bearer(second.text), {}) is None, "a cookie is no token"
    assert case.gate.principal(AT_HOME, {COOKIE: made.text}) is None, "nor the other way round"
    begun, case.now = case.now, case.now + DAY_NS // 2
    assert case.gate.principal(AT_HOME, {COOKIE: second.text}) is None, "after twelve hours"
    case.now = begun
    case.remove(made)
    assert case.gate.principal(AT_HOME, {COOKIE: second.text}) is None


def test_sign_in_fails_for_producers_and_when_storage_is_down(case: GateCase) -> None:
    assert case.gate.sign_in(case.add("producer").text) is None
    assert case.gate.sign_in("nothing") is None
    made = case.add("reader")
    case.kept.trouble = "no broker"
    with pytest.raises(DependencyError):
        case.gate.sign_in(made.text)


@pytest.mark.parametrize(
    ("headers", "counts"),
    [
        ({}, True),  # a program
        ({"sec-fetch-site": "same-origin", "sec-fetch-mode": "cors", "origin": "https://api.example"}, True),
        ({"sec-fetch-site": "none", "sec-fetch-mode": "navigate"}, True),  # typed, or a bookmark
        ({"sec-fetch-site": "same-site", "sec-fetch-mode": "navigate"}, True),  # a link on the wiki
        ({"sec-fetch-site": "same-site", "sec-fetch-mode": "navigate", "origin": "https://wiki.example"}, False),
        ({"sec-fetch-site": "cross-site", "sec-fetch-mode": "no-cors"}, False),
        ({"sec-fetch-site": "cross-site", "sec-fetch-mode": "cors", "origin": "https://evil.example"}, False),
        ({"origin": "https://api.example"}, True),
        ({"origin": "https://API.example"}, True),
        ({"origin": "https://evil.example"}, False),
        ({"origin": "null"}, False),
    ],
)
def test_session_cookie_is_valid_only_for_same_origin_requests(
    case: GateCase, headers: dict[str, str], counts: bool
) -> None:
    made = case.add("admin")
    found = case.gate.sign_in(made.text)
    assert found is not None
    asked = {"host": "api.example", **headers}
    assert (case.gate.principal(asked, {COOKIE: found.text}) is not None) == counts
    with_token = {**asked, "authorization": f"Bearer {made.text}"}
    assert case.gate.principal(with_token, {}) is not None, "no page can send a token that it does not know"


def test_local_callers_have_full_access_until_a_token_exists() -> None:
    case = GateCase(is_local=True)
    for host in ("127.0.0.1:8080", "localhost", "[::1]:80"):
        assert case.gate.principal({"host": host}, {}) == EVERYBODY
        assert case.gate.sender({"host": host}) == EVERYBODY
    for headers in (
        {},
        {"host": "evil.example"},  # a name that was pointed at this machine
        {"host": "127.0.0.1.evil.example"},
        {"host": "["},
        {**AT_HOME, "origin": "https://evil.example"},
        {**AT_HOME, "authorization": "Bearer x"},
    ):
        assert case.gate.principal(headers, {}) is None, headers
        assert case.gate.sender(headers) is None, headers
    assert not case.gate.knows_anybody
    case.add("reader")
    assert case.gate.knows_anybody
    assert case.gate.principal(AT_HOME, {}) is None
    assert case.gate.sender(AT_HOME) is None
    case.gate.close()


def test_non_local_api_requires_a_token(case: GateCase) -> None:
    assert case.gate.principal(AT_HOME, {}) is None
    assert case.gate.sender(AT_HOME) is None


def test_basic_auth_is_accepted_only_for_sending_events(case: GateCase) -> None:
    made = case.add("producer", None)
    basic = {"authorization": "Basic " + base64.b64encode(f"ci:{made.text}".encode()).decode()}
    assert case.gate.sender(basic) == Principal("producer of None", "reader", None)
    assert case.gate.sender({**basic, "sec-fetch-site": "cross-site"}) is None, "a browser keeps passwords, too"
    assert case.gate.principal(basic, {}) is None
    for wrong in ("Basic ?", "Basic " + base64.b64encode(b"\xff").decode(), f"Digest {made.text}", "Basic"):
        assert case.gate.sender({"authorization": wrong}) is None


def test_last_use_is_recorded_hourly_and_never_revives_a_token(case: GateCase) -> None:
    made = case.add("reader")

    def use() -> int:
        case.gate.principal(bearer(made.text), {})
        case.keeper.step()
        return case.keeper.register.uses.get(made.id, 0)

    first = case.now
    assert use() == first
    case.now += DAY_NS // 24 - 1
    assert use() == first
    case.now += 1
    assert use() == case.now
    case.now += DAY_NS
    case.gate.principal(bearer(made.text), {})
    case.remove(made)
    assert case.keeper.register.uses[made.id] == case.now, "told along with the removal"
    assert case.gate.principal(bearer(made.text), {}) is None
