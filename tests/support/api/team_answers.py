"""Fixed responses for the pages of contracts and settings. The contracts' tenants serve as the users' text."""

from __future__ import annotations

from finality.api.declarations.monitors import OfferedSplit, Terms
from finality.api.documents.settings import LastDelivery, ReceiverList, ReceiverRow, TokenList, TokenRow
from finality.api.routes.contract_search import ContractEntry, ContractPage

_AT = "2026-05-04T03:00:00Z"


def team_answers(contracts, expected):
    tenants = sorted({row.tenant for row in contracts})
    runs = {row.contract: row for row in expected}
    entries = [
        ContractEntry(
            tenant=row.tenant, name=row.name, version=row.version, document=row.document, expected=runs.get(row.name)
        )
        for row in contracts
    ]
    counts = {"all": len(entries), "scheduled": len(runs), "objective": 0, "unused": 0}
    health = {"last_delivery": LastDelivery(_AT, False), "undelivered": 2, "last_test": None}
    filters = {"tenants": tenants, "contracts": None, "causes": ["VIOLATED"]}
    return {
        "/features": ["fleets", "drills", "settings", "tenants", "sites"],
        "/summaries/list": [],
        "/contracts/search": ContractPage(contracts=entries, next=None, counts=counts, tenants=tenants),
        "/tokens": TokenList([TokenRow(name, str(n), "reader", [name], _AT, "", "") for n, name in enumerate(tenants)]),
        "/receivers": ReceiverList([ReceiverRow(name=name, kind="slack", **filters, **health) for name in tenants]),
        "/series/shared": [],
        "/series/deleted": [],
        "/tenants": tenants,
        "/monitors/terms": Terms(
            version="",
            text="",
            notices=[f"It applies to runs of the series {name}." for name in tenants],
            blind_spots=tenants,
            schedule="0 3 * * * (UTC)",
            is_editable=True,
            offered_split=OfferedSplit(label="host", finding=" ".join(tenants)),
        ),
        "/destinations/show": {
            "destinations": [{"destination": f"#{name}", "contract": name, "problem": name} for name in tenants],
            "allowed_channels": [f"#{name}" for name in tenants],
            "allowed_domains": [],
        },
    }
