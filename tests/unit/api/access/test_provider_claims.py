"""The manual's configuration for each provider, with claims as that provider documents them."""

from __future__ import annotations

import re
from urllib.parse import parse_qs, urlsplit

import pytest

from finality.api.access.code_flow import Attempt, Endpoints, way_there
from finality.api.access.oidc_token_validator import principal_of_claims
from finality.api.caller_identity import Principal
from finality.core.errors import UsageError
from finality.options import GroupOptions, IssuerOptions
from finality.settings import load_context
from support.tree import ROOT

SITE = '[sites.primary]\nkafka = {"bootstrap.servers" = "127.0.0.1:1"}\n'
MANUAL = (ROOT / "docs/operate/SIGN-IN.md").read_text("utf-8")
CLAIMS = {
    "Keycloak": {"preferred_username": "me", "realm_access": {"roles": ["offline_access", "data-on-call"]}},
    "Okta": {"preferred_username": "me", "groups": ["Everyone", "Data On-Call"]},
    "Microsoft Entra ID": {"preferred_username": "me", "roles": ["Finality.Operator"]},
    "Dex": {"email": "me", "groups": ["acme:data"]},
}


def loaded(folder, text):
    (folder / "finality.toml").write_text(SITE + text)
    return load_context(str(folder / "finality.toml")).api


@pytest.mark.parametrize("provider", CLAIMS)
def test_each_example_gives_its_group_a_role(tmp_path, provider):
    options = loaded(tmp_path, re.search(rf"^## {provider}$.*?^```toml\n(.*?)^```$", MANUAL, re.M | re.S)[1]).oidc
    assert principal_of_claims({"sub": "1", **CLAIMS[provider]}, options) == Principal(
        "me", "operator", frozenset({"acme"})
    )
    assert principal_of_claims({"sub": "1", "groups": ["Everyone"]}, options) is None
    address = way_there(options, Endpoints("https://issuer.example/auth", ""), Attempt.new("/"))
    assert ("groups" in parse_qs(urlsplit(address).query)["scope"][0]) == (provider == "Dex")


def test_a_lower_role_never_adds_tenants_to_a_higher_one():
    groups = {
        "staff": GroupOptions("reader", ("*",)),
        "data": GroupOptions("operator", ("acme",)),
        "shop": GroupOptions("operator", ("shop",)),
    }
    options = IssuerOptions(groups=groups)
    assert principal_of_claims({"sub": "1", "groups": list(groups)}, options) == Principal(
        "1", "operator", frozenset({"acme", "shop"})
    )
    assert principal_of_claims({"sub": "1", "groups": "staff"}, options) == Principal("1", "reader", None)


@pytest.mark.parametrize(
    ("path", "claims"),
    [
        ("https://example.com/role", {"https://example.com/role": "admin"}),
        ("resource_access.app.example.roles", {"resource_access": {"app.example": {"roles": ["admin"]}}}),
    ],
)
def test_a_claim_name_may_contain_dots(path, claims):
    assert principal_of_claims({"sub": "1", **claims}, IssuerOptions(role_claim=path)).role == "admin"


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ('[api]\npath_prefix = "/jobs"', "path prefix '/jobs' cannot be used"),
        ("[api]\npath_prefix = '/a\"b'", "cannot be used"),
        ('[api.oidc]\nscopes = ["groups"]', '"openid"'),
        ('[api.oidc]\nsession = "1s"', "use 1m to 30d"),
        (
            '[api]\npath_prefix = "/a"\n[api.oidc]\nclient_id = "x"\ncallback = "https://h/b/api/v1/sign-in/callback"',
            "must be /a/api/v1/sign-in/callback",
        ),
    ],
)
def test_invalid_setting_is_reported(tmp_path, text, message):
    with pytest.raises(UsageError, match=message):
        loaded(tmp_path, text)
