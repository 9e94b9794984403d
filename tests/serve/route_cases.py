"""Valid requests for the tests of access rules, in an order in which all of them succeed. Add every new route."""

from __future__ import annotations

import time
from typing import Any, NamedTuple

from finality.formats.document_files import DocumentFile
from serve.team_site import contract, source

# What an admin of another tenant gets
DENIED = "403 or 404"
FILTERED = "the response without the tenant's data"
PUBLIC = "a response that has no tenant's data"
SITE = "403, as does the tenant's own admin"


class Case(NamedTuple):
    """`target` is a method with a path below /api/v1, or a path below /operations. `role` is the lowest one."""

    target: str
    role: str
    for_others: str
    body: Any = None

    @property
    def request(self):
        method, _, path = self.target.rpartition(" ")
        return method or "POST", f"/api/v1{path}" if method else f"/api/v1/operations/{path}"


def route_cases(ids):
    """`ids` is the result of `TeamSite.populate` for the tenant acme."""
    return [*_queries(ids), *_job_changes(ids), *_document_changes(ids)]


def _queries(ids):
    job = {"key": ids["job"]}
    payroll = {"tenant": "acme", "name": "payroll"}
    files = [DocumentFile("next.yaml", contract("acme", "payroll", "2h").encode())]
    listings = "contracts/list contracts/expected sources/show alerts/list alerts/silences actions/list audit"
    return [
        *(Case(path, "reader", FILTERED, {}) for path in listings.split()),
        Case("jobs/list", "reader", FILTERED, {"selection": {"tenant": "acme"}}),
        Case("jobs/follow", "reader", FILTERED, {"selection": {}, "position": [{"epoch": 1, "index": 0}] * 2}),
        Case("jobs/show", "reader", DENIED, job),
        Case("jobs/logs", "reader", DENIED, job),
        Case("alerts/why", "reader", DENIED, job),
        Case("GET /jobs/{key}/notifications", "reader", DENIED),
        Case("GET /jobs/{key}/dependencies", "reader", DENIED),
        Case("GET /series/metrics", "reader", FILTERED),
        Case("GET /timeline", "reader", FILTERED),
        Case("contracts/show", "reader", DENIED, payroll),
        Case("contracts/diff", "reader", DENIED, {"files": files}),
        Case("contracts/tenant", "reader", DENIED, {"namespace": "acme"}),
        Case("folders/diff", "reader", DENIED, {"files": files, "prune": True}),
        Case("sources/suggest", "operator", DENIED, {"topic": ids["topic"]}),
        Case("dead-letters/list", "operator", FILTERED, {}),
        Case("dead-letters/show", "operator", DENIED, {"place": ids["letter"]}),
        Case("site/status", "reader", PUBLIC, {}),
        Case("POST /series/show", "reader", DENIED, payroll),
        Case("GET /contracts/search", "reader", FILTERED),
        Case("GET /series/deleted", "reader", PUBLIC),
        Case("GET /tenants", "reader", FILTERED),
        Case("GET /delay", "reader", PUBLIC),
        Case("GET /report/contract?tenant=acme&contract=payroll", "reader", FILTERED),
        Case("GET /features", "reader", PUBLIC),
        Case("GET /receivers", "operator", FILTERED),
        Case("GET /tokens", "admin", FILTERED),
    ]


