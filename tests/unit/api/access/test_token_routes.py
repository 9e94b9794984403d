"""A tenant's administrator manages its tokens, and never gains a tenant or a lifetime that way."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from litestar import Litestar
from litestar.testing import TestClient

from finality.api.access.authenticator import COOKIE
from finality.api.access.token_admin import MAX_TOKENS
from finality.api.access.token_routes import token_routes
from finality.api.access.valid_tokens import Guest
from finality.api.caller_identity import Principal
from finality.api.http.error_responses import HANDLERS
from finality.clock import rfc3339
from finality.site.audit.stored_changes import noted_changes
from support.api.gate_case import DAY_NS, GateCase

PATH = "/api/v1/tokens"


class Site(GateCase):
    def __init__(self, lifetime="", **options):
        super().__init__(**options)
        app = Litestar([token_routes(self.gate, lifetime)], exception_handlers=HANDLERS, logging_config=None)
        self.client = TestClient(app, base_url="http://127.0.0.1")

    def caller(self, *arguments, **options):
        return bearer(self.add(*arguments, **options).text)

    def create(self, headers, **fields):
        body = {"name": "ci", "role": "operator", "tenants": ["acme"], **fields}
        return self.client.post(PATH, json=body, headers=headers)

    def revoke(self, headers, name="ci"):
        return self.client.delete(PATH, params={"name": name}, headers=headers)

    def names(self, headers):
        return [row["name"] for row in self.client.get(PATH, headers=headers).json()["tokens"]]

    def both_ways(self, text):
        return bearer(text), {"cookie": f"{COOKIE}={self.gate.sign_in(text).text}"}


def bearer(text):
    return {"authorization": f"Bearer {text}"}


def test_a_token_works_until_it_is_revoked_and_both_changes_are_audited():
    site = Site()
    admin = site.caller("admin")
    created = site.create(admin)
    text = created.json()["token"]
    session = {COOKIE: site.gate.sign_in(text).text}
    assert created.headers["cache-control"] == "no-store"
    assert site.gate.principal(bearer(text), {}) == Principal("ci", "operator", frozenset({"acme"}))
    row = site.client.get(PATH, headers=admin).json()["tokens"][1]
    assert list(row) == ["name", "id", "role", "tenants", "created", "ends", "used"]
    assert site.revoke(admin).status_code == 204
    assert site.gate.principal(bearer(text), {}) is None
    assert site.gate.principal({}, session) is None
    changes = noted_changes(site.kept.notes, site.now)
    expected = [f"admin of ('acme',) {verb} token acme/ci" for verb in ("created", "removed")]
    assert sorted(change.summary for change in changes) == expected
    assert text[-64:] not in repr(changes)


@pytest.mark.parametrize(("role", "status"), [("", 401), ("producer", 401), ("reader", 403), ("operator", 403)])
def test_only_administrators_reach_tokens(role, status):
    site = Site()
    site.create(site.caller("admin"))
    caller = site.caller(role, None) if role else {}
    answers = site.client.get(PATH, headers=caller), site.create(caller, name="mine"), site.revoke(caller)
    assert [answer.status_code for answer in answers] == [status] * 3


@pytest.mark.parametrize("tenants", [["other"], ["acme", "other"], ["*"], ["acme", "*"]])
def test_a_token_with_another_tenant_cannot_be_created_seen_or_revoked(tenants):
    site = Site()
    admin = site.caller("admin")
    root = site.caller("admin", None)
    absent = site.revoke(admin)
    assert site.create(admin, tenants=tenants).status_code == 403
    ident = site.create(root, tenants=tenants).json()["id"]
    assert site.names(admin) == ["admin of ('acme',)"]
    assert site.revoke(admin, ident).status_code == 404
    assert site.revoke(admin).text == absent.text
    assert "ci" in site.names(root)


def test_a_token_never_outlives_the_token_that_created_it():
    site = Site()
    ends = site.now + 10 * DAY_NS
    for admin in site.both_ways(site.add("admin", ends=ends).text):
        assert site.create(admin, expires="11d").status_code == 403
        for expires, expected in (("", ends), ("9d", ends - DAY_NS)):
            assert site.create(admin, expires=expires).json()["ends"] == rfc3339(expected)
            assert site.client.get(PATH, headers=admin).json()["tokens"][1]["ends"] == rfc3339(expected)
            site.revoke(admin)


@pytest.mark.parametrize(("lifetime", "lasts"), [("", DAY_NS // 24), ("90d", 90 * DAY_NS)])
def test_an_issuers_user_is_limited_by_the_sign_in_or_the_setting(lifetime, lasts):
    user = Principal("user", "admin", frozenset({"acme"}))
    site = Site(lifetime, issuer=SimpleNamespace(guest=lambda text: Guest(user, site.now + DAY_NS // 24)))
    for admin in site.both_ways("issued"):
        assert site.create(admin, expires="91d").status_code == 403
        assert site.create(admin).json()["ends"] == rfc3339(site.now + lasts)
        site.revoke(admin)


def test_tenants_choose_names_independently_but_cannot_pose_as_a_site_administrator():
    site = Site()
    acme, other, root = (site.caller("admin", tenants) for tenants in (["acme"], ["other"], None))
    first = site.create(acme).json()
    second = site.create(other, tenants=["other"]).json()
    assert len({site.gate.principal(bearer(one["token"]), {}).identity for one in (first, second)}) == 2
    assert [site.create(acme, name=name).status_code for name in ("ci", "admin of None")] == [400, 400]
    assert second["id"] in site.revoke(root).json()["detail"]
    site.create(other, name=first["id"], tenants=["other"])
    assert site.revoke(root, first["id"]).status_code == 204
    assert "ci" not in site.names(acme)
    assert {"ci", first["id"]} < set(site.names(other))


def test_bad_requests_and_too_many_tokens_are_rejected():
    site = Site()
    admin = site.caller("admin")
    bad = {"name": ["", "a\n", "n" * 101], "role": ["root"], "tenants": [[], [""], ["acme"] * 101]}
    for name, values in {**bad, "expires": ["soon", "0s", "-1d", "9" * 30 + "d", "9999999d"]}.items():
        assert [site.create(admin, **{name: value}).status_code for value in values] == [400] * len(values)
    for _ in range(MAX_TOKENS - 1):
        site.add("reader")
    assert "already has 200 tokens" in site.create(admin).text
    assert site.create(site.caller("admin", ["other"]), tenants=["other"]).status_code == 201


def test_a_token_counts_as_used_through_its_session():
    site = Site()
    _, session = site.both_ways(site.add("admin").text)
    site.names(session)
    site.keeper.step()
    assert site.client.get(PATH, headers=session).json()["tokens"][0]["used"] == rfc3339(site.now)


def test_the_first_token_ends_anonymous_access():
    site = Site(is_local=True)
    admin = bearer(site.create({}, role="admin").json()["token"])
    assert site.revoke(admin).status_code == 204
    assert site.create({}).status_code == 401
