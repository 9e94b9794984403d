"""The jobs of a small company fail in each way that causes a message. The errors are real output."""

from __future__ import annotations

import json
import secrets
import time
from datetime import datetime
from zoneinfo import ZoneInfo

from manual.gallery.page import KINDS, titles
from support.tree import ROOT
from support.waiting import until

_ROWS = {"metrics": {"rows": "> 0"}}
_AFTER_IMPORT = {"after": [{"series": "orders-import", "within": "6h"}]}
_AFTER_LEDGER = {"after": [{"series": "ledger-close", "within": "6h"}]}
_OWNERS = {"data": "ingest", "finance": "accounting", "ops": "platform"}
_ZONE = "Europe/Zurich"
_TIMEOUT_S = 240


def play(site):
    """It takes about seven minutes, because updates, reminders and slots have to become due."""
    for receiver in ("slack", "mail"):
        site.command("alerts", "test", receiver)
    minute = int(time.time()) // 60 + 1
    _apply_contracts(site, minute)
    time.sleep(15)  # Messages name their tenant once the site has noticed that it has several.
    _fail(site)
    _await(site, "Failed", "Incident with dependants", "Needs approval", "Many series at once")
    _run(site, "data", "sales-report", rows=0)
    _fail_and_close(site)
    _await(site, "Update", "Reminder", "Missed", "At risk", "Error budget", "Overdue", "Aged out", "System alert")
    _recover(site)
    site.command("series", "set", "stock-sync", "--owner", "warehouse", "--reason", "the warehouse team runs it now")
    _await(site, "Recovery", "Recovery of an incident", "Recovery of many series", "End of a warning")
    _await(site, "Failed, while a retry could still succeed", "Liveness probe", "Change from the audit trail")
    _subscribe(site)
    _await(site, "Daily summary", "Weekly summary of a quiet week")
    _miss_slot_during_outage(site)
    _await(site, *KINDS)


def _apply_contracts(site, minute):
    by_series = {"groupBy": "series"}
    rerun = {"on": "VIOLATED", "action": "rerun", "expires": "1h"}
    probe = {"httpGet": {"url": f"{site.service_url}/healthz"}}
    contracts = [
        ("data", "orders-import", {"targetState": _ROWS}),
        ("data", "sales-report", {**_AFTER_IMPORT, "owner": "analytics"}),
        ("data", "customer-export", {"targetState": _ROWS, "alerts": by_series | {"remindEvery": "1m"}}),
        ("data", "stock-sync", {"targetState": _ROWS}),
        ("data", "search-index", {"deadline": "30m"}),
        ("data", "train-ranker", {"deadline": "1h", "alerts": by_series | {"atRisk": True}}),
        ("data", "price-feed", {"settle": "1h"}),
        ("data", "model-server", {"livenessProbe": probe}),
        ("data", "thumbnails", {}),
        ("finance", "tax-export", {}),
        ("finance", "ledger-close", {"severity": "critical", "description": "Closes the books for the day"}),
        ("finance", "invoices", _AFTER_LEDGER),
        ("finance", "payouts", _AFTER_LEDGER),
        ("finance", "fx-rates", {"compensations": [rerun]}),
        ("ops", "backup", {"limits": {"runTime": "10m"}, "expect": _daily(minute + 1)}),
        ("ops", "vacuum", {"limits": {"runTime": "20m"}, "splitBy": ["host"]}),
        ("ops", "cleanup", {"objective": {"met": "95%", "over": "30d"}, "alerts": {"failureThreshold": 10}}),
        ("ops", "log-shipper", {}),
        ("ops", "migration", {"alerts": {"groupBy": "contract"}}),
    ]
    _apply(site, contracts)


def _daily(minute):
    return {"cron": f"{_local(minute):%M %H} * * *", "zone": _ZONE, "grace": "20s"}


def _local(minute):
    return datetime.fromtimestamp(minute * 60, ZoneInfo(_ZONE))


def _apply(site, contracts):
    documents = []
    for tenant, name, terms in contracts:
        spec = {"selector": {"series": name}, "settle": "none", "alerts": {"groupBy": "series"}}
        spec |= {"owner": _OWNERS[tenant], "runbook": f"https://wiki.example.com/{name}"}
        head = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob"}
        documents.append(json.dumps(head | {"metadata": {"name": name, "tenant": tenant}, "spec": spec | terms}))
    (site.folder / "contracts.yaml").write_text("\n---\n".join(documents))
    site.command("contracts", "apply", "contracts.yaml")