def _job_changes(ids):
    mailbox = {"tenant": "acme", "destination": "a@acme.example"}
    series = {"tenant": "acme", "name": "payroll", "reason": "test"}
    excuse = {"job": ids["job"], "reason": "test"}
    monitor = {"tenant": "acme", "name": "yearly", "cron": "0 3 1 7 *", "notify": []}
    now = time.time_ns() // 10**6
    silence = {"tenant": "acme", "contract": "x", "reason": "test", "owner": "", "begins": now, "ends": now + 10**7}
    return [
        *(
            Case(f"jobs/{name}", "operator", DENIED, {"key": ids["open"]})
            for name in ("quarantine", "release", "close")
        ),
        Case("jobs/rerun", "operator", DENIED, {"key": ids["job"], "action": "restart", "owner": "root"}),
        Case("jobs/limit", "admin", SITE, {"tenant": "acme", "open_jobs": 500}),
        Case("jobs/limits", "reader", FILTERED, {}),
        Case("actions/decide", "operator", DENIED, {"request": ids["reject"], "approve": False, "owner": "root"}),
        Case("actions/pause", "operator", SITE, {"reason": "test"}),
        Case("actions/resume", "operator", SITE, {}),
        Case("POST /dead-letters/corrections/{source}", "operator", DENIED, {"job": "acme/canonical/prod/run/fixed"}),
        Case("dead-letters/replay", "operator", DENIED, {"places": [ids["letter"]]}),
        Case("dead-letters/replay", "operator", SITE, {"places": [ids["letter"]], "to": "canonical"}),
        Case("alerts/silence", "operator", DENIED, {"silence": silence}),
        Case("alerts/silence", "operator", SITE, {"silence": {**silence, "tenant": "x*"}}),
        Case("alerts/silence", "operator", DENIED, {"silence": {**silence, "tenant": "beta", "alert": ids["alert"]}}),
        Case("alerts/unsilence", "operator", DENIED, {"silence": ids["silence"]}),
        Case("alerts/acknowledge", "operator", DENIED, {"alert": ids["alert"]}),
        Case("alerts/close", "operator", DENIED, {"alert": ids["alert"]}),
        Case("POST /job-alerts/{ident}/close", "operator", DENIED, {}),
        Case("jobs/redact", "operator", DENIED, {"key": ids["open"]}),
        Case("jobs/unredact", "admin", DENIED, {"key": ids["open"]}),
        Case("POST /excuses", "operator", DENIED, excuse),
        Case("POST /excuses/withdraw", "operator", DENIED, excuse),
        Case("POST /series/settings", "operator", DENIED, {**series, "owner": "finance"}),
        Case("POST /series/audience", "reader", DENIED, {"tenant": "acme", "series": "payroll", "notify": []}),
        Case("POST /monitors/terms", "reader", DENIED, {"tenant": "acme", "contract": "payroll", "series": "payroll"}),
        Case("POST /monitors/propose", "reader", DENIED, monitor),
        Case("POST /monitors/apply", "operator", DENIED, {**monitor, "wait": 0}),
        Case("POST /destinations/set", "operator", DENIED, {"tenant": "acme", "series": "payroll", "notify": []}),
        Case("POST /destinations/show", "reader", DENIED, {"tenant": "acme", "contract": "payroll"}),
        Case("POST /destinations/test", "operator", DENIED, mailbox),
        Case("POST /summaries/set", "operator", DENIED, {**mailbox, "every": "Mon 08:00"}),
        Case("POST /summaries/list", "reader", FILTERED, {}),
        Case("POST /summaries/preview", "reader", DENIED, {"tenant": "acme", "recipient": "a@acme.example"}),
        Case("POST /summaries/remove", "operator", DENIED, mailbox),
        Case("POST /series/pause", "operator", DENIED, {**series, "duration": "1d"}),
        Case("POST /series/resume", "operator", DENIED, series),
        Case("POST /series/share", "admin", DENIED, {**series, "tenants": ["gamma"]}),
        Case("GET /series/shared", "reader", PUBLIC),
        Case("POST /series/unshare", "admin", DENIED, {**series, "tenants": ["gamma"]}),
        Case("POST /series/rename", "operator", DENIED, {**series, "new_name": "salaries", "dry_run": True}),
        Case("POST /series/delete", "operator", DENIED, {**series, "dry_run": True}),
        Case("POST /series/retire", "operator", DENIED, series),
    ]


def _document_changes(ids):
    payroll = {"tenant": "acme", "name": "payroll"}
    changed = DocumentFile("next.yaml", contract("acme", "payroll", "2h").encode())
    hooks = DocumentFile("hooks.yaml", source("acme", "hooks").encode())
    return [
        Case("rollouts/start", "operator", DENIED, {"file": changed, "options": {}}),
        Case("rollouts/status", "reader", FILTERED, {}),
        Case("rollouts/promote", "operator", DENIED, payroll),
        Case("rollouts/abort", "operator", DENIED, payroll),
        Case("contracts/apply", "operator", DENIED, {"files": [changed]}),
        Case("contracts/remove", "operator", DENIED, payroll),
        Case("sources/close-gap", "admin", SITE, {"source": ids["topic"], "partition": 0}),
        Case("sources/apply", "operator", DENIED, {"files": [hooks]}),
        Case("sources/remove", "operator", DENIED, {"tenant": "acme", "name": "hooks"}),
        Case("folders/apply", "operator", DENIED, {"files": [changed], "prune": True}),
        Case("POST /receivers/test", "admin", DENIED, {"receiver": "acme"}),
        Case("POST /tokens", "admin", DENIED, {"name": "guest", "role": "reader", "tenants": ["acme"]}),
        Case("DELETE /tokens?name=guest", "admin", DENIED),
    ]
