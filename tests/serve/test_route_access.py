"""Every new route is tried without a token, with each role and from another tenant, on a site that has real data."""

from __future__ import annotations

import httpx
import msgspec
import pytest

from finality.client import Finality, Refused
from finality.formats.document_files import DocumentFile
from serve.route_cases import DENIED, FILTERED, SITE, route_cases
from serve.team_site import contract, document, source
from support.waiting import until

ROLES = ("reader", "operator", "admin")


def test_every_new_route_checks_the_role_and_the_tenant(teams):
    ids = teams.populate("acme")
    teams.root.send({"job": "acme/canonical/prod/run/4", "series": "backup", "phase": "FAILED"})
    second = until(lambda: [row["id"] for row in teams.root.alerts() if row.get("series") == "backup"], "an alert")[0]
    own = {role: teams.token(f"own-{role}", role, "acme") for role in (*ROLES, "producer")}
    site = {role: teams.token(f"site-{role}", role, "*") for role in ROLES}
    other = teams.token("other", "admin", "beta")
    before = {row["id"] for row in teams.root.audit(limit=1_000)["changes"]}
    with httpx.Client(base_url=teams.url, timeout=120, trust_env=False) as http:

        def send(case, token):
            method, path = case.request
            headers = {"Authorization": f"Bearer {token}"} if token else {}
            path = path.format(key=ids["job"], ident=second, source="canonical")
            return http.request(method, path, json=msgspec.to_builtins(case.body), headers=headers)

        for case in route_cases(ids):
            tokens = site if case.for_others == SITE else own
            rank = ROLES.index(case.role)
            assert [send(case, token).status_code for token in ("", own["producer"])] == [401, 401], case
            assert [send(case, tokens[role]).status_code for role in ROLES[:rank]] == [403] * rank, case
            foreign = send(case, other)
            if case.for_others == SITE:
                assert foreign.status_code == send(case, own["admin"]).status_code == 403, case
            elif case.for_others == DENIED:
                assert foreign.status_code in (403, 404), (case, foreign.text)
            else:
                assert foreign.status_code == 200, (case, foreign.text)
                assert "acme" not in foreign.text, (case, foreign.text)
            allowed = send(case, tokens[case.role])
            assert allowed.is_success, (case, allowed.text)
            assert case.for_others != FILTERED or "acme" in allowed.text, (case, allowed.text)
            for role in ROLES[rank + 1 :]:  # A change that has been made may not be possible a second time.
                limited = (429,) if case.target == "POST /destinations/test" else ()
                assert send(case, tokens[role]).status_code in (allowed.status_code, 400, 404, *limited), (case, role)
    actors = {row["by"] for row in teams.root.audit(limit=1_000)["changes"] if row["id"] not in before}
    assert actors == {"own-operator", "own-admin", "site-operator", "site-admin"}
    requests = teams.root.action_requests()["orders"]
    assert [row["approval"]["by"] for row in requests if row["id"] == ids["reject"]] == ["own-operator for root"]


def test_a_teams_documents_and_bulk_changes_stay_within_its_tenant(teams):
    ids = teams.populate("acme")
    beta = Finality(teams.url, token=teams.token("beta-ci", "admin", "beta"))
    beta.apply(teams.home / "beta")
    policy = document("Policy", "beta", "p", scope=["tenant:acme"], constraints={"max_end_to_end_delay_ms": 42})
    for text, reason in (
        (contract("acme", "payroll"), "permission for tenant 'acme'"),
        (contract("acme", "payroll").replace('"tenant"', '"namespace"'), "permission for tenant 'acme'"),
        (source("acme", "payments"), "permission for tenant 'acme'"),
        (policy.replace("beta", "acme"), "permission for tenant 'acme'"),
        (policy, "not part of the policy's tenant"),
        (source("beta", "wide", topics=[ids["topic"]]), "may not read topic"),
        (source("beta", "wide", topicPattern="*"), "narrow it"),
        (document("Action", "beta", "a", command={"run": ["true"]}), "nothing was changed"),
    ):
        (teams.home / "beta" / "more.yaml").write_text(text)
        with pytest.raises(Refused, match=reason):
            beta.apply(teams.home / "beta", prune=True)
    named = DocumentFile(str(teams.home / "beta-extra.yaml"), contract("beta", "sent").encode())
    done = beta.call("/operations/folders/apply", {"files": [named], "prune": True}, dict)
    assert {row["tenant"] for row in done["documents"]} == {"beta"}
    assert [row["name"] for row in beta.contracts()] == ["sent"], "the server must not open a file by its name"
    assert {row["state"] for row in teams.root.diff(teams.home / "acme", prune=True)["documents"]} == {"same"}

    assert teams.root.close_jobs(older_than="0s", dry_run=True)["jobs"]
    assert beta.close_jobs(older_than="0s")["jobs"] == beta.replay_dead_letters(every=True) == []
    assert teams.root.silences()[ids["silence"]]["tenant"] == "acme"
    silence = beta.silence("everything", 5, contract="*")
    assert teams.root.silences()[silence]["tenant"] == "beta"
    with pytest.raises(Refused, match=r"^source 'payment' has not been applied"):
        beta.remove_source("payment")
    assert bool(teams.root.site_status()[0]["processes"])
    assert beta.site_status()[0]["processes"] == []