def _fail(site):
    _run(site, "data", "orders-import", error="python-key")
    _run(site, "data", "customer-export", rows=0)
    _run(site, "data", "stock-sync")
    _run(site, "data", "search-index", took_s=34 * 60 + 12)
    _run(site, "data", "train-ranker", took_s=50 * 60, is_open=True, ident="night")
    _run(site, "data", "price-feed", error="go-log")
    _run(site, "data", "model-server", is_open=True, host="gpu-4")
    _run(site, "finance", "ledger-close", error="psql-transaction", host="db-1", ago_s=5)
    _run(site, "finance", "invoices", took_s=1)
    _run(site, "finance", "payouts", took_s=1)
    _run(site, "finance", "fx-rates", error="node-type")
    _run(site, "ops", "vacuum", took_s=20 * 60 - 5, is_open=True, host="db-2")
    _run(site, "ops", "migration", error="dbt-model")
    for number in range(20):
        _run(site, "ops", "cleanup", error="shell-trace" if number >= 17 else "", ago_s=60 - number * 3, took_s=1)
    for number in range(14):
        _run(site, "fleet", f"snapshot-{number + 1}", error="go-log", host="store-3")


def _fail_and_close(site):
    _run(site, "ops", "log-shipper", error="java-cause")
    _await(site, "Failed, with a long stack trace")
    alerts = json.loads(site.command("alerts", "list", "--json"))["alerts"]
    (ident,) = [alert["id"] for alert in alerts if alert.get("series") == "log-shipper"]
    site.command("alerts", "close", ident, "--comment", "the job was switched off")


def _recover(site):
    _run(site, "data", "customer-export", rows=48_210, took_s=1)
    _run(site, "data", "train-ranker", took_s=53 * 60, ident="night")
    _run(site, "finance", "ledger-close", host="db-1", took_s=1, ago_s=5)
    _run(site, "finance", "invoices", took_s=1)
    _run(site, "finance", "payouts", took_s=1)
    for number in range(14):
        _run(site, "fleet", f"snapshot-{number + 1}", host="store-3", took_s=1)


def _subscribe(site):
    """One team has had a bad night, and the other a quiet week. Their series notify them only from now on."""
    for hours in range(1, 7):
        _run(site, "data", "thumbnails", ago_s=hours * 3_600, took_s=(14 if hours <= 3 else 6) * 60)
        _run(site, "finance", "tax-export", ago_s=hours * 86_400)
    _run(site, "data", "vacuum-logs")
    until(lambda: "vacuum-logs" in site.command("series", "list"), "the last series")
    due = _local((int(time.time()) + 45) // 60 + 1)
    teams = {
        "data": (f"{due:%H:%M}", ("orders-import", "stock-sync", "customer-export", "thumbnails", "vacuum-logs")),
        "finance": (f"{due:%a %H:%M}", ("tax-export",)),
    }
    for tenant, (every, names) in teams.items():
        destinations = (f"#{tenant}", f"{tenant}@example.com")
        for destination in destinations:
            site.post("summaries/set", {"tenant": tenant, "destination": destination, "every": every, "zone": _ZONE})
        for name in names:
            site.post("destinations/set", {"tenant": tenant, "series": name, "notify": destinations})


def _miss_slot_during_outage(site):
    minute = (int(time.time()) + 20) // 60 + 1
    _apply(site, [("ops", "certificates", {"expect": _daily(minute)})])
    time.sleep(max(0, minute * 60 - 10 - time.time()))
    site.stop()
    time.sleep(max(0, minute * 60 + 5 - time.time()))
    site.start()


def _run(site, tenant, name, *, error="", rows=None, host="etl-1", took_s=2, ago_s=0, is_open=False, ident=""):
    """Report a run as `finality exec` does."""
    end = time.time_ns() - ago_s * 10**9
    report = {"name": name, "id": ident or secrets.token_hex(8), "host": host, "start": end - took_s * 10**9}
    report |= {"phase": "RUNNING"} if is_open else {"phase": "SUCCEEDED", "end": end}
    if error:
        output = (ROOT / "tests/data/error-output" / f"{error}.txt").read_text()
        report |= {"phase": "FAILED", "reason": "ERROR", "message": output}
    if rows is not None:
        report["metrics"] = {"rows": str(rows)}
    site.post(f"script-runs?tenant={tenant}", [report])


def _await(site, *kinds):
    def lacking():
        return [kind for kind in kinds if not all(any(map(KINDS[kind].match, sent)) for sent in titles(site))]

    until(lambda: not lacking(), lambda: f"{lacking()} among {titles(site)}", timeout_s=_TIMEOUT_S)
